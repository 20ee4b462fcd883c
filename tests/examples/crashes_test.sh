#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Fatal signals and hangs in real nodes. Usage: crashes_test.sh BUILD_DIRECTORY [SCENARIO]
ulimit -c 0
# The test checks the signal that ends each process, which a sanitizer would turn into an exit code.
export ASAN_OPTIONS=handle_segv=0:use_sigaltstack=0 TSAN_OPTIONS=handle_segv=0:report_signal_unsafe=0
exec "$(dirname "$0")/../harness/run.sh" "$(dirname "$0")/crashes.py" "$@"
