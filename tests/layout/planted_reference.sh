#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# reference.sh accepts a correct page, and reports each kind of mistake.
set -u
here=$(cd "$(dirname "$0")" && pwd)
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
cd "$root" && mkdir -p docs actors/detail || exit 1
failed=0

printf '%s\n' '## Headers' '| actors | `actors/ref.hpp`, `actors/time.hpp` |' >docs/compatibility.md
echo 'class ref { int path(); };  // number' >actors/ref.hpp
echo 'struct options { int capacity; };' >actors/detail/cell.hpp
echo 'int now(), wall_time();' >actors/time.hpp
page='### `actors/ref.hpp`
| `ref<Es...>`, `ref::path()` | any `text` |
<!-- also in actors/detail/cell.hpp -->
#### `options`
| `capacity` | 1 |
### `actors/time.hpp`
Names: `now`,
`wall_time`.

Any `text`.'

check() {  # check CODE MESSAGE SED-SCRIPT
  local output
  sed "$3" <<<"$page" >docs/reference.md
  output=$("$here/reference.sh" "$root")
  [[ $? == "$1" && $output == *"$2"* ]] && return
  printf 'after %s: expected exit code %s and "%s", got:\n%s\n' "$3" "$1" "$2" "$output"
  failed=1
}

check 0 '2 public headers and 7 names checked' ''
check 1 'the public header actors/time.hpp has no heading' '6,$d'
check 1 'there is no header actors/clock.hpp' '$a See `actors/clock.hpp`.'
check 1 "'now' does not occur in actors/ref.hpp" 's/ref::path/now/'
check 1 "'pat' does not occur in actors/ref.hpp" 's/path/pat/'
check 1 "'number' does not occur in actors/ref.hpp" 's/path/number/'
check 1 "'limits' does not occur in actors/ref.hpp" 's/options/limits/'
check 1 "'capacity' does not occur in actors/ref.hpp" '/also in/d'
check 1 "'ref' does not occur in actors/time.hpp" 's/now/ref/'
check 1 "'date' does not occur in actors/time.hpp" 's/wall_time/date/'
check 1 'no names were found' '/^### /!d'
exit $failed
