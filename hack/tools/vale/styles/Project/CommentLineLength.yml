# Limits full-line comments in Go, shell and YAML. Lines with a URL or a tool directive are exempt.
extends: existence
message: "Wrap this comment at 100 columns."
level: error
scope: raw
raw:
  - '(?m)^(?=[ \t]*(?://|#))(?!.*(?:https?://|//go:|//nolint|shellcheck )).{101,}$'
