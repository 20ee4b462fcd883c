#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Builds Coppice in build/caf with the installation of CAF that CAF_ROOT names. Runs the suites of
# actors and supervision, the auction demo, and the demo on a cluster whose nodes alternate between
# that CAF and the default one. The demo passes only if every accepted bid was stored, counted and mailed.
#
# Usage: CAF_ROOT=PREFIX caf.sh BUILD_DIRECTORY
#   BUILD_DIRECTORY  a build with the default CAF that has the targets coppice_command and auction
# Exits with 77 (skipped) without CAF_ROOT.
set -euo pipefail
if [ -z "${CAF_ROOT:-}" ]; then
  echo "SKIPPED: set CAF_ROOT to the prefix of an installation of CAF 1.1"
  exit 77
fi
default=$(realpath -e "${1:?usage: CAF_ROOT=PREFIX caf.sh BUILD_DIRECTORY}")
prefix=$(realpath -e "$CAF_ROOT")
root=$(realpath "$(dirname "$0")/../..")
build=$root/build/caf
mixed=$build/mixed
auction=examples/auction/auction
jobs=${CMAKE_BUILD_PARALLEL_LEVEL:-$(nproc)}

fail() {
  echo "FAILED: $1"
  exit 1
}

caf_of() {  # caf_of BUILD: the shared CAF library that its auction loads, or "static CAF"
  ldd "$1/$auction" | awk -v name='static CAF' '/libcaf_core/ {name = $1} END {print name}'
}

[[ -x $default/$auction && -x $default/runtime/coppice ]] ||
  fail "build the targets coppice_command and auction in $default first"
cmake -S "$root" -B "$build" --preset test -DCAF_ROOT="$prefix" -DCMAKE_CXX_FLAGS_DEBUG=-O0 \
  -DCOPPICE_BENCH=ON
cmake --build "$build" --parallel "$jobs" \
  --target actors_tests supervision_tests coppice_command auction bench_caf_rows
[ "$(caf_of "$build")" != "$(caf_of "$default")" ] ||
  fail "both builds use $(caf_of "$build"); configure $default afresh without CAF_ROOT"
version=$("$build/bench/bench_caf_rows" --version)

echo "== actors and supervision with $version"
ctest --test-dir "$build" --parallel "$jobs" --output-on-failure --no-tests=error \
  -R '^(actors|supervision)[.]'

echo "== the auction demo with $version"
"$root/tests/examples/auction_test.sh" "$build"

echo "== the auction demo with $version on the odd nodes, and the default CAF on the even ones"
rm -rf "$mixed"
mkdir -p "$mixed/examples/auction"
ln -s "$default/runtime" "$mixed/runtime"
ln -s "$default" "$mixed/even"
ln -s "$build" "$mixed/odd"
cat >"$mixed/$auction" <<'END'
#!/bin/bash
mixed=$(dirname "$0")/../..
side=even
[[ $* == *'--node node-'[1357]* ]] && side=odd
touch "$mixed/$side.started"
exec "$mixed/$side/examples/auction/auction" "$@"
END
chmod +x "$mixed/$auction"
"$root/tests/examples/auction_test.sh" "$mixed"
[[ -e $mixed/even.started && -e $mixed/odd.started ]] || fail "the cluster had nodes of only one CAF"
