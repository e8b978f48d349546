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
# and sets _fifo to an unused path, and _stdin if the command has input. The script must work in
# dash, bash and BusyBox.
#
# The shell stays the main process instead of executing the command, for two reasons. Process 1
# ignores signals that it does not handle, such as Ctrl-C. And containerd closes stdin as soon as no
# process has stdout or stderr open.

# shellcheck shell=sh disable=SC2016,SC2154,SC2317
trap 'exit 143' TERM
_tool() { LC_ALL=C command -p "$@"; }
_env=$(command -pv env) || exit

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

# The shell must forward signals while the command runs, which rules out a foreground job. A
# background job would ignore SIGINT and SIGQUIT. So start a foreground job, and detach the command
# by killing that job. The FIFO carries the command's process ID, the client's last line, and then
# the exit code.
_tool mkfifo -m 600 "$_fifo" || exit
# shellcheck disable=SC2094
exec 3<>"$_fifo" 4<"$_fifo" 5>&2 2>/dev/null
_tool rm "$_fifo"
_end=
_signals='HUP INT QUIT TERM USR1 USR2 WINCH'
(
  read -r _job _ </proc/self/stat
  (
    kill -KILL "$_job"
    # shellcheck disable=SC2086
    trap : $_signals
    (
      read -r _pid _ </proc/self/stat
      echo "$_pid" >&3
      exec 2>&5 4<&- 5>&-
      _write() { printf %b "$1" && { [ -t 1 ] || printf %b "$1" >&2; }; }
      while read -r _line || exit 125; [ -z "$_line" ]; do _write '\006'; done
      echo "=$_line" >&3
      exec 3>&-
      _write '\002'
      [ "$_stdin" ] || { read -r _line; exec </dev/null; }
      exec "$_env" -u _ -u PWD -u OLDPWD -u SHLVL -- "$@"
    )
    echo $? >&3
  )
  # Without another command, the shell would run the subshell in the job's own process.
  :
)
exec 3>&-
read -r _pid <&4
for _signal in $_signals; do
  case $_signal in
    # A terminal sends these signals to the command itself.
    INT | QUIT | WINCH) [ -t 1 ] && trap _signaled=1 "$_signal" && continue ;;
  esac
  # shellcheck disable=SC2064
  trap "_signaled=1 _success= _stdin=; kill -$_signal $_pid" "$_signal"
done
# Without an exit code, the process that waits for the command was killed.
_receive() { until _signaled=; read -r _code <&4; do [ "$_signaled" ] || exit 137; done; }
_receive
case $_code in =*) _end=${_code#=} && _receive ;; esac
# See DetectSuccess.
[ "$_code" != 0 ] || [ -z "$_success" ] || printf '\003%s' "$_success" >&5
# Make the client close stdin, and discard the input that the command has not read.
if [ "$_stdin" ] && [ ! -t 1 ]; then printf '\003%s' "$_end" >&5 && _tool tr a a >/dev/null; fi
exit "$_code"
