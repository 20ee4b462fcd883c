#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# gdb_printers.sh COMPILER FLAGS PC-FOLDER PRINTERS: the installed printers show the values of
# gdb_values.cpp as its comments say, in the process and in a core file.
set -euo pipefail
export LC_ALL=C PKG_CONFIG_PATH=$3 DEBUGINFOD_URLS=''
values=$(realpath "$(dirname "$0")/gdb_values.cpp") printers=$4
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
cd "$scratch"

debug() { timeout 200 gdb -nx -batch "$@" 2>&1 </dev/null; }
if [[ $(debug -ex 'python gdb.execute("run")' "$(type -P true)") != *'exited normally'* ]]; then
  echo "skipped: gdb is missing, lacks Python, or may not trace processes"
  exit 77
fi

flags="$2 $(pkg-config --cflags --libs coppice)"
# shellcheck disable=SC2086 # a list of flags
"$1" -std=c++23 "$values" -lcoppice_runtime_testing -lcoppice_actors_testing $flags -O0 -g \
  -Wl,--gc-sections -o values
mapfile -t expected < <(sed -n 's,^ *//> ,,p' "$values")
[ ${#expected[@]} -gt 0 ]
commands=(-ex "source $printers" -ex 'set may-call-functions off' -ex 'frame function main')
for line in "${expected[@]}"; do
  commands+=(-ex "echo \\n${line% -> *} ->\\040" -ex "print ${line% -> *}")
done

compare() {  # compare OUTPUT-FILE
  local line printed wrong=0
  for line in "${expected[@]}"; do
    printed=$(grep -F -- "${line% -> *} -> " "$1" || true)
    # shellcheck disable=SC2053 # it is a pattern
    [[ ${printed#* = } != ${line#* -> } ]] || continue
    echo "expected in the $1: $line"
    wrong=1
  done
  [ $wrong -eq 0 ] || { cut -c -300 "$1" && exit 1; }
  echo "ok      ${#expected[@]} values in the $1"
}

# A core file would include terabytes of a sanitizer's shadow memory.
dump=()
[[ $flags == *-fsanitize=* ]] || dump=(-ex 'generate-core-file values.core')
debug -ex 'break examine_here' -ex run "${commands[@]}" "${dump[@]}" values >process || true
compare process
if [ ${#dump[@]} -gt 0 ]; then
  debug "${commands[@]}" values values.core >core || true
  compare core
fi
