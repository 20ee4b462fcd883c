# SPDX-License-Identifier: BSD-3-Clause
# Prometheus alerting rules for Coppice. All nodes of a cluster, and no other targets, must have the
# same `job` label. See docs/operating/alerts.md for the setup and for what to do about each alert.
groups:
  - name: coppice.nodes
    rules:
      # A job counts as a Coppice cluster if it has exported Coppice metrics. ALERTS keeps the alert
      # firing when all nodes have been down for longer than a day. A target whose label `node` names
      # an absent node of a range is not expected to answer.
      - alert: CoppiceNodeDown
        expr: |
          up == 0 and on (job)
            (last_over_time(coppice_uptime_seconds[1d]) or ALERTS{alertname="CoppiceNodeDown"})
            unless on (job, node) label_replace(coppice_member_absent, "node", "$1", "member", "(.+)")
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Node {{ $labels.instance }} of {{ $labels.job }} does not answer scrapes."
          runbook_url: docs/operating/alerts.md#coppicenodedown

      - alert: CoppiceNodeRestarting
        expr: |
          changes(process_start_time_seconds[15m]) >= 3
            and on (job, instance) last_over_time(coppice_uptime_seconds[15m])
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.instance }} of {{ $labels.job }} has restarted {{ $value }} times in 15 minutes."
          runbook_url: docs/operating/alerts.md#coppicenoderestarting

      - alert: CoppicePeerUnreachable
        expr: count by (job, member) (coppice_member_opinion{opinion=~"unreachable|unknown"} == 1)
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.member }} of {{ $labels.job }} is unreachable for {{ $value }} of its peers."
          runbook_url: docs/operating/alerts.md#coppicepeerunreachable

      - alert: CoppicePeerBypassed
        expr: count by (job, member) (avg_over_time(coppice_member_bypassed[2m]) > 0.5)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.member }} of {{ $labels.job }} is bypassed by {{ $value }} of its peers."
          runbook_url: docs/operating/alerts.md#coppicepeerbypassed

      - alert: CoppiceNodeNotReady
        expr: coppice_ready == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.instance }} of {{ $labels.job }} is not ready."
          runbook_url: docs/operating/alerts.md#coppicenodenotready

      # The list that `coppice status` and the dashboard show.
      - alert: CoppiceProblem
        expr: max by (job, kind, subject) (coppice_problem) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job }} has the problem {{ $labels.kind }}{{ with $labels.subject }} in {{ . }}{{ end }}."
          runbook_url: docs/operating/alerts.md#coppiceproblem

      # The usage falls with each round of passivations, so the problem comes and goes.
      - alert: CoppiceMemoryLow
        expr: max by (job, instance) (max_over_time(coppice_problem{kind="memory"}[90s])) == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.instance }} of {{ $labels.job }} is close to its memory limit."
          runbook_url: docs/operating/memory.md#coppicememorylow

      - alert: CoppiceCrashLoop
        expr: increase(coppice_restarts_total[5m]) > 10 or coppice_parked > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Actors on {{ $labels.instance }} of {{ $labels.job }} keep crashing or are parked."
          runbook_url: docs/operating/alerts.md#coppicecrashloop

      # A singleton that cannot start moves between the nodes, so they are not told apart.
      - alert: CoppiceStartFailing
        expr: max by (job, subject) (coppice_problem{kind="start_failing"}) == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.subject }} in {{ $labels.job }} keeps failing to start."
          runbook_url: docs/operating/alerts.md#coppicestartfailing

      # A node that waits for its peers to start, or for optional nodes, does not export the metric.
      - alert: CoppiceGroupWithoutHost
        expr: max by (job, group, role) (coppice_group_without_host) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "The group {{ $labels.group }} of {{ $labels.job }} has no host{{ with $labels.role }} with the role {{ . }}{{ end }}."
          runbook_url: docs/operating/alerts.md#coppicegroupwithouthost

      - alert: CoppiceClockSuspect
        expr: coppice_clock_suspect == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The wall clock of {{ $labels.instance }} in {{ $labels.job }} has jumped or differs from its peers."
          runbook_url: docs/operating/alerts.md#coppiceclocksuspect

      - alert: CoppiceCertificateExpiring
        expr: coppice_certificate_expiry_timestamp_seconds - time() < 30 * 86400
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            The {{ $labels.certificate }} certificate on {{ $labels.instance }} of {{ $labels.job }}
            {{ if gt $value 0.0 }}expires in {{ $value | humanizeDuration }}{{ else }}has expired{{ end }}.
          runbook_url: docs/operating/alerts.md#coppicecertificateexpiring

  - name: coppice.storage
    rules:
      - alert: CoppiceStoreUnavailable
        expr: coppice_store_up == 0 or coppice_store_full == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The store of {{ $labels.job }} is unreachable or full for node {{ $labels.instance }}."
          runbook_url: docs/operating/alerts.md#coppicestoreunavailable

      - alert: CoppiceShardUnavailable
        expr: coppice_store_shard_up == 0 or coppice_store_shard_full == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            Shard {{ $labels.shard }} of the store of {{ $labels.job }} is unreachable or full for node
            {{ $labels.instance }}.
          runbook_url: docs/operating/alerts.md#coppiceshardunavailable

      # Fires until the node is restarted.
      - alert: CoppiceStoreLostCommits
        expr: coppice_store_shard_rewinds_total > 0 or ignoring (shard) coppice_store_rewinds_total > 0
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ with $labels.shard }}Shard {{ . }} of the{{ else }}The{{ end }} store of {{ $labels.job }}
            has lost commits that node {{ $labels.instance }} acknowledged.
          runbook_url: docs/operating/alerts.md#coppicestorelostcommits

      - alert: CoppiceStoreSlow
        expr: histogram_quantile(0.99, rate(coppice_store_seconds_bucket[5m])) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            The 99th percentile of store {{ $labels.operation }}s on {{ $labels.instance }} of {{ $labels.job }}
            is {{ $value | humanizeDuration }}.
          runbook_url: docs/operating/alerts.md#coppicestoreslow

      - alert: CoppiceBackgroundWorkOverdue
        expr: max by (job, task) (coppice_background_overdue_seconds) > 600
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The deletion of {{ $labels.task }} in {{ $labels.job }} is {{ $value | humanizeDuration }} behind."
          runbook_url: docs/operating/alerts.md#coppicebackgroundworkoverdue

      - alert: CoppiceBrokerUnavailable
        expr: count by (job, queue) (coppice_broker_up == 0 or coppice_broker_full == 1)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The broker of queue {{ $labels.queue }} in {{ $labels.job }} is unreachable or full."
          runbook_url: docs/operating/alerts.md#coppicebrokerunavailable

      # The first condition finds a stalled queue, which records no delays. The second one finds a
      # backlog in a broker, which coppice_queue_waiting does not count.
      - alert: CoppiceQueueBacklog
        expr: |
          sum by (job, queue) (coppice_queue_waiting)
            > 300 * sum by (job, queue) (rate(coppice_queue_handled_total[5m]))
          or
          histogram_quantile(0.5, sum by (job, queue, le) (rate(coppice_queue_delay_seconds_bucket[5m]))) > 60
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The consumers of queue {{ $labels.queue }} in {{ $labels.job }} are not keeping up."
          runbook_url: docs/operating/alerts.md#coppicequeuebacklog

      # Every node reports the lag of the whole topic. A lag that the consumers work off within a
      # minute is the normal distance to the last commit.
      - alert: CoppiceKafkaLagGrowing
        expr: |
          max by (job, queue) (coppice_queue_lag)
            > 60 * sum by (job, queue) (rate(coppice_queue_handled_total[5m]))
          and
          max by (job, queue) (coppice_queue_lag) > max by (job, queue) (coppice_queue_lag offset 10m)
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The Kafka lag of queue {{ $labels.queue }} in {{ $labels.job }} has grown to {{ $value }}."
          runbook_url: docs/operating/alerts.md#coppicekafkalaggrowing

      - alert: CoppiceKafkaStalled
        expr: |
          max by (job, queue) (coppice_queue_lag) > 0
          unless sum by (job, queue) (increase(coppice_queue_handled_total[5m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Queue {{ $labels.queue }} in {{ $labels.job }} has a Kafka lag, and handles nothing."
          runbook_url: docs/operating/alerts.md#coppicekafkastalled

      # The second condition finds a loss that a new process has counted before its first scrape.
      - alert: CoppiceKafkaRecordsLost
        expr: |
          sum by (job, queue) (increase(coppice_queue_lost_total[1h])) > 0
          or
          sum by (job, queue) (coppice_queue_lost_total and on (job, instance) coppice_uptime_seconds < 3600) > 0
        labels:
          severity: critical
        annotations:
          summary: "Kafka has deleted records of queue {{ $labels.queue }} in {{ $labels.job }} before they were read."
          runbook_url: docs/operating/alerts.md#coppicekafkarecordslost

      - alert: CoppiceMessageFailing
        expr: max by (job, subject) (coppice_problem{kind="message_failing"}) == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "A message in the queue {{ $labels.subject }} of {{ $labels.job }} keeps failing."
          runbook_url: docs/operating/workflows.md#coppicemessagefailing

      # The second condition finds a failure that a new process has counted before its first scrape.
      - alert: CoppiceActivitiesFailed
        expr: |
          sum by (job, queue) (increase(coppice_activities_failed_total[15m])) > 0
          or
          sum by (job, queue) (coppice_activities_failed_total and on (job, instance) coppice_uptime_seconds < 900) > 0
        labels:
          severity: warning
        annotations:
          summary: "Activities of {{ $labels.queue }} in {{ $labels.job }} have ended with a failure."
          runbook_url: docs/operating/alerts.md#coppiceactivitiesfailed

      - alert: CoppiceDeadLetters
        expr: sum by (job, queue) (coppice_queue_dead) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Queue {{ $labels.queue }} in {{ $labels.job }} has dead letters: {{ $value }}."
          runbook_url: docs/operating/alerts.md#coppicedeadletters

  - name: coppice.requests
    rules:
      - alert: CoppiceOverloaded
        expr: sum by (job, group) (rate(coppice_shed_total[5m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.group }} in {{ $labels.job }} is overloaded and sheds requests."
          runbook_url: docs/operating/alerts.md#coppiceoverloaded

      - alert: CoppiceDegradedMode
        expr: max by (job, mode) (coppice_mode) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The degraded mode {{ $labels.mode }} is on in {{ $labels.job }}."
          runbook_url: docs/operating/alerts.md#coppicedegradedmode

      # The minimum count keeps single errors of an idle service from firing the alert. The second half
      # applies the same rule to WebSocket frames.
      - alert: CoppiceHttpErrors
        expr: |
          sum by (job, door) (rate(coppice_http_responses_total{code=~"5.."}[5m]))
            / sum by (job, door) (rate(coppice_http_responses_total[5m])) > 0.05
          and
          sum by (job, door) (increase(coppice_http_responses_total{code=~"5.."}[5m])) >= 10
          or
          label_replace(
            sum by (job) (rate(coppice_failures_total{kind="frame"}[5m]))
              / sum by (job) (rate(coppice_http_frames_total[5m])) > 0.05
            and
            sum by (job) (increase(coppice_failures_total{kind="frame"}[5m])) >= 10,
            "door", "WebSocket", "", "")
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ $labels.door }} in {{ $labels.job }} answers {{ $value | humanizePercentage }} of requests with 5xx.
          runbook_url: docs/operating/alerts.md#coppicehttperrors

      - alert: CoppiceHttpSlow
        expr: histogram_quantile(0.95, sum by (job, door, le) (rate(coppice_http_seconds_bucket[5m]))) > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            The 95th percentile of response times at {{ $labels.door }} in {{ $labels.job }}
            is {{ $value | humanizeDuration }}.
          runbook_url: docs/operating/alerts.md#coppicehttpslow

      # The node judges the share of failed connections, because it can leave out health probes.
      - alert: CoppiceTcpErrors
        expr: max by (job, subject) (coppice_problem{kind="tcp_errors"}) == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "TCP connections to {{ $labels.subject }} in {{ $labels.job }} are failing."
          runbook_url: docs/operating/alerts.md#coppicetcperrors

      - alert: CoppiceProcessCrashed
        expr: time() - max by (job, member) (coppice_last_crash_timestamp_seconds > 0) < 900
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.member }} of {{ $labels.job }} has crashed."
          runbook_url: docs/operating/crashes.md#coppiceprocesscrashed

      - alert: CoppiceQuarantine
        expr: max by (job) (coppice_quarantine_entries) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job }} refuses messages or actors that have crashed its processes."
          runbook_url: docs/operating/crashes.md#coppicequarantine

      - alert: CoppiceHandlerOverdue
        expr: coppice_overdue_handlers > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "A handler on node {{ $labels.instance }} has outlived its request and keeps its thread."
          runbook_url: docs/operating/crashes.md#coppicehandleroverdue
