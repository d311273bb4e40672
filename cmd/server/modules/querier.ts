/**
 * Defines the server modules for the querier role: the query engine, and the worker that pulls
 * queries from a frontend or scheduler.
 */

import { Querier } from "../../../core/query/engine/querier.ts";
import {
  defineModule,
  type InstanceModule,
  type Module,
} from "../../../core/server/lifecycle/module.ts";
import { runWarmUpQueries, waitForLull } from "../../../core/server/routes/warm-up.ts";
import { querierSources } from "../../../core/server/settings/querier-sources.ts";
import { memoryLimit } from "../../platform/memory.ts";
import { runtime } from "../../platform/runtime.ts";
import { openIndexSource } from "../cluster/index-gateways.ts";
import { createQuerySources, createTailSource } from "../cluster/ingester-rpc.ts";
import type { Server } from "../http-server.ts";
import type { LocalIngester } from "../ingest/ingester.ts";
import { createWorkerModule } from "../query/query-queue.ts";
import { readFetchBounds } from "../storage/server-storage.ts";
import type { ModuleContext } from "./context.ts";

/** The warm-up is delayed so that it does not slow the start, and skipped in small processes. */
const WARM_UP_DELAY_MS = 1000;
const WARM_UP_MIN_MEMORY_BYTES = 512 << 20;

export function querierModule(
  context: ModuleContext,
  ingester: LocalIngester | undefined,
): InstanceModule<Querier> {
  const { hasRole, cluster, deletes, queryBudget } = context;
  const { buckets } = context.store;
  const { logger } = context.telemetry;
  const { clock, search } = runtime;
  const settings = { ...context.settings, storage: context.storage };
  const { config } = settings.loaded;
  return defineModule({
    name: "querier",
    needs: ["deletes", "ring"],
    open: async (signal) => {
      // An index gateway reads the index directly.
      const index = hasRole("index-gateway")
        ? buckets.source
        : await openIndexSource(settings, cluster.instance, { buckets, logger, signal });
      const withinMs = config.ms("querier.query_ingesters_within");
      const availableSources = createQuerySources(ingester, cluster.instance, {
        buckets,
        index,
        withinMs,
        maxQueryBytes: context.memory.holder("queries").maxBytes,
        schema: settings.schema,
      });
      const querier = new Querier({
        sources: querierSources(config, availableSources).map(deletes.instance.withoutDeletedLines),
        schema: settings.schema,
        follow: createTailSource(ingester, cluster.instance),
        limits: settings.limits,
        search,
        clock,
        workers: runtime.workers,
        memory: queryBudget,
        partialResults: context.partialResults,
        fetch: readFetchBounds(config),
      });
      if (hasRole("querier") && memoryLimit() >= WARM_UP_MIN_MEMORY_BYTES)
        warmUp(querier, signal).catch((err) => logger.log("debug", "warm-up failed", { err }));
      return querier;
    },
  });
}

/** Compiled code is shared, so a process that starts several servers warms up only once. */
let hasWarmUpBegun = false;

/** Gets the query code compiled while the server waits for its first query. */
async function warmUp(querier: Querier, signal: AbortSignal): Promise<void> {
  const { clock, codecs, search } = runtime;
  const isNeeded = () => !querier.wasQueried && !signal.aborted;
  await clock.sleep(WARM_UP_DELAY_MS, signal);
  await waitForLull(clock, readCpuMs, signal);
  if (hasWarmUpBegun || !isNeeded()) return;
  hasWarmUpBegun = true;
  // Each iteration advances the warm-up, which ends early at shutdown or on the first real query.
  for await (const _ of runWarmUpQueries({ clock, codecs, search })) if (!isNeeded()) return;
}

function readCpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

export function querierWorkerModule(
  { settings, cluster, deletes, telemetry }: ModuleContext,
  server: InstanceModule<Server>,
): Module {
  return createWorkerModule(settings.loaded.config, {
    cluster: () => cluster.instance,
    server: () => server.instance,
    deletes: () => deletes.instance,
    logger: telemetry.logger,
  });
}
