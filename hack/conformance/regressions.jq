# Prints the names of the specs that did not pass on a patched cluster, unless they also failed on
# the unpatched cluster. A spec without a result did not pass. The input is the output of specs.jq.
.[]
| select(.results.off.state != "passed" or .results.on.state != "passed")
| select(.results.upstream.state != "failed")
| .name
