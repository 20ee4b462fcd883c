# SPDX-License-Identifier: BSD-3-Clause
# For those who run the pages of docs/operating: a command of a page, and what it should print. They
# have $section, and count in $commands and $bad.
patience=20  # seconds for which a command that only looks is repeated
within=()  # where the commands run: a command that runs another one

# says PATTERN...: what the last command has printed has a line like each, in this order.
says() {
  local line
  while IFS= read -r line; do
    # shellcheck disable=SC2053
    [ $# -gt 0 ] && [[ $line == $1 ]] && shift
  done <said.txt
  [ $# -eq 0 ]
}

# try COMMAND PATTERN...: what only looks is run until it shows what it should.
try() {
  local command=$1 until=$((SECONDS + patience))
  shift
  commands=$((commands + 1))
  while :; do
    "${within[@]}" bash -c "$command" >said.txt 2>&1
    local code=$?
    local looks=0
    [[ ! $command =~ status|coppice\ state|coppice\ queue\ waiting|groups|"coppice queue |"|journalctl|hits-etcd|curl ]] || looks=1
    [ $code -eq 0 ] || [ $looks = 1 ] && says "$@" && return
    [ $looks = 1 ] && [ $SECONDS -lt $until ] || break
    sleep 0.1
  done
  echo "FAILED  $section: $command (exit code $code) does not print:"
  printf '        %s\n' "$@"
  sed 's/^/      | /' said.txt
  bad=1
}

# A pattern of the page as one of the shell's.
as_pattern() {
  local text=${1//\\/\\\\}
  text=${text//\[/\\[} text=${text//\*/\\*} text=${text//\?/\\?}
  text=${text// .../...} text=${text//... /...} text=${text//.../*}
  printf '%s' "${text//  /*}"
}
