/**
 * Assembles the ruler, which evaluates alerting and recording rules, from the configuration: where
 * its rules are stored, how it runs their queries and how it shares them with other rulers.
 * ruler.ts imports this file only once there is a rule or a request about rules.
 */

import { join } from "node:path";
import { DiskObjectStore } from "../../../adapters/disk/object-store.ts";
import { POOL_CHECKS } from "../../../core/cluster/rpc/peer-pool.ts";
import { readCompatibilityRelease } from "../../../core/config/compatibility.ts";
import type { Config } from "../../../core/config/config.ts";
import { assignOwner, RULER_TAG } from "../../../core/lib/concurrency/scheduler.ts";
import type { Tenant } from "../../../core/model/tenant.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import type { Meter } from "../../../core/ports/meter.ts";
import type { QueryService } from "../../../core/ports/query-service.ts";
import type { RuleApi } from "../../../core/ports/rules.ts";
import { createRuleApi } from "../../../core/ruler/api.ts";
import type { RunQuery } from "../../../core/ruler/evaluation/queries.ts";
import { buildRulesResponse, collectStatus } from "../../../core/ruler/peer-status.ts";
import { createRemoteQuerier } from "../../../core/ruler/remote-queries.ts";
import { Ruler, type RulerDeps } from "../../../core/ruler/ruler.ts";
import {
  createTenantSettingsLookup,
  rulerSettings,
  type TenantRulerSettings,
} from "../../../core/ruler/settings.ts";
import { BucketRuleStore } from "../../../core/ruler/store/bucket.ts";
import { FolderRuleStore } from "../../../core/ruler/store/folder.ts";
import type { Rings } from "../../../core/server/roles/rings.ts";
import { addressLookup } from "../../platform/address-lookup.ts";
import { openPeerPool } from "../cluster/grpc.ts";
import type { AppSettings } from "../config.ts";
import type { RuleStorage } from "./rule-storage.ts";
import { rulerNetwork } from "./ruler-network.ts";

export interface RulerWiringDeps {
  /** Undefined if a frontend evaluates the queries. */
  readonly querier: QueryService | undefined;
  readonly deletes?: RulerDeps["deletes"];
  readonly rings: Rings;
  readonly logger: Logger;
  readonly meter: Meter;
  /** Cancels queries and closes connections when aborted. */
  readonly signal: AbortSignal;
}

export interface RunningRuler {
  readonly ruler: Ruler;
  /** Implements the HTTP routes for listing and editing rules. */
  readonly api: RuleApi;
  /** Responds to another ruler's gRPC request for the rules that this one evaluates. */
  listRules(
    tenant: Tenant,
    request: Parameters<typeof buildRulesResponse>[2],
  ): ReturnType<typeof buildRulesResponse>;
}

export async function createRuler(
  { loaded, limits, storage }: AppSettings,
  ruleStorage: RuleStorage,
  deps: RulerWiringDeps,
): Promise<RunningRuler> {
  const { config } = loaded;
  const { logger, rings } = deps;
  const store =
    "files" in ruleStorage
      ? new FolderRuleStore(ruleStorage.files, ruleStorage)
      : new BucketRuleStore(ruleStorage.objects);
  const getTenantSettings = createTenantSettingsLookup(loaded, {
    overridesOf: (tenant) => limits.overrides.limits.get(tenant),
    logger,
  });
  const lifecycler = rings.lifecyclers().get("ruler");
  const sharding = lifecycler && {
    ring: rings.ring("ruler"),
    instanceId: lifecycler.id,
    isByRule: config.text("ruler.sharding_algo") === "by-rule",
    getShardSize: (tenant: Tenant) => getTenantSettings(tenant).shardSize,
    peers: await openPeerPool(
      config,
      "ruler.ruler_client",
      deps.signal,
      POOL_CHECKS.checkIntervalMs,
    ),
  };
  // Only the default WAL directory is placed under `common.path_prefix`.
  const prefix = loaded.isSet("ruler.wal.dir") ? "" : config.text("common.path_prefix");
  const ruler = new Ruler({
    ...rulerNetwork(),
    store,
    getTenantSettings,
    sharding,
    logger,
    deletes: deps.deletes,
    settings: rulerSettings(config),
    meter: readCompatibilityRelease(config) === "3" ? deps.meter : withCortexPrefix(deps.meter),
    runQuery: await createQueryRunner(config, getTenantSettings, deps),
    // Alert state is saved in `objects`, and remote write uses `disk`.
    objects: storage.stores.at(-1)!.objects,
    disk: new DiskObjectStore(join(prefix, config.text("ruler.wal.dir"), "lokits")),
  });
  const status = async (tenant: Tenant, signal: AbortSignal) => {
    const groups = ruler.status(tenant);
    return sharding === undefined
      ? { groups, warnings: [] }
      : await collectStatus(tenant, groups, { ...sharding, signal });
  };
  return {
    ruler,
    api: createRuleApi({
      store,
      getTenantSettings,
      status,
      onChange: () => ruler.requestReload(),
    }),
    listRules: (tenant, request) => buildRulesResponse(tenant, ruler.status(tenant), request),
  };
}

/** Returns a function that runs a rule's query, and logs its warnings and statistics. */
async function createQueryRunner(
  config: Config,
  getTenantSettings: (tenant: Tenant) => TenantRulerSettings,
  deps: RulerWiringDeps,
): Promise<RunQuery> {
  const { logger } = deps;
  const execute = await createQueryExecutor(config, getTenantSettings, deps);
  const logsStats = config.bool("ruler.query_stats_enabled");
  return async (tenant, request) => {
    const { query } = request;
    const { result, warnings, stats } = await execute(tenant, request);
    if (warnings.length > 0)
      logger.log("warn", "a rule's query result is incomplete", {
        user: tenant,
        query,
        warning: warnings[0],
      });
    if (logsStats)
      logger.log("info", "query stats", {
        component: "ruler",
        user: tenant,
        query,
        seconds: stats.execMs / 1000,
      });
    return result;
  };
}

/** Queries run on the local querier if there is one, and otherwise on a query frontend. */
async function createQueryExecutor(
  config: Config,
  getTenantSettings: (tenant: Tenant) => TenantRulerSettings,
  { querier, logger, signal }: RulerWiringDeps,
): Promise<ReturnType<typeof createRemoteQuerier>> {
  if (querier !== undefined) {
    // The scheduler treats each signal as one job, so give every evaluation its own.
    return (tenant, request) =>
      querier
        .prepare([tenant], request)
        .run(assignOwner(AbortSignal.any([signal]), [tenant], RULER_TAG));
  }
  const clientBlock = "ruler.evaluation.query_frontend";
  const peers = await openPeerPool(config, clientBlock, signal, POOL_CHECKS.checkIntervalMs);
  const frontends = addressLookup(config.text(`${clientBlock}.address`), logger);
  return createRemoteQuerier({ getTenantSettings, signal, peers, frontends });
}

/** Loki 2.9 dashboards expect the `cortex_` prefix on all metrics except those of remote write. */
function withCortexPrefix(meter: Meter): Meter {
  const toCortexName = (name: string) => name.replace(/^loki_(?!ruler_wal)/, "cortex_");
  return {
    count: (name, ...rest) => meter.count(toCortexName(name), ...rest),
    gauge: (name, ...rest) => meter.gauge(toCortexName(name), ...rest),
    observe: (name, ...rest) => meter.observe(toCortexName(name), ...rest),
  };
}
