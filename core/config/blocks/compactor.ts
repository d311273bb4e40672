/** `compactor`: merging index files, retention, deletes. */
import { type KeyDefinition, setting, under } from "../key-definition.ts";
import { ring } from "./kvstore.ts";
import { UNUSED_BY_BACKEND_CLIENTS } from "./shared-reasons.ts";

const COMPACTED_IN_PLACE =
  "tables are compacted where they are: see storage_config.tsdb_shipper.shared_store, or the store of their period";

export const COMPACTOR: readonly KeyDefinition[] = [
  setting("working_directory", "string", "", "compactor.working-directory", {
    description:
      "Directory for the local copy of delete requests, and for pending work left by Loki",
    newer: "/var/loki/compactor",
  }),
  setting("shared_store", "string", "", "compactor.shared-store", {
    ignored: COMPACTED_IN_PLACE,
    removed: true,
  }),
  setting("shared_store_key_prefix", "string", "index/", "compactor.shared-store.key-prefix", {
    ignored: COMPACTED_IN_PLACE,
    removed: true,
  }),
  setting("compaction_interval", "duration", "10m", "compactor.compaction-interval", {
    description: "Interval of compaction passes",
  }),
  setting("apply_retention_interval", "duration", "0s", "compactor.apply-retention-interval", {
    description: "Interval of retention and delete processing; 0 for every pass",
  }),
  setting("retention_enabled", "bool", "false", "compactor.retention-enabled", {
    description: "Applies retention and accepts delete requests",
  }),
  setting("retention_delete_delay", "duration", "2h", "compactor.retention-delete-delay", {
    description:
      "Time between removing a chunk from the index and deleting it, so that running queries can finish",
  }),
  setting(
    "retention_delete_worker_count",
    "int",
    "150",
    "compactor.retention-delete-worker-count",
    { description: "Concurrent chunk deletions" },
  ),
  setting("retention_table_timeout", "duration", "0s", "compactor.retention-table-timeout", {
    description: "Time allowed for retention on one table per pass; 0 for no limit",
  }),
  setting("retention_size", "size", "0", "compactor.retention-size", {
    description:
      "Size limit of the store; above it the oldest days of all tenants are deleted; 0 for no limit",
    lokitsOnly: true,
  }),
  setting("retention_confirm", "bool", "false", "compactor.retention-confirm", {
    description:
      "Applies retention rules that are shorter than the previous ones; otherwise they wait, and the log says what they would delete",
    lokitsOnly: true,
  }),
  setting("recover_orphans", "bool", "true", "compactor.recover-orphans", {
    description:
      "Indexes chunks that a crash left unindexed. Turn it off if another installation shares the chunk store",
    lokitsOnly: true,
  }),
  setting("join_after", "duration", "0s", "compactor.join-after", {
    description:
      "In days that ended so long ago, the small chunks of each stream are joined and replicas' duplicates are dropped; 0 for never",
    lokitsOnly: true,
  }),
  setting("pack_after", "duration", "0s", "compactor.pack-after", {
    description:
      "Recompresses the chunks of days that ended this long ago at a higher level; 0 for never",
    lokitsOnly: true,
  }),
  setting("delete_request_store", "string", "", "compactor.delete-request-store", {
    description: "Store that holds delete requests, such as `s3` or `filesystem`",
  }),
  setting("delete_batch_size", "int", "70", "compactor.delete-batch-size", {
    description: "Delete requests processed per pass",
  }),
  setting(
    "delete_request_cancel_period",
    "duration",
    "24h",
    "compactor.delete-request-cancel-period",
    { description: "How long a delete request can be cancelled before it is processed" },
  ),
  setting("delete_max_interval", "duration", "0s", "compactor.delete-max-interval", {
    description: "Delete requests with line filters are split into ranges of at most this length",
    newer: "24h",
  }),
  setting("max_compaction_parallelism", "int", "1", "compactor.max-compaction-parallelism", {
    description: "Tables compacted at once",
  }),
  setting("upload_parallelism", "int", "10", "compactor.upload-parallelism", {
    ignored: "four tenants are uploaded at a time",
  }),
  ...under("compactor_ring", ring("compactor.ring.")),
  setting("compactor_ring.num_tokens", "int", "1", "", {
    description:
      "Ring positions per member. Applies to ingesters and rulers; other rings use a fixed number",
    added: true,
    hidden: true,
  }),
  setting("compactor_ring.replication_factor", "int", "1", "", {
    description:
      "Number of ring members responsible for each key; for ingesters, the copies of each line",
    added: true,
    hidden: true,
  }),
  // A deprecated field that appears in every configuration that Loki prints.
  setting("_", "bool", "false", "", { hidden: true, ignored: "Loki ignores it too" }),
  setting("tables_to_compact", "int", "0", "compactor.tables-to-compact", {
    description: "Limit on tables per pass, newest first; 0 for all",
  }),
  setting("skip_latest_n_tables", "int", "0", "compactor.skip-latest-n-tables", {
    description: "Number of newest tables that a pass leaves alone",
  }),
  setting("deletion_mode", "string", "", "", {
    ignored: "use limits_config.deletion_mode",
    removed: true,
  }),
  setting(
    "retention_backoff_config.min_period",
    "duration",
    "100ms",
    "compactor.retention-backoff-config.backoff-min-period",
    { added: true, ignored: "a table that fails is tried again with the next pass" },
  ),
  setting(
    "retention_backoff_config.max_period",
    "duration",
    "10s",
    "compactor.retention-backoff-config.backoff-max-period",
    { added: true, ignored: "a table that fails is tried again with the next pass" },
  ),
  setting(
    "retention_backoff_config.max_retries",
    "int",
    "10",
    "compactor.retention-backoff-config.backoff-retries",
    { added: true, ignored: "a table that fails is tried again with the next pass" },
  ),
  setting(
    "delete_request_store_key_prefix",
    "string",
    "index/",
    "compactor.delete-request-store.key-prefix",
    { description: "Prefix from which Loki's delete requests are imported", added: true },
  ),
  setting(
    "delete_request_store_db_type",
    "string",
    "boltdb",
    "compactor.delete-request-store.db-type",
    {
      description:
        "Which of Loki's delete request databases is preferred on import: `boltdb` or `sqlite`",
      added: true,
    },
  ),
  setting(
    "backup_delete_request_store_db_type",
    "string",
    "",
    "compactor.delete-request-store.backup-db-type",
    {
      ignored: "delete requests are objects of their own in compactor.delete_request_store",
      added: true,
    },
  ),
  setting("horizontal_scaling_mode", "string", "disabled", "compactor.horizontal-scaling-mode", {
    ignored: UNUSED_BY_BACKEND_CLIENTS,
    added: true,
  }),
  setting("worker_config.num_sub_workers", "int", "4", "compactor.worker.num-sub-workers", {
    ignored: UNUSED_BY_BACKEND_CLIENTS,
    added: true,
  }),
  setting(
    "jobs_config.deletion.deletion_manifest_store_prefix",
    "string",
    "__deletion_manifest__/",
    "compactor.jobs.deletion.deletion-manifest-store-prefix",
    { ignored: UNUSED_BY_BACKEND_CLIENTS, added: true },
  ),
  setting(
    "jobs_config.deletion.chunk_processing_concurrency",
    "int",
    "3",
    "compactor.jobs.deletion.chunk-processing-concurrency",
    { ignored: UNUSED_BY_BACKEND_CLIENTS, added: true },
  ),
  setting("jobs_config.deletion.timeout", "duration", "15m", "compactor.jobs.deletion.timeout", {
    ignored: UNUSED_BY_BACKEND_CLIENTS,
    added: true,
  }),
  setting("jobs_config.deletion.max_retries", "int", "3", "compactor.jobs.deletion.max-retries", {
    ignored: UNUSED_BY_BACKEND_CLIENTS,
    added: true,
  }),
  setting(
    "deletion_marker_object_store_prefix",
    "string",
    "",
    "compactor.deletion-marker-object-store-prefix",
    { description: "Prefix from which Loki's retention markers are imported", added: true },
  ),
];
