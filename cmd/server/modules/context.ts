/**
 * Builds what all server modules share: settings, telemetry, memory, the store, cluster membership
 * and delete requests. It also defines the modules that belong to no single role.
 *
 * A module is a named part of the server. It starts after those it needs, and stops before them.
 */

import type { Role } from "../../../core/config/targets.ts";
import type { MemoryBudget } from "../../../core/lib/concurrency/memory-budget.ts";
import type { QueryMemory } from "../../../core/query/engine/runtime/query-memory.ts";
import {
  createPartialResultRegion,
  type PartialResultRegion,
} from "../../../core/query/engine/scan/partial-results.ts";
import {
  defineModule,
  type InstanceModule,
  type Module,
} from "../../../core/server/lifecycle/module.ts";
import { runLimitsReloadLoop } from "../../../core/server/settings/reload-limits.ts";
import type { LineLogger } from "../../../core/server/telemetry/logger.ts";
import type { Metrics } from "../../../core/server/telemetry/metrics.ts";
import { StoreCallTracker } from "../../../core/storage/store/objects/shutdown-timeout.ts";
import { memoryLimit } from "../../platform/memory.ts";
import { meteredBucket } from "../../platform/request-metrics.ts";
import { runtime } from "../../platform/runtime.ts";
import { wrapStores } from "../../stores/store-config.ts";
import { type Cluster, openCluster } from "../cluster/cluster.ts";
import { resolveRoles } from "../cluster/roles.ts";
import { type Deletes, openDeletes } from "../compactor/deletes.ts";
import { openRemoteDeletes } from "../compactor/remote-deletes.ts";
import type { AppSettings } from "../config.ts";
import { writeDefaultsMarker } from "../defaults-marker.ts";
import { instanceName } from "../ingest/ingester.ts";
import { createMemoryBudget } from "../memory-budget.ts";
import { PatternDetection } from "../query/patterns.ts";
import { createQueryMemory } from "../query/query-memory.ts";
import { getMemoryCache } from "../storage/caches.ts";
import { makeChunkFolder } from "../storage/chunk-folder.ts";
import { ServerStorage } from "../storage/server-storage.ts";
import { openMetrics } from "../telemetry/metrics.ts";
import { exportOverrides } from "../telemetry/overrides-exporter.ts";
import { openLogger } from "../telemetry/server-logger.ts";

export interface ModuleContext {
  readonly settings: AppSettings;
  /** `settings.storage` with request metrics and the shutdown timeout. */
  readonly storage: AppSettings["storage"];
  /** Tracks object store requests, so that shutdown can abort them. */
  readonly storeCalls: StoreCallTracker;
  readonly store: ServerStorage;
  readonly roles: readonly Role[];
  readonly hasRole: (role: Role) => boolean;
  readonly telemetry: { readonly logger: LineLogger; readonly meter: Metrics };
  readonly memory: MemoryBudget;
  readonly queryBudget: QueryMemory;
  /** The cache of intermediate results that later queries can reuse. */
  readonly partialResults: PartialResultRegion;
  /** Undefined unless `pattern_ingester.enabled` is set. */
  readonly patterns: PatternDetection | undefined;
  /** A module may use `cluster.instance` only if it declares a dependency on "ring". */
  readonly cluster: InstanceModule<Cluster>;
  /** A module may use `deletes.instance` only if it declares a dependency on "deletes". */
  readonly deletes: InstanceModule<Deletes>;
}

export async function createContext(settings: AppSettings): Promise<ModuleContext> {
  const { clock } = runtime;
  const { schema, limits, loaded } = settings;
  const { config } = loaded;
  const roles = resolveRoles(settings);
  const hasRole = (role: Role) => roles.includes(role);
  const metrics = openMetrics(config);
  if (settings.target.includes("overrides-exporter")) exportOverrides(settings, metrics);
  const logger = openLogger(settings, metrics);
  if (settings.isNewFolder) await writeDefaultsMarker(settings.dataDir);
  if (hasRole("ingester")) await makeChunkFolder(config, schema);

  const memory = createMemoryBudget(config, roles, memoryLimit());
  metrics.onPrint((meter) => memory.report(meter));
  getMemoryCache(config).reserveFrom(memory);

  const telemetry = { logger, meter: metrics };
  const calls = new StoreCallTracker({ clock, logger });
  const storage = wrapStores(settings.storage, {
    wrap: (objects) => calls.wrap(meteredBucket(objects, metrics)),
  });
  // This name goes into the names of uploaded index files. The time makes it differ after a
  // restart.
  const uploader = `${instanceName(settings)}-${clock.now()}`;
  const store = new ServerStorage({
    config,
    storage,
    limits,
    uploader,
    roles,
    memory,
    ...telemetry,
  });
  const cluster = defineModule({
    name: "ring",
    needs: [],
    open: (signal) => openCluster(settings, { ...telemetry, roles, signal }),
    close: (instance) => instance.close(),
  });
  const deletes = defineModule({
    name: "deletes",
    // The lock on the WAL directory protects the other directories too.
    needs: hasRole("ingester") ? ["wal"] : [],
    open: (signal) =>
      hasRole("compactor")
        ? openDeletes({ ...settings, storage }, { logger, metrics })
        : openRemoteDeletes({ ...settings, storage }, { logger, metrics, signal }),
    close: (instance) => instance.close(),
  });
  const patterns = config.bool("pattern_ingester.enabled")
    ? new PatternDetection(config, roles, () => cluster.instance)
    : undefined;
  const queryBudget = createQueryMemory(config, memory, metrics);
  return {
    settings,
    storage,
    storeCalls: calls,
    store,
    roles,
    hasRole,
    telemetry,
    memory,
    queryBudget,
    partialResults: createPartialResultRegion(getMemoryCache(config)),
    patterns,
    cluster,
    deletes,
  };
}

/** Returns the modules that do not belong to a single role. */
export function sharedModules(context: ModuleContext): Module[] {
  const { settings, store, cluster, deletes, patterns, telemetry } = context;
  const { limits, limitsReloadMs: intervalMs } = settings;
  return [
    cluster,
    deletes,
    { name: "store", needs: [], start: () => store.start(), stop: () => store.close() },
    {
      name: "limits",
      needs: [],
      start: (signal) => {
        void runLimitsReloadLoop(limits, {
          intervalMs,
          clock: runtime.clock,
          ...telemetry,
          signal,
        });
      },
    },
    // This module only provides Loki's module name. The "limits" module does the reloading.
    { name: "runtime-config", needs: ["limits"] },
    ...(patterns ? [patterns.createModule(deletes)] : []),
  ];
}
