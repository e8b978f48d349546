# Prints the names of the specs that have no result on a patched cluster, or that failed there but
# not on the unpatched cluster. The input is the output of specs.jq.
.[]
| select(
    .results
    | [.off.state, .on.state] as $patched
    | any($patched[]; . == null) or (any($patched[]; . == "failed") and .upstream.state != "failed")
  )
| .name
