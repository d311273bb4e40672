/**
 * Assembles the ruler, which evaluates alerting and recording rules, from the configuration: where
 * its rules are stored, how it runs their queries and how it shares them with other rulers.
 * ruler.ts imports this file only once there is a rule or a request about rules.
 */

import { POOL_CHECKS } from "../../cluster/rpc/peer-pool.ts";
import { readCompatibilityRelease } from "../../config/compatibility.ts";
import type { LoadedConfig } from "../../config/load.ts";
import type { Layer } from "../../config/value.ts";
import { sha256 } from "../../lib/bytes/digest.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { assignOwner, RULER_TAG } from "../../lib/concurrency/scheduler.ts";
import { pluralize } from "../../lib/text/pluralize.ts";
import { Unavailable } from "../../model/errors.ts";
import type { Tenant } from "../../model/tenant.ts";
import { INCOMPLETE_RESULTS_METRIC, withoutNotes } from "../../model/warnings.ts";
import type { Meter } from "../../ports/meter.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import type { QueryService } from "../../ports/query-service.ts";
import type { RuleApi, RuleStorage } from "../../ports/rules.ts";
import { createRuleApi } from "../../ruler/api.ts";
import type { RunQuery } from "../../ruler/evaluation/queries.ts";
import { buildRulesResponse, collectReceivers, collectStatus } from "../../ruler/peer-status.ts";
import { createRemoteQuerier } from "../../ruler/remote-queries.ts";
import { Ruler, type RulerDeps } from "../../ruler/ruler.ts";
import { receiversJson } from "../../ruler/send/receiver-status.ts";
import {
  createTenantSettingsLookup,
  rulerSettings,
  type TenantRulerSettings,
} from "../../ruler/settings.ts";
import { BucketRuleStore } from "../../ruler/store/bucket.ts";
import { FolderRuleStore } from "../../ruler/store/folder.ts";
import type { RoleContext } from "./context.ts";
import { createAddressLookup, type NetworkPorts, openPeerPool } from "./network.ts";
import type { Rings } from "./rings.ts";

export type RulerContext = Pick<RoleContext, "config" | "isSet" | "clock" | "logger" | "meter">;

export interface EvaluatorPorts extends NetworkPorts {
  /** Undefined if a frontend evaluates the queries. */
  readonly querier: Pick<QueryService, "prepare"> | undefined;
  /** Undefined when deletes are off. */
  readonly deletes: RulerDeps["deletes"];
  readonly rings: Rings;
  readonly overridesOf: (tenant: Tenant) => Layer | undefined;
  readonly withOverrides: LoadedConfig["withOverrides"];
  /** Where alert state is saved. */
  readonly objects: ObjectStore;
  /** Opens the local folder in which samples wait for remote write. */
  readonly openFolder: (...segments: string[]) => ObjectStore;
  readonly post: RulerDeps["post"];
  /** Undefined spreads the groups over their interval, as Loki does. */
  readonly getOffsetMs: RulerDeps["getOffsetMs"];
  readonly fallbackPageUrl?: string | undefined;
}

export interface RunningRuler {
  readonly ruler: Ruler;
  /** Implements the HTTP routes for listing and editing rules. */
  readonly api: RuleApi;
  /** Returns the number of rule groups in this ruler's storage, and a hash of them. */
  summarizeRules(): Promise<string>;
  /** Responds to another ruler's gRPC request for the rules that this one evaluates. */
  listRules(
    tenant: Tenant,
    request: Parameters<typeof buildRulesResponse>[2],
  ): Promise<ReturnType<typeof buildRulesResponse>>;
}

