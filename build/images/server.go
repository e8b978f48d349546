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
	"archive/tar"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

// serverInputs are the paths that a server tarball is built from.
type serverInputs struct {
	out      string // output directory for the tarball's contents
	bin      string // directory with the Kubernetes binaries
	iptables string // tar of iptables and nft, for kube-proxy and kindnetd
	addons   string // directory with etcd and addons/, if kind cannot pull their images
	kind     string // kind source directory
}

// run writes kubernetes/version and kubernetes/server/bin. The arguments are the paths of the
// busybox binary and of the pause image, which only the replacements for kind's images need.
func (in serverInputs) run(busybox, pause string) error {
	kubeadm := filepath.Join(in.bin, "kubeadm")
	version, err := exec.Command(kubeadm, "version", "--output=short").Output()
	if err != nil {
		return fmt.Errorf("getting the version of %s: %w", kubeadm, err)
	}
	list, err := exec.Command(kubeadm, "config", "images", "list", "--kubernetes-version", string(bytes.TrimSpace(version))).Output()
	if err != nil {
		return fmt.Errorf("listing images with %s: %w", kubeadm, err)
	}
	refs := refsByName(list)

	bin := filepath.Join(in.out, "kubernetes/server/bin")
	if err := os.MkdirAll(bin, 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(in.out, "kubernetes/version"), version, 0o644); err != nil {
		return err
	}
	for _, binary := range []string{"kubeadm", "kubelet", "kubectl"} {
		if err := os.Link(filepath.Join(in.bin, binary), filepath.Join(bin, binary)); err != nil {
			return err
		}
	}
	for _, binary := range controlPlane {
		images := archive{}
		if err := images.addBinary(refs[binary], in.bin, binary, nil); err != nil {
			return err
		}
		if err := images.write(filepath.Join(bin, binary+".tar")); err != nil {
			return err
		}
	}

	// kind reads only the archives of the four core components, so all other images go into
	// kube-proxy.tar.
	images := archive{}
	iptables, err := os.ReadFile(in.iptables)
	if err != nil {
		return err
	}
	base := newLayer(iptables)
	if err := images.addBinary(refs["kube-proxy"], in.bin, "kube-proxy", base); err != nil {
		return err
	}
	if in.addons != "" {
		if err := in.addAddons(images, refs, base, busybox); err != nil {
			return err
		}
		if err := images.load(pause); err != nil {
			return fmt.Errorf("%s: %w", pause, err)
		}
	}
	return images.write(filepath.Join(bin, "kube-proxy.tar"))
}

// addAddons adds replacements for the images that kind normally pulls, under the names that this
// version of kind expects.
func (in serverInputs) addAddons(images archive, refs map[string]string, iptables v1.Layer, busybox string) error {
	for _, file := range []string{"const_cni.go", "const_storage.go"} {
		source, err := os.ReadFile(filepath.Join(in.kind, "pkg/build/nodeimage", file))
		if err != nil {
			return err
		}
		maps.Copy(refs, refsByName(source))
	}
	addons := filepath.Join(in.addons, "addons")
	for _, binary := range []struct {
		name, dir string
		base      v1.Layer
	}{
		{"etcd", in.addons, nil},
		{"coredns", addons, nil},
		{"kindnetd", addons, iptables},
		{"local-path-provisioner", addons, nil},
	} {
		if err := images.addBinary(refs[binary.name], binary.dir, binary.name, binary.base); err != nil {
			return err
		}
	}
	files, err := busyboxRootfs(busybox)
	if err != nil {
		return err
	}
	// Omit the default command so that the image ID differs from the busybox image. Otherwise, the
	// container runtime could report either name.
	return images.add(&image{ref: refs["local-path-helper"], files: files, config: v1.Config{Env: []string{defaultPath}}})
}

var refPattern = regexp.MustCompile(`\b(?:registry\.k8s\.io|docker\.io)/(?:[a-z-]+/)*([a-z-]+):[\w.-]+`)

// refsByName returns the image references in text, keyed by the last element of their path.
func refsByName(text []byte) map[string]string {
	refs := map[string]string{}
	for _, match := range refPattern.FindAllSubmatch(text, -1) {
		refs[string(match[1])] = string(match[0])
	}
	return refs
}

// archive is a docker-archive of several images.
type archive map[name.Tag]v1.Image

func (a archive) add(img *image) error {
	tag, full, err := img.assemble()
	if err != nil {
		return err
	}
	a[tag] = full
	return nil
}

// addBinary adds the result of binaryImage, on top of the optional base layer.
func (a archive) addBinary(ref, dir, binary string, base v1.Layer) error {
	img, err := binaryImage(ref, dir, binary)
	if err != nil {
		return err
	}
	img.base = base
	return a.add(img)
}

// load adds the image of another archive.
func (a archive) load(path string) error {
	manifest, err := tarball.LoadManifest(func() (io.ReadCloser, error) { return os.Open(path) })
	if err != nil {
		return err
	}
	tag, err := name.NewTag(manifest[0].RepoTags[0])
	if err != nil {
		return err
	}
	a[tag], err = tarball.ImageFromPath(path, &tag)
	return err
}

func (a archive) write(path string) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	// kind sees only the first image unless the archive starts with a repositories file.
	repositories := map[string]map[string]string{}
	for tag := range a {
		repository := strings.TrimSuffix(tag.String(), ":"+tag.TagStr())
		if repositories[repository] == nil {
			repositories[repository] = map[string]string{}
		}
		repositories[repository][tag.TagStr()] = ""
	}
	data, err := json.Marshal(repositories)
	if err != nil {
		return err
	}
	w := tar.NewWriter(file)
	if err := w.WriteHeader(&tar.Header{Name: "repositories", Typeflag: tar.TypeReg, Mode: 0o644, Size: int64(len(data))}); err != nil {
		return err
	}
	if _, err := w.Write(data); err != nil {
		return err
	}
	// Flush instead of closing, because the images are appended to the same archive.
	if err := w.Flush(); err != nil {
		return err
	}
	if err := tarball.MultiWrite(a, file); err != nil {
		return err
	}
	return file.Close()
}
