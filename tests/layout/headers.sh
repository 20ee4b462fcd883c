#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# headers.sh ROOT: coppice.hpp includes the public headers of docs/compatibility.md, except those for
# tests, engines and CAF, and no other header.
set -u
cd "$1" || exit 1
listed() {
  sed -n '/^## Headers/,/^## /p' docs/compatibility.md | grep '^|' |
    grep -oE '`[a-z][a-z_/]*[.]hpp`' | tr -d '`' | sort
}
public() {
  {
    sed -nE 's,^#include <coppice/(.*)>$,\1,p' runtime/coppice.hpp
    echo coppice.hpp
    printf '%s\n' actors/caf/interop.hpp actors/testing/*.hpp runtime/testing/*.hpp runtime/*/testing.hpp \
      runtime/engines/*/engine.hpp | grep -v '_private[.]hpp$'
  } | sort
}
diff --label docs/compatibility.md --label 'coppice.hpp, and the headers for tests, engines and CAF' \
  --unified=0 <(listed) <(public)
