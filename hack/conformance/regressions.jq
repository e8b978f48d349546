# Prints the names of the specs that passed on the unpatched cluster but not on a patched cluster. A
# missing result also counts as a failure. The input is the output of specs.jq.
.[]
| select(.results.upstream.state == "passed")
| select((.results.off.state, .results.on.state) != "passed")
| .name
