#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# container.sh COMMAND...: executes the instructions of the development container in a Debian 13 root,
# without an image builder, and then runs the command as the container would. That is as an ordinary
# user without sudo, in a copy of the source that has no .git, and with a read-only /run/lock.
# COPPICE_SUITE selects another Debian than the definition's, such as `sid`.
set -eu
if [ $# -eq 0 ]; then
  echo "usage: container.sh COMMAND..." >&2
  exit 2
fi

command -v micromamba >/dev/null || { echo "skipped: micromamba is not installed" && exit 77; }

follow_definition() {
  local instruction rest words user=root folder=/ entrypoint=()
  while read -r -u 3 instruction rest; do
    read -ra words <<<"$rest"
    case $instruction in
      '' | '#' | CMD) ;;
      FROM) [ "$rest" = debian:13 ] || { echo "the Dockerfile starts from $rest" && return 1; } ;;
      COPY) [[ $rest == --from=*/micromamba:* ]] ||  # debian.sh provides that of this machine
        (cd cmake && mkdir -p "${words[-1]}" && cp "${words[@]}") ;;
      RUN) (cd "$folder" && runuser -u "$user" -- sh -c "$rest") ;;
      ARG | ENV) export "${rest?}" ;;
      USER) user=$rest ;;
      WORKDIR) folder=$rest ;;
      ENTRYPOINT) read -ra entrypoint <<<"${rest//[][\",]/}" ;;
      *) echo "container.sh does not know the instruction $instruction" && return 1 ;;
    esac
  done 3<cmake/container/Dockerfile
  chown -R "$user:" build  # debian.sh may have built here as root
  mount -t tmpfs -o ro,mode=0755 none /run/lock
  cd "$folder"
  exec runuser -u "$user" -- "${entrypoint[@]}" "$@"
}

exec "$(dirname "$0")/debian.sh" "${COPPICE_SUITE:-trixie}" \
  bash -euc "$(declare -f follow_definition); follow_definition \"\$@\"" bash "$@"
