# Prints a line for each reachable vulnerability and module. The input is an array of govulncheck's
# JSON messages.
(map(.osv // empty | {key: .id, value: .summary}) | from_entries) as $summaries
# A finding is reachable if its trace names a function.
| map(.finding // empty | select(.trace[0].function))
| unique_by(.osv, .trace[0].module)[]
| "\(.osv) \(.trace[0].module)@\(.trace[0].version), "
  + "fixed in \(.fixed_version // "none"): \($summaries[.osv])"
