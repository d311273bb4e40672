/**
 * The names and help texts of the agent's metrics. Metrics that promtail also has keep the same
 * names and labels, so that existing dashboards and alerts work.
 */
import { defineFamilies, type FamilyInfo, NO_SERIES } from "../server/telemetry/metric-family.ts";

export const AGENT_FAMILIES: ReadonlyMap<string, FamilyInfo> = new Map([
  ...defineFamilies("counter", NO_SERIES, {
    promtail_read_lines_total: "Lines read from a file.",
    promtail_targets_failed_total: "Targets and files that are not read, by reason.",
    promtail_encoded_bytes_total: "Compressed bytes encoded for sending.",
    promtail_sent_bytes_total: "Compressed bytes accepted by a server.",
    promtail_sent_entries_total: "Lines accepted by a server.",
    promtail_dropped_bytes_total: "Bytes dropped, by reason.",
    promtail_dropped_entries_total: "Lines dropped, by reason.",
    promtail_mutated_bytes_total: "Bytes truncated from long lines.",
    promtail_mutated_entries_total: "Lines truncated.",
    promtail_batch_retries_total: "Failed attempts to send a batch.",
    promtail_config_reload_success_total: "Reloads that changed the configuration.",
    promtail_config_reload_fail_total: "Reloads that left the configuration as it was.",
    promtail_syslog_target_entries_total: "Syslog messages received.",
    promtail_syslog_target_parsing_errors_total: "Syslog messages that failed to parse.",
    promtail_syslog_empty_messages_total: "Empty syslog messages.",
    promtail_journal_target_lines_total: "Entries read from the journal.",
    promtail_journal_target_parsing_errors_total: "Entries without a message or without labels.",
    promtail_docker_target_entries_total: "Lines read from containers.",
    promtail_docker_target_parsing_errors_total: "Container lines without a timestamp.",
    lokits_agent_unrecovered_files_total:
      "Rotated or truncated files whose remainder could not be read.",
    lokits_agent_stage_failures_total: "Lines for which a stage failed and was skipped.",
    logentry_dropped_lines_total: "Lines that a stage or a limit dropped, by reason.",
    logentry_dropped_lines_by_label_total: "Lines that a limit stage dropped, by label.",
  }),
  ...defineFamilies("gauge", NO_SERIES, {
    promtail_build_info: "Always 1; the label has the version of lokits.",
    promtail_files_active_total: "Active files.",
    promtail_targets_active_total: "Active file targets.",
    promtail_read_bytes_total: "The offset up to which a file was read.",
    promtail_file_bytes_total: "The size of a file.",
    lokits_agent_queue_bytes: "Bytes in the queue on disk.",
    lokits_agent_deferred_bytes: "Bytes deferred on disk after a 429 response.",
    lokits_agent_queue_limit_bytes: "Queue size in bytes at which reading pauses.",
  }),
  ...defineFamilies("histogram", NO_SERIES, {
    promtail_request_duration_seconds: "Push duration, by status code.",
  }),
]);
