/**
 * Declares the settings of the compactor, which merges index files, applies retention and carries
 * out delete requests.
 */

import { type KeyDefinition, markAll, setting, under, withFlagPrefix } from "../key-definition.ts";
import { backoff } from "./grpc-client.ts";
import { ring, undocumentedRingSizes } from "./kvstore.ts";
import { UNUSED_BY_BACKEND_CLIENTS } from "./shared-reasons.ts";

const flagged = withFlagPrefix("compactor.");

const COMPACTED_IN_PLACE =
  "tables are compacted where they are: see storage_config.tsdb_shipper.shared_store, or the store of their period";

export const COMPACTOR: readonly KeyDefinition[] = [
  flagged("working_directory", "string", {
    description:
      "Directory for the local copy of delete requests, for index files that do not fit in memory, and for pending work left by Loki",
    loki3Default: "/var/loki/compactor",
  }),
  flagged("shared_store", "string", {
    ignored: COMPACTED_IN_PLACE,
    removedInLoki3: true,
  }),
  setting("shared_store_key_prefix", "string", {
    default: "index/",
    flag: "compactor.shared-store.key-prefix",
    ignored: COMPACTED_IN_PLACE,
    removedInLoki3: true,
  }),
  flagged("compaction_interval", "duration", {
    default: "10m",
    description: "Interval of compaction passes",
  }),
  flagged("apply_retention_interval", "duration", {
    default: "0s",
    description: "Interval of retention and delete processing; 0 for every pass",
  }),
  flagged("retention_enabled", "bool", {
    description: "Applies retention and accepts delete requests",
  }),
  flagged("retention_delete_delay", "duration", {
    default: "2h",
    description:
      "Time between removing a chunk from the index and deleting it, so that running queries can finish",
  }),
  flagged("retention_delete_worker_count", "int", {
    default: "150",
    description: "Maximum number of concurrent chunk deletions",
  }),
  flagged("retention_table_timeout", "duration", {
    default: "0s",
    description: "Time allowed for retention on one table per pass; 0 for no limit",
  }),
  ...markAll({ lokitsOnly: true }, [
    flagged("retention_size", "size", {
      default: "0",
      description:
        "Size limit of the store; above it the oldest days of all tenants are deleted; 0 for no limit",
    }),
    flagged("retention_confirm", "bool", {
      description:
        "Confirms the retention periods that are configured at the next start. A shorter period needs this, and so does a first period for a store that has lines. Until then it is not applied, and the log reports what it would delete. To confirm another change, run one pass without this setting first",
    }),
    flagged("take_over_bucket", "bool", {
      description:
        "Lets a server without schema_config compact a bucket that another program wrote. It is needed until the first compaction",
    }),
    flagged("recover_orphans", "bool", {
      default: "true",
      description: "Indexes the chunks that a crash of this installation's servers left unindexed",
    }),
    flagged("merge_overlaps", "bool", {
      default: "true",
      description:
        "Removes the copies of lines from overlapping chunks, such as those of replicas, in days of any age",
    }),
    flagged("join_after", "duration", {
      default: "0s",
      description:
        "Time after the end of a day at which each stream's small chunks are merged and deduplicated; 0 for never",
    }),
    flagged("pack_after", "duration", {
      default: "0s",
      description:
        "Time after the end of a day at which its chunks are recompressed at a higher level; 0 for never",
    }),
  ]),
  flagged("delete_request_store", "string", {
    description: "Store that holds delete requests, such as `s3` or `filesystem`",
  }),
  flagged("delete_batch_size", "int", {
    default: "70",
    description: "Delete requests processed per pass",
  }),
  flagged("delete_request_cancel_period", "duration", {
    default: "24h",
    description: "How long a delete request can be cancelled before it is processed",
  }),
  flagged("delete_max_interval", "duration", {
    default: "0s",
    description: "Delete requests with line filters are split into ranges of at most this length",
    loki3Default: "24h",
  }),
  flagged("max_compaction_parallelism", "int", {
    default: "1",
    description: "Maximum number of tables that are compacted concurrently",
  }),
  flagged("upload_parallelism", "int", {
    default: "10",
    ignored: "four tenants are uploaded at a time",
  }),
  ...under("compactor_ring", ring("compactor.ring.")),
  ...under("compactor_ring", undocumentedRingSizes("1")),
  // A deprecated field that appears in every configuration that Loki prints.
  setting("_", "bool", { undocumented: true, ignored: "Loki ignores it too" }),
  flagged("tables_to_compact", "int", {
    default: "0",
    description: "Limit on tables per pass, newest first; 0 for all",
  }),
  flagged("skip_latest_n_tables", "int", {
    default: "0",
    description: "Number of newest tables that a pass leaves alone",
  }),
  setting("deletion_mode", "string", {
    ignored: "use limits_config.deletion_mode",
    removedInLoki3: true,
  }),
  ...markAll(
    { addedInLoki3: true, ignored: "a table that fails is tried again with the next pass" },
    under("retention_backoff_config", backoff("compactor.retention-backoff-config.")),
  ),
  setting("delete_request_store_key_prefix", "string", {
    default: "index/",
    flag: "compactor.delete-request-store.key-prefix",
    description: "Prefix from which Loki's delete requests are imported",
    addedInLoki3: true,
  }),
  setting("delete_request_store_db_type", "string", {
    default: "boltdb",
    flag: "compactor.delete-request-store.db-type",
    description:
      "Which of Loki's delete request databases is preferred on import: `boltdb` or `sqlite`",
    addedInLoki3: true,
  }),
  setting("backup_delete_request_store_db_type", "string", {
    flag: "compactor.delete-request-store.backup-db-type",
    ignored: "delete requests are stored as separate objects in compactor.delete_request_store",
    addedInLoki3: true,
  }),
  ...markAll({ ignored: UNUSED_BY_BACKEND_CLIENTS, addedInLoki3: true }, [
    flagged("horizontal_scaling_mode", "string", {
      default: "disabled",
    }),
    setting("worker_config.num_sub_workers", "int", {
      default: "4",
      flag: "compactor.worker.num-sub-workers",
    }),
    setting("jobs_config.deletion.deletion_manifest_store_prefix", "string", {
      default: "__deletion_manifest__/",
      flag: "compactor.jobs.deletion.deletion-manifest-store-prefix",
    }),
    setting("jobs_config.deletion.chunk_processing_concurrency", "int", {
      default: "3",
      flag: "compactor.jobs.deletion.chunk-processing-concurrency",
    }),
    setting("jobs_config.deletion.timeout", "duration", {
      default: "15m",
      flag: "compactor.jobs.deletion.timeout",
    }),
    setting("jobs_config.deletion.max_retries", "int", {
      default: "3",
      flag: "compactor.jobs.deletion.max-retries",
    }),
  ]),
  flagged("deletion_marker_object_store_prefix", "string", {
    description: "Prefix from which Loki's retention markers are imported",
    addedInLoki3: true,
  }),
];
