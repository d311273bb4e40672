/** Explains the values of the `reason` label of `loki_discarded_samples_total`. */

interface DiscardReason {
  readonly description: string;
  /** The path of the setting that controls the limit. */
  readonly setting: string;
}

export const DISCARD_REASONS: Readonly<Record<string, DiscardReason>> = {
  greater_than_max_sample_age: limit("too old", "reject_old_samples_max_age"),
  too_far_in_future: limit("too far in the future", "creation_grace_period"),
  too_far_behind: {
    description: "too far behind their stream",
    setting: "ingester.accept_late_lines",
  },
  out_of_order: limit("out of order", "unordered_writes"),
  rate_limited: limit("rate limit exceeded", "ingestion_rate_mb"),
  per_stream_rate_limit: limit("per-stream rate limit exceeded", "per_stream_rate_limit"),
  stream_limit: limit("too many streams", "max_global_streams_per_user"),
  line_too_long: limit("too long", "max_line_size"),
  max_label_names_per_series: limit("too many labels", "max_label_names_per_series"),
  label_name_too_long: limit("label name too long", "max_label_name_length"),
  label_value_too_long: limit("label value too long", "max_label_value_length"),
  missing_enforced_labels: limit("a required label is missing", "enforced_labels"),
  disallowed_structured_metadata: limit("structured metadata is off", "allow_structured_metadata"),
  structured_metadata_too_large: limit("metadata is too large", "max_structured_metadata_size"),
  structured_metadata_too_many: limit("too much metadata", "max_structured_metadata_entries_count"),
  blocked_ingestion: limit("the tenant is blocked", "block_ingestion_until"),
  blocked_ingestion_policy: limit("the policy is blocked", "block_ingestion_policy_until"),
};

function limit(description: string, key: string): DiscardReason {
  return { description, setting: `limits_config.${key}` };
}
