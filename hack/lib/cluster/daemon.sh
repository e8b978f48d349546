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

# Manages the local cluster's daemons. Each daemon has the files <name>.pid and <name>.start in
# RUN_DIR. The second file holds the process start time, which prevents signaling an unrelated
# process that has reused the PID.

# daemon::start_time prints the start time of process $1. It prints nothing if the process has
# exited or is a zombie.
daemon::start_time() {
  local stat
  { stat=$(<"/proc/$1/stat"); } 2>/dev/null || return 0
  # Count fields from the closing parenthesis, because the command name may contain spaces.
  local fields
  read -ra fields <<<"${stat##*) }"
  if [[ ${fields[0]} != Z ]]; then
    printf '%s' "${fields[19]}"
  fi
}

# daemon::pid prints the PID of daemon $1. It fails if the daemon is not running.
daemon::pid() {
  local pid
  [[ -s ${RUN_DIR}/$1.pid && -s ${RUN_DIR}/$1.start ]] || return 1
  pid=$(<"${RUN_DIR}/$1.pid")
  [[ $(daemon::start_time "${pid}") == "$(<"${RUN_DIR}/$1.start")" ]] || return 1
  printf '%s' "${pid}"
}

# daemon::start runs a command as daemon $1 and appends its output to the daemon's log.
daemon::start() {
  local name=$1 pid
  shift
  printf '%s\n' "--- $(date -u +%FT%TZ) $*" >>"${LOG_DIR}/${name}.log"
  (
    echo "${BASHPID}" >"${DAEMONS_CGROUP}/cgroup.procs"
    # Close descriptor 9 so that the daemon does not inherit the lock from cluster::lock.
    exec setsid "$@" </dev/null >>"${LOG_DIR}/${name}.log" 2>&1 9>&-
  ) &
  pid=$!
  disown "${pid}"
  daemon::start_time "${pid}" >"${RUN_DIR}/${name}.start"
  echo "${pid}" >"${RUN_DIR}/${name}.pid"
}

# daemon::stop stops the named daemons concurrently. It sends SIGTERM, then SIGKILL after ten
# seconds. It skips daemons that are not running.
daemon::stop() {
  local name pid deadline=$((SECONDS + 10)) signal=TERM waiting
  for name in "$@"; do
    if pid=$(daemon::pid "${name}"); then
      kill -TERM "${pid}" 2>/dev/null || true
    fi
  done
  while :; do
    waiting=()
    for name in "$@"; do
      if pid=$(daemon::pid "${name}"); then
        waiting+=("${name}")
        if [[ ${signal} == KILL ]]; then
          kill -KILL "${pid}" 2>/dev/null || true
        fi
      fi
    done
    (( ${#waiting[@]} > 0 )) || break
    if (( SECONDS > deadline + 10 )); then
      log::die "daemons still running after SIGKILL: ${waiting[*]}"
    fi
    if [[ ${signal} == TERM ]] && (( SECONDS > deadline )); then
      log::warn "killing ${waiting[*]}: still running ten seconds after SIGTERM"
      signal=KILL
    fi
    sleep 0.1
  done
  for name in "$@"; do
    rm -f "${RUN_DIR}/${name}.pid" "${RUN_DIR}/${name}.start"
  done
}

# daemon::kill stops the named daemons with SIGKILL.
daemon::kill() {
  local name pid
  for name in "$@"; do
    while pid=$(daemon::pid "${name}"); do
      kill -KILL "${pid}" 2>/dev/null || true
      sleep 0.05
    done
  done
}

# daemon::wait polls a command until it succeeds. If the daemon exits or ten minutes pass, it
# prints the end of the daemon's log and exits the script.
#
# Usage: daemon::wait <daemon> <description> <command...>
daemon::wait() {
  local name=$1 limit=600 description=$2 start=${SECONDS} shown=${SECONDS} pause=0.1 reason=
  shift 2
  # Use a subshell, because a connection reset during a read or write silently kills the shell.
  until ("$@") >/dev/null 2>&1; do
    if ! daemon::pid "${name}" >/dev/null; then
      reason="${name} exited"
    elif (( SECONDS - start > limit )); then
      reason="timed out after ${limit} seconds waiting for ${description}"
    fi
    if [[ -n ${reason} ]]; then
      echo "--- last lines of ${LOG_DIR}/${name}.log:" >&2
      tail -n 20 "${LOG_DIR}/${name}.log" >&2
      log::die "${reason}; for the full log, see ${LOG_DIR}/${name}.log"
    fi
    if (( SECONDS - shown >= 5 )); then
      log::step "  ... still waiting for ${description}"
      shown=${SECONDS}
      # Poll less often to reduce the load on a slow host.
      pause=1
    fi
    sleep "${pause}"
  done
}

# daemon::http_ok succeeds if http://127.0.0.1:$1$2 returns status 200.
daemon::http_ok() {
  local status
  { exec 3<>"/dev/tcp/127.0.0.1/$1"; } 2>/dev/null || return 1
  printf 'GET %s HTTP/1.0\r\nHost: localhost\r\n\r\n' "$2" >&3
  IFS= read -r -t 5 status <&3
  exec 3>&-
  [[ ${status} == *" 200 "* ]]
}
