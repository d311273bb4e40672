/**
 * Declares the settings of the whole configuration file: its top-level keys, and the blocks that
 * the other files of this folder declare, each nested under its name.
 */

import {
  ignoreAll,
  ignored,
  type KeyDefinition,
  markAll,
  setting,
  under,
} from "../key-definition.ts";
import { AUTH } from "./auth.ts";
import { CHUNK_STORE } from "./chunk-store.ts";
import { CLUSTER_AUTH } from "./cluster-auth.ts";
import { COLLECT } from "./collect.ts";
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
import { UNUSED_BY_BACKEND_CLIENTS } from "./shared-reasons.ts";
import { STORAGE } from "./storage.ts";
import { TABLE_MANAGER } from "./table-manager.ts";
import { ANALYTICS, TRACING } from "./tracing.ts";

const UNBUFFERED_LOG = "the log is not buffered";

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
  setting("target", "string", {
    default: "all",
    flag: "target",
    description: "Roles that this process runs, separated by commas; `all` is a complete server",
  }),
  setting("auth_enabled", "bool", {
    default: "true",
    flag: "auth.enabled",
    description:
      "Turns on multi-tenancy: requests name their tenant in `X-Scope-OrgID`. For authentication, see `auth`",
  }),
  setting("compatibility", "string", {
    default: "2",
    flag: "compatibility",
    description:
      "Which Loki's defaults apply: 2.9.1's (`2`) or 3.x's (`3`), which add the service names, levels and patterns that Logs Drilldown needs. If unset, schema v13 turns on structured metadata and volumes, and a key that only Loki 3 knows also turns on service names and levels. In a cluster with Loki, name its release, such as `3.5`: ingesters then hash samples as that release does",
    lokitsOnly: true,
  }),
  setting("http_prefix", "string", {
    flag: "http.prefix",
    ignored: "Loki does not use it either; routes have the prefix server.http_path_prefix",
  }),
  setting("ballast_bytes", "int", {
    default: "0",
    flag: "config.ballast-bytes",
    ignored: "lokits has no ballast",
  }),
  setting("use_buffered_logger", "bool", {
    default: "true",
    flag: "log.use-buffered",
    ignored: UNBUFFERED_LOG,
  }),
  setting("use_sync_logger", "bool", {
    default: "true",
    flag: "log.use-sync",
    ignored: UNBUFFERED_LOG,
  }),
  setting("legacy_read_target", "bool", {
    default: "true",
    flag: "legacy-read-mode",
    description: "The target `read` also runs the roles of `backend`",
    loki3Default: "false",
  }),
  setting("shutdown_delay", "duration", {
    default: "0s",
    flag: "shutdown-delay",
    description:
      "How long the process keeps serving after SIGTERM while `/ready` fails, so that load balancers can drain it",
  }),
  setting("metrics_namespace", "string", {
    default: "loki",
    flag: "metrics-namespace",
    ignored: "metrics are called loki_… and lokits_…",
    addedInLoki3: true,
  }),
  setting("tenant_limits_allow_publish", "strings", {
    description: "Names of the limits that the tenant limits API shows; empty for a built-in list",
    addedInLoki3: true,
    undocumented: true,
  }),
  ...under("server", SERVER),
  ...lokitsBlock("auth", AUTH),
  ...lokitsBlock("cluster_auth", CLUSTER_AUTH),
  setting("no_auth_tenant", "string", {
    default: "fake",
    flag: "auth.no-auth-tenant",
    description:
      "The tenant of every request when `auth_enabled` is false, as on Loki's main branch",
    lokitsOnly: true,
  }),
  setting("lbac.enabled", "bool", {
    flag: "lbac.enabled",
    description:
      "Loki's switch for label-based access, which needs `auth_enabled`. lokits enforces `X-Prom-Label-Policy` even without it",
    lokitsOnly: true,
  }),
  setting("internal_server.enable", "bool", {
    description:
      "Serves `/ready` on a second port with its own TLS settings, for probes that have no client certificate",
  }),
  ...under("internal_server", internalServer()),
  ...under("distributor", DISTRIBUTOR),
  ...under("querier", QUERIER),
  setting("compactor_client.tls_enabled", "bool", {
    flag: "compactor.client.tls-enabled",
    ignored: UNUSED_BY_BACKEND_CLIENTS,
    undocumented: true,
  }),
  ...under(
    "compactor_client",
    ignoreAll(UNUSED_BY_BACKEND_CLIENTS, tls("compactor.client.", UNUSED_BY_BACKEND_CLIENTS)),
  ),
  ...under(
    "compactor_grpc_client",
    grpcClient("compactor.grpc-client.", UNUSED_BY_BACKEND_CLIENTS),
  ),
  ...under("query_scheduler", QUERY_SCHEDULER),
  ...under("frontend", FRONTEND),
  ...lokitsBlock("gateway", GATEWAY),
  ...lokitsBlock("page", PAGE),
  ...lokitsBlock("collect", COLLECT),
  ...under("query_range", QUERY_RANGE),
  ...under("ruler", RULER),
  setting("ruler_storage", "free", {
    description:
      "Rule storage when `use_thanos_objstore` is on: `backend` and the block of that backend",
    addedInLoki3: true,
  }),
  ...under("ingester_client", INGESTER_CLIENT),
  ...under("ingester", INGESTER),
  ...under("pattern_ingester", PATTERN_INGESTER),
  ...under("index_gateway", INDEX_GATEWAY),
  ...under("storage_config", STORAGE),
  ...under("chunk_store_config", CHUNK_STORE),
  setting(
    "schema_config.configs",
    { list: PERIOD },
    {
      description:
        "Schema periods in order of date. Add a period for a change; never edit one that has data",
    },
  ),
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
    ignored(name, "lokits has no such component", { addedInLoki3: true }),
  ),
];

/** The internal listener has the keys of `server`, with another default address and no flags. */
function internalServer(): readonly KeyDefinition[] {
  const reason =
    "the internal listener serves only /ready, with the timeouts and logging of server";
  // A key definition is the tuple `[key, type, default, flag, metadata]`.
  const lokiKeys = SERVER.filter(([, , , , metadata]) => !metadata?.lokitsOnly);
  return lokiKeys.map(([key, type, defaultValue, , metadata = {}]) => {
    if (key === "http_listen_address") {
      return setting(key, type, {
        default: "localhost",
        description: "Address of the internal listener; empty for all interfaces",
      });
    }
    if (key === "http_listen_port") {
      return setting(key, type, { default: "3101", description: "Port of the internal listener" });
    }

    const isTls = key.startsWith("tls_") || key.startsWith("http_tls_config.");
    return setting(key, type, {
      default: defaultValue,
      ...metadata,
      ...(!isTls && { ignored: reason }),
    });
  });
}

/** Places a block that Loki does not have. */
function lokitsBlock(path: string, keys: readonly KeyDefinition[]): readonly KeyDefinition[] {
  return under(path, markAll({ lokitsOnly: true }, keys));
}
