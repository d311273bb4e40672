/**
 * Declares the settings of `boltdb_shipper` and `tsdb_shipper` in `storage_config`. A shipper
 * uploads index files to the object store, and downloads and caches them for queries.
 */
import { type KeyDefinition, setting, under } from "../key-definition.ts";
import { grpcClient } from "./grpc-client.ts";
import { UNUSED_BY_BACKEND_CLIENTS } from "./shared-reasons.ts";

const UNUSED_BY_SHIPPER = "the index shipper does not use it";

export const SHIPPERS: readonly KeyDefinition[] = [
  setting("boltdb_shipper.active_index_directory", "string", {
    default: "",
    flag: "boltdb.shipper.active-index-directory",
    description:
      "Loki's directory of index data that is not yet uploaded; lokits takes over what it finds there",
  }),
  setting("boltdb_shipper.shared_store", "string", {
    default: "",
    flag: "boltdb.shipper.shared-store",
    description: "Store of the index files, if not the period's `object_store`",
    removedInLoki3: true,
  }),
  setting("boltdb_shipper.shared_store_key_prefix", "string", {
    default: "index/",
    flag: "boltdb.shipper.shared-store.key-prefix",
    description: "Prefix of index files, where the period sets no `index.path_prefix`",
    removedInLoki3: true,
  }),
  setting("boltdb_shipper.cache_location", "string", {
    default: "",
    flag: "boltdb.shipper.cache-location",
    description: "Directory for downloaded index files",
  }),
  setting("boltdb_shipper.cache_ttl", "duration", {
    default: "24h",
    flag: "boltdb.shipper.cache-ttl",
    description: "How long an unused index file stays in `cache_location`",
  }),
  setting("boltdb_shipper.resync_interval", "duration", {
    default: "5m",
    flag: "boltdb.shipper.resync-interval",
    description: "How often the store is checked for new index files",
  }),
  setting("boltdb_shipper.query_ready_num_days", "int", {
    default: "0",
    flag: "boltdb.shipper.query-ready-num-days",
    description: "Days of index to download before any query needs them",
  }),
  ...under(
    "boltdb_shipper.index_gateway_client.grpc_client_config",
    grpcClient("boltdb.shipper.index-gateway-client.grpc.", UNUSED_BY_BACKEND_CLIENTS),
  ),
  setting("boltdb_shipper.index_gateway_client.server_address", "string", {
    default: "",
    flag: "boltdb.shipper.index-gateway-client.server-address",
    description: "gRPC address of the index gateways in `simple` mode",
  }),
  setting("boltdb_shipper.index_gateway_client.log_gateway_requests", "bool", {
    default: "false",
    flag: "boltdb.shipper.index-gateway-client.log-gateway-requests",
    ignored: UNUSED_BY_BACKEND_CLIENTS,
  }),
  setting("boltdb_shipper.use_boltdb_shipper_as_backup", "bool", {
    default: "false",
    flag: "boltdb.shipper.use-boltdb-shipper-as-backup",
    ignored: UNUSED_BY_SHIPPER,
    removedInLoki3: true,
  }),
  setting("boltdb_shipper.ingestername", "string", { default: "", ignored: UNUSED_BY_SHIPPER }),
  setting("boltdb_shipper.mode", "string", { default: "", ignored: UNUSED_BY_SHIPPER }),
  setting("boltdb_shipper.ingesterdbretainperiod", "duration", { ignored: UNUSED_BY_SHIPPER }),
  setting("boltdb_shipper.build_per_tenant_index", "bool", {
    default: "false",
    flag: "boltdb.shipper.build-per-tenant-index",
    ignored: UNUSED_BY_SHIPPER,
  }),
  setting("tsdb_shipper.active_index_directory", "string", {
    default: "",
    flag: "tsdb.shipper.active-index-directory",
    description:
      "Loki's directory of index data that is not yet uploaded; lokits takes over what it finds there",
  }),
  setting("tsdb_shipper.shared_store", "string", {
    default: "",
    flag: "tsdb.shipper.shared-store",
    description: "Store of the index files, if not the period's `object_store`",
    removedInLoki3: true,
  }),
  setting("tsdb_shipper.shared_store_key_prefix", "string", {
    default: "index/",
    flag: "tsdb.shipper.shared-store.key-prefix",
    description: "Prefix of index files, where the period sets no `index.path_prefix`",
    removedInLoki3: true,
  }),
  setting("tsdb_shipper.cache_location", "string", {
    default: "",
    flag: "tsdb.shipper.cache-location",
    description: "Directory for downloaded index files",
  }),
  setting("tsdb_shipper.cache_ttl", "duration", {
    default: "24h",
    flag: "tsdb.shipper.cache-ttl",
    description: "How long an unused index file stays in `cache_location`",
  }),
  setting("tsdb_shipper.resync_interval", "duration", {
    default: "5m",
    flag: "tsdb.shipper.resync-interval",
    description: "How often the store is checked for new index files",
  }),
  setting("tsdb_shipper.query_ready_num_days", "int", {
    default: "0",
    flag: "tsdb.shipper.query-ready-num-days",
    description: "Days of index to download before any query needs them",
  }),
  setting("tsdb_shipper.open_files_bytes", "size", {
    default: "256MB",
    flag: "tsdb.shipper.open-files-bytes",
    description: "Memory limit for decompressed index files that stay open between queries",
    lokitsOnly: true,
  }),
  ...under(
    "tsdb_shipper.index_gateway_client.grpc_client_config",
    grpcClient("tsdb.shipper.index-gateway-client.grpc.", UNUSED_BY_BACKEND_CLIENTS),
  ),
  setting("tsdb_shipper.index_gateway_client.server_address", "string", {
    default: "",
    flag: "tsdb.shipper.index-gateway-client.server-address",
    description: "gRPC address of the index gateways in `simple` mode",
  }),
  setting("tsdb_shipper.index_gateway_client.log_gateway_requests", "bool", {
    default: "false",
    flag: "tsdb.shipper.index-gateway-client.log-gateway-requests",
    ignored: UNUSED_BY_BACKEND_CLIENTS,
  }),
  setting("tsdb_shipper.use_boltdb_shipper_as_backup", "bool", {
    default: "false",
    flag: "tsdb.shipper.use-boltdb-shipper-as-backup",
    ignored: UNUSED_BY_SHIPPER,
    removedInLoki3: true,
  }),
  setting("tsdb_shipper.ingestername", "string", { default: "", ignored: UNUSED_BY_SHIPPER }),
  setting("tsdb_shipper.mode", "string", { default: "", ignored: UNUSED_BY_SHIPPER }),
  setting("tsdb_shipper.ingesterdbretainperiod", "duration", { ignored: UNUSED_BY_SHIPPER }),
  setting("tsdb_shipper.enable_postings_cache", "bool", {
    default: "false",
    flag: "tsdb.enable-postings-cache",
    ignored: UNUSED_BY_SHIPPER,
    removedInLoki3: true,
  }),
];
