# Input for `promtool test rules`. Each alert is checked shortly before it may fire, and when it must.
# Series have one sample a minute: `5x9` is ten samples of 5, and `6+1x20` counts from 6 to 26.
rule_files: [../../../docs/chart/monitoring/rules.yaml]
evaluation_interval: 30s
tests:
  - interval: 1m
    input_series:
      - series: up{job="lokits", instance="a"}
        values: 1x9 0x10
    alert_rule_test:
      - {alertname: LokitsDown, eval_time: 12m, exp_alerts: []}
      - alertname: LokitsDown
        eval_time: 13m
        exp_alerts:
          - exp_labels: {severity: critical, job: lokits, instance: a}
            exp_annotations:
              summary: A lokits server is down, or none is scraped.
              runbook: docs/runbook.md#lokitsdown

  - interval: 1m
    input_series:
      - series: lokits_ingester_store_outage_seconds{job="lokits", instance="a"}
        values: 0 0 45 105
    alert_rule_test:
      - {alertname: LokitsBucketUnwritable, eval_time: 2m, exp_alerts: []}
      - alertname: LokitsBucketUnwritable
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: critical, job: lokits, instance: a}
            exp_annotations:
              summary: a cannot write to the bucket.
              runbook: docs/runbook.md#lokitsbucketunwritable

  - interval: 1m
    input_series:
      - series: lokits_ingester_store_mismatch{job="lokits", instance="a"}
        values: 0 1
    alert_rule_test:
      - {alertname: LokitsStoreMismatch, eval_time: 0m, exp_alerts: []}
      - alertname: LokitsStoreMismatch
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: critical, job: lokits, instance: a}
            exp_annotations:
              summary: The store of a is empty or another one.
              runbook: docs/runbook.md#lokitsstoremismatch

  - interval: 1m
    input_series:
      - series: loki_request_duration_seconds_count{job="lokits", instance="a", route="push", status_code="204"}
        values: 0+100x40
      - series: loki_request_duration_seconds_count{job="lokits", instance="a", route="push", status_code="503"}
        values: 0+1x19 50+50x20
    alert_rule_test:
      - {alertname: LokitsRequestErrors, eval_time: 25m, exp_alerts: []}
      - alertname: LokitsRequestErrors
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: critical, route: push}
            exp_annotations:
              summary: More than 5% of the requests to push fail.
              runbook: docs/runbook.md#lokitsrequesterrors

  - interval: 1m
    input_series:
      - series: loki_request_duration_seconds_bucket{job="lokits", instance="a", route="loki_api_v1_push", le="1"}
        values: 0+10x20 200x20
      - series: loki_request_duration_seconds_bucket{job="lokits", instance="a", route="loki_api_v1_push", le="5"}
        values: 0+10x40
      - series: loki_request_duration_seconds_bucket{job="lokits", instance="a", route="loki_api_v1_push", le="+Inf"}
        values: 0+10x40
    alert_rule_test:
      - {alertname: LokitsSlowPushes, eval_time: 30m, exp_alerts: []}
      - alertname: LokitsSlowPushes
        eval_time: 40m
        exp_alerts:
          - exp_labels: {severity: warning, route: loki_api_v1_push}
            exp_annotations:
              summary: The slowest 1% of pushes take more than two seconds.
              runbook: docs/runbook.md#lokitsslowpushes

  - interval: 1m
    input_series:
      - series: loki_discarded_samples_total{job="lokits", instance="a", tenant="shop", reason="rate_limited"}
        values: 5x9 6+1x20
    alert_rule_test:
      - {alertname: LokitsRejectsLines, eval_time: 19m, exp_alerts: []}
      - alertname: LokitsRejectsLines
        eval_time: 21m
        exp_alerts:
          - exp_labels: {severity: warning, tenant: shop, reason: rate_limited}
            exp_annotations:
              summary: Lines of tenant shop are rejected as rate_limited.
              runbook: docs/runbook.md#lokitsrejectslines

  - interval: 1m
    input_series:
      - series: lokits_pushes_refused_total{job="lokits", instance="a", limit="memory"}
        values: 5x9 6+1x20
    alert_rule_test:
      - {alertname: LokitsRefusesPushes, eval_time: 19m, exp_alerts: []}
      - alertname: LokitsRefusesPushes
        eval_time: 21m
        exp_alerts:
          - exp_labels: {severity: critical, job: lokits, instance: a, limit: memory}
            exp_annotations:
              summary: a refuses pushes because of its limit memory.
              runbook: docs/runbook.md#lokitsrefusespushes

  - interval: 1m
    input_series:
      - series: lokits_queries_refused_total{job="lokits", instance="a"}
        values: 5x9 6+1x20
    alert_rule_test:
      - {alertname: LokitsRefusesQueries, eval_time: 24m, exp_alerts: []}
      - alertname: LokitsRefusesQueries
        eval_time: 26m
        exp_alerts:
          - exp_labels: {severity: warning, job: lokits, instance: a}
            exp_annotations:
              summary: a refuses queries for lack of memory.
              runbook: docs/runbook.md#lokitsrefusesqueries

  - interval: 1m
    input_series:
      - series: lokits_incomplete_results_total{job="lokits", instance="a", source="ruler"}
        values: 5x9 6+1x20
    alert_rule_test:
      - {alertname: LokitsIncompleteResults, eval_time: 19m, exp_alerts: []}
      - alertname: LokitsIncompleteResults
        eval_time: 21m
        exp_alerts:
          - exp_labels: {severity: warning, source: ruler}
            exp_annotations:
              summary: Queries of the ruler cannot read all their data.
              runbook: docs/runbook.md#lokitsincompleteresults

  - interval: 1m
    input_series:
      - series: loki_ingester_wal_disk_full_failures_total{job="lokits", instance="a"}
        values: 0x9 1
    alert_rule_test:
      - {alertname: LokitsWalDiskFull, eval_time: 9m, exp_alerts: []}
      - alertname: LokitsWalDiskFull
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, job: lokits, instance: a}
            exp_annotations:
              summary: The disk of a is full.
              runbook: docs/runbook.md#lokitswaldiskfull

  - interval: 1m
    input_series:
      - series: lokits_ingester_wal_loss{job="lokits", instance="a"}
        values: 0 1
    alert_rule_test:
      - {alertname: LokitsWalDamaged, eval_time: 0m, exp_alerts: []}
      - alertname: LokitsWalDamaged
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: critical, job: lokits, instance: a}
            exp_annotations:
              summary: a may have lost lines of its write-ahead log.
              runbook: docs/runbook.md#lokitswaldamaged

  - interval: 1m
    input_series:
      - series: cortex_ring_members{job="lokits", instance="a", name="ingester", state="ACTIVE"}
        values: 3x9 2x10
      - series: cortex_ring_members{job="lokits", instance="a", name="ingester", state="Unhealthy"}
        values: 0x9 1x10
    alert_rule_test:
      - {alertname: LokitsRingMemberUnhealthy, eval_time: 14m, exp_alerts: []}
      - alertname: LokitsRingMemberUnhealthy
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: An ingester has stopped sending heartbeats.
              runbook: docs/runbook.md#lokitsringmemberunhealthy

  - interval: 1m
    input_series:
      - series: loki_boltdb_shipper_compact_tables_operation_last_successful_run_timestamp_seconds{job="lokits", instance="a"}
        values: 0+60x59 3600x250
    alert_rule_test:
      - {alertname: LokitsCompactionStalled, eval_time: 299m, exp_alerts: []}
      - alertname: LokitsCompactionStalled
        eval_time: 302m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: No compaction has succeeded recently.
              runbook: docs/runbook.md#lokitscompactionstalled

  - interval: 1m
    input_series:
      - series: lokits_retention_unconfirmed{job="lokits", instance="a"}
        values: 0 1
    alert_rule_test:
      - {alertname: LokitsRetentionNeedsConfirmation, eval_time: 0m, exp_alerts: []}
      - alertname: LokitsRetentionNeedsConfirmation
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: warning, job: lokits, instance: a}
            exp_annotations:
              summary: A shorter retention period waits for confirmation.
              runbook: docs/runbook.md#lokitsretentionneedsconfirmation

  - interval: 1m
    input_series:
      - series: loki_compactor_oldest_pending_delete_request_age_seconds{job="lokits", instance="a"}
        values: 172800+60x1
    alert_rule_test:
      - {alertname: LokitsDeleteRequestOverdue, eval_time: 0m, exp_alerts: []}
      - alertname: LokitsDeleteRequestOverdue
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: warning, job: lokits, instance: a}
            exp_annotations:
              summary: A delete request has been pending for two days.
              runbook: docs/runbook.md#lokitsdeleterequestoverdue

  - interval: 1m
    input_series:
      - series: lokits_files_last_reload_successful{job="lokits", instance="a", files="tls"}
        values: 1x9 0x10
    alert_rule_test:
      - {alertname: LokitsReloadFailed, eval_time: 14m, exp_alerts: []}
      - alertname: LokitsReloadFailed
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, job: lokits, instance: a, files: tls}
            exp_annotations:
              summary: a cannot load a changed file.
              runbook: docs/runbook.md#lokitsreloadfailed

  - interval: 1m
    input_series:
      - series: loki_prometheus_rule_evaluation_failures_total{job="lokits", instance="a"}
        values: 5x9 6+1x20
    alert_rule_test:
      - {alertname: LokitsRuleEvaluationFailing, eval_time: 19m, exp_alerts: []}
      - alertname: LokitsRuleEvaluationFailing
        eval_time: 21m
        exp_alerts:
          - exp_labels: {severity: warning, job: lokits, instance: a}
            exp_annotations:
              summary: Log rules fail on a.
              runbook: docs/runbook.md#lokitsruleevaluationfailing

  - interval: 1m
    input_series:
      - series: promtail_dropped_entries_total{job="lokits-agent", instance="a"}
        values: 5x9 6+1x20
    alert_rule_test:
      - {alertname: LokitsAgentDropsLines, eval_time: 19m, exp_alerts: []}
      - alertname: LokitsAgentDropsLines
        eval_time: 21m
        exp_alerts:
          - exp_labels: {severity: warning, job: lokits-agent, instance: a}
            exp_annotations:
              summary: The agent a drops lines.
              runbook: docs/runbook.md#lokitsagentdropslines

  - interval: 1m
    input_series:
      - series: lokits_agent_queue_bytes{job="lokits-agent", instance="a"}
        values: 400x9 600x10
      - series: lokits_agent_queue_limit_bytes{job="lokits-agent", instance="a"}
        values: 1000x20
    alert_rule_test:
      - {alertname: LokitsAgentQueueFilling, eval_time: 14m, exp_alerts: []}
      - alertname: LokitsAgentQueueFilling
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, job: lokits-agent, instance: a}
            exp_annotations:
              summary: The queue of the agent a is more than half full.
              runbook: docs/runbook.md#lokitsagentqueuefilling

  # Replicas are summed, and a Loki that exports the same metric is ignored.
  - interval: 1m
    input_series:
      - series: loki_distributor_bytes_received_total{job="lokits", instance="a", tenant="shop"}
        values: 0+60x10
      - series: loki_distributor_bytes_received_total{job="lokits", instance="b", tenant="shop"}
        values: 0+120x10
      - series: loki_distributor_bytes_received_total{job="loki", instance="c", tenant="shop"}
        values: 0+600x10
    promql_expr_test:
      - expr: namespace_tenant:lokits_received_bytes:rate5m
        eval_time: 10m
        exp_samples:
          - {labels: 'namespace_tenant:lokits_received_bytes:rate5m{tenant="shop"}', value: 3}
