# Prints a line for each advisory among govulncheck's JSON messages, beginning with its state.
# $version is the pinned Kubernetes version, and $backports has an advisory on each line.
($version | split(".")[1]) as $minor
| .osv // empty
| [.id, .aliases[]?] as $names
# The staging modules have the major version 0.
| [.affected[] | select(.package.name | startswith("k8s.io/")) | .ranges[]?.events[].fixed // empty
   | select(test("^[01]\\.\($minor)\\."))] as $fixes
# An entry can combine several CVEs.
| ($names | map(select(startswith("CVE-")))) as $cves
| if $cves != [] and $cves - ($backports | split("\n")) == [] then "backported"
  elif $fixes == [] then "unfixed"
  else "missing" end
  + " \($names | join(" ")): \(.summary)"
