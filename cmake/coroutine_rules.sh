#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# coroutine_rules.sh [--compiler=ID-VERSION] [--exclude=FILE-OR-FOLDER]... FILE-OR-FOLDER...
#
# Prints each line with a `co_await` that the compiler may miscompile without a warning. The compiler
# is named as in CMake: GNU-16.2 or Clang-22. An unsupported compiler and a call without the
# option get the strict rules, which allow only `co_await x;` and `auto y = co_await x;`, also in the
# initialiser of an `if`. The messages at the end of this script state the other rules and the
# exemptions. Installed with the CMake package, whose coppice_check_coroutines(TARGET) calls it.
set -u

# The versions come from tests/actors/coroutine_constructs_test.cpp.
rules_for() {
  local id='' major=0
  [[ $1 =~ ^(GNU|Clang)-([1-9][0-9]*) ]] && id=${BASH_REMATCH[1]} major=${BASH_REMATCH[2]}
  if [[ $id == GNU && $major -ge 16 ]]; then echo gcc
  elif [[ $id == Clang && $major -ge 22 ]]; then echo none
  else echo strict
  fi
}

paths=() exclusions=() rules=strict
for argument in "$@"; do
  if [[ $argument == --compiler=* ]]; then
    rules=$(rules_for "${argument#*=}")
  elif [[ $argument != --exclude=* ]]; then
    paths+=("$argument")
  elif [ -e "${argument#*=}" ]; then
    exclusions+=("$(realpath -- "${argument#*=}")")
  else
    echo "coppice_check_coroutines: cannot exclude '${argument#*=}': no such file or folder" >&2
    exit 2
  fi
done
[ "$rules" != none ] || exit 0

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
not_alone() {
  bare "$1" | sed -E -e '/\bfor[[:space:]]*\([^)]*co_await/b' -e ":again; s/$alone/\\1;/; t again" |
    grep -nw co_await | cut -d : -f 1
}

# The lines whose co_await is inside a braced initialiser, a lambda capture or the range of a `for`,
# or else shares its full expression with ?:, && or ||. An expression may span lines, so each open
# bracket collects what it contains. The end of a full expression clears that, so only an initialiser
# closes with an await.
in_unsafe_expression() {
  sed -E "s/'([^'\\\\]|\\\\.)'/0/g" "$1" | without_strings - | awk '
    function end_expression() {
      if (branches[depth]) printf "%s", awaits[depth]
      awaits[depth] = ""
      branches[depth] = 0
    }
    function open_bracket(token) {
      awaits[++depth] = ""
      branches[depth] = 0
      is_control[depth] = token == "(" && previous ~ /^(if|constexpr|for|while|switch|catch)$/
      is_for[depth] = token == "(" && previous == "for"
      is_capture = token == "[" && (previous !~ /[])A-Za-z0-9_]$/ || previous ~ /^(co_.*|return)$/)
      initialises[depth] = token == "{" || is_capture
    }
    function close_bracket() {
      if (is_control[depth]) end_expression()
      if (initialises[depth]) printf "%s", awaits[depth]
      awaits[depth - 1] = awaits[depth - 1] awaits[depth]
      branches[depth - 1] += branches[depth]
      --depth
    }
    BEGIN { depth = 0 }
    /^[ \t]*#[ \t]*(if|elif)/ { next }
    {
      rest = $0
      gsub(/auto[ \t]*&&|[A-Za-z0-9_>]&& /, "T ", rest)  # references, not operators
      while (match(rest, /[A-Za-z0-9_]+|&&|::|\|\||\/[*\/]|\*\/|[^ \t\r]/)) {
        token = substr(rest, RSTART, RLENGTH)
        rest = substr(rest, RSTART + RLENGTH)
        if (in_comment || token == "/*") {
          in_comment = token != "*/"
          continue
        }
        if (token == "//") break
        if (token == "co_await") awaits[depth] = awaits[depth] NR "\n"
        else if (token ~ /^(\?|&&|\|\||and|or)$/) branches[depth] = 1
        else if (token == ":" && is_for[depth]) branches[depth] = 1
        else if (token == ";") end_expression()
        else if (index("([{", token)) open_bracket(token)
        else if (index(")]}", token) && depth > 0) close_bracket()
        previous = token
      }
    }'
}

# Whatever the strict rules accept is accepted for every compiler.
wrong() {
  if [ "$rules" = strict ]; then not_alone "$1"
  else not_alone "$1" | grep -Fxf <(in_unsafe_expression "$1")
  fi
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
[ $failed = 1 ] || exit 0

echo
[[ $rules == strict ]] && cat <<'END'
A co_await must be a statement of its own and await a variable, because compilers miscompile
some other forms. Write `auto asked = ask(...);`, then `auto answer = co_await asked;`, then use it.
Without STRICT, or with --compiler=GNU-16 or --compiler=Clang-22, `co_await ask(...)` is allowed.
END
[[ $rules == gcc ]] && cat <<'END'
A co_await must not share an expression with ?:, && or ||, because g++ can then evaluate the operand
that it has to skip. Move the operator or the co_await into a statement of its own.
A co_await must not be inside a braced initialiser or a lambda capture, because g++ leaks the
earlier elements if the actor ends during the wait. Await into a variable first.
Do the same for the range of a `for` loop, which g++ miscompiles in C++23.
END
cat <<'END'

The headers beside a source are checked even if it does not include them. To exempt code that cannot
follow the rule, such as Boost.Asio's:
  a line:  add `// coppice: allow-co-await` at its end, or alone on the line above
  a file:  add `// coppice: allow-co-await-in-file` anywhere in it
  files that you cannot edit:  coppice_check_coroutines(TARGET EXCLUDE FILE-OR-FOLDER...)
END
exit $failed
