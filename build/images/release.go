/*
Copyright The Kubernetes Authors.

Licensed under the Apache License, Version 2.0 (the "License");
you may not use this file except in compliance with the License.
You may obtain a copy of the License at

    http://www.apache.org/licenses/LICENSE-2.0

Unless required by applicable law or agreed to in writing, software
distributed under the License is distributed on an "AS IS" BASIS,
WITHOUT WARRANTIES OR CONDITIONS OF ANY KIND, either express or implied.
See the License for the specific language governing permissions and
limitations under the License.
*/

package main

import (
	"fmt"
	"path/filepath"
)

// controlPlane lists the patched components that run from an image.
var controlPlane = []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler"}

// writeReleaseImages writes <component>.tar to the directory out for each control plane binary in
// the directory bin. arch is the GOARCH of the binaries.
//
// The images are named localhost/<component>:<tag>, because no public registry has them. The
// patches in build/kubeadm use the same names.
func writeReleaseImages(bin, out, tag, arch string) error {
	for _, component := range controlPlane {
		img, err := binaryImage("localhost/"+component+":"+tag, bin, component)
		if err != nil {
			return err
		}
		img.arch = arch
		if _, err := write(img, filepath.Join(out, component+".tar")); err != nil {
			return fmt.Errorf("%s: %w", component, err)
		}
	}
	return nil
}
