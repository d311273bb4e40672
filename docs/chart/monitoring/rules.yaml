# Prometheus rules for lokits. Each alert has an entry in docs/runbook.md.
# Scrape servers as the job `lokits`, and agents as `lokits-agent`. A `namespace` label, if there is
# one, keeps installations apart.
groups:
  - name: lokits
    interval: 30s
    rules:
      - record: namespace_route:lokits_requests:rate5m
        expr: sum by (namespace, route) (rate(loki_request_duration_seconds_count{job="lokits"}[5m]))
      - record: namespace_route:lokits_request_errors:rate5m
        expr: sum by (namespace, route) (rate(loki_request_duration_seconds_count{job="lokits", status_code=~"5.."}[5m]))
      - record: namespace_route:lokits_request_duration_seconds:p99
        expr: histogram_quantile(0.99, sum by (namespace, route, le) (rate(loki_request_duration_seconds_bucket{job="lokits"}[5m])))
      - record: namespace_tenant:lokits_received_bytes:rate5m
        expr: sum by (namespace, tenant) (rate(loki_distributor_bytes_received_total{job="lokits"}[5m]))

      - alert: LokitsDown
        expr: up{job="lokits"} == 0 or absent(up{job="lokits"})
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "A lokits server is down, or none is scraped."
          runbook: docs/runbook.md#lokitsdown

      - alert: LokitsBucketUnwritable
        expr: lokits_ingester_store_outage_seconds{job="lokits"} > 90
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot write to the bucket."
          runbook: docs/runbook.md#lokitsbucketunwritable

      - alert: LokitsStoreMismatch
        expr: lokits_ingester_store_mismatch{job="lokits"} > 0
        labels: {severity: critical}
        annotations:
          summary: "The store of {{ $labels.instance }} is empty or another one."
          runbook: docs/runbook.md#lokitsstoremismatch

      - alert: LokitsRequestErrors
        expr: namespace_route:lokits_request_errors:rate5m{route!="ready"} / namespace_route:lokits_requests:rate5m > 0.05
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "More than 5% of the requests to {{ $labels.route }} fail."
          runbook: docs/runbook.md#lokitsrequesterrors

      - alert: LokitsSlowPushes
        expr: namespace_route:lokits_request_duration_seconds:p99{route=~"loki_api_v1_push|otlp_v1_logs"} > 2
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The slowest 1% of pushes take more than two seconds."
          runbook: docs/runbook.md#lokitsslowpushes

      - alert: LokitsRejectsLines
        expr: sum by (namespace, tenant, reason) (rate(loki_discarded_samples_total{job="lokits"}[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Lines of tenant {{ $labels.tenant }} are rejected as {{ $labels.reason }}."
          runbook: docs/runbook.md#lokitsrejectslines

      - alert: LokitsRefusesPushes
        expr: rate(lokits_pushes_refused_total{job="lokits"}[5m]) > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses pushes because of its limit {{ $labels.limit }}."
          runbook: docs/runbook.md#lokitsrefusespushes

      - alert: LokitsRefusesQueries
        expr: rate(lokits_queries_refused_total{job="lokits"}[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses queries for lack of memory."
          runbook: docs/runbook.md#lokitsrefusesqueries

      - alert: LokitsIncompleteResults
        expr: sum by (namespace, source) (rate(lokits_incomplete_results_total{job="lokits"}[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Queries of the {{ $labels.source }} cannot read all their data."
          runbook: docs/runbook.md#lokitsincompleteresults

      - alert: LokitsWalDiskFull
        expr: increase(loki_ingester_wal_disk_full_failures_total{job="lokits"}[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} is full."
          runbook: docs/runbook.md#lokitswaldiskfull

      - alert: LokitsWalDamaged
        expr: lokits_ingester_wal_loss{job="lokits"} > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} may have lost lines of its write-ahead log."
          runbook: docs/runbook.md#lokitswaldamaged

      - alert: LokitsRingMemberUnhealthy
        expr: max by (namespace) (cortex_ring_members{job="lokits", name="ingester", state="Unhealthy"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "An ingester has stopped sending heartbeats."
          runbook: docs/runbook.md#lokitsringmemberunhealthy

      - alert: LokitsCompactionStalled
        expr: time() - max by (namespace) (loki_boltdb_shipper_compact_tables_operation_last_successful_run_timestamp_seconds{job="lokits"}) > 3 * 3600
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "No compaction has succeeded recently."
          runbook: docs/runbook.md#lokitscompactionstalled

      - alert: LokitsRetentionNeedsConfirmation
        expr: lokits_retention_unconfirmed{job="lokits"} > 0
        labels: {severity: warning}
        annotations:
          summary: "A shorter retention period waits for confirmation."
          runbook: docs/runbook.md#lokitsretentionneedsconfirmation

      - alert: LokitsDeleteRequestOverdue
        expr: loki_compactor_oldest_pending_delete_request_age_seconds{job="lokits"} > 48 * 3600
        labels: {severity: warning}
        annotations:
          summary: "A delete request has been pending for two days."
          runbook: docs/runbook.md#lokitsdeleterequestoverdue

      - alert: LokitsReloadFailed
        expr: lokits_files_last_reload_successful{job="lokits"} == 0 or loki_runtime_config_last_reload_successful{job="lokits"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot load a changed file."
          runbook: docs/runbook.md#lokitsreloadfailed

      - alert: LokitsRuleEvaluationFailing
        # The prefix depends on the `compatibility` setting.
        expr: rate({__name__=~"(cortex|loki)_prometheus_rule_evaluation_failures_total", job="lokits"}[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Log rules fail on {{ $labels.instance }}."
          runbook: docs/runbook.md#lokitsruleevaluationfailing

      - alert: LokitsAgentDropsLines
        expr: rate(promtail_dropped_entries_total{job="lokits-agent"}[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The agent {{ $labels.instance }} drops lines."
          runbook: docs/runbook.md#lokitsagentdropslines

      - alert: LokitsAgentQueueFilling
        expr: lokits_agent_queue_bytes{job="lokits-agent"} / lokits_agent_queue_limit_bytes{job="lokits-agent"} > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The queue of the agent {{ $labels.instance }} is more than half full."
          runbook: docs/runbook.md#lokitsagentqueuefilling
