#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# tools.sh DIRECTORY: unpacks the test cluster's programs into DIRECTORY, and installs nothing.
# Exits with 77 if a package manager is missing.
set -euo pipefail
tools=${1:?usage: tools.sh DIRECTORY}

require() { command -v "$1" >/dev/null || { echo "skipped: $1 is not installed" && exit 77; }; }
unpack() { "$(dirname "$0")/../../cmake/unpacked.sh" "$tools/debian" "$@" >/dev/null; }

require apt-get
if [ ! -e "$tools/conda/complete" ]; then
  require micromamba
  rm -rf "$tools/conda"
  micromamba create --yes --quiet --prefix "$tools/conda" --override-channels -c conda-forge \
    kubernetes-{server,node,client}=1.34 kubernetes-helm=4 coredns
  touch "$tools/conda/complete"
fi
unpack /usr/bin/containerd containerd
unpack /usr/lib/cni/bridge containernetworking-plugins
unpack /usr/bin/etcd etcd-server
unpack /usr/sbin/xtables-nft-multi iptables
unpack /sbin/ip iproute2
unpack '/usr/lib/postgresql/*/bin/initdb' postgresql
