/** The keys at the top of the file, and the list of blocks below them. */

import { ignored, type KeyDefinition, under } from "../key-definition.ts";
import { AUTH } from "./auth.ts";
import { CHUNK_STORE } from "./chunk-store.ts";
import { CLUSTER_AUTH } from "./cluster-auth.ts";
import { COMMON } from "./common.ts";
import { COMPACTOR } from "./compactor.ts";
import { DISTRIBUTOR } from "./distributor.ts";
import { FRONTEND } from "./frontend.ts";
import { FRONTEND_WORKER } from "./frontend-worker.ts";
import { GATEWAY } from "./gateway.ts";
import { grpcClient, tls } from "./grpc-client.ts";
import { INDEX_GATEWAY } from "./index-gateway.ts";
import { INGESTER } from "./ingester.ts";
import { INGESTER_CLIENT } from "./ingester-client.ts";
import { LIMITS } from "./limits.ts";
import { MEMBERLIST } from "./memberlist.ts";
import { OBSOLETE } from "./obsolete.ts";
import { PAGE } from "./page.ts";
import { PATTERN_INGESTER } from "./pattern-ingester.ts";
import { QUERIER } from "./querier.ts";
import { QUERY_RANGE } from "./query-range.ts";
import { QUERY_SCHEDULER } from "./query-scheduler.ts";
import { RULER } from "./ruler.ts";
import { RUNTIME } from "./runtime.ts";
import { PERIOD } from "./schema.ts";
import { SERVER } from "./server.ts";
import { STORAGE } from "./storage.ts";
import { TABLE_MANAGER } from "./table-manager.ts";
import { ANALYTICS, TRACING } from "./tracing.ts";

/** Loki 3.x blocks of components that lokits does not have. */
const UNSUPPORTED_BLOCKS = [
  "ui",
  "querier_rf1",
  "bloom_build",
  "bloom_gateway",
  "ingest_limits",
  "ingest_limits_frontend",
  "ingest_limits_frontend_client",
  "kafka_config",
  "dataobj",
  "operational_config",
  "profiling",
  "metastore",
  "metastore_client",
  "query_engine",
];

export const ROOT: readonly KeyDefinition[] = [
  ["target", "string", "all", "target"],
  ["auth_enabled", "bool", "true", "auth.enabled"],
  [
    "compatibility",
    "string",
    "2",
    "compatibility",
    {
      ours: "which Loki's defaults apply: 2.9.1's (`2`) or 3.x's (`3`), which add the service names, levels and patterns that Logs Drilldown needs. If unset, schema v13 turns on structured metadata and volumes, and a key that only Loki 3 knows also turns on service names and levels. In a cluster with Loki, name its release, such as `3.5`: ingesters then hash samples as that release does",
    },
  ],
  ["http_prefix", "string", "", "http.prefix"],
  ["ballast_bytes", "int", "0", "config.ballast-bytes", { ignored: "lokits has no ballast" }],
  ["use_buffered_logger", "bool", "true", "log.use-buffered"],
  ["use_sync_logger", "bool", "true", "log.use-sync"],
  ["legacy_read_target", "bool", "true", "legacy-read-mode", { newer: "false" }],
  ["shutdown_delay", "duration", "0s", "shutdown-delay"],
  ["metrics_namespace", "string", "loki", "metrics-namespace", { added: true }],
  ["tenant_limits_allow_publish", "strings", [], "", { added: true, hidden: true }],
  ...under("server", SERVER),
  ...under("auth", AUTH),
  ...under("cluster_auth", CLUSTER_AUTH),
  [
    "no_auth_tenant",
    "string",
    "fake",
    "auth.no-auth-tenant",
    { ours: "the tenant of every request when `auth_enabled` is false, as on Loki's main branch" },
  ],
  [
    "lbac.enabled",
    "bool",
    "false",
    "lbac.enabled",
    {
      ours: "label-based access control of Loki's main branch; not supported, so `true` stops the start",
    },
  ],
  ["internal_server.enable", "bool", "false", ""],
  ...under("internal_server", internalServer()),
  ...under("distributor", DISTRIBUTOR),
  ...under("querier", QUERIER),
  [
    "compactor_client.tls_enabled",
    "bool",
    "false",
    "compactor.client.tls-enabled",
    { hidden: true },
  ],
  ...under("compactor_client", tls("compactor.client.")),
  ...under("compactor_grpc_client", grpcClient("compactor.grpc-client.")),
  ...under("query_scheduler", QUERY_SCHEDULER),
  ...under("frontend", FRONTEND),
  ...under("gateway", GATEWAY),
  ...under("page", PAGE),
  ...under("query_range", QUERY_RANGE),
  ...under("ruler", RULER),
  ["ruler_storage", "free", undefined, "", { added: true }],
  ...under("ingester_client", INGESTER_CLIENT),
  ...under("ingester", INGESTER),
  ...under("pattern_ingester", PATTERN_INGESTER),
  ...under("index_gateway", INDEX_GATEWAY),
  ...under("storage_config", STORAGE),
  ...under("chunk_store_config", CHUNK_STORE),
  ["schema_config.configs", { list: PERIOD }, undefined, ""],
  ...under("compactor", COMPACTOR),
  ...under("limits_config", LIMITS),
  ...under("frontend_worker", FRONTEND_WORKER),
  ...under("table_manager", TABLE_MANAGER),
  ...under("memberlist", MEMBERLIST),
  ...under("runtime_config", RUNTIME),
  ...under("tracing", TRACING),
  ...under("analytics", ANALYTICS),
  ...under("common", COMMON),
  ...OBSOLETE,
  ...UNSUPPORTED_BLOCKS.map((name) =>
    ignored(name, "lokits has no such component", { added: true }),
  ),
];

/** The internal listener has the keys of `server`, with another default address and no flags. */
function internalServer(): readonly KeyDefinition[] {
  const defaults: Record<string, string> = {
    http_listen_address: "localhost",
    http_listen_port: "3101",
  };
  return SERVER.filter(([, , , , note]) => note?.ours === undefined).map(
    ([key, type, initial, , note = {}]): KeyDefinition => [
      key,
      type,
      defaults[key] ?? initial,
      "",
      note,
    ],
  );
}
