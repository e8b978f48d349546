# Prints the comparison of the clusters as text. The input is the output of specs.jq.

def count($cluster; $state):
  map(select((.results[$cluster].state // "not run") == $state)) | length;

def totals:
  ["cluster", "passed", "failed", "not run"],
  (("off", "on", "upstream") as $cluster
    | [$cluster, count($cluster; "passed", "failed", "not run")])
  | @tsv;

def lines:
  if . == [] then "  none" else .[] end;

def differences:
  map(
    select([.results[].state] | unique | length > 1)
    | "  \(.name)\n      \(.results | map_values(.state + " " + .why) | tojson)"
  )
  | lines;

# Prints the specs that failed on each cluster that ran them.
def failures:
  map(
    select(.results != {} and all(.results[]; .state == "failed"))
    | "  \(.name)\n      \(.results | map(.why) | first)"
  )
  | lines;

def ran_everywhere:
  .results | .off and .on and .upstream;

totals,
"", "Results that differ between clusters:", differences,
"", "Failed on all clusters:", (map(select(ran_everywhere)) | failures),
"", "Failed, and did not run on every cluster:", (map(select(ran_everywhere | not)) | failures)
