#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# headers.sh ROOT: docs/compatibility.md says of each installed header whom it is for.
set -u
cd "$1" || exit 1
failed=0
installed() {
  find actors supervision runtime -name '[!.]*.hpp' |
    grep -vE '_private[.]hpp$|/detail/|^runtime/command/|^actors/caf/' |
    sed -E 's,^(runtime/coppice|actors/version)[.]hpp$,/&,; s,^/[a-z]+/,,' |
    cat - <(echo actors/caf/interop.hpp) | sort
}
named() { sed -n '/^## Headers/,/^## /p' docs/compatibility.md | grep -oE '`[a-z][a-z_/]*[.]hpp`' | tr -d '`' | sort; }
while read -r header; do
  echo "$header is installed, and docs/compatibility.md does not say for whom: name it there, or _private.hpp"
  failed=1
done < <(comm -23 <(installed) <(named))
while read -r header; do
  echo "$header stands in docs/compatibility.md, and is not installed: a release had it"
  failed=1
done < <(comm -13 <(installed) <(named))
exit $failed