/** The signal cancels queries and closes connections. */
export async function createEvaluator(
  context: RulerContext,
  ports: EvaluatorPorts,
  ruleStorage: RuleStorage,
  signal: AbortSignal,
): Promise<RunningRuler> {
  const { config, clock, logger, meter } = context;
  const { rings, withOverrides, overridesOf } = ports;
  const store =
    "files" in ruleStorage
      ? new FolderRuleStore(ruleStorage.files, ruleStorage)
      : new BucketRuleStore(ruleStorage.objects);
  const getTenantSettings = createTenantSettingsLookup(
    { config, withOverrides },
    { overridesOf, logger },
  );
  const lifecycler = rings.lifecyclers().get("ruler");
  const sharding = lifecycler && {
    ring: rings.ring("ruler"),
    instanceId: lifecycler.id,
    isByRule: config.text("ruler.sharding_algo") === "by-rule",
    getShardSize: (tenant: Tenant) => getTenantSettings(tenant).shardSize,
    peers: await openPeerPool(context, ports, "ruler.ruler_client", {
      signal,
      checkIntervalMs: POOL_CHECKS.checkIntervalMs,
    }),
  };
  // Only the default WAL directory is placed under `common.path_prefix`.
  const prefix = context.isSet("ruler.wal.dir") ? "" : config.text("common.path_prefix");
  const ruler = new Ruler({
    clock,
    resolver: ports.resolver,
    post: ports.post,
    getOffsetMs: ports.getOffsetMs,
    store,
    getTenantSettings,
    sharding,
    logger,
    deletes: ports.deletes,
    settings: { ...rulerSettings(config), fallbackPageUrl: ports.fallbackPageUrl },
    meter: readCompatibilityRelease(config) === "3" ? meter : withCortexPrefix(meter),
    runQuery: createQueryRunner(
      context,
      await createQueryExecutor(context, ports, getTenantSettings, signal),
    ),
    objects: ports.objects,
    disk: ports.openFolder(prefix, config.text("ruler.wal.dir"), "lokits"),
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
      receivers: async (tenant, signal) => {
        const own = await ruler.senders.listReceivers(tenant);
        const others = sharding && (await collectReceivers(tenant, { ...sharding, signal }));
        return receiversJson([...own, ...(others?.receivers ?? [])], others?.warnings);
      },
      sendTest: async (tenant) => receiversJson(await ruler.senders.sendTest(tenant)),
      onChange: () => ruler.requestReload(),
    }),
    summarizeRules: async () => {
      const groups = (await store.read()).groups.map((group) => JSON.stringify(group)).sort();
      const hash = sha256(utf8(groups.join("\n")))
        .toHex()
        .slice(0, 16);
      return groups.length === 0 ? "none" : `${pluralize(groups.length, "group")} (${hash})`;
    },
    listRules: async (tenant, request) =>
      request.wantsReceivers
        ? { receivers: await ruler.senders.listReceivers(tenant) }
        : buildRulesResponse(tenant, ruler.status(tenant), request),
  };
}

/** Returns a function that runs a rule's query, and fails unless the result is complete. */
function createQueryRunner(
  { config, logger, meter }: RulerContext,
  execute: ReturnType<typeof createRemoteQuerier>,
): RunQuery {
  const logsStats = config.bool("ruler.query_stats_enabled");
  return async (tenant, request) => {
    const { query } = request;
    const { result, warnings, stats } = await execute(tenant, request);
    if (logsStats)
      logger.log("info", "query stats", {
        component: "ruler",
        user: tenant,
        query,
        seconds: stats.execMs / 1000,
      });
    const [problem] = withoutNotes(warnings);
    if (problem === undefined) return result;
    meter.count(INCOMPLETE_RESULTS_METRIC, 1, { source: "ruler" });
    throw new Unavailable(`the result may be incomplete: ${problem}`);
  };
}

/** Queries run on the local querier if there is one, and otherwise on a query frontend. */
async function createQueryExecutor(
  context: RulerContext,
  ports: EvaluatorPorts,
  getTenantSettings: (tenant: Tenant) => TenantRulerSettings,
  signal: AbortSignal,
): Promise<ReturnType<typeof createRemoteQuerier>> {
  const { querier } = ports;
  if (querier !== undefined) {
    // The scheduler treats each signal as one job, so give every evaluation its own.
    return (tenant, request) =>
      querier
        .prepare([tenant], request)
        .run(assignOwner(AbortSignal.any([signal]), [tenant], RULER_TAG));
  }
  const clientBlock = "ruler.evaluation.query_frontend";
  const peers = await openPeerPool(context, ports, clientBlock, {
    signal,
    checkIntervalMs: POOL_CHECKS.checkIntervalMs,
  });
  const frontends = createAddressLookup(
    context,
    ports,
    context.config.text(`${clientBlock}.address`),
  );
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
