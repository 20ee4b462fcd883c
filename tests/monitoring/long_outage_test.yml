# SPDX-License-Identifier: BSD-3-Clause
# A separate file, because a day takes seconds to evaluate at the interval of alerts_test.yml.
rule_files: [../../cmake/monitoring/alerts.yml]
evaluation_interval: 4m

tests:
  - name: a cluster stays down for longer than a day
    interval: 1m
    input_series:
      - {series: 'up{job="shop",instance="a:1"}', values: 1 1 1 0x1500}
      - {series: 'coppice_uptime_seconds{job="shop",instance="a:1"}', values: 1 61 121 stale}
    alert_rule_test:
      - {eval_time: 2m, alertname: CoppiceNodeDown, exp_alerts: []}
      - eval_time: 25h
        alertname: CoppiceNodeDown
        exp_alerts:
          - exp_labels: {severity: critical, job: shop, instance: "a:1"}
            exp_annotations:
              summary: "Node a:1 of shop does not answer scrapes."
              runbook_url: docs/operating/alerts.md#coppicenodedown
