/**
 * Declares the settings of `boltdb_shipper` and `tsdb_shipper` in `storage_config`. A shipper
 * uploads index files to the object store, and downloads and caches them for queries.
 */
import { type KeyDefinition, setting, under, withFlagPrefix } from "../key-definition.ts";
import { grpcClient } from "./grpc-client.ts";
import { UNUSED_BY_BACKEND_CLIENTS } from "./shared-reasons.ts";

const UNUSED_BY_SHIPPER = "the index shipper does not use it";

export const SHIPPERS: readonly KeyDefinition[] = [
  ...under("boltdb_shipper", shipper("boltdb.shipper.")),
  setting("boltdb_shipper.build_per_tenant_index", "bool", {
    flag: "boltdb.shipper.build-per-tenant-index",
    ignored: UNUSED_BY_SHIPPER,
  }),
  ...under("tsdb_shipper", shipper("tsdb.shipper.")),
  setting("tsdb_shipper.open_files_bytes", "size", {
    default: "256MB",
    flag: "tsdb.shipper.open-files-bytes",
    description: "Memory limit for decompressed index files that stay open between queries",
    lokitsOnly: true,
  }),
  setting("tsdb_shipper.enable_postings_cache", "bool", {
    flag: "tsdb.enable-postings-cache",
    ignored: UNUSED_BY_SHIPPER,
    removedInLoki3: true,
  }),
];

function shipper(flagPrefix: string): readonly KeyDefinition[] {
  const flagged = withFlagPrefix(flagPrefix);
  return [
    flagged("active_index_directory", "string", {
      description:
        "Loki's directory of index data that is not yet uploaded; lokits takes over what it finds there",
    }),
    flagged("shared_store", "string", {
      description: "Store of the index files, if not the period's `object_store`",
      removedInLoki3: true,
    }),
    setting("shared_store_key_prefix", "string", {
      default: "index/",
      flag: `${flagPrefix}shared-store.key-prefix`,
      description: "Prefix of index files, where the period sets no `index.path_prefix`",
      removedInLoki3: true,
    }),
    flagged("cache_location", "string", {
      description: "Directory for downloaded index files",
    }),
    flagged("cache_ttl", "duration", {
      default: "24h",
      description: "How long an unused index file stays in `cache_location`",
    }),
    flagged("resync_interval", "duration", {
      default: "5m",
      description: "How often the store is checked for new index files",
    }),
    flagged("query_ready_num_days", "int", {
      default: "0",
      description: "Days of index to download before any query needs them",
    }),
    ...under(
      "index_gateway_client.grpc_client_config",
      grpcClient(`${flagPrefix}index-gateway-client.grpc.`, UNUSED_BY_BACKEND_CLIENTS),
    ),
    flagged("index_gateway_client.server_address", "string", {
      description: "gRPC address of the index gateways in `simple` mode",
    }),
    flagged("index_gateway_client.log_gateway_requests", "bool", {
      ignored: UNUSED_BY_BACKEND_CLIENTS,
    }),
    flagged("index_gateway_client.time_based_sharding_buckets", "strings", {
      ignored: UNUSED_BY_BACKEND_CLIENTS,
      addedInLoki3: true,
    }),
    flagged("use_boltdb_shipper_as_backup", "bool", {
      ignored: UNUSED_BY_SHIPPER,
      removedInLoki3: true,
    }),
    setting("ingestername", "string", { ignored: UNUSED_BY_SHIPPER }),
    setting("mode", "string", { ignored: UNUSED_BY_SHIPPER }),
    setting("ingesterdbretainperiod", "duration", { ignored: UNUSED_BY_SHIPPER }),
  ];
}
