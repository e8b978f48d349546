# Converts each query of a Grafana dashboard into a Prometheus recording rule.
[.panels[].targets[].expr | gsub("\\$__rate_interval"; "5m")]
| to_entries
| map({record: "query\(.key)", expr: .value})
| {groups: [{name: "dashboard", rules: .}]}
