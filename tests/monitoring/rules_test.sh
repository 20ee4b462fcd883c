#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# The alerting rules are valid and pass their cases, and each has a severity, a summary and a runbook
# section. Usage: rules_test.sh BUILD_DIRECTORY
set -u
build=$(cd "${1:?usage: rules_test.sh BUILD_DIRECTORY}" && pwd) || exit 2
cd "$(dirname "$0")/../.." || exit 2
rules=cmake/monitoring/alerts.yml cases=tests/monitoring/alerts_test.yml
bad=0
failed() { echo "FAILED  $*"; bad=1; }
promtool() { tests/runtime/promtool.sh "$build/promtool" "$@"; }

promtool check rules --lint-fatal $rules || failed "promtool check rules"
promtool test rules tests/monitoring/*_test.yml || failed "promtool test rules"

alerts=$(sed -n 's/^ *- alert: //p' $rules)
[ -n "$alerts" ] || failed "$rules has no alerts"
for alert in $alerts; do
  rule=$(awk -v name="$alert" '$2 == "alert:" { inside = $3 == name } inside' $rules)
  grep -qE '^ +severity: (critical|warning)$' <<<"$rule" || failed "$alert has no severity"
  grep -qE '^ +summary: .' <<<"$rule" || failed "$alert has no summary"
  link=$(sed -n 's/^ *runbook_url: //p' <<<"$rule")
  # The pages in docs/operating are run as runbooks. A one-word heading's anchor is its lower case.
  [[ $link == docs/operating/*.md#"${alert,,}" ]] && grep -qx "## $alert" "${link%#*}" ||
    failed "$alert: '$link' is not its section of a runbook"
  grep -qF "alertname: $alert, exp_alerts: []" $cases || failed "$alert has no silent case"
  grep -A2 -x " *alertname: $alert" $cases | grep -q exp_labels || failed "$alert has no firing case"
done
exit $bad
