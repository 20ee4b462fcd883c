#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# coroutine_rules.sh [--exclude=FILE-OR-FOLDER]... FILE-OR-FOLDER...
#
# Prints each line in which a `co_await` is not a statement of its own, because g++ 12 miscompiles
# some other forms without a warning. Allowed are `co_await x;` and `auto y = co_await x;`, also in
# the initialiser of an `if`. The message at the end of this script lists the exemptions. Installed
# with the CMake package, whose coppice_check_coroutines(TARGET) calls it.
set -u

paths=() exclusions=()
for argument in "$@"; do
  if [[ $argument != --exclude=* ]]; then
    paths+=("$argument")
  elif [ -e "${argument#*=}" ]; then
    exclusions+=("$(realpath -- "${argument#*=}")")
  else
    echo "coppice_check_coroutines: cannot exclude '${argument#*=}': no such file or folder" >&2
    exit 2
  fi
done

without_strings() { sed -E 's,"([^"\\]|\\.)*","",g' "$1"; }

is_exempt() {
  local file exclusion
  file=$(realpath -- "$1")
  for exclusion in "${exclusions[@]}"; do
    [[ $file == "$exclusion" || $file == "$exclusion"/* ]] && return
  done
  without_strings "$1" | grep -qE '//.*coppice: allow-co-await-in-file([^-[:alnum:]]|$)'
}

# Blanks string literals, comments and exempt lines, and keeps the line numbers.
bare() {
  without_strings "$1" | awk '{
    marked = /\/\/.*coppice: allow-co-await([^-a-zA-Z0-9]|$)/
    sub(/\/\/.*/, "")
    print (marked || marked_above ? "" : $0)
    marked_above = marked && !NF
  }'
}

# What is right is taken away; a co_await that is left is wrong.
alone='(^|[;{})])[[:space:]]*(if[[:space:]]*\()?'                # if (auto y = co_await x; y)
alone+='(((const[[:space:]]+)?[A-Za-z_][A-Za-z0-9_:<>]*[&[:space:]]+)?'  # a type, perhaps
alone+='[A-Za-z_][A-Za-z0-9_.]*[[:space:]]*[-+]?=[[:space:]]*)?'          # and what takes the value
alone+='co_await[[:space:]]+[A-Za-z_][A-Za-z0-9_]*;'
wrong() {
  bare "$1" | sed -E -e '/\bfor[[:space:]]*\([^)]*co_await/b' -e ":again; s/$alone/\\1;/; t again" |
    grep -nw co_await | cut -d : -f 1
}

# For a folder, all sources below it. For a file, the file and the headers beside it.
sources() {
  local path
  for path in "$@"; do
    if [ -d "$path" ]; then
      find "$path" -mindepth 1 -name build -prune -o -type f -print
    else
      find "$(dirname "$path")" -maxdepth 1 -name '*.h*' -type f -print
      echo "$path"
    fi
  done | sort -u |
    grep -E '\.(h|hh|hpp|cc|cpp|cxx)$' |
    tr '\n' '\0' | xargs -0 -r grep -lw co_await --
}

failed=0
while IFS= read -r file; do
  is_exempt "$file" && continue
  for line in $(wrong "$file"); do
    printf '%s:%s:%s\n' "$file" "$line" "$(sed -n "${line}p" "$file")"
    failed=1
  done
done < <(sources "${paths[@]}")
[ $failed = 0 ] || cat <<'END'

A co_await must be a statement of its own and await a variable, because g++ 12 miscompiles some
other forms. Write `auto asked = ask(...);`, then `auto answer = co_await asked;`, then use it.

The headers beside a source are checked even if it does not include them. To exempt code that cannot
follow the rule, such as Boost.Asio's:
  a line:  add `// coppice: allow-co-await` at its end, or alone on the line above
  a file:  add `// coppice: allow-co-await-in-file` anywhere in it
  files that you cannot edit:  coppice_check_coroutines(TARGET EXCLUDE FILE-OR-FOLDER...)
END
exit $failed
