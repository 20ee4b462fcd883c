# shellcheck shell=bash
# SPDX-License-Identifier: BSD-3-Clause
# The previous release, from which the upgrade is tested. See docs/compatibility.md.
# shellcheck disable=SC2034 # used by the scripts that source this file
release=0.8 release_commit=46e9b949
release_compiler=/usr/bin/g++  # Debian's own, with which that release was built
