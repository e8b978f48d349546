# Prints the comparison of the clusters as text. The input is the output of specs.jq.

def count($cluster; $state):
  map(select((.results[$cluster].state // "not run") == $state)) | length;

def totals:
  ["cluster", "passed", "failed", "not run"],
  (("off", "on", "upstream") as $cluster
    | [$cluster, count($cluster; "passed", "failed", "not run")])
  | @tsv;

def differences:
  map(
    select([.results[].state] | unique | length > 1)
    | "  \(.name)\n      \(.results | map_values(.state + " " + .why) | tojson)"
  )
  | if . == [] then "  none" else .[] end;

def common_failures:
  .[]
  | select(.results != {} and all(.results[]; .state == "failed"))
  | "  \(.name)\n      \(.results | map(.why) | first)";

totals,
"", "Results that differ between clusters:", differences,
"", "Failed on all clusters:", common_failures
