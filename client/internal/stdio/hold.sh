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

# The holder for nodes without kubelet-hold. The arguments are the command. Hold removes these
# comments, and replaces the line SETTINGS with these variables:
#
#   _fifo      an unused path
#   _stdin     nonempty if the command has input
#   _timeout   the seconds to wait for the release
#   _grace     the pod's grace period, in tenths of a second
#
# The shell stays the main process instead of executing the command, for two reasons. Process 1
# ignores signals that it does not handle, such as Ctrl-C. And containerd closes stdin as soon as no
# process has stdout or stderr open. The script must work in dash, bash and BusyBox. Its names are
# short, because each command adds a copy of it to the pod, whose size is limited.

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
_intact() {
  case ${1%%=*} in
    _* | PWD | OLDPWD | SHLVL | '' | [0-9]* | *[!A-Za-z0-9_]*) [ -z "$1" ] ;;
    *) eval "[ \"\${${1%%=*}+=\$${1%%=*}}\" = \"=\${1#*=}\" ]" ;;
  esac
}
eval "for _word in '$_words'; do"' _intact "$_word" || set -- "$_word" "$@"; done'

# An image can name any signal as its STOPSIGNAL. Omit SIGKILL, SIGCHLD, SIGSTOP and those of libc.
_sigs='' _sig=0
while [ $((_sig += 1)) -le 64 ]; do
  case $_sig in 9 | 17 | 19 | 32 | 33) ;; *) _sigs="$_sigs $_sig" ;; esac
done

_write() { printf %b "$1" && { [ -t 1 ] || printf %b "$1" >&5; }; }
# _go is the release line.
_has() { case $_go in *" $1=true"*) ;; *) false ;; esac; }
_greet() {
  while read -r _go || return; [ -z "$_go" ]; do _write '\006'; done
  echo "=$_go" >&3
  # The newline makes the command's first line stand alone in the logs.
  _write '\002\n'
  _has confirm || [ "$_stdin" ] || read -r _line || :
}

# The shell must forward signals while the command runs, which rules out a foreground job. A
# background job would ignore SIGINT and SIGQUIT. So start a foreground job, and detach the command
# by killing that job. The FIFO carries the command's process ID, the release line, and then an
# empty line and the exit code.
_tool mkfifo -m 600 "$_fifo" || exit
# shellcheck disable=SC2094
exec 3<>"$_fifo" 4<"$_fifo" 5>&2 2>/dev/null
_tool rm "$_fifo"
(
  read -r _job _ </proc/self/stat
  (
    kill -KILL "$_job"
    # shellcheck disable=SC2086
    command trap : $_sigs
    (
      read -r _pid _ </proc/self/stat
      echo "$_pid" >&3
      # dash cannot read with a timeout, so the handshake races a timer.
      exec 4<&0
      "$_sleep" "$_timeout" &
      _timer=$!
      { _greet <&4; _rc=$?; kill -KILL "$_timer"; exit "$_rc"; } &
      if wait "$_timer"; then kill -KILL $!; exit 125; fi
      wait $! || exit 125
      exec 2>&5 3>&- 4<&- 5>&-
      [ "$_stdin" ] || exec </dev/null
      exec "$_env" -u _ -u PWD -u OLDPWD -u SHLVL -- "$@"
    )
    # Close the outputs first, or this shell would count as a process that can still write.
    _rc=$?
    exec >&3 5>&-
    printf '\n%s\n' "$_rc"
  )
  # Without another command, the shell would run the subshell in the job's own process.
  :
)
exec 3>&-
read -r _pid <&4

_go='' _stop=''
_forward() { _woken=1 _stop=$1 _stdin=''; kill -"$1" "$_pid"; }
for _sig in $_sigs; do
  case $_sig in
    # A terminal sends SIGINT, SIGQUIT, SIGWINCH and those of job control to the command itself.
    2 | 3 | 18 | 20 | 21 | 22 | 28) [ -t 1 ] && trap _woken=1 "$_sig" && continue ;;
  esac
  command trap "_forward $_sig" "$_sig"
done

# Without an exit code, the process that waits for the command was killed.
_next() { until _woken=; read -r _rc <&4; do [ "$_woken" ] || exit 137; done; }
_next
case $_rc in =*)
  _go=${_rc#=marker=}
  # In bash, SIGWINCH interrupts wait, but not read.
  if [ "$BASH_VERSION" ]; then
    read -r _ <&4 &
    while kill -0 $!; do wait $!; done
  fi
  _next
esac
[ "$_rc" ] || _next

# The runtime kills all processes when this shell exits. After a signal, give the command's group
# that signal and the grace period. Otherwise, give it two seconds to write its output. The command
# has either created a group, or shares that of this shell. If this shell does not lead its group,
# that group can have processes of other containers.
read -r _ _ _ _ _pgid _ </proc/$$/stat
_group=$_pid _to=-$_pid
kill -0 "$_to" || [ "$_pgid" != $$ ] || _group=$$ _to=0
if [ "$_stop" ]; then trap '' "$_stop"; kill -"$_stop" "$_to"; else _grace=20; fi
_remains() {
  for _dir in /proc/[0-9]*; do
    read -r _line <"$_dir/stat" || continue
    # shellcheck disable=SC2086
    set -- "${_line%% *}" ${_line##*) }
    [ "$4" != "$_group" ] || [ "$1" = $$ ] || [ "$2" = Z ] && continue
    # shellcheck disable=SC3013
    [ "$_stop" ] || [ "$_dir/fd/1" -ef /proc/$$/fd/1 ] || [ "$_dir/fd/2" -ef /proc/$$/fd/5 ] && return
  done
  return 1
}
while [ "$_go" ] && [ $((_grace -= 1)) -ge 0 ] && _remains; do _pause; done

# Only the pod's status explains a failure that has another cause, or a termination message.
_is_plain() {
  [ "$_rc" -lt 128 ] && [ ! -s /dev/termination-log ] || return
  for _file in /sys/fs/cgroup/memory.events /sys/fs/cgroup/memory/memory.oom_control; do
    while read -r _line; do [ "$_line" != 'oom_kill 0' ] || return 0; done <"$_file"
  done
  return 1
}
_mark() { printf '\003%s%s' "${_go%% *}" "$1"; }
[ "$_stop" ] || [ "$_grace" -ge 0 ] || _mark cut >&5
if _has exit && [ -z "$_stop" ] && { [ "$_rc" = 0 ] || _is_plain; }; then
  printf '\003%s%03d' "${_go%% *}" "$_rc" >&5
fi
_has confirm && _mark end && _stdin=true
# Make the client close stdin, and discard the input that the command has not read. If the command
# has made stdin nonblocking, tr fails with 1 before the end.
if [ "$_stdin" ] && [ ! -t 1 ] && _mark end >&5; then
  while _tool tr a a >/dev/null; [ $? = 1 ]; do _pause; done
fi
exit "$_rc"
