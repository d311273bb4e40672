/**
 * `boltdb_shipper` and `tsdb_shipper` of `storage_config`: index directories, caching and index
 * gateway clients.
 */
import { type KeyDefinition, under } from "../key-definition.ts";
import { grpcClient } from "./grpc-client.ts";

export const SHIPPERS: readonly KeyDefinition[] = [
  ["boltdb_shipper.active_index_directory", "string", "", "boltdb.shipper.active-index-directory"],
  ["boltdb_shipper.shared_store", "string", "", "boltdb.shipper.shared-store", { removed: true }],
  [
    "boltdb_shipper.shared_store_key_prefix",
    "string",
    "index/",
    "boltdb.shipper.shared-store.key-prefix",
    { removed: true },
  ],
  ["boltdb_shipper.cache_location", "string", "", "boltdb.shipper.cache-location"],
  ["boltdb_shipper.cache_ttl", "duration", "24h", "boltdb.shipper.cache-ttl"],
  ["boltdb_shipper.resync_interval", "duration", "5m", "boltdb.shipper.resync-interval"],
  ["boltdb_shipper.query_ready_num_days", "int", "0", "boltdb.shipper.query-ready-num-days"],
  ...under(
    "boltdb_shipper.index_gateway_client.grpc_client_config",
    grpcClient("boltdb.shipper.index-gateway-client.grpc."),
  ),
  [
    "boltdb_shipper.index_gateway_client.server_address",
    "string",
    "",
    "boltdb.shipper.index-gateway-client.server-address",
  ],
  [
    "boltdb_shipper.index_gateway_client.log_gateway_requests",
    "bool",
    "false",
    "boltdb.shipper.index-gateway-client.log-gateway-requests",
  ],
  [
    "boltdb_shipper.use_boltdb_shipper_as_backup",
    "bool",
    "false",
    "boltdb.shipper.use-boltdb-shipper-as-backup",
    { removed: true },
  ],
  ["boltdb_shipper.ingestername", "string", "", ""],
  ["boltdb_shipper.mode", "string", "", ""],
  ["boltdb_shipper.ingesterdbretainperiod", "duration", undefined, ""],
  [
    "boltdb_shipper.build_per_tenant_index",
    "bool",
    "false",
    "boltdb.shipper.build-per-tenant-index",
  ],
  ["tsdb_shipper.active_index_directory", "string", "", "tsdb.shipper.active-index-directory"],
  ["tsdb_shipper.shared_store", "string", "", "tsdb.shipper.shared-store", { removed: true }],
  [
    "tsdb_shipper.shared_store_key_prefix",
    "string",
    "index/",
    "tsdb.shipper.shared-store.key-prefix",
    { removed: true },
  ],
  ["tsdb_shipper.cache_location", "string", "", "tsdb.shipper.cache-location"],
  ["tsdb_shipper.cache_ttl", "duration", "24h", "tsdb.shipper.cache-ttl"],
  ["tsdb_shipper.resync_interval", "duration", "5m", "tsdb.shipper.resync-interval"],
  ["tsdb_shipper.query_ready_num_days", "int", "0", "tsdb.shipper.query-ready-num-days"],
  [
    "tsdb_shipper.open_files_bytes",
    "size",
    "256MB",
    "tsdb.shipper.open-files-bytes",
    { ours: "index files that are kept open, decompressed, for the next query" },
  ],
  ...under(
    "tsdb_shipper.index_gateway_client.grpc_client_config",
    grpcClient("tsdb.shipper.index-gateway-client.grpc."),
  ),
  [
    "tsdb_shipper.index_gateway_client.server_address",
    "string",
    "",
    "tsdb.shipper.index-gateway-client.server-address",
  ],
  [
    "tsdb_shipper.index_gateway_client.log_gateway_requests",
    "bool",
    "false",
    "tsdb.shipper.index-gateway-client.log-gateway-requests",
  ],
  [
    "tsdb_shipper.use_boltdb_shipper_as_backup",
    "bool",
    "false",
    "tsdb.shipper.use-boltdb-shipper-as-backup",
    { removed: true },
  ],
  ["tsdb_shipper.ingestername", "string", "", ""],
  ["tsdb_shipper.mode", "string", "", ""],
  ["tsdb_shipper.ingesterdbretainperiod", "duration", undefined, ""],
  [
    "tsdb_shipper.enable_postings_cache",
    "bool",
    "false",
    "tsdb.enable-postings-cache",
    { removed: true },
  ],
];
