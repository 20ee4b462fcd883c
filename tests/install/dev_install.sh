#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# dev_install.sh CMAKE SOURCE_DIR BUILD_DIR: `./dev install` refuses an unusable prefix before it builds,
# and the lines that it prints make a private prefix usable. It installs BUILD_DIR instead of compiling.
set -u
export real_cmake=$1 built=$3
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
mkdir -p "$scratch"/{bin,caller,source/cmake}
cp -r "$2"/{dev,.ci,CMakePresets.json} "$scratch/source/"
ln -s "$(type -P true)" "$scratch/source/cmake/packages.sh"
cat >"$scratch/bin/cmake" <<'END'
#!/bin/bash
[ "$1" != "${failing_step:-}" ] || { echo "cmake $1 has failed" && exit 1; }
case $1 in
  --version) if [ -n "${version:-}" ]; then echo "cmake version $version"; else "$real_cmake" "$1"; fi ;;
  --preset) mkdir -p "build/$2" && cp "$built/CMakeCache.txt" "build/$2/" ;;
  --install) exec "$real_cmake" --install "$built" "${@:3}" ;;
esac
END
chmod +x "$scratch/bin/cmake"
cd "$scratch/caller" || exit 1

fail() {
  printf '%s\n%s\n' "$1" "$output"
  exit 1
}
expect() {  # expect CODE TEXT ARGUMENT...
  output=$(PATH=$scratch/bin:$PATH ../source/dev install "${@:3}" 2>&1)
  [[ $? == "$1" && $output == *"$2"* ]] || fail "install ${*:3}: expected exit code $1 and '$2'"
}

touch file
expect 1 'file is not a folder' file/prefix
expect 1 "cannot contain ':'" a:b
expect 2 'takes one folder' --prefix=/opt
expect 2 'takes one folder' ''
expect 2 'takes one folder' one two
expect 2 'and a folder' --sanitize thread
expect 2 "'thread' or 'address'" --sanitize memory prefix
expect 2 'takes one folder' --sanitize thread ''
version=3.25.1 expect 1 'needs CMake 4.4, and found 3.25.1' unbuilt
[ ! -e ../source/build ] || fail "a build has started after a refusal"
version=4.10.0 failing_step=--build expect 1 'cmake --build has failed' unbuilt
failing_step=--build expect 1 'Building in build/sanitize-address' --sanitize address unbuilt
[[ $output == *'cmake --build has failed' ]] || fail "the sanitized build has failed for another reason"
[ ! -e unbuilt ] || fail "a failed build was installed"
failing_step=--install expect 1 'is incomplete' uncopied

DESTDIR=$PWD/stage expect 0 "in $PWD/stage/usr/local."
[[ $output != *export* ]] || fail "the system's prefix needs no variables"

prefix="$PWD/my prefix"
expect 0 "in $prefix." 'my prefix'
eval "$(grep '^  export ' <<<"$output")"
[ "$(command -v coppice)" = "$prefix/bin/coppice" ] || fail "PATH lacks the command"
[ "${CMAKE_PREFIX_PATH%%:*}" = "$prefix" ] || fail "CMAKE_PREFIX_PATH lacks the prefix"
[ -f "${PKG_CONFIG_PATH%%:*}/coppice.pc" ] || fail "PKG_CONFIG_PATH lacks coppice.pc"
