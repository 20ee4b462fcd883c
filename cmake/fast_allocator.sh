#!/bin/sh
# SPDX-License-Identifier: BSD-3-Clause
# Runs a command with mimalloc, if it is installed. That saves clang about a quarter of its time,
# and the simulations about as much.
for library in /usr/lib/*-linux-gnu*/libmimalloc.so.?; do
  [ ! -e "$library" ] || export LD_PRELOAD="${library##*/}" MIMALLOC_LARGE_OS_PAGES=1
done
exec "$@"
