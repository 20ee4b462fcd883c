#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# run.sh BUILD_DIRECTORY [STEP...] [--keys COUNT]: runs the steps of main.py, by default all, on a
# one-machine Kubernetes cluster. --help lists them. The logs stay in build/kubernetes/log.
#
# The cluster has its own namespaces, with no route to the outside, and its own cgroups below the
# caller's. Its processes, mounts and state end with the first process of the namespaces.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
main=("$here/../harness/run.sh" "$here/main.py")
for argument; do
  case $argument in -h | --h*) exec "${main[@]}" --help ;; esac
done
build=$(realpath "${1:?usage: run.sh BUILD_DIRECTORY [STEP...] [--keys COUNT]}")
tools=$(realpath -m "$here/../../build/kubernetes")
namespaces=(unshare --mount --net --pid --uts --ipc --cgroup --fork --kill-child --mount-proc
  --propagation private)
groups=()

skip() { echo "skipped: $1" && exit 77; }

# Creates a cgroup in each hierarchy of cgroup v1.
create_cgroups() {
  local controllers path parent group file
  while IFS=: read -r _ controllers path; do
    parent=/sys/fs/cgroup/${controllers#name=}${path%/}
    group=$parent/coppice-kubernetes-$$
    mkdir "$group" || skip "cannot create a cgroup in $parent"
    groups+=("$group")
    [ "$controllers" = cpuset ] || continue
    for file in cpuset.cpus cpuset.mems; do cat "$parent/$file" >"$group/$file"; done
  done < <(grep -v '^0:' /proc/self/cgroup)
}

clean_up() {
  local group deadline=$((SECONDS + 120))
  trap '' INT TERM HUP
  jobs -pr | xargs -r kill -KILL
  for group in "${groups[@]}"; do
    until find "$group" -depth -type d -delete 2>/dev/null; do
      [ $SECONDS -lt $deadline ] || { echo "cannot remove the cgroup $group" && exit 1; }
      sleep 0.2
    done
  done
}

"${main[@]}" --only-parse "$@"
[ "$(id -u)" -eq 0 ] || skip "the cluster needs root"
[ -d /sys/fs/cgroup/memory ] || skip "the cluster needs cgroup v1"
grep -qw overlay /proc/filesystems || skip "the cluster needs overlayfs"
"${namespaces[@]}" true || skip "cannot create namespaces"

mkdir -p "$tools"
exec 8>"$tools/lock"
flock --nonblock 8 || { echo "another run is using $tools" && exit 1; }
"$here/tools.sh" "$tools"
rm -rf "$tools/log"
mkdir "$tools/log"

trap clean_up EXIT
trap 'exit 130' INT TERM HUP
create_cgroups
(
  for group in "${groups[@]}"; do echo $BASHPID >"$group/cgroup.procs"; done
  # The empty environment keeps the caller's Kubernetes, Helm and proxy settings out.
  exec env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin setpriv --pdeathsig KILL "${namespaces[@]}" \
    "$here/machine.sh" "$tools" "${main[@]}" "$build" "${@:2}"
) &
wait $!
