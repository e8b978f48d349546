version: 2
updates:
# The root module and hack/overrides are omitted, because 'go mod tidy' would drop their pins. See
# docs/development/contributing.md. For hack/tools, Go marks every pin as indirect, so name the
# tools.
- package-ecosystem: gomod
  directories: [/client, /integrations]
  schedule:
    interval: monthly
  ignore:
  # These follow the Kubernetes release in the root module.
  - dependency-name: k8s.io/*
  groups:
    client:
      patterns: ['*']
- package-ecosystem: gomod
  directories: [/hack/tools/*]
  schedule:
    interval: monthly
  allow:
  - dependency-name: github.com/anchore/syft
  - dependency-name: github.com/containerd/containerd/v2
  - dependency-name: github.com/containernetworking/plugins
  - dependency-name: github.com/golangci/golangci-lint/v2
  - dependency-name: github.com/open-policy-agent/gatekeeper/v3
  - dependency-name: github.com/opencontainers/runc
  - dependency-name: github.com/rhysd/actionlint
  - dependency-name: github.com/vale-cli/vale/v3
  - dependency-name: go.etcd.io/etcd/server/v3
  - dependency-name: golang.org/x/perf
  - dependency-name: golang.org/x/vuln
  - dependency-name: gonum.org/v1/plot
  - dependency-name: gotest.tools/gotestsum
  - dependency-name: sigs.k8s.io/kind
  - dependency-name: sigs.k8s.io/kwok
- package-ecosystem: github-actions
  directory: /
  schedule:
    interval: monthly
