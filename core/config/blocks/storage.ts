/** `storage_config`: where chunks and index files are stored. */

import { ignored, type KeyDefinition, setting, under } from "../key-definition.ts";
import { azure } from "./azure.ts";
import { cache } from "./cache.ts";
import { gcs } from "./gcs.ts";
import { NAMED_OBJECT_STORES, OBJECT_STORE } from "./object-store.ts";
import { s3 } from "./s3.ts";
import { ALIBABA, BOS, COS } from "./s3-compatible.ts";
import { NO_HEDGING, UNUSED_BY_BACKEND_CLIENTS } from "./shared-reasons.ts";
import { SHIPPERS } from "./shippers.ts";

const FETCHED_ON_DEMAND =
  "blocks are fetched as a query gets to them, see storage_config.max_bytes_in_flight";

const NO_CLIENT = "use the service's S3 API, configured as s3";
const OLD_STORE = "lokits has no such index store, only tsdb and boltdb-shipper";

const FILESYSTEM: readonly KeyDefinition[] = [
  setting("directory", "string", "", "local.chunk-directory", {
    description: "Directory that serves as the object store",
  }),
];

export const STORAGE: readonly KeyDefinition[] = [
  ...under("alibabacloud", ALIBABA),
  ...under("aws", s3("")),
  ignored("aws.dynamodb", OLD_STORE),
  ...under("azure", azure("")),
  ...under("gcs", gcs("")),
  ...under("filesystem", FILESYSTEM),
  ignored("swift", NO_CLIENT),
  setting("hedging.at", "duration", "0s", "store.hedge-requests-at", { ignored: NO_HEDGING }),
  setting("hedging.up_to", "int", "2", "store.hedge-requests-up-to", { ignored: NO_HEDGING }),
  setting("hedging.max_per_second", "int", "5", "store.hedge-max-per-second", {
    ignored: NO_HEDGING,
  }),
  setting("named_stores.aws", { map: s3("") }, undefined, "", {
    description:
      "Further stores of this type, by the name that a schema period's `object_store` uses",
  }),
  setting("named_stores.filesystem", { map: FILESYSTEM }, undefined, "", {
    description:
      "Further stores of this type, by the name that a schema period's `object_store` uses",
  }),
  setting("named_stores.azure", { map: azure("") }, undefined, "", {
    description:
      "Further stores of this type, by the name that a schema period's `object_store` uses",
  }),
  setting("named_stores.bos", { map: BOS }, undefined, "", {
    description:
      "Further stores of this type, by the name that a schema period's `object_store` uses",
  }),
  setting("named_stores.gcs", { map: gcs("") }, undefined, "", {
    description:
      "Further stores of this type, by the name that a schema period's `object_store` uses",
  }),
  setting("named_stores.alibabacloud", { map: ALIBABA }, undefined, "", {
    description:
      "Further stores of this type, by the name that a schema period's `object_store` uses",
  }),
  ignored("named_stores.swift", NO_CLIENT),
  setting("named_stores.cos", { map: COS }, undefined, "", {
    description:
      "Further stores of this type, by the name that a schema period's `object_store` uses",
  }),
  ...["bigtable", "cassandra", "grpc_store"].map((name) => ignored(name, OLD_STORE)),
  setting("boltdb.directory", "string", "", "boltdb.dir", {
    description: "Directory of a `boltdb` index, for `compact migrate --index tsdb`",
    lokitsOnly: true,
  }),
  ...under("bos", BOS),
  ...under("cos", COS),
  setting("index_cache_validity", "duration", "5m", "store.index-cache-validity", {
    description:
      "With an index cache configured, `ingester.chunk_retain_period` defaults to this plus a minute",
  }),
  ...under(
    "index_queries_cache_config",
    cache(
      "store.index-cache-read.",
      "index files are cached in memcached, and in memory by storage_config.tsdb_shipper.open_files_bytes",
    ),
  ),
  setting("disable_broad_index_queries", "bool", "false", "store.disable-broad-index-queries", {
    ignored: FETCHED_ON_DEMAND,
  }),
  setting("max_parallel_get_chunk", "int", "150", "store.max-parallel-get-chunk", {
    description: "Limit on concurrent chunk downloads",
  }),
  setting("max_chunk_batch_size", "int", "50", "store.max-chunk-batch-size", {
    ignored: FETCHED_ON_DEMAND,
  }),
  setting("max_bytes_in_flight", "size", "48MB", "store.max-bytes-in-flight", {
    description: "Bytes of chunks that one query may prefetch",
    lokitsOnly: true,
  }),
  ...SHIPPERS,
  setting("memory_cache_bytes", "size", "0", "store.memory-cache-bytes", {
    description:
      "Limit of all in-process caches together; 0 is a quarter of what the process may use, 512MB at most, plus the cache sizes that are set explicitly",
    lokitsOnly: true,
  }),
  setting("chunk_cache_bytes", "size", "32MB", "store.chunk-cache-bytes", {
    description:
      "Size of the cache of compressed chunks. Unless set, at most 1/16 of the memory limit, and 8MB on a local disk",
    lokitsOnly: true,
  }),
  setting("index_segment_cache_bytes", "size", "0", "store.index-segment-cache-bytes", {
    description:
      "Decoded sections of index segments that stay in memory; 0 is a twelfth of what the process may use, 64MB at most",
    lokitsOnly: true,
  }),
  setting("index_segments", "bool", "true", "store.index-segments", {
    description:
      "Write and use index segments, below lokits/segments/, which let queries skip the text of chunks",
    lokitsOnly: true,
  }),
  setting("skip_cache_bytes", "size", "0", "store.skip-cache-bytes", {
    description:
      "Older name of `index_segment_cache_bytes`, which wins if both differ from the default",
    lokitsOnly: true,
  }),
  setting("skip_files", "bool", "true", "store.skip-files", {
    description: "Older name of `index_segments`",
    lokitsOnly: true,
  }),
  setting("congestion_control.enabled", "bool", "false", "store.congestion-control.enabled", {
    ignored: NO_HEDGING,
    added: true,
  }),
  setting(
    "congestion_control.controller.strategy",
    "string",
    "",
    "store.congestion-control.strategy",
    { ignored: NO_HEDGING, added: true },
  ),
  setting(
    "congestion_control.controller.aimd.start",
    "int",
    "2000",
    "store.congestion-control.strategy.aimd.start",
    { ignored: NO_HEDGING, added: true },
  ),
  setting(
    "congestion_control.controller.aimd.upper_bound",
    "int",
    "10000",
    "store.congestion-control.strategy.aimd.upper-bound",
    { ignored: NO_HEDGING, added: true },
  ),
  setting(
    "congestion_control.controller.aimd.backoff_factor",
    "float",
    "0.5",
    "store.congestion-control.strategy.aimd.backoff-factor",
    { ignored: NO_HEDGING, added: true },
  ),
  setting(
    "congestion_control.retry.strategy",
    "string",
    "",
    "store.congestion-control.retry.strategy",
    { ignored: NO_HEDGING, added: true },
  ),
  setting(
    "congestion_control.retry.limit",
    "int",
    "2",
    "store.congestion-control.retry.strategy.limited.limit",
    { ignored: NO_HEDGING, added: true },
  ),
  setting("congestion_control.hedging.config.at", "duration", undefined, "", {
    ignored: NO_HEDGING,
    added: true,
  }),
  setting("congestion_control.hedging.config.up_to", "int", undefined, "", {
    ignored: NO_HEDGING,
    added: true,
  }),
  setting("congestion_control.hedging.config.max_per_second", "int", undefined, "", {
    ignored: NO_HEDGING,
    added: true,
  }),
  setting(
    "congestion_control.hedging.strategy",
    "string",
    "",
    "store.congestion-control.hedge.strategy",
    { ignored: NO_HEDGING, added: true },
  ),
  ...under("object_store", [...OBJECT_STORE, ...NAMED_OBJECT_STORES]),
  ignored("bloom_shipper", "lokits has no such component", { added: true }),
  setting("object_prefix", "string", "", "store.object-prefix", {
    description: "Prefix of all object names",
    added: true,
  }),
  setting("use_thanos_objstore", "bool", "false", "use-thanos-objstore", {
    description:
      "Takes the stores from `object_store` and `ruler_storage` instead of the per-provider blocks",
    added: true,
  }),
  setting(
    "boltdb_shipper.index_gateway_client.time_based_sharding_buckets",
    "strings",
    [],
    "boltdb.shipper.index-gateway-client.time-based-sharding-buckets",
    { ignored: UNUSED_BY_BACKEND_CLIENTS, added: true },
  ),
  setting(
    "tsdb_shipper.index_gateway_client.time_based_sharding_buckets",
    "strings",
    [],
    "tsdb.shipper.index-gateway-client.time-based-sharding-buckets",
    { ignored: UNUSED_BY_BACKEND_CLIENTS, added: true },
  ),
];
