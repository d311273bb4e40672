/**
 * Declares the settings of `storage_config`: the object stores that hold chunks and index files,
 * and the caches in front of them. `ignored` gives the reason why a Loki setting has no effect.
 */

import {
  ignored,
  type KeyDefinition,
  markAll,
  setting,
  under,
  withFlagPrefix,
} from "../key-definition.ts";
import { azure } from "./azure.ts";
import { cache } from "./cache.ts";
import { gcs } from "./gcs.ts";
import { congestionControl, hedging } from "./hedging.ts";
import { NAMED_OBJECT_STORES, namedStores, OBJECT_STORE } from "./object-store.ts";
import { s3 } from "./s3.ts";
import { ALIBABA, BOS, COS } from "./s3-compatible.ts";
import { SHIPPERS } from "./shippers.ts";

const flagged = withFlagPrefix("store.");

const FETCHED_ON_DEMAND = "blocks are fetched on demand; see storage_config.max_bytes_in_flight";

const UNSUPPORTED_PROVIDER = "use the service's S3 API, configured as s3";
const OLD_STORE = "lokits has no such index store, only tsdb and boltdb-shipper";

const FILESYSTEM: readonly KeyDefinition[] = [
  setting("directory", "string", {
    flag: "local.chunk-directory",
    description: "Directory that serves as the object store",
  }),
];

export const STORAGE: readonly KeyDefinition[] = [
  ...under("alibabacloud", ALIBABA),
  // The argument is the flag prefix. The stores of this block have none, as in `-s3.url`.
  ...under("aws", s3("")),
  ignored("aws.dynamodb", OLD_STORE),
  ...under("azure", azure("")),
  ...under("gcs", gcs("")),
  ...under("filesystem", FILESYSTEM),
  ignored("swift", UNSUPPORTED_PROVIDER),
  ...under("hedging", hedging("store.")),
  namedStores("aws", s3("")),
  namedStores("filesystem", FILESYSTEM),
  namedStores("azure", azure("")),
  namedStores("bos", BOS),
  namedStores("gcs", gcs("")),
  namedStores("alibabacloud", ALIBABA),
  ignored("named_stores.swift", UNSUPPORTED_PROVIDER),
  namedStores("cos", COS),
  ...["bigtable", "cassandra", "grpc_store"].map((name) => ignored(name, OLD_STORE)),
  setting("boltdb.directory", "string", {
    flag: "boltdb.dir",
    description: "Directory of a `boltdb` index, for `compact migrate --index tsdb`",
    lokitsOnly: true,
  }),
  ...under("bos", BOS),
  ...under("cos", COS),
  flagged("index_cache_validity", "duration", {
    default: "5m",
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
  flagged("disable_broad_index_queries", "bool", {
    ignored: FETCHED_ON_DEMAND,
  }),
  flagged("max_parallel_get_chunk", "int", {
    default: "150",
    description: "Limit on concurrent chunk downloads",
  }),
  flagged("max_chunk_batch_size", "int", {
    default: "50",
    ignored: FETCHED_ON_DEMAND,
  }),
  flagged("max_bytes_in_flight", "size", {
    default: "48MB",
    description: "Bytes of chunks that one query may prefetch",
    lokitsOnly: true,
  }),
  ...SHIPPERS,
  ...markAll({ lokitsOnly: true }, [
    flagged("memory_cache_bytes", "size", {
      default: "0",
      description:
        "Total size of all in-process caches; 0 for 1/4 of the memory limit plus the cache sizes that are set explicitly",
    }),
    flagged("chunk_cache_bytes", "size", {
      default: "32MB",
      description:
        "Size of the cache of compressed chunks. Unless set, between 1/32 and 1/16 of the memory limit, and at most 8MB on a local disk",
    }),
    flagged("index_segment_cache_bytes", "size", {
      default: "0",
      description: "Size of the cache of decoded index segments; 0 for 1/12 of the memory limit",
    }),
    flagged("disk_cache_bytes", "size", {
      default: "0",
      description:
        "Size of the index files and index segments in `cache_location`; 0 for 1/4 of the disk, up to 10GB. The cache shrinks as the disk fills",
    }),
    flagged("local_segments_size", "size", {
      default: "10GB",
      description: "With --read-only, the disk space for index segments; the newest days get it",
    }),
    flagged("local_segments_days", "int", {
      default: "14",
      description: "With --read-only, how many of the newest days are read to build index segments",
    }),
    flagged("index_segments", "bool", {
      default: "true",
      description:
        "Write and use index segments, below lokits/segments/, which let queries skip the text of chunks",
    }),
  ]),
  ...under("congestion_control", congestionControl("store.congestion-control.")),
  ...under("object_store", [...OBJECT_STORE, ...NAMED_OBJECT_STORES]),
  ignored("bloom_shipper", "lokits has no such component", { addedInLoki3: true }),
  flagged("object_prefix", "string", {
    description: "Prefix of all object names",
    addedInLoki3: true,
  }),
  setting("use_thanos_objstore", "bool", {
    flag: "use-thanos-objstore",
    description:
      "Takes the stores from `object_store` and `ruler_storage` instead of the per-provider blocks",
    addedInLoki3: true,
  }),
];
