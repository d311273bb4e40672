/**
 * The agent's metrics. Promtail's keep their names and labels, so that existing dashboards and
 * alerts work.
 */
import type { FamilyInfo, Kind } from "../server/telemetry/metric-family.ts";

const HELP: Readonly<Record<Kind, Readonly<Record<string, string>>>> = {
  counter: {
    promtail_read_lines_total: "Lines that were read of a file.",
    promtail_targets_failed_total: "Targets and files that are not read, by reason.",
    promtail_encoded_bytes_total: "Compressed bytes of batches that were ready for a server.",
    promtail_sent_bytes_total: "Compressed bytes that a server took.",
    promtail_sent_entries_total: "Lines that a server took.",
    promtail_dropped_bytes_total: "Bytes that were given up, by reason.",
    promtail_dropped_entries_total: "Lines that were given up, by reason.",
    promtail_mutated_bytes_total: "Bytes that were cut from long lines.",
    promtail_mutated_entries_total: "Long lines that were cut.",
    promtail_batch_retries_total: "Tries to send a batch that failed.",
    promtail_config_reload_success_total: "Reloads that changed the configuration.",
    promtail_config_reload_fail_total: "Reloads that left the configuration as it was.",
    promtail_syslog_target_entries_total: "Messages that came by syslog.",
    promtail_syslog_target_parsing_errors_total: "Messages that were not syslog.",
    promtail_syslog_empty_messages_total: "Messages of syslog without a text.",
    promtail_journal_target_lines_total: "Entries that were read of the journal.",
    promtail_journal_target_parsing_errors_total: "Entries without a message or without labels.",
    promtail_docker_target_entries_total: "Lines that were read of containers.",
    promtail_docker_target_parsing_errors_total: "Lines of containers without a time.",
    lokits_agent_unrecovered_files_total:
      "Rotated or truncated files whose rest could not be read.",
    lokits_agent_stage_failures_total: "Lines that a stage failed on, and that went on without it.",
    logentry_dropped_lines_total: "Lines that a stage or a limit dropped, by reason.",
    logentry_dropped_lines_by_label_total: "Lines that a limit stage dropped, by label.",
  },
  gauge: {
    promtail_build_info: "Always 1; the label has the version of lokits.",
    promtail_files_active_total: "Files that are read.",
    promtail_targets_active_total: "Targets whose files are read.",
    promtail_read_bytes_total: "The offset up to which a file was read.",
    promtail_file_bytes_total: "The size of a file.",
    lokits_agent_queue_bytes: "Bytes in the queue on disk.",
    lokits_agent_deferred_bytes: "Bytes on disk of streams that a server refuses with 429.",
    lokits_agent_queue_limit_bytes: "Bytes in the queue at which reading waits.",
  },
  histogram: { promtail_request_duration_seconds: "How long a push took, by its status." },
};

export const AGENT_FAMILIES: ReadonlyMap<string, FamilyInfo> = new Map(
  Object.entries(HELP).flatMap(([kind, texts]) =>
    Object.entries(texts).map(
      ([name, help]) => [name, { kind: kind as Kind, help, initial: [] }] as const,
    ),
  ),
);
