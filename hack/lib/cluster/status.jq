# Adds the components from the input lines "<component> <PID> [<log>]" to an object. Exits with 3
# after the output if a component is not running.
def with_components:
  .components = [inputs / " " | {
    name: .[0],
    state: (if .[1] == "null" then "stopped" else "running" end),
    pid: (.[1] | fromjson),
    log: (.[2:] | join(" ") | select(. != "") // null)
  }]
  | ., if any(.components[]; .pid == null) then "" | halt_error(3) else empty end;
