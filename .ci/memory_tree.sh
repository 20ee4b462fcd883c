# shellcheck shell=bash
# SPDX-License-Identifier: BSD-3-Clause
# A copy of the checkout on a tmpfs, for builds that run beside real-time tests. On the disk, their
# writes would delay the tests' commits. The compiler cache keeps the objects for later builds.
# Sourced after running.sh and status.sh.

memory_tree=''
memory_tree_gib=12  # for the builds; the compilers and the tests need 4 GiB more

has_room_in_memory() {  # has_room_in_memory FOLDER
  local kib=$((memory_tree_gib * 1024 * 1024))
  [ "$(stat --file-system --format %T "$1" 2>/dev/null)" = tmpfs ] &&
    [ "$(df -k --output=avail "$1" | tail -n 1)" -ge $kib ] &&
    [ "$(awk '$1 == "MemAvailable:" { print $2 }' /proc/meminfo)" -ge $((kib + 4 * 1024 * 1024)) ]
}

# A run that was killed could not delete its copy. The folder's name has that run's process id.
delete_abandoned_trees() {  # delete_abandoned_trees FOLDER
  local tree
  for tree in "$1"/coppice-build.*; do
    [ ! -O "$tree" ] || [ -d "/proc/$(cut -d . -f 2 <<<"${tree##*/}")" ] || rm -rf "$tree"
  done
}

# Fails if the machine has no suitable tmpfs. When this script exits, it ends its jobs and deletes
# the copy.
create_memory_tree() {
  local parent=${COPPICE_TMPFS:-/dev/shm} tree
  delete_abandoned_trees "$parent"
  if has_room_in_memory "$parent" && tree=$(mktemp -d "$parent/coppice-build.$$.XXXXXX"); then
    # shellcheck disable=SC2064 # $tree is local
    trap "end_descendants $BASHPID; rm -rf $(printf %q "$tree")" EXIT
    # shellcheck disable=SC2034 # status.sh uses it
    copied_commit=$(tested_commit)
    # Some tests run as another user. The last test fails on a tmpfs that is mounted with noexec.
    chmod 755 "$tree" && mkdir -p "$tree/build/tmp" &&
      git ls-files -z --cached --others --exclude-standard |
      tar -c --null --ignore-failed-read -T - | tar -x -C "$tree" &&
      [ -x "$tree/dev" ] && memory_tree=$tree && return
  fi
  echo "$parent is no tmpfs with $memory_tree_gib GiB for programs, so builds and tests take turns."
  return 1
}

# Runs a command in the copy if there is one, and otherwise in the checkout.
in_memory() {
  local checkout=$PWD code
  cd "${memory_tree:-.}" || exit 1
  "$@"
  code=$?
  cd "$checkout" || exit 1
  return $code
}
