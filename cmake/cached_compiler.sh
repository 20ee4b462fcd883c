#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# cached_compiler.sh COMPILER ARGUMENT...: the presets' compiler launcher. It runs ccache so that a
# checkout reuses the objects of any other checkout. tests/layout/compiler_cache.sh tests it.
#
# ccache makes most paths relative by itself. This script does the same for the includes of CMake's
# unity files, and for the name of a precompiled header. It also passes the source as a relative
# path, because `__FILE__` would otherwise name the checkout that filled the cache.
here=${0%/*}
root=${here%/*}

export CCACHE_BASEDIR=$root CCACHE_NOHASHDIR=1
export CCACHE_DEPEND=1  # a miss does not also run the preprocessor
export CCACHE_SLOPPINESS=pch_defines,time_macros CCACHE_PCH_EXTSUM=1  # for precompiled headers

# Prints the input files that a compiler's dependency file lists, one on each line.
inputs_in() {  # inputs_in FILE
  sed -E '1s/^[^:]*://; s/\\$//; s/\\ /\x01/g; s/\\#/#/g; s/\$\$/$/g' "$1" |
    tr -s ' ' '\n' | tr '\001' ' ' | grep .
}

# A precompiled header contains the paths of its checkout, so it never comes from the cache. ccache
# identifies it by OUTPUT.sum instead: a hash of the options and of all input files. Without that
# file ccache hashes the header itself, which only costs hits.
precompile() {  # precompile COMPILER ARGUMENT...
  local inputs hashes text
  rm -f "$output.sum"
  touch "$output.started"
  "$here/fast_allocator.sh" "$@" || exit
  [ -z "${CCACHE_STATSLOG:-}" ] || printf '# %s\nprecompiled_header\n' "$output" >>"$CCACHE_STATSLOG"
  mapfile -t inputs < <(inputs_in "$dependencies")
  [ ${#inputs[@]} -gt 0 ] && hashes=$(sha256sum -- "${inputs[@]}") || exit 0
  # The hashes do not describe the header if an input has changed since the compiler started.
  [ -z "$(find -L "${inputs[@]}" -cnewer "$output.started" -print -quit)" ] || exit 0
  text=$(printf '%s\n' "$@" "$hashes")
  text=${text//"$PWD/"/BUILD/}  # so that presets with the same options share objects too
  sha256sum <<<"${text//"$root/"/SOURCE/}" >"$output.sum"
  exit 0
}

# Copies a unity file into the build's top folder, with relative includes, and prints the copy's name.
relative_unity_file() {  # relative_unity_file FILE
  local target=${1%.dir/Unity/*} copy text up
  copy=${target##*/}_${1##*/}
  text=$(<"$1") && up=$(realpath --relative-to=. "$root") &&
    printf '%s\n' "${text//"#include \"$root/"/"#include \"$up/"}" >"$copy" &&
    touch -r "$1" "$copy" && echo "$copy"
}

output='' dependencies='' previous=''
for argument; do
  case $previous in
    -o) output=$argument ;;
    -MF) dependencies=$argument ;;
  esac
  previous=$argument
done
[[ $output != *.[pg]ch ]] || precompile "$@"
command -v ccache >/dev/null || exec "$here/fast_allocator.sh" "$@"

arguments=()
for argument; do
  case $argument in
    /*/cmake_pch.hxx) argument=$(realpath --relative-to=. "$argument") || exit ;;
    /*.dir/Unity/unity_*.cxx) argument=$(relative_unity_file "$argument") || exit ;;
    /*.cpp) argument=$(realpath --relative-to=. "${argument%/*}")/${argument##*/} || exit ;;
  esac
  arguments+=("$argument")
done
exec "$here/fast_allocator.sh" ccache "${arguments[@]}"
