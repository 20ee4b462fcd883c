#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# install_toolchain.sh: makes g++ 16 and CMake 4.4 from conda-forge the defaults of a Debian that has
# older ones. Needs root and micromamba. All programs on the machine then load the newer libstdc++.
set -euo pipefail
if [ "$(id -u)" -ne 0 ] || ! command -v micromamba >/dev/null; then
  echo "install_toolchain.sh needs root, and micromamba on the PATH" >&2
  exit 1
fi
machine=$(uname -m) prefix=/opt/coppice
target=$machine-conda-linux-gnu

# Two prefixes, so that the loader below finds none of CMake's libraries.
create() { micromamba create --yes --quiet --override-channels -c conda-forge --prefix "$prefix/$1" "$2"; }
create gcc "gxx_impl_linux-${machine/x86_64/64}=16"
create cmake cmake=4.4
ln -sf "$prefix"/cmake/bin/{cmake,ctest,cpack} /usr/local/bin/

# Programs use the system's C library and packages, and not conda's.
for name in gcc cc g++ c++; do
  rm -f "/usr/local/bin/$name"
  printf '#!/bin/sh\nexec %s --sysroot=/ "$@"\n' "$prefix/gcc/bin/$target-$name" >"/usr/local/bin/$name"
  chmod +x "/usr/local/bin/$name"
done
echo "$prefix/gcc/lib" >/etc/ld.so.conf.d/00-coppice-gcc.conf
ldconfig

# clang 22 reads this file, also if it is installed later.
mkdir -p /usr/lib/llvm-22/bin
triple=${machine/x86_64/x86_64-pc}
echo --gcc-install-dir="$(echo "$prefix/gcc/lib/gcc/$target"/16.*)" \
  >"/usr/lib/llvm-22/bin/${triple/aarch64/aarch64-unknown}-linux-gnu.cfg"
