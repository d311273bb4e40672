/**
 * Declares the settings of the ingester, which holds recent lines in memory: how it builds and
 * flushes chunks, its write-ahead log (WAL), and how it joins the ring.
 */

import {
  ignored,
  type KeyDefinition,
  markAll,
  setting,
  under,
  withFlagPrefix,
} from "../key-definition.ts";
import { backoff } from "./grpc-client.ts";
import { kvstore } from "./kvstore.ts";
import { IPV6_ALWAYS_ON } from "./shared-reasons.ts";

const flagged = withFlagPrefix("ingester.");

const UNUSED_BY_INGESTER = "the ingester does not use it";
const SINGLE_INDEX = "in-memory streams share one index and are never transferred";
const FLUSH_RETRIED =
  "a chunk that cannot be stored stays in memory and in the WAL, and is tried again with the next check";
const NO_DELEGATION = "queriers read the store directly, and stream limits are enforced locally";

export const INGESTER: readonly KeyDefinition[] = [
  // The last argument is empty because this ring's Consul, etcd and multi flags have no prefix.
  ...under("lifecycler.ring.kvstore", kvstore("ring.", "collectors/", "")),
  setting("lifecycler.ring.heartbeat_timeout", "duration", {
    default: "1m",
    flag: "ring.heartbeat-timeout",
    description: "Time without a heartbeat after which a member is considered unhealthy",
  }),
  setting("lifecycler.ring.replication_factor", "int", {
    default: "3",
    flag: "distributor.replication-factor",
    description:
      "Number of ring members responsible for each key; for ingesters, the copies of each line",
  }),
  setting("lifecycler.ring.zone_awareness_enabled", "bool", {
    flag: "distributor.zone-awareness-enabled",
    description: "Places replicas in different zones",
  }),
  setting("lifecycler.ring.excluded_zones", "string", {
    flag: "distributor.excluded-zones",
    description: "Zones whose ingesters are not used, separated by commas",
  }),
  ...under("lifecycler", [
    flagged("num_tokens", "int", {
      default: "128",
      description:
        "Ring positions per member. Applies to ingesters and rulers; other rings use a fixed number",
    }),
    flagged("heartbeat_period", "duration", {
      default: "5s",
      description: "How often this member refreshes its ring entry",
    }),
    flagged("heartbeat_timeout", "duration", {
      default: "1m",
      ignored: UNUSED_BY_INGESTER,
    }),
    flagged("observe_period", "duration", {
      default: "0s",
      description:
        "How long a joining ingester checks its tokens for conflicts before it becomes active",
    }),
    flagged("join_after", "duration", {
      default: "0s",
      description: "Delay before a new ingester joins the ring",
    }),
    flagged("min_ready_duration", "duration", {
      default: "15s",
      description: "How long a cluster's ingester must be healthy before `/ready` succeeds",
    }),
    setting("interface_names", "strings", {
      flag: "ingester.lifecycler.interface",
      description: "Network interfaces searched for the address to advertise",
    }),
    flagged("enable_inet6", "bool", {
      ignored: IPV6_ALWAYS_ON,
    }),
    flagged("final_sleep", "duration", {
      default: "0s",
      ignored: UNUSED_BY_INGESTER,
    }),
    flagged("tokens_file_path", "string", {
      description: "File that keeps this member's ring tokens across restarts",
    }),
    flagged("availability_zone", "string", {
      description: "This member's zone",
    }),
    flagged("unregister_on_shutdown", "bool", {
      default: "true",
      description: "Removes the ingester from the ring when it stops",
    }),
    flagged("membership", "string", {
      default: "auto",
      description:
        "When the ingester serves alone, without a quorum: until it has had a peer (`auto`), whenever no other is alive (`single`), or never (`cluster`). With `cluster`, it first becomes ready with a quorum, and removes dead members from the ring once their lines are stored. `cluster`, or `single` with `memberlist.join_members`, also brings the defaults of `--join`",
      lokitsOnly: true,
    }),
    flagged("readiness_check_ring_health", "bool", {
      default: "true",
      description: "Readiness at start requires all ring members to be healthy, not only this one",
    }),
  ]),
  setting("lifecycler.address", "string", {
    flag: "ingester.lifecycler.addr",
    description:
      "Address advertised to other members; taken from the network interfaces unless set",
  }),
  flagged("lifecycler.port", "int", {
    default: "0",
    description: "Port advertised to other members; 0 for the gRPC port",
  }),
  setting("lifecycler.id", "string", {
    flag: "ingester.lifecycler.ID",
    description: "This member's name in the ring; the host name unless set",
  }),
  flagged("max_transfer_retries", "int", {
    default: "0",
    ignored: SINGLE_INDEX,
    removedInLoki3: true,
  }),
  flagged("concurrent_flushes", "int", {
    default: "32",
    description: "Number of flushes that run at once",
  }),
  flagged("flush_check_period", "duration", {
    default: "30s",
    description: "How often streams are checked for chunks to flush",
  }),
  flagged("flush_op_timeout", "duration", {
    default: "10m",
    ignored: FLUSH_RETRIED,
  }),
  setting("chunk_retain_period", "duration", {
    default: "0s",
    flag: "ingester.chunks-retain-period",
    description: "Minimum time that a flushed chunk stays in memory",
  }),
  setting("chunk_idle_period", "duration", {
    default: "30m",
    flag: "ingester.chunks-idle-period",
    description:
      "A chunk is due when its stream has had no new line for this long. A small one may then wait for others, for up to an eighth of `max_chunk_age`",
  }),
  setting("chunk_block_size", "int", {
    default: "262144",
    flag: "ingester.chunks-block-size",
    description: "Uncompressed bytes per block, the unit that a query decompresses",
  }),
  flagged("chunk_target_size", "int", {
    default: "1572864",
    description:
      "Compressed bytes at which a chunk is full. They are estimated from the size of its lines",
  }),
  // Loki defaults to gzip, which is 6% smaller but half as fast to write and read. Loki reads both.
  flagged("chunk_encoding", "string", {
    default: "zstd",
    description: "Compression of new chunks, such as `zstd`, `snappy`, `gzip` or `lz4`",
  }),
  flagged("max_chunk_age", "duration", {
    default: "2h",
    description:
      "A chunk is due when it spans this much time, and a small one may wait an eighth longer. Half of this value is how far a line may lag behind the newest line of its stream",
  }),
  flagged("accept_late_lines", "bool", {
    description:
      "Accepts lines that are more than half of `max_chunk_age` behind the newest line of their stream, and stores them in separate chunks. On in the default server",
    lokitsOnly: true,
  }),
  flagged("shutdown_flush_timeout", "duration", {
    default: "0s",
    description:
      "How long a flush at shutdown keeps trying while the store fails. Set it a little below the supervisor's grace period; 0 tries once. With `membership: cluster`, the ingester first keeps serving for up to two thirds of this time while the others need it for a quorum",
    lokitsOnly: true,
  }),
  flagged("autoforget_unhealthy", "bool", {
    description: "Removes ingesters from the ring after `heartbeat_timeout`",
  }),
  flagged("sync_period", "duration", {
    default: "0s",
    description:
      "With replication, also cuts chunks at this period, so that replicas cut alike; 0 for none",
    loki3Default: "1h",
  }),
  flagged("sync_min_utilization", "float", {
    default: "0",
    description: "`sync_period` cuts only chunks that are fuller than this fraction",
    loki3Default: "0.1",
  }),
  setting("max_returned_stream_errors", "int", {
    default: "10",
    flag: "ingester.max-ignored-stream-errors",
    description: "Maximum number of rejected lines per stream that a push's error response lists",
  }),
  flagged("query_store_max_look_back_period", "duration", {
    default: "0s",
    ignored: NO_DELEGATION,
  }),
  setting("wal.enabled", "bool", {
    default: "true",
    flag: "ingester.wal-enabled",
    description: "Writes pushes to the write-ahead log. Without it a crash loses unflushed lines",
  }),
  setting("wal.dir", "string", {
    default: "wal",
    flag: "ingester.wal-dir",
    description: "Directory of the write-ahead log; keep it on a persistent disk",
  }),
  setting("wal.checkpoint_duration", "duration", {
    default: "5m",
    flag: "ingester.checkpoint-duration",
    description:
      "Interval of checkpoints, which let older WAL segments be deleted. One also runs for every 16 MiB of lines",
  }),
  setting("wal.sync", "string", {
    default: "commit",
    flag: "ingester.wal-sync",
    description:
      "When the WAL is synced to disk: before each push is acknowledged (`commit`), periodically (`interval`), or `never`",
    lokitsOnly: true,
  }),
  setting("wal.flush_on_shutdown", "bool", {
    default: "true",
    flag: "ingester.flush-on-shutdown",
    description: "Flushes all chunks to the store at shutdown. Otherwise they stay in the WAL",
  }),
  setting("wal.replay_memory_ceiling", "size", {
    default: "4GB",
    flag: "ingester.wal-replay-memory-ceiling",
    description:
      "Memory at which WAL replay flushes lines that it cannot write to the disk. The memory limit may make it do so earlier",
  }),
  flagged("index_shards", "int", {
    default: "32",
    ignored: SINGLE_INDEX,
  }),
  setting("max_dropped_streams", "int", {
    default: "10",
    flag: "ingester.tailer.max-dropped-streams",
    ignored:
      "a live tail that falls behind reports its dropped lines, whatever the number of streams",
  }),
  flagged("shutdown_marker_path", "string", {
    description: "Directory of the marker that `/ingester/prepare_shutdown` writes",
  }),
  ...markAll(
    { ignored: FLUSH_RETRIED, addedInLoki3: true },
    under("flush_op_backoff", backoff("ingester.flush-op-", "10s", "1m")),
  ),
  ignored("kafka_ingestion", "Kafka is not supported", { addedInLoki3: true, undocumented: true }),
  setting("wal.disk_full_threshold", "float", {
    default: "0.9",
    flag: "ingester.wal-disk-full-threshold",
    description:
      "Used fraction of the WAL's disk at which pushes are rejected; 0 disables the check",
    addedInLoki3: true,
  }),
  flagged("owned_streams_check_interval", "duration", {
    default: "30s",
    ignored: UNUSED_BY_INGESTER,
    addedInLoki3: true,
  }),
  flagged("delegate_stream_limits_enabled", "bool", {
    ignored: NO_DELEGATION,
    addedInLoki3: true,
  }),
];
