/**
 * Defines the server modules for the querier role: the query engine, and the worker that pulls
 * queries from a frontend or scheduler.
 */

import type { Querier } from "../../../core/query/engine/querier.ts";
import {
  defineModule,
  type InstanceModule,
  type Module,
} from "../../../core/server/lifecycle/module.ts";
import type { IngesterRole } from "../../../core/server/roles/ingester.ts";
import { createQuerierRole } from "../../../core/server/roles/querier.ts";
import { runWarmUpQueries, waitForLull } from "../../../core/server/routes/warm-up.ts";
import { memoryLimit } from "../../platform/memory.ts";
import { runtime } from "../../platform/runtime.ts";
import { openIndexSource } from "../cluster/index-gateways.ts";
import type { Server } from "../http-server.ts";
import { createWorkerModule } from "../query/query-queue.ts";
import type { ModuleContext } from "./context.ts";

/** The warm-up is delayed so that it does not slow the start, and skipped in small processes. */
const WARM_UP_DELAY_MS = 1000;
const WARM_UP_MIN_MEMORY_BYTES = 512 << 20;

export function querierModule(
  context: ModuleContext,
  ingester: IngesterRole | undefined,
): InstanceModule<Querier> {
  const { hasRole, cluster, deletes } = context;
  const { buckets } = context.store;
  const { logger } = context.telemetry;
  const settings = { ...context.settings, storage: context.storage };
  return defineModule({
    name: "querier",
    needs: ["deletes", "ring"],
    open: async (signal) => {
      // An index gateway reads the index directly.
      const index = hasRole("index-gateway")
        ? buckets.source
        : await openIndexSource(settings, cluster.instance, { buckets, logger, signal });
      const querier = createQuerierRole(context.shared, {
        ...cluster.instance,
        ingester,
        buckets,
        index,
        withoutDeletedLines: deletes.instance.withoutDeletedLines,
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
  { settings, cluster, deletes, telemetry, shared }: ModuleContext,
  server: InstanceModule<Server>,
): Module {
  return createWorkerModule(settings.loaded.config, {
    cluster: () => cluster.instance,
    server: () => server.instance,
    memory: shared.memory.holder("grpc"),
    deletes: () => deletes.instance,
    logger: telemetry.logger,
  });
}
