#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# flags.sh COMPILER FLAGS INCLUDE-FOLDER LIBRARY...: a program with other flags than the library's
# FLAGS either works, or fails to build with a message that says why.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
read -ra library_flags <<<"$2"
plain=("$1" -std=c++23 -I "$3")
libraries=("${@:4}")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

"${plain[@]}" "${library_flags[@]}" -std=gnu++2b -O1 -ffast-math -funsigned-char -fno-rtti \
  -DNDEBUG -D_GLIBCXX_ASSERTIONS -D_FILE_OFFSET_BITS=64 -DBOOST_PFR_USE_CPP17=0 \
  "$here/flags.cpp" "${libraries[@]}" -o program
./program

# refused TEXT ARGUMENT...
refused() {
  if output=$("${plain[@]}" "${@:2}" 2>&1) || [[ $output != *"$1"* ]]; then
    printf '%s\n' "${*:2}: expected a failure with '$1'" "$output"
    exit 1
  fi
}

# A program that only includes the headers need not link Coppice.
printf '#include <coppice/actors/actor.hpp>\nint main() {}\n' | "${plain[@]}" -x c++ -

# The check must also work in a program that drops unused code.
check=$here/../../actors/detail/abi_check.cpp
cat >event.cpp <<'END'
#include <coppice/actors/event.hpp>
const char coppice::detail::this_runtime = 0;
struct ping {};
const coppice::event_type* volatile used = &coppice::detail::event_type_of<ping>;
int main() { return used->request; }
END
"${plain[@]}" -c "$check" -o usual.o
for flag in -D_GLIBCXX_DEBUG -D_GLIBCXX_USE_CXX11_ABI=0 -fshort-enums -fpack-struct=4; do
  "${plain[@]}" "$flag" -O2 -fdata-sections -c event.cpp "$check"
  "${plain[@]}" event.o abi_check.o
  refused same_abi_flags "$flag" event.o usual.o -Wl,--gc-sections
done
refused "remove -fno-exceptions" -fno-exceptions -E event.cpp -o event.ii
if "$1" -fno-pretty-templates -E -x c++ /dev/null &>/dev/null; then # only g++ has it
  refused "remove -fno-pretty-templates" -fno-pretty-templates -fsyntax-only event.cpp
fi
