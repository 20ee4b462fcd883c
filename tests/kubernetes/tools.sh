#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# tools.sh DIRECTORY: unpacks the test cluster's programs into DIRECTORY, and installs nothing.
# Exits with 77 if a package manager is missing.
set -euo pipefail
tools=${1:?usage: tools.sh DIRECTORY}
root=$(dirname "$0")/../..

require() { command -v "$1" >/dev/null || { echo "skipped: $1 is not installed" && exit 77; }; }
unpack() { "$root/cmake/unpacked.sh" "$tools/debian" "$@" >/dev/null; }
from_conda() {  # from_conda FOLDER PACKAGE...
  [ ! -e "$tools/$1/complete" ] || return 0
  require micromamba
  rm -rf "${tools:?}/$1"
  micromamba create --yes --quiet --prefix "$tools/$1" --override-channels -c conda-forge "${@:2}"
  touch "$tools/$1/complete"
}

require apt-get
from_conda conda kubernetes-{server,node,client}=1.34 kubernetes-helm=4 coredns
from_conda helm3 kubernetes-helm=3
unpack /usr/bin/containerd containerd
unpack /usr/lib/cni/bridge containernetworking-plugins
unpack /usr/bin/etcd etcd-server
unpack /usr/sbin/xtables-nft-multi iptables
unpack /sbin/ip iproute2
unpack '/usr/lib/postgresql/*/bin/initdb' postgresql
