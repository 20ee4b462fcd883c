#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# error_texts.sh ROOT: the library and the command classify errors by codes and kinds, not by texts.
# It reads single lines, and finds comparisons with a phrase and searches in an error's usual names.
set -u
cd "$1" || exit 1

search='(starts_with|ends_with|r?find)\('
phrase='"[^"]*[a-z] [a-z]+ [a-z0-9/][^"]*"'
error_text='(->what|\bwhat\(\)|\bmessage\(\)|\bwhy|\breason|\btrouble|to_string\([^()]*\))'
pattern="(${search}|[!=]= )$phrase|$error_text\.${search}[^']|${search}[a-z_:]*_(refusal|reason|text)\b"

exempt=(
  runtime/engines/ runtime/store/sqlite/       # the engines' adapters
  runtime/durable/stored_cause_private.hpp     # reads the replies that 0.8 has stored
  runtime/config/document.cpp                  # rewords the errors of toml++, which have no codes
  runtime/dashboard/timeline_recorder.cpp      # selects log records, not errors
  runtime/durable/replaced_process_private.hpp # reads names from a cause that it has found by kind
)

failed=0
for planted in 'text.find(memory_refusal)' 'e.message().find("full")' 'why->what.ends_with(x)' \
  'said == "the node is stopping"' 'line.starts_with("a type has changed")'; do
  grep -qE "$pattern" <<<"$planted" || { echo "this check misses $planted"; failed=1; }
done
if grep -rnE --include='*.[ch]pp' "$pattern" actors supervision runtime |
  grep -vf <(printf '^%s\n' "${exempt[@]}"); then
  echo "These lines seem to classify an error by its text. Use its code, or a cause_kind."
  failed=1
fi
exit $failed
