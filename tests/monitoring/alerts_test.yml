# SPDX-License-Identifier: BSD-3-Clause
# Cases for `promtool test rules`. rules_test.sh requires a firing and a silent case for each alert.
rule_files: [../../cmake/monitoring/alerts.yml]
evaluation_interval: 1m

tests:
  - name: a node goes down, another was never up, and a foreign job is ignored
    interval: 1m
    input_series:
      - {series: 'up{job="shop",instance="a:1"}', values: 1 1 1 0x10}
      - {series: 'up{job="shop",instance="b:1"}', values: 0x13}
      - {series: 'coppice_uptime_seconds{job="shop",instance="a:1"}', values: 1 61 121 stale}
      - {series: 'up{job="mail",instance="m:1"}', values: 0x13}
    alert_rule_test:
      - {eval_time: 0m, alertname: CoppiceNodeDown, exp_alerts: []}
      - eval_time: 12m
        alertname: CoppiceNodeDown
        exp_alerts:
          - exp_labels: {severity: critical, job: shop, instance: "a:1"}
            exp_annotations:
              summary: "Node a:1 of shop does not answer scrapes."
              runbook_url: docs/operating/alerts.md#coppicenodedown
          - exp_labels: {severity: critical, job: shop, instance: "b:1"}
            exp_annotations:
              summary: "Node b:1 of shop does not answer scrapes."
              runbook_url: docs/operating/alerts.md#coppicenodedown

  - name: an absent node of a range is not down, but a lost one is
    interval: 1m
    input_series:
      - {series: 'up{job="shop",instance="w2:1",node="w2"}', values: 0x13}
      - {series: 'up{job="shop",instance="w3:1",node="w3"}', values: 0x13}
      - {series: 'coppice_uptime_seconds{job="shop",instance="w0:1",node="w0"}', values: 1x13}
      - {series: 'coppice_member_absent{job="shop",instance="w0:1",node="w0",member="w3"}', values: 1x13}
    alert_rule_test:
      - eval_time: 12m
        alertname: CoppiceNodeDown
        exp_alerts:
          - exp_labels: {severity: critical, job: shop, instance: "w2:1", node: w2}
            exp_annotations:
              summary: "Node w2:1 of shop does not answer scrapes."
              runbook_url: docs/operating/alerts.md#coppicenodedown

  - name: three restarts count; one restart and a foreign process do not
    interval: 1m
    input_series:
      - {series: 'process_start_time_seconds{job="shop",instance="a:1"}', values: 1 1 100 200 300x30}
      - {series: 'coppice_uptime_seconds{job="shop",instance="a:1"}', values: 1x34}
      - {series: 'process_start_time_seconds{job="shop",instance="b:1"}', values: 1 1 100x32}
      - {series: 'coppice_uptime_seconds{job="shop",instance="b:1"}', values: 1x34}
      - {series: 'process_start_time_seconds{job="mail",instance="m:1"}', values: 1 1 100 200 300x30}
    alert_rule_test:
      - {eval_time: 3m, alertname: CoppiceNodeRestarting, exp_alerts: []}
      - {eval_time: 25m, alertname: CoppiceNodeRestarting, exp_alerts: []}
      - eval_time: 5m
        alertname: CoppiceNodeRestarting
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, instance: "a:1"}
            exp_annotations:
              summary: "Node a:1 of shop has restarted 3 times in 15 minutes."
              runbook_url: docs/operating/alerts.md#coppicenoderestarting

  - name: a lasting or flapping bypass is one alert, and a short one is none
    interval: 15s
    input_series:
      - {series: 'coppice_member_bypassed{job="shop",instance="a:1",member="gamma"}', values: 0x8 1x16}
      - series: 'coppice_member_bypassed{job="shop",instance="b:1",member="gamma"}'
        values: 0x8 1 1 1 0 1 1 1 0 1 1 1 0 1 1 1 0 1
      - {series: 'coppice_member_bypassed{job="shop",instance="a:1",member="beta"}', values: 0x8 1 1 0x14}
    alert_rule_test:
      - {eval_time: 3m, alertname: CoppicePeerBypassed, exp_alerts: []}
      - eval_time: 6m
        alertname: CoppicePeerBypassed
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, member: gamma}
            exp_annotations:
              summary: "Node gamma of shop is bypassed by 2 of its peers."
              runbook_url: docs/operating/alerts.md#coppicepeerbypassed

  - name: an unreachable peer is one alert, and a peer that has left is none
    interval: 1m
    input_series:
      - series: 'coppice_member_opinion{job="shop",instance="a:1",member="gamma",opinion="unreachable"}'
        values: 0x4 1x10
      - {series: 'coppice_member_opinion{job="shop",instance="b:1",member="gamma",opinion="unknown"}', values: 0x4 1x10}
      - {series: 'coppice_member_opinion{job="shop",instance="a:1",member="delta",opinion="left"}', values: 1x15}
      - {series: 'coppice_member_opinion{job="shop",instance="a:1",member="beta",opinion="up"}', values: 1x15}
    alert_rule_test:
      - {eval_time: 6m, alertname: CoppicePeerUnreachable, exp_alerts: []}
      - eval_time: 8m
        alertname: CoppicePeerUnreachable
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, member: gamma}
            exp_annotations:
              summary: "Node gamma of shop is unreachable for 2 of its peers."
              runbook_url: docs/operating/alerts.md#coppicepeerunreachable

  - name: a node stays unready, and another one starts slowly
    interval: 1m
    input_series:
      - {series: 'coppice_ready{job="shop",instance="a:1"}', values: 0x10}
      - {series: 'coppice_ready{job="shop",instance="b:1"}', values: 0 0 0 1x7}
    alert_rule_test:
      - {eval_time: 4m, alertname: CoppiceNodeNotReady, exp_alerts: []}
      - eval_time: 6m
        alertname: CoppiceNodeNotReady
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, instance: "a:1"}
            exp_annotations:
              summary: "Node a:1 of shop is not ready."
              runbook_url: docs/operating/alerts.md#coppicenodenotready

  - name: steady restarts and a parked child count; one burst does not
    interval: 1m
    input_series:
      - {series: 'coppice_restarts_total{job="shop",instance="a:1"}', values: 0+6x20}
      - {series: 'coppice_parked{job="shop",instance="a:1"}', values: 0x20}
      - {series: 'coppice_parked{job="shop",instance="b:1"}', values: 1x20}
      - {series: 'coppice_restarts_total{job="shop",instance="c:1"}', values: 0 100x19}
    alert_rule_test:
      - {eval_time: 9m, alertname: CoppiceCrashLoop, exp_alerts: []}
      - eval_time: 15m
        alertname: CoppiceCrashLoop
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, instance: "a:1"}
            exp_annotations:
              summary: "Actors on a:1 of shop keep crashing or are parked."
              runbook_url: docs/operating/alerts.md#coppicecrashloop
          - exp_labels: {severity: warning, job: shop, instance: "b:1"}
            exp_annotations:
              summary: "Actors on b:1 of shop keep crashing or are parked."
              runbook_url: docs/operating/alerts.md#coppicecrashloop

  - name: certificates that expire in ten days, have expired, and last a year, until they are renewed
    interval: 1m
    input_series:
      - series: 'coppice_certificate_expiry_timestamp_seconds{job="shop",instance="a:1",certificate="node"}'
        values: 864900x19 31536000x5
      - series: 'coppice_certificate_expiry_timestamp_seconds{job="shop",instance="a:1",certificate="store"}'
        values: 60x19 31536000x5
      - series: 'coppice_certificate_expiry_timestamp_seconds{job="shop",instance="a:1",certificate="ca"}'
        values: 31536000x25
    alert_rule_test:
      - {eval_time: 21m, alertname: CoppiceCertificateExpiring, exp_alerts: []}
      - eval_time: 15m
        alertname: CoppiceCertificateExpiring
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, instance: "a:1", certificate: node}
            exp_annotations:
              summary: "The node certificate on a:1 of shop expires in 10d 0h 0m 0s."
              runbook_url: docs/operating/alerts.md#coppicecertificateexpiring
          - exp_labels: {severity: warning, job: shop, instance: "a:1", certificate: store}
            exp_annotations:
              summary: "The store certificate on a:1 of shop has expired."
              runbook_url: docs/operating/alerts.md#coppicecertificateexpiring

  - name: one clock stays wrong, and another is corrected within two minutes
    interval: 1m
    input_series:
      - {series: 'coppice_clock_suspect{job="shop",instance="a:1"}', values: 0 1x6}
      - {series: 'coppice_clock_suspect{job="shop",instance="b:1"}', values: 0 1 1 0x4}
    alert_rule_test:
      - {eval_time: 2m, alertname: CoppiceClockSuspect, exp_alerts: []}
      - eval_time: 3m
        alertname: CoppiceClockSuspect
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, instance: "a:1"}
            exp_annotations:
              summary: "The wall clock of a:1 in shop has jumped or differs from its peers."
              runbook_url: docs/operating/alerts.md#coppiceclocksuspect

  - name: one background job falls behind, and another catches up after downtime
    interval: 1m
    input_series:
      - {series: 'coppice_background_overdue_seconds{job="shop",instance="a:1",task="idempotency_keys"}', values: 0+60x30}
      - {series: 'coppice_background_overdue_seconds{job="shop",instance="b:1",task="idempotency_keys"}', values: 0+60x30}
      - {series: 'coppice_background_overdue_seconds{job="shop",instance="a:1",task="erased_rows"}', values: 9000-900x10 0x20}
    alert_rule_test:
      - {eval_time: 20m, alertname: CoppiceBackgroundWorkOverdue, exp_alerts: []}
      - eval_time: 30m
        alertname: CoppiceBackgroundWorkOverdue
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, task: idempotency_keys}
            exp_annotations:
              summary: "The deletion of idempotency_keys in shop is 30m 0s behind."
              runbook_url: docs/operating/alerts.md#coppicebackgroundworkoverdue

  - name: the store is unreachable for one node and full for another
    interval: 1m
    input_series:
      - {series: 'coppice_store_up{job="shop",instance="a:1"}', values: 1x4 0x5}
      - {series: 'coppice_store_full{job="shop",instance="a:1"}', values: 0x10}
      - {series: 'coppice_store_up{job="shop",instance="b:1"}', values: 1x10}
      - {series: 'coppice_store_full{job="shop",instance="b:1"}', values: 0x4 1x5}
    alert_rule_test:
      - {eval_time: 4m, alertname: CoppiceStoreUnavailable, exp_alerts: []}
      - eval_time: 7m
        alertname: CoppiceStoreUnavailable
        exp_alerts:
          - exp_labels: {severity: critical, job: shop, instance: "a:1"}
            exp_annotations:
              summary: "The store of shop is unreachable or full for node a:1."
              runbook_url: docs/operating/alerts.md#coppicestoreunavailable
          - exp_labels: {severity: critical, job: shop, instance: "b:1"}
            exp_annotations:
              summary: "The store of shop is unreachable or full for node b:1."
              runbook_url: docs/operating/alerts.md#coppicestoreunavailable

  - name: the store loses commits of one node, which is restarted later
    interval: 1m
    input_series:
      - {series: 'coppice_store_rewinds_total{job="shop",instance="a:1"}', values: 0x4 1x4 0x2}
      - {series: 'coppice_store_rewinds_total{job="shop",instance="b:1"}', values: 0x12}
    alert_rule_test:
      - {eval_time: 4m, alertname: CoppiceStoreLostCommits, exp_alerts: []}
      - eval_time: 5m
        alertname: CoppiceStoreLostCommits
        exp_alerts:
          - exp_labels: {severity: critical, job: shop, instance: "a:1"}
            exp_annotations:
              summary: "The store of shop has lost commits that node a:1 acknowledged."
              runbook_url: docs/operating/alerts.md#coppicestorelostcommits
      - {eval_time: 11m, alertname: CoppiceStoreLostCommits, exp_alerts: []}

  - name: the home fails briefly and loses commits, shard 1 is unreachable, and shard 2 is full
    interval: 1m
    input_series:
      - {series: 'coppice_store_shard_up{job="shop",instance="a:1",shard="0"}', values: 1x3 0 1x5}
      - {series: 'coppice_store_shard_up{job="shop",instance="a:1",shard="1"}', values: 1x4 0x3 1}
      - {series: 'coppice_store_shard_up{job="shop",instance="a:1",shard="2"}', values: 1x10}
      - {series: 'coppice_store_shard_full{job="shop",instance="a:1",shard="2"}', values: 0x4 1x3 0}
      - {series: 'coppice_store_shard_rewinds_total{job="shop",instance="a:1",shard="0"}', values: 0x4 1x5}
      - {series: 'coppice_store_shard_rewinds_total{job="shop",instance="a:1",shard="1"}', values: 0x10}
      - {series: 'coppice_store_rewinds_total{job="shop",instance="a:1"}', values: 0x4 1x5}
    alert_rule_test:
      - {eval_time: 4m, alertname: CoppiceShardUnavailable, exp_alerts: []}
      - eval_time: 7m
        alertname: CoppiceShardUnavailable
        exp_alerts:
          - exp_labels: {severity: critical, job: shop, instance: "a:1", shard: "1"}
            exp_annotations:
              summary: "Shard 1 of the store of shop is unreachable or full for node a:1."
              runbook_url: docs/operating/alerts.md#coppiceshardunavailable
          - exp_labels: {severity: critical, job: shop, instance: "a:1", shard: "2"}
            exp_annotations:
              summary: "Shard 2 of the store of shop is unreachable or full for node a:1."
              runbook_url: docs/operating/alerts.md#coppiceshardunavailable
      - {eval_time: 9m, alertname: CoppiceShardUnavailable, exp_alerts: []}
      - eval_time: 7m
        alertname: CoppiceStoreLostCommits
        exp_alerts:
          - exp_labels: {severity: critical, job: shop, instance: "a:1", shard: "0"}
            exp_annotations:
              summary: "Shard 0 of the store of shop has lost commits that node a:1 acknowledged."
              runbook_url: docs/operating/alerts.md#coppicestorelostcommits

  - name: 2 % of commits are slow, and reads are fast
    interval: 1m
    input_series:
      - {series: 'coppice_store_seconds_bucket{job="shop",instance="a:1",operation="commit",le="0.5"}', values: 0+98x20}
      - {series: 'coppice_store_seconds_bucket{job="shop",instance="a:1",operation="commit",le="1"}', values: 0+100x20}
      - series: 'coppice_store_seconds_bucket{job="shop",instance="a:1",operation="commit",le="+Inf"}'
        values: 0+100x20
      - {series: 'coppice_store_seconds_bucket{job="shop",instance="a:1",operation="read",le="0.5"}', values: 0+995x20}
      - {series: 'coppice_store_seconds_bucket{job="shop",instance="a:1",operation="read",le="1"}', values: 0+1000x20}
      - series: 'coppice_store_seconds_bucket{job="shop",instance="a:1",operation="read",le="+Inf"}'
        values: 0+1000x20
    alert_rule_test:
      - {eval_time: 9m, alertname: CoppiceStoreSlow, exp_alerts: []}
      - eval_time: 15m
        alertname: CoppiceStoreSlow
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, instance: "a:1", operation: commit}
            exp_annotations:
              summary: "The 99th percentile of store commits on a:1 of shop is 750ms."
              runbook_url: docs/operating/alerts.md#coppicestoreslow

  - name: one broker is unreachable, one is full, and one is healthy
    interval: 1m
    input_series:
      - {series: 'coppice_broker_up{job="shop",instance="a:1",queue="mail"}', values: 0x10}
      - {series: 'coppice_broker_up{job="shop",instance="b:1",queue="mail"}', values: 0x10}
      - {series: 'coppice_broker_full{job="shop",instance="a:1",queue="jobs"}', values: 1x10}
      - {series: 'coppice_broker_up{job="shop",instance="a:1",queue="fine"}', values: 1x10}
      - {series: 'coppice_broker_full{job="shop",instance="a:1",queue="fine"}', values: 0x10}
    alert_rule_test:
      - {eval_time: 4m, alertname: CoppiceBrokerUnavailable, exp_alerts: []}
      - eval_time: 6m
        alertname: CoppiceBrokerUnavailable
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, queue: mail}
            exp_annotations:
              summary: "The broker of queue mail in shop is unreachable or full."
              runbook_url: docs/operating/alerts.md#coppicebrokerunavailable
          - exp_labels: {severity: warning, job: shop, queue: jobs}
            exp_annotations:
              summary: "The broker of queue jobs in shop is unreachable or full."
              runbook_url: docs/operating/alerts.md#coppicebrokerunavailable

  - name: a stalled queue and long delays count; a busy and an idle queue do not
    interval: 1m
    input_series:
      - {series: 'coppice_queue_waiting{job="shop",instance="a:1",queue="stalled"}', values: 3x25}
      - {series: 'coppice_queue_handled_total{job="shop",instance="a:1",queue="stalled"}', values: 7x25}
      - {series: 'coppice_queue_waiting{job="shop",instance="a:1",queue="busy"}', values: 1000x25}
      - {series: 'coppice_queue_handled_total{job="shop",instance="a:1",queue="busy"}', values: 0+6000x25}
      - {series: 'coppice_queue_waiting{job="shop",instance="a:1",queue="idle"}', values: 0x25}
      - {series: 'coppice_queue_handled_total{job="shop",instance="a:1",queue="idle"}', values: 0x25}
      - {series: 'coppice_queue_delay_seconds_bucket{job="shop",instance="a:1",queue="late",le="100"}', values: 0x25}
      - series: 'coppice_queue_delay_seconds_bucket{job="shop",instance="a:1",queue="late",le="+Inf"}'
        values: 0+50x25
      - series: 'coppice_queue_delay_seconds_bucket{job="shop",instance="a:1",queue="busy",le="100"}'
        values: 0+6000x25
      - series: 'coppice_queue_delay_seconds_bucket{job="shop",instance="a:1",queue="busy",le="+Inf"}'
        values: 0+6000x25
    alert_rule_test:
      - {eval_time: 14m, alertname: CoppiceQueueBacklog, exp_alerts: []}
      - eval_time: 20m
        alertname: CoppiceQueueBacklog
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, queue: stalled}
            exp_annotations:
              summary: "The consumers of queue stalled in shop are not keeping up."
              runbook_url: docs/operating/alerts.md#coppicequeuebacklog
          - exp_labels: {severity: warning, job: shop, queue: late}
            exp_annotations:
              summary: "The consumers of queue late in shop are not keeping up."
              runbook_url: docs/operating/alerts.md#coppicequeuebacklog

  - name: a growing lag counts once; a shrinking lag and that of a busy queue do not
    interval: 1m
    input_series:
      - {series: 'coppice_queue_lag{job="shop",instance="a:1",queue="slow"}', values: 0+100x30}
      - {series: 'coppice_queue_lag{job="shop",instance="b:1",queue="slow"}', values: 0+100x30}
      - {series: 'coppice_queue_handled_total{job="shop",instance="a:1",queue="slow"}', values: 0+60x30}
      - {series: 'coppice_queue_lag{job="shop",instance="a:1",queue="recovering"}', values: 9000-100x30}
      - {series: 'coppice_queue_handled_total{job="shop",instance="a:1",queue="recovering"}', values: 0+200x30}
      - {series: 'coppice_queue_lag{job="shop",instance="a:1",queue="busy"}', values: 500+10x30}
      - {series: 'coppice_queue_handled_total{job="shop",instance="a:1",queue="busy"}', values: 0+60000x30}
    alert_rule_test:
      - {eval_time: 24m, alertname: CoppiceKafkaLagGrowing, exp_alerts: []}
      - eval_time: 30m
        alertname: CoppiceKafkaLagGrowing
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, queue: slow}
            exp_annotations:
              summary: "The Kafka lag of queue slow in shop has grown to 3000."
              runbook_url: docs/operating/alerts.md#coppicekafkalaggrowing

  - name: lost records count for an hour, also if they precede the first scrape
    interval: 1m
    input_series:
      - {series: 'coppice_uptime_seconds{job="shop",instance="a:1"}', values: 9000+60x80}
      - {series: 'coppice_queue_lost_total{job="shop",instance="a:1",queue="mail"}', values: 0x4 7x75}
      - {series: 'coppice_queue_lost_total{job="shop",instance="a:1",queue="earlier"}', values: 3x80}
      - {series: 'coppice_uptime_seconds{job="shop",instance="b:1"}', values: 10+60x80}
      - {series: 'coppice_queue_lost_total{job="shop",instance="b:1",queue="jobs"}', values: 40x80}
      - {series: 'coppice_queue_lost_total{job="shop",instance="b:1",queue="fine"}', values: 0x80}
    alert_rule_test:
      - {eval_time: 70m, alertname: CoppiceKafkaRecordsLost, exp_alerts: []}
      - eval_time: 6m
        alertname: CoppiceKafkaRecordsLost
        exp_alerts:
          - exp_labels: {severity: critical, job: shop, queue: mail}
            exp_annotations:
              summary: "Kafka has deleted records of queue mail in shop before they were read."
              runbook_url: docs/operating/alerts.md#coppicekafkarecordslost
          - exp_labels: {severity: critical, job: shop, queue: jobs}
            exp_annotations:
              summary: "Kafka has deleted records of queue jobs in shop before they were read."
              runbook_url: docs/operating/alerts.md#coppicekafkarecordslost

  - name: a failed activity is reported for 15 minutes, even if it precedes the first scrape
    interval: 1m
    input_series:
      - {series: 'coppice_uptime_seconds{job="shop",instance="a:1"}', values: 10+60x40}
      - {series: 'coppice_activities_failed_total{job="shop",instance="a:1",queue="refunds"}', values: 2x40}
      - {series: 'coppice_activities_failed_total{job="shop",instance="a:1",queue="charges"}', values: 0x19 1x20}
    alert_rule_test:
      - eval_time: 1m
        alertname: CoppiceActivitiesFailed
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, queue: refunds}
            exp_annotations:
              summary: "Activities of refunds in shop have ended with a failure."
              runbook_url: docs/operating/alerts.md#coppiceactivitiesfailed
      - eval_time: 21m
        alertname: CoppiceActivitiesFailed
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, queue: charges}
            exp_annotations:
              summary: "Activities of charges in shop have ended with a failure."
              runbook_url: docs/operating/alerts.md#coppiceactivitiesfailed
      - {eval_time: 36m, alertname: CoppiceActivitiesFailed, exp_alerts: []}

  - name: dead letters are summed over the nodes, until they are retried
    interval: 1m
    input_series:
      - {series: 'coppice_queue_dead{job="shop",instance="a:1",queue="mail"}', values: 1x9 0x5}
      - {series: 'coppice_queue_dead{job="shop",instance="b:1",queue="mail"}', values: 2x9 0x5}
    alert_rule_test:
      - {eval_time: 11m, alertname: CoppiceDeadLetters, exp_alerts: []}
      - eval_time: 6m
        alertname: CoppiceDeadLetters
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, queue: mail}
            exp_annotations:
              summary: "Queue mail in shop has dead letters: 3."
              runbook_url: docs/operating/alerts.md#coppicedeadletters

  - name: steady shedding counts, and one burst does not
    interval: 1m
    input_series:
      - series: 'coppice_shed_total{job="shop",instance="a:1",group="/shop/prices",priority="normal"}'
        values: 0+60x20
      - {series: 'coppice_shed_total{job="shop",instance="a:1",group="/shop/tips",priority="normal"}', values: 0 900x19}
    alert_rule_test:
      - {eval_time: 9m, alertname: CoppiceOverloaded, exp_alerts: []}
      - eval_time: 15m
        alertname: CoppiceOverloaded
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, group: /shop/prices}
            exp_annotations:
              summary: "/shop/prices in shop is overloaded and sheds requests."
              runbook_url: docs/operating/alerts.md#coppiceoverloaded

  - name: a mode stays on at one node
    interval: 1m
    input_series:
      - {series: 'coppice_mode{job="shop",instance="a:1",mode="basic"}', values: 1x20}
      - {series: 'coppice_mode{job="shop",instance="b:1",mode="basic"}', values: 0x20}
      - {series: 'coppice_mode{job="shop",instance="a:1",mode="quiet"}', values: 0x20}
    alert_rule_test:
      - {eval_time: 14m, alertname: CoppiceDegradedMode, exp_alerts: []}
      - eval_time: 16m
        alertname: CoppiceDegradedMode
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, mode: basic}
            exp_annotations:
              summary: "The degraded mode basic is on in shop."
              runbook_url: docs/operating/alerts.md#coppicedegradedmode

  - name: 10 % of 5xx count; 1 %, 4xx and the errors of an idle listener do not
    interval: 1m
    input_series:
      - {series: 'coppice_http_responses_total{job="shop",instance="a:1",door="/bad",code="200"}', values: 0+90x15}
      - {series: 'coppice_http_responses_total{job="shop",instance="a:1",door="/bad",code="503"}', values: 0+6x15}
      - {series: 'coppice_http_responses_total{job="shop",instance="a:1",door="/bad",code="5xx"}', values: 0+4x15}
      - {series: 'coppice_http_responses_total{job="shop",instance="a:1",door="/good",code="200"}', values: 0+490x15}
      - {series: 'coppice_http_responses_total{job="shop",instance="a:1",door="/good",code="404"}', values: 0+500x15}
      - {series: 'coppice_http_responses_total{job="shop",instance="a:1",door="/good",code="500"}', values: 0+10x15}
      - {series: 'coppice_http_responses_total{job="shop",instance="a:1",door="/idle",code="500"}', values: 0+1x15}
    alert_rule_test:
      - {eval_time: 4m, alertname: CoppiceHttpErrors, exp_alerts: []}
      - eval_time: 12m
        alertname: CoppiceHttpErrors
        exp_alerts:
          - exp_labels: {severity: critical, job: shop, door: /bad}
            exp_annotations:
              summary: "/bad in shop answers 10% of requests with 5xx."
              runbook_url: docs/operating/alerts.md#coppicehttperrors

  - name: 10 % of frames with 5xx count; the errors of clients do not
    interval: 1m
    input_series:
      - {series: 'coppice_http_frames_total{job="shop",instance="a:1",outcome="reply"}', values: 0+90x15}
      - {series: 'coppice_http_frames_total{job="shop",instance="a:1",outcome="error"}', values: 0+10x15}
      - {series: 'coppice_failures_total{job="shop",instance="a:1",kind="frame"}', values: 0+10x15}
      - {series: 'coppice_http_frames_total{job="chat",instance="b:1",outcome="error"}', values: 0+90x15}
      - {series: 'coppice_failures_total{job="chat",instance="b:1",kind="frame"}', values: 0x15}
      - {series: 'coppice_failures_total{job="chat",instance="b:1",kind="error_reply"}', values: 0+90x15}
    alert_rule_test:
      - eval_time: 12m
        alertname: CoppiceHttpErrors
        exp_alerts:
          - exp_labels: {severity: critical, job: shop, door: WebSocket}
            exp_annotations:
              summary: "WebSocket in shop answers 10% of requests with 5xx."
              runbook_url: docs/operating/alerts.md#coppicehttperrors

  - name: TCP connections that keep failing count; a short outage and refusals do not
    interval: 1m
    input_series:
      - {series: 'coppice_problem{job="shop",instance="a:1",kind="tcp_errors",subject="/bad"}', values: 1x8}
      - {series: 'coppice_problem{job="shop",instance="a:1",kind="tcp_errors",subject="/good"}', values: 1 1 stale}
      - {series: 'coppice_problem{job="shop",instance="a:1",kind="tcp_refusals",subject="/full"}', values: 1x8}
    alert_rule_test:
      - {eval_time: 4m, alertname: CoppiceTcpErrors, exp_alerts: []}
      - eval_time: 6m
        alertname: CoppiceTcpErrors
        exp_alerts:
          - exp_labels: {severity: critical, job: shop, subject: /bad}
            exp_annotations:
              summary: "TCP connections to /bad in shop are failing."
              runbook_url: docs/operating/alerts.md#coppicetcperrors

  - name: a singleton that fails to start on one node after another counts
    interval: 1m
    input_series:
      - series: 'coppice_problem{job="shop",instance="a:1",kind="start_failing",subject="/shop/report"}'
        values: 1 stale 1 stale
      - series: 'coppice_problem{job="shop",instance="b:1",kind="start_failing",subject="/shop/report"}'
        values: _ 1 stale 1 stale
      - {series: 'coppice_problem{job="shop",instance="a:1",kind="index",subject="by-name"}', values: 1x5}
    alert_rule_test:
      - {eval_time: 1m, alertname: CoppiceStartFailing, exp_alerts: []}
      - eval_time: 3m
        alertname: CoppiceStartFailing
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, subject: /shop/report}
            exp_annotations:
              summary: "/shop/report in shop keeps failing to start."
              runbook_url: docs/operating/alerts.md#coppicestartfailing
      - {eval_time: 5m, alertname: CoppiceStartFailing, exp_alerts: []}

  - name: a group stays without a host; the restart of another group's only host does not count
    interval: 1m
    input_series:
      - {series: 'coppice_group_without_host{job="shop",instance="a:1",group="/shop/job",role="data"}', values: 1x5}
      - {series: 'coppice_group_without_host{job="shop",instance="b:1",group="/shop/job",role="data"}', values: 1x5}
      - {series: 'coppice_group_without_host{job="shop",instance="a:1",group="/shop/web",role="door"}', values: 1 1 stale}
    alert_rule_test:
      - {eval_time: 1m, alertname: CoppiceGroupWithoutHost, exp_alerts: []}
      - eval_time: 3m
        alertname: CoppiceGroupWithoutHost
        exp_alerts:
          - exp_labels: {severity: critical, job: shop, group: /shop/job, role: data}
            exp_annotations:
              summary: "The group /shop/job of shop has no host with the role data."
              runbook_url: docs/operating/alerts.md#coppicegroupwithouthost

  - name: 10 % of slow responses count, and 1 % do not
    interval: 1m
    input_series:
      - {series: 'coppice_http_seconds_bucket{job="shop",instance="a:1",door="/slow",le="1"}', values: 0+90x20}
      - {series: 'coppice_http_seconds_bucket{job="shop",instance="a:1",door="/slow",le="2.5"}', values: 0+100x20}
      - {series: 'coppice_http_seconds_bucket{job="shop",instance="a:1",door="/slow",le="+Inf"}', values: 0+100x20}
      - {series: 'coppice_http_seconds_bucket{job="shop",instance="a:1",door="/fast",le="1"}', values: 0+99x20}
      - {series: 'coppice_http_seconds_bucket{job="shop",instance="a:1",door="/fast",le="2.5"}', values: 0+100x20}
      - {series: 'coppice_http_seconds_bucket{job="shop",instance="a:1",door="/fast",le="+Inf"}', values: 0+100x20}
    alert_rule_test:
      - {eval_time: 9m, alertname: CoppiceHttpSlow, exp_alerts: []}
      - eval_time: 15m
        alertname: CoppiceHttpSlow
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, door: /slow}
            exp_annotations:
              summary: "The 95th percentile of response times at /slow in shop is 1.75s."
              runbook_url: docs/operating/alerts.md#coppicehttpslow

  - name: a message crashes a node and is quarantined, and a handler hangs
    interval: 1m
    input_series:
      - {series: 'coppice_last_crash_timestamp_seconds{job="shop",instance="a:1",member="a"}', values: 0x4 300x20}
      - {series: 'coppice_quarantine_entries{job="shop",instance="a:1"}', values: 0x4 1x5 0x15}
      - {series: 'coppice_overdue_handlers{job="shop",instance="a:1"}', values: 0x4 1x5 0x15}
    alert_rule_test:
      - {eval_time: 4m, alertname: CoppiceProcessCrashed, exp_alerts: []}
      - eval_time: 7m
        alertname: CoppiceProcessCrashed
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, member: a}
            exp_annotations:
              summary: "Node a of shop has crashed."
              runbook_url: docs/operating/crashes.md#coppiceprocesscrashed
      - {eval_time: 22m, alertname: CoppiceProcessCrashed, exp_alerts: []}
      - {eval_time: 4m, alertname: CoppiceQuarantine, exp_alerts: []}
      - eval_time: 7m
        alertname: CoppiceQuarantine
        exp_alerts:
          - exp_labels: {severity: warning, job: shop}
            exp_annotations:
              summary: "shop refuses messages or actors that have crashed its processes."
              runbook_url: docs/operating/crashes.md#coppicequarantine
      - {eval_time: 22m, alertname: CoppiceQuarantine, exp_alerts: []}
      - {eval_time: 4m, alertname: CoppiceHandlerOverdue, exp_alerts: []}
      - eval_time: 7m
        alertname: CoppiceHandlerOverdue
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, instance: "a:1"}
            exp_annotations:
              summary: "A handler on node a:1 has outlived its request and keeps its thread."
              runbook_url: docs/operating/crashes.md#coppicehandleroverdue
      - {eval_time: 22m, alertname: CoppiceHandlerOverdue, exp_alerts: []}

  - name: a message keeps failing while its partition moves to another node
    interval: 1m
    input_series:
      - {series: 'coppice_problem{job="shop",instance="a:1",kind="message_failing",subject="mail"}', values: _ 1 stale}
      - {series: 'coppice_problem{job="shop",instance="b:1",kind="message_failing",subject="mail"}', values: _ _ 1 stale}
      - {series: 'coppice_problem{job="shop",instance="b:1",kind="queue_stalled",subject="other"}', values: 1x5}
    alert_rule_test:
      - {eval_time: 1m, alertname: CoppiceMessageFailing, exp_alerts: []}
      - eval_time: 2m
        alertname: CoppiceMessageFailing
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, subject: mail}
            exp_annotations:
              summary: "A message in the queue mail of shop keeps failing."
              runbook_url: docs/operating/workflows.md#coppicemessagefailing
      - {eval_time: 4m, alertname: CoppiceMessageFailing, exp_alerts: []}

  - name: a constant lag of which nothing is handled, and a problem that a node reports
    interval: 1m
    input_series:
      - {series: 'coppice_queue_lag{job="shop",instance="a:1",queue="mail"}', values: 50000x30}
      - {series: 'coppice_queue_handled_total{job="shop",instance="a:1",queue="mail"}', values: 7x30}
      - {series: 'coppice_queue_lag{job="shop",instance="a:1",queue="busy"}', values: 50000x30}
      - {series: 'coppice_queue_handled_total{job="shop",instance="a:1",queue="busy"}', values: 0+9x30}
      - {series: 'coppice_problem{job="shop",instance="a:1",kind="queue_stalled",subject="mail"}', values: 1x30}
      - {series: 'coppice_problem{job="shop",instance="b:1",kind="none"}', values: 0x30}
    alert_rule_test:
      - {eval_time: 4m, alertname: CoppiceKafkaStalled, exp_alerts: []}
      - {eval_time: 4m, alertname: CoppiceProblem, exp_alerts: []}
      - eval_time: 20m
        alertname: CoppiceKafkaStalled
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, queue: mail}
            exp_annotations:
              summary: "Queue mail in shop has a Kafka lag, and handles nothing."
              runbook_url: docs/operating/alerts.md#coppicekafkastalled
      - eval_time: 20m
        alertname: CoppiceProblem
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, kind: queue_stalled, subject: mail}
            exp_annotations:
              summary: "shop has the problem queue_stalled in mail."
              runbook_url: docs/operating/alerts.md#coppiceproblem

  - name: a node that is repeatedly low on memory alerts, and a single peak does not
    interval: 1m
    input_series:
      - {series: 'coppice_problem{job="shop",instance="a:1",kind="memory"}', values: 1 stale 1 stale 1 stale}
      - {series: 'coppice_problem{job="shop",instance="b:1",kind="memory"}', values: _ 1 stale}
      - {series: 'coppice_problem{job="shop",instance="b:1",kind="clock"}', values: 1x10}
    alert_rule_test:
      - {eval_time: 1m, alertname: CoppiceMemoryLow, exp_alerts: []}
      - {eval_time: 8m, alertname: CoppiceMemoryLow, exp_alerts: []}
      - eval_time: 3m
        alertname: CoppiceMemoryLow
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, instance: "a:1"}
            exp_annotations:
              summary: "Node a:1 of shop is close to its memory limit."
              runbook_url: docs/operating/memory.md#coppicememorylow
