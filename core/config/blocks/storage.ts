/** `storage_config`: where chunks and index files are stored. */

import { ignored, type KeyDefinition, under } from "../key-definition.ts";
import { azure } from "./azure.ts";
import { cache } from "./cache.ts";
import { gcs } from "./gcs.ts";
import { NAMED_OBJECT_STORES, OBJECT_STORE } from "./object-store.ts";
import { s3 } from "./s3.ts";
import { ALIBABA, BOS, COS } from "./s3-compatible.ts";
import { SHIPPERS } from "./shippers.ts";

const NO_CLIENT = "use the service's S3 API, configured as s3";
const OLD_STORE = "lokits has no such index store, only tsdb and boltdb-shipper";

const FILESYSTEM: readonly KeyDefinition[] = [["directory", "string", "", "local.chunk-directory"]];

export const STORAGE: readonly KeyDefinition[] = [
  ...under("alibabacloud", ALIBABA),
  ...under("aws", s3("")),
  ignored("aws.dynamodb", OLD_STORE),
  ...under("azure", azure("")),
  ...under("gcs", gcs("")),
  ...under("filesystem", FILESYSTEM),
  ignored("swift", NO_CLIENT),
  ["hedging.at", "duration", "0s", "store.hedge-requests-at"],
  ["hedging.up_to", "int", "2", "store.hedge-requests-up-to"],
  ["hedging.max_per_second", "int", "5", "store.hedge-max-per-second"],
  ["named_stores.aws", { map: s3("") }, undefined, ""],
  ["named_stores.filesystem", { map: FILESYSTEM }, undefined, ""],
  ["named_stores.azure", { map: azure("") }, undefined, ""],
  ["named_stores.bos", { map: BOS }, undefined, ""],
  ["named_stores.gcs", { map: gcs("") }, undefined, ""],
  ["named_stores.alibabacloud", { map: ALIBABA }, undefined, ""],
  ignored("named_stores.swift", NO_CLIENT),
  ["named_stores.cos", { map: COS }, undefined, ""],
  ...["bigtable", "cassandra", "grpc_store"].map((name) => ignored(name, OLD_STORE)),
  [
    "boltdb.directory",
    "string",
    "",
    "boltdb.dir",
    { ours: "directory of a `boltdb` index, for `compact migrate --index tsdb`" },
  ],
  ...under("bos", BOS),
  ...under("cos", COS),
  ["index_cache_validity", "duration", "5m", "store.index-cache-validity"],
  ...under("index_queries_cache_config", cache("store.index-cache-read.")),
  ["disable_broad_index_queries", "bool", "false", "store.disable-broad-index-queries"],
  ["max_parallel_get_chunk", "int", "150", "store.max-parallel-get-chunk"],
  ["max_chunk_batch_size", "int", "50", "store.max-chunk-batch-size"],
  [
    "max_bytes_in_flight",
    "size",
    "48MB",
    "store.max-bytes-in-flight",
    { ours: "bytes of chunks that one query may prefetch" },
  ],
  ...SHIPPERS,
  [
    "memory_cache_bytes",
    "size",
    "0",
    "store.memory-cache-bytes",
    {
      ours: "limit of all in-process caches together; 0 is a quarter of what the process may use, 512MB at most, plus the cache sizes that are set explicitly",
    },
  ],
  [
    "chunk_cache_bytes",
    "size",
    "32MB",
    "store.chunk-cache-bytes",
    {
      ours: "size of the cache of compressed chunks. Unless set, at most 1/16 of the memory limit, and 8MB on a local disk",
    },
  ],
  [
    "skip_cache_bytes",
    "size",
    "0",
    "store.skip-cache-bytes",
    {
      ours: "decoded sections of index segments that stay in memory; 0 is a twelfth of what the process may use, 64MB at most",
    },
  ],
  [
    "skip_files",
    "bool",
    "true",
    "store.skip-files",
    {
      ours: "write and use index segments, below lokits/segments/, which let queries skip the text of chunks",
    },
  ],
  [
    "congestion_control.enabled",
    "bool",
    "false",
    "store.congestion-control.enabled",
    { added: true },
  ],
  [
    "congestion_control.controller.strategy",
    "string",
    "",
    "store.congestion-control.strategy",
    { added: true },
  ],
  [
    "congestion_control.controller.aimd.start",
    "int",
    "2000",
    "store.congestion-control.strategy.aimd.start",
    { added: true },
  ],
  [
    "congestion_control.controller.aimd.upper_bound",
    "int",
    "10000",
    "store.congestion-control.strategy.aimd.upper-bound",
    { added: true },
  ],
  [
    "congestion_control.controller.aimd.backoff_factor",
    "float",
    "0.5",
    "store.congestion-control.strategy.aimd.backoff-factor",
    { added: true },
  ],
  [
    "congestion_control.retry.strategy",
    "string",
    "",
    "store.congestion-control.retry.strategy",
    { added: true },
  ],
  [
    "congestion_control.retry.limit",
    "int",
    "2",
    "store.congestion-control.retry.strategy.limited.limit",
    { added: true },
  ],
  ["congestion_control.hedging.config.at", "duration", undefined, "", { added: true }],
  ["congestion_control.hedging.config.up_to", "int", undefined, "", { added: true }],
  ["congestion_control.hedging.config.max_per_second", "int", undefined, "", { added: true }],
  [
    "congestion_control.hedging.strategy",
    "string",
    "",
    "store.congestion-control.hedge.strategy",
    { added: true },
  ],
  ...under("object_store", [...OBJECT_STORE, ...NAMED_OBJECT_STORES]),
  ignored("bloom_shipper", "lokits has no such component", { added: true }),
  ["object_prefix", "string", "", "store.object-prefix", { added: true }],
  ["use_thanos_objstore", "bool", "false", "use-thanos-objstore", { added: true }],
  [
    "boltdb_shipper.index_gateway_client.time_based_sharding_buckets",
    "strings",
    [],
    "boltdb.shipper.index-gateway-client.time-based-sharding-buckets",
    { added: true },
  ],
  [
    "tsdb_shipper.index_gateway_client.time_based_sharding_buckets",
    "strings",
    [],
    "tsdb.shipper.index-gateway-client.time-based-sharding-buckets",
    { added: true },
  ],
];
