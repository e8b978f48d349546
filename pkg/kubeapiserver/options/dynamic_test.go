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

package options

import (
	"testing"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apiserver/pkg/admission"
)

// dynamicHandling documents how each admission plugin handles updates to pods/dynamic. Such an
// update can add containers and make any change that a pod update or a resize can. A plugin that
// checks any of these changes must also handle pods/dynamic, or users can bypass it.
var dynamicHandling = map[string]string{
	"AlwaysPullImages":             "handled: requires added containers and changed images to always pull",
	"DefaultTolerationSeconds":     "handled: restores dropped default tolerations, as on a pod update",
	"ImagePolicyWebhook":           "handled: reviews the images, as on a pod update",
	"LimitRanger":                  "handled: defaults added containers; constrains the pod and added or resized containers",
	"MutatingAdmissionPolicy":      "handled: by its rules, with fail-closed admission",
	"MutatingAdmissionWebhook":     "handled: by its rules, with fail-closed admission",
	"NodeDeclaredFeatureValidator": "handled: denies updates that need a feature that the node does not declare",
	"NodeRestriction":              "handled: denies nodes, as for every subresource that they do not need",
	"PodResizeValidator":           "handled: denies additions and increases that can never fit on the node",
	"PodSecurity":                  "handled: evaluates the pod if a container is added or changes significantly",
	"PodTolerationRestriction":     "handled: enforces the allowed tolerations, as on a pod update",
	"Priority":                     "handled: restores a dropped priority, as on a pod update",
	"ResourceQuota":                "handled: charges additions",
	"ServiceAccount":               "handled: mounts the token and enforces mountable secrets for added containers",
	"ValidatingAdmissionPolicy":    "handled: by its rules, with fail-closed admission",
	"ValidatingAdmissionWebhook":   "handled: by its rules, with fail-closed admission",

	"AlwaysAdmit":                          "handled: allows every request",
	"AlwaysDeny":                           "handled: denies every request",
	"EventRateLimit":                       "not applicable: events",
	"ExtendedResourceToleration":           "not applicable: extended resources cannot be added to a running pod",
	"LimitPodHardAntiAffinityTopology":     "not applicable: affinity is set at creation",
	"NamespaceAutoProvision":               "not applicable: the pod's namespace already exists",
	"NamespaceExists":                      "handled: checks every request",
	"NamespaceLifecycle":                   "handled: checks every request",
	"OwnerReferencesPermissionEnforcement": "handled: requires the same permissions as on a pod update",
	"PodNodeSelector":                      "not applicable: the pod is already scheduled",
	"PodTopologyLabels":                    "not applicable: labels are set when the pod is bound",
	"RuntimeClass":                         "not applicable: the runtime class is set at creation",
	"TaintNodesByCondition":                "not applicable: nodes",

	"CertificateApproval":           "not applicable: certificate signing requests",
	"CertificateSigning":            "not applicable: certificate signing requests",
	"CertificateSubjectRestriction": "not applicable: certificate signing requests",
	"ClusterTrustBundleAttest":      "not applicable: trust bundles",
	"DefaultIngressClass":           "not applicable: ingresses",
	"DefaultStorageClass":           "not applicable: volume claims",
	"DenyServiceExternalIPs":        "not applicable: services",
	"PersistentVolumeClaimResize":   "not applicable: volume claims",
	"PodGroupProtection":            "not applicable: pod groups",
	"StorageObjectInUseProtection":  "not applicable: volumes and volume claims",
}

func TestEveryPluginDocumentsDynamicHandling(t *testing.T) {
	plugins := admission.NewPlugins()
	RegisterAllAdmissionPlugins(plugins)
	registered := sets.New(plugins.Registered()...).Insert(AllOrderedPlugins...)
	for _, name := range sets.List(registered) {
		if dynamicHandling[name] == "" {
			t.Errorf("admission plugin %s is missing from dynamicHandling: add an entry, and make the plugin handle pods/dynamic if it inspects pods on create, update or resize", name)
		}
	}
	for name := range dynamicHandling {
		if !registered.Has(name) {
			t.Errorf("admission plugin %s no longer exists: remove it from dynamicHandling", name)
		}
	}
}
