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

package events

// ContainersChanged is the reason of the event that lists the containers added to or removed from a
// running pod. It is also the reason of the PodResizeInProgress condition while removed containers
// terminate.
const ContainersChanged = "ContainersChanged"

// OutputLogged is the reason of the event for an attached temporary container whose output is
// written to the node's disk, because the pod logs directory does not allow devices.
const OutputLogged = "OutputLogged"
