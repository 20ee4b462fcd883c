#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# A program on coppice::runtime_core loads no engine's client library. Usage: BUILD_DIRECTORY
set -euo pipefail
libraries=$(ldd "${1:?usage: core_libraries_test.sh BUILD_DIRECTORY}/examples/first/first")
echo "$libraries"
grep -q libcaf_core <<<"$libraries"
! grep -E 'libpq|librabbitmq|librdkafka|libcurl' <<<"$libraries"
