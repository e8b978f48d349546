# Prints the selected specs, each with its result from every cluster that ran it:
#   [{name, results: {<cluster>: <result>}}]
# $selected, $off, $on and $upstream are arrays of the objects that results.jq prints.
({$off, $on, $upstream} | map_values(INDEX(.name))) as $results
| [$selected[].name as $name | {$name, results: ($results | map_values(.[$name] // empty))}]
