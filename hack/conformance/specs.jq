# Prints the selected specs, each with its latest result from every cluster that ran it:
#   [{name, results: {<cluster>: <result>}}]
# $selected, $upstream, $off and $on are arrays of the objects that results.jq prints.

def latest_by_name: reduce .[] as $result ({}; .[$result.name] = $result);

({upstream: $upstream, off: $off, on: $on} | map_values(latest_by_name)) as $results
| [$selected[].name as $name | {$name, results: ($results | map_values(.[$name] // empty))}]
