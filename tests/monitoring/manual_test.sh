#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# The manual names each built-in metric in full, so that a search finds it, and monitoring.md names
# no metric that does not exist. Usage: manual_test.sh SOURCE_DIR
#
# The names come from the string literals of the library, because a running node exports many
# metrics only after their first use. A name that is assembled from a prefix such as
# "coppice_queue_" fails this test too.
set -u
export LC_ALL=C
cd "${1:?usage: manual_test.sh SOURCE_DIR}" || exit 2
name='(coppice|process)_[a-z0-9_]+'
# Two relations in PostgreSQL, and a kind of entry in the dashboard's timeline.
not_metrics='coppice_stores|coppice_erased|process_crash'
bad=0
failed() { echo "FAILED  $*"; bad=1; }

built_in=$(grep -rhoE --include '*.[ch]pp' "\"$name\"" actors supervision runtime | tr -d '"' |
  grep -vxE "$not_metrics" | sort -u)
[ -n "$built_in" ] || failed "the sources declare no metric"

names_in() { grep -rhowE --include '*.md' "$name" "$@" | sort -u; }
for metric in $(comm -23 <(echo "$built_in") <(names_in docs/concepts docs/operating)); do
  failed "no page in docs/concepts or docs/operating names the metric $metric"
done
for metric in $(comm -13 <(echo "$built_in") <(names_in docs/concepts/monitoring.md)); do
  failed "docs/concepts/monitoring.md names $metric, which no source declares"
done
echo "$(wc -w <<<"$built_in") metrics checked"
exit $bad
