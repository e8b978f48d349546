name: Bug report
description: Report a bug in Dynamic Containers
labels: [kind/bug]
body:
- type: markdown
  attributes:
    value: Do not report a vulnerability here. Follow SECURITY.md instead.
- type: textarea
  id: problem
  attributes:
    label: What happened, and what did you expect?
    description: Include the output of `kubectl describe pod` and `kubectl dynamic list`.
  validations:
    required: true
- type: textarea
  id: reproduction
  attributes:
    label: How can we reproduce it?
    description: The best reproduction is a few commands that run on the cluster of `make up`.
  validations:
    required: true
- type: textarea
  id: environment
  attributes:
    label: Environment
    description: Paste the output of `kubectl get nodes -o wide` and `kubectl dynamic check`.
    render: text
  validations:
    required: true
