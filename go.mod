// The module path is the repository's address. See hack/set-repository.sh.
module dynamic-containers

go 1.27.0

// The overlay directories contain partial packages that build only in the composed tree. Ignore
// them so that ./... matches only the tools in hack/ and build/.
ignore (
	./_output
	./api
	./cmd
	./pkg
	./plugin
	./staging
	./test
)

require (
	github.com/bluekeyes/go-gitdiff v0.9.0
	github.com/google/go-cmp v0.7.0
	github.com/google/go-containerregistry v0.22.1
	github.com/spf13/cobra v1.10.2
	github.com/yuin/goldmark v1.8.8
	golang.org/x/mod v0.44.0
	sigs.k8s.io/yaml v1.6.0
)

require (
	github.com/inconshreveable/mousetrap v1.1.0 // indirect
	github.com/klauspost/compress v1.19.2 // indirect
	github.com/opencontainers/go-digest v1.0.0 // indirect
	github.com/opencontainers/image-spec v1.1.1 // indirect
	github.com/spf13/pflag v1.0.10 // indirect
	go.yaml.in/yaml/v2 v2.4.4 // indirect
)

// The upstream modules from which hack/tree composes _output/tree, verified by go.sum. Nothing in
// this module imports them, so 'go mod tidy' would drop them. Before you change them, see
// docs/development/contributing.md.
require (
	k8s.io/api v0.37.3
	k8s.io/apiextensions-apiserver v0.37.3
	k8s.io/apimachinery v0.37.3
	k8s.io/apiserver v0.37.3
	k8s.io/cli-runtime v0.37.3
	k8s.io/client-go v0.37.3
	k8s.io/cloud-provider v0.37.3
	k8s.io/cluster-bootstrap v0.37.3
	k8s.io/code-generator v0.37.3
	k8s.io/component-base v0.37.3
	k8s.io/component-helpers v0.37.3
	k8s.io/controller-manager v0.37.3
	k8s.io/cri-api v0.37.3
	k8s.io/cri-client v0.37.3
	k8s.io/cri-streaming v0.37.3
	k8s.io/csi-translation-lib v0.37.3
	k8s.io/dynamic-resource-allocation v0.37.3
	k8s.io/endpointslice v0.37.3
	k8s.io/externaljwt v0.37.3
	k8s.io/kms v0.37.3
	k8s.io/kube-aggregator v0.37.3
	k8s.io/kube-controller-manager v0.37.3
	k8s.io/kube-proxy v0.37.3
	k8s.io/kube-scheduler v0.37.3
	k8s.io/kubectl v0.37.3
	k8s.io/kubelet v0.37.3
	k8s.io/kubernetes v1.37.3
	k8s.io/metrics v0.37.3
	k8s.io/mount-utils v0.37.3
	k8s.io/pod-security-admission v0.37.3
	k8s.io/sample-apiserver v0.37.3
	k8s.io/streaming v0.37.3
)
