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

# The main process of a held container. The arguments are the command. Hold removes these comments,
# and replaces the line SETTINGS with these variables:
#
#   _fifo      an unused path
#   _stdin     nonempty if the command has input
#   _exit      see DetectExit
#   _timeout   the seconds to wait for the release
#   _grace     the pod's grace period, in tenths of a second
#
# The shell stays the main process instead of executing the command, for two reasons. Process 1
# ignores signals that it does not handle, such as Ctrl-C. And containerd closes stdin as soon as no
# process has stdout or stderr open. The script must work in dash, bash and BusyBox.

# shellcheck shell=sh disable=SC2016,SC2154,SC2317
trap 'exit 143' TERM

# bash imports options, functions and limits from the environment. The command still gets them,
# because env restores each variable that changes here.
set +aCefmuvx
unset -f command echo kill printf read wait [
unset BASH_COMPAT EXECIGNORE FUNCNEST GLOBIGNORE TMOUT
command set +k 2>/dev/null
SETTINGS
_tool() { LC_ALL=C command -p "$@"; }
_env=$(command -pv env) && _sleep=$(command -pv sleep) || exit
_pause() { "$_sleep" 0.1 || "$_sleep" 1; }

# A shell drops variables such as a.b, and sets others such as PWD. Let env restore those from the
# original environment. The others stay out of its arguments, which the node may log. The pipeline
# quotes each variable, and uses # to stand for the NUL between them.
_hash='#'
_words=$(_tool sed "s/'/'\\\\''/g; s/#/'\"\$_hash\"'/g" </proc/$$/environ | _tool tr '\0' '#' | _tool sed "s/#/' '/g")
[ "$_words" ] || exit
_is_intact() {
  case ${1%%=*} in
    _* | PWD | OLDPWD | SHLVL | '' | [0-9]* | *[!A-Za-z0-9_]*) [ -z "$1" ] ;;
    *) eval "[ \"\${${1%%=*}+=\$${1%%=*}}\" = \"=\${1#*=}\" ]" ;;
  esac
}
eval "for _word in '$_words'; do"' _is_intact "$_word" || set -- "$_word" "$@"; done'

# An image can name any signal as its STOPSIGNAL. Omit SIGKILL, SIGCHLD, SIGSTOP and those of libc.
_signals='' _signal=0
while [ $((_signal += 1)) -le 64 ]; do
  case $_signal in 9 | 17 | 19 | 32 | 33) ;; *) _signals="$_signals $_signal" ;; esac
done

_write() { printf %b "$1" && { [ -t 1 ] || printf %b "$1" >&5; }; }
_shake_hands() {
  while read -r _line || return; [ -z "$_line" ]; do _write '\006'; done
  echo "=$_line" >&3
  # The newline makes the command's first line stand alone in the logs.
  _write '\002\n'
  case $_line in +*) ;; *) [ "$_stdin" ] || read -r _line || : ;; esac
}

# The shell must forward signals while the command runs, which rules out a foreground job. A
# background job would ignore SIGINT and SIGQUIT. So start a foreground job, and detach the command
# by killing that job. The FIFO carries the command's process ID, the client's last line, and then
# an empty line and the exit code.
_tool mkfifo -m 600 "$_fifo" || exit
# shellcheck disable=SC2094
exec 3<>"$_fifo" 4<"$_fifo" 5>&2 2>/dev/null
_tool rm "$_fifo"
(
  read -r _job _ </proc/self/stat
  (
    kill -KILL "$_job"
    # shellcheck disable=SC2086
    command trap : $_signals
    (
      read -r _pid _ </proc/self/stat
      echo "$_pid" >&3
      # dash cannot read with a timeout, so the handshake races a timer.
      exec 4<&0
      "$_sleep" "$_timeout" &
      _timer=$!
      { _shake_hands <&4; _code=$?; kill -KILL "$_timer"; exit "$_code"; } &
      if wait "$_timer"; then kill -KILL $!; exit 125; fi
      wait $! || exit 125
      exec 2>&5 3>&- 4<&- 5>&-
      [ "$_stdin" ] || exec </dev/null
      exec "$_env" -u _ -u PWD -u OLDPWD -u SHLVL -- "$@"
    )
    printf '\n%s\n' $? >&3
  )
  # Without another command, the shell would run the subshell in the job's own process.
  :
)
exec 3>&-
read -r _pid <&4

# _forward sends a signal to the command's process group, and sets _group. The command has either
# created a group, or shares that of this shell. If this shell does not lead its group, that group
# can have processes of other containers.
read -r _ _ _ _ _leader _ </proc/$$/stat
_group='' _end=''
_forward() {
  _signaled=1 _exit='' _stdin=''
  trap '' "$1"
  if kill -"$1" -"$_pid"; then
    _group=$_pid
  elif [ "$_leader" = $$ ]; then
    _group=$$
    kill -"$1" 0
  else
    kill -"$1" "$_pid"
  fi
  # shellcheck disable=SC2064
  trap "_forward $1" "$1"
}
for _signal in $_signals; do
  case $_signal in
    # A terminal sends SIGINT, SIGQUIT, SIGWINCH and those of job control to the command itself.
    2 | 3 | 18 | 20 | 21 | 22 | 28) [ -t 1 ] && trap _signaled=1 "$_signal" && continue ;;
  esac
  command trap "_forward $_signal" "$_signal"
done

# Without an exit code, the process that waits for the command was killed.
_receive() { until _signaled=; read -r _code <&4; do [ "$_signaled" ] || exit 137; done; }
_receive
case $_code in =*)
  _end=${_code#=}
  # In bash, SIGWINCH interrupts wait, but not read.
  if [ "$BASH_VERSION" ]; then
    read -r _ <&4 &
    while kill -0 $!; do wait $!; done
  fi
  _receive
esac
[ "$_code" ] || _receive

# The runtime kills all processes when this shell exits, so give a signaled group its grace period.
_is_group_running() {
  for _stat in /proc/[0-9]*/stat; do
    read -r _line <"$_stat" || continue
    # shellcheck disable=SC2086
    set -- "${_line%% *}" ${_line##*) }
    [ "$4" = "$_group" ] && [ "$1" != $$ ] && [ "$2" != Z ] && return
  done
  return 1
}
while [ "$_end" ] && [ "$_group" ] && [ $((_grace -= 1)) -ge 0 ] && _is_group_running; do
  _pause
done

# Only the pod's status explains a failure that has another cause, or a termination message.
_is_plain_failure() {
  [ "$_code" -lt 128 ] && [ ! -s /dev/termination-log ] || return
  for _file in /sys/fs/cgroup/memory.events /sys/fs/cgroup/memory/memory.oom_control; do
    while read -r _line; do [ "$_line" != 'oom_kill 0' ] || return 0; done <"$_file"
  done
  return 1
}
if [ "$_exit" ] && { [ "$_code" = 0 ] || _is_plain_failure; }; then
  printf '\003%s%03d' "$_exit" "$_code" >&5
fi
case $_end in +*) _stdin='' && printf '\003%s' "$_end" && _stdin=true ;; esac
# Make the client close stdin, and discard the input that the command has not read. If the command
# has made stdin nonblocking, tr fails before the end.
if [ "$_stdin" ] && [ ! -t 1 ] && printf '\003%s' "$_end" >&5; then
  until _tool tr a a >/dev/null; do _pause; done
fi
exit "$_code"
