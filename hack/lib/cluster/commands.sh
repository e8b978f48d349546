# Copyright The Kubernetes Authors.
#
# Licensed under the Apache License, Version 2.0 (the "License");
# you may not use this file except in compliance with the License.
# You may obtain a copy of the License at
#
#     http://www.apache.org/licenses/LICENSE-2.0
#
# Unless required by applicable law or agreed to in writing, software
# distributed under the License is distributed on an "AS IS" BASIS,
# WITHOUT WARRANTIES OR CONDITIONS OF ANY KIND, either express or implied.
# See the License for the specific language governing permissions and
# limitations under the License.

# The command line that hack/local-up-cluster.sh, hack/kind.sh and hack/vm.sh have in common. The
# e2e specs use it to manage any type of cluster. Each script defines COMPONENTS and usage.

commands::usage() {
  cat <<END
Usage: $0 [command]

Commands:
  up                      create the cluster, or start its stopped components
  down                    delete the cluster and revert its changes to the host
  status [-o json]        show the status of each component, and fail if any is not running
  start <component>...    start components
  stop <component>...     stop components
  kill <component>...     stop components with SIGKILL
  restart <component>...  stop and start components

Components: ${COMPONENTS[*]}

With ISOLATED=true, which the tests set, 'up' keeps the cluster's traffic on this machine until the
next 'up' without that variable.

END
  usage
}

# commands::run validates the command $2 and its arguments, and calls the function $1::$2. For
# 'status -o json', it calls $1::status_json.
commands::run() {
  local prefix=$1 command=${2:-} name
  [[ ${ISOLATED:-false} =~ ^(true|false)$ ]] || log::die "ISOLATED must be true or false, not '${ISOLATED}'"
  case "${command}" in
    start|stop|kill|restart)
      (( $# > 2 )) || log::die "specify at least one component: ${COMPONENTS[*]}"
      for name in "${@:3}"; do
        if [[ " ${COMPONENTS[*]} " != *" ${name} "* ]]; then
          log::die "unknown component '${name}'; valid components: ${COMPONENTS[*]}"
        fi
      done
      "${prefix}::${command}" "${@:3}" ;;
    up|down|status)
      case "${command} ${*:3}" in
        "status -o json") "${prefix}::status_json" ;;
        "${command} ") "${prefix}::${command}" ;;
        *) log::die "invalid arguments '${*:3}' for '${command}'; see: $0 --help" ;;
      esac ;;
    -h|--help) commands::usage ;;
    *) commands::usage >&2; exit 2 ;;
  esac
}

# commands::status_json reads a line "<component> <PID> [<log>]" for each component, with the PID
# null if the component is not running. It adds the components to the jq object $1, whose variables
# the remaining arguments define, and prints the result. It returns 3 if a component is not running.
commands::status_json() {
  jq --raw-input --null-input -L "${REPO_ROOT}/hack/lib/cluster" "${@:2}" "include \"status\"; $1 | with_components"
}
