#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# matrix.sh PC-FOLDER COMPILER asan|lto: one row of the consumer matrix. Builds programs with their own
# flags against an installation, and runs them with the static and the shared libraries.
#
# PLUGIN_COMPILER compiles the plugin, if it is set. OTHER_HEADERS can name an include folder with other
# versions of Boost, CLI11 and spdlog, for the program's own use.
set -eu
export PKG_CONFIG_PATH=$1
compiler=$2
case $3 in
  asan) flags=(-O0 -g -fsanitize=address) ;;
  lto) flags=(-O2 -DNDEBUG -flto) ;;
esac
[[ $("$compiler" --version) != *clang* ]] || linker=-fuse-ld=lld
here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
read -ra includes <<<"$(pkg-config --cflags coppice-shared)"
read -ra static <<<"$(pkg-config --libs coppice)"
read -ra shared <<<"$(pkg-config --libs coppice-shared) -Wl,-rpath,$(pkg-config --variable libdir coppice-shared)"

compile() { "$compiler" -std=c++23 "${flags[@]}" "${includes[@]}" -c "$@"; }
link() { "$compiler" "${flags[@]}" ${linker:+"$linker"} -o "$@"; }
fail() { printf '%s\nFAILED: %s\n' "${output:-}" "$1" && exit 1; }
run() {  # run EXIT-CODE COMMAND...: sets `output`
  local code=0
  output=$(ulimit -c 0 && timeout $((200 + ${COPPICE_IDLE_WAIT:-0})) "${@:2}" 2>&1) || code=$?
  [ "$code" = "$1" ] || fail "${*:2} exited with $code instead of $1"
}
prints() {
  local text
  for text; do [[ $output == *"$text"* ]] || fail "the output lacks '$text'"; done
}
serves() {  # serves PROGRAM
  rm -f host.*db* ./*crash*
  run 0 "$1"
  prints 'own timer after 1 ms' 'counter: 100' 'relay: 103' 'restarted: 107' 'isolated: 11' \
    'planned failure' shop::fail_in_plugin
  [[ $output != *'two copies'* && $output != *'loaded after'* ]] || fail "$1 warns without a cause"
}

compile "$here/../../examples/first/first.cpp"
compile ${OTHER_HEADERS:+-isystem "$OTHER_HEADERS"} "$here/matrix/own_libraries.cpp"
compile -fvisibility=hidden "$here/matrix/host.cpp"
compile -fvisibility=hidden -fPIC "$here"/matrix/{library,plugin}.cpp
compile -fPIC "$here/matrix/own_node.cpp"

echo "The README's example"
link first_static first.o "${static[@]}"
link first_shared first.o "${shared[@]}"
for program in ./first_static ./first_shared; do
  run 0 $program
  prints 'customer 5: 20 nails, 60 left'
done
[[ $(readelf -d first_static) != *libcoppice* ]] || fail "the static program needs a library of Coppice"

echo "A program with its own loop and logger"
read -ra spdlog <<<"$(pkg-config --cflags spdlog)"
compile "${spdlog[@]}" "$here/../../examples/embedded/embedded.cpp"
read -ra spdlog <<<"$(pkg-config --libs spdlog)"
link embedded embedded.o "${static[@]}"
run 0 ./embedded --readings 3
link embedded embedded.o "${shared[@]}" "${spdlog[@]}"
run 0 ./embedded --readings 3

echo "One static executable"
link whole host.o own_libraries.o library.o plugin.o -rdynamic "${static[@]}"
serves ./whole

echo "An executable, a library and a plugin"
link libshop.so -shared library.o "${shared[@]}"
link plugin.so -shared plugin.o ./libshop.so "${shared[@]}"
link host host.o own_libraries.o ./libshop.so "${shared[@]}"
export PLUGIN=./plugin.so
serves ./host
if [ -n "${PLUGIN_COMPILER:-}" ]; then
  "$PLUGIN_COMPILER" -std=c++23 -fPIC -shared "${includes[@]}" "$here/matrix/plugin.cpp" ./libshop.so \
    "${shared[@]}" -o other.so
  PLUGIN=./other.so serves ./host
fi

echo "A crash in the plugin is resolved, and quarantines its message until the plugin changes"
run 134 ./host --mode crash
# A slow start can outlast the refusal after one crash, so the node gets the reports of two.
report=$(echo ./*.last-crash)
mv "$report" first-report
rm -f ./*.crashes
run 134 ./host --mode crash
mv first-report "${report%.last-crash}.crashes"
run 0 ./host --mode crash
prints SIGABRT shop::fail_in_plugin 'fault: quarantined'
link plugin.so -shared plugin.o ./libshop.so "${shared[@]}" -Wl,--build-id=0x12345678
run 134 ./host --mode crash

echo "A plugin that is loaded too late"
LOAD_LATE=1 run 1 ./host
prints 'load its plugin before the node' './plugin.so was loaded after the node'

echo "A host that does not link Coppice"
link own_shared.so -shared own_node.o "${shared[@]}"
link own_node.so -shared own_node.o "${static[@]}"
cp own_node.so second_node.so
link loader "$here/matrix/loader.cpp"
run 0 ./loader ./own_node.so ./second_node.so ./own_shared.so
[ "$(grep -c 'own node works' <<<"$output")" = 3 ] || fail "a plugin's node does not work"

echo "Two copies that share nothing"
PLUGIN=./own_node.so run 0 ./whole
prints "the plugin's own node works" 'counter: '

echo "Two copies that share actors"
run 1 ./whole
output=$(grep -v warning <<<"$output")
prints 'two copies' libcoppice_shared
link libshop.so -shared library.o "${static[@]}"
link host host.o own_libraries.o plugin.o -rdynamic ./libshop.so "${static[@]}"
unset PLUGIN
for mode in all only-host; do
  for _ in {1..10}; do
    run 1 ./host --mode $mode
    output=$(grep -v warning <<<"$output")
    prints 'two copies' libshop.so coppice::shared
  done
done
