/**
 * Builds what all server modules share: settings, telemetry, memory, the store, cluster membership
 * and delete requests. It also defines the modules that belong to no single role.
 *
 * A module is a named part of the server. It starts after those it needs, and stops before them.
 */

import { hostname } from "node:os";
import { DiskObjectStore } from "../../../adapters/disk/object-store.ts";
import { createScratchDisk } from "../../../adapters/disk/unnamed-file.ts";
import type { Role } from "../../../core/config/targets.ts";
import {
  defineModule,
  type InstanceModule,
  type Module,
} from "../../../core/server/lifecycle/module.ts";
import type { RoleContext } from "../../../core/server/roles/context.ts";
import { createRoleContext } from "../../../core/server/roles/context.ts";
import { chooseBudgetBytes } from "../../../core/server/roles/memory.ts";
import { runLimitsReloadLoop } from "../../../core/server/settings/reload-limits.ts";
import type { LineLogger } from "../../../core/server/telemetry/logger.ts";
import type { Metrics } from "../../../core/server/telemetry/metrics.ts";
import { StoreCallTracker } from "../../../core/storage/store/objects/shutdown-timeout.ts";
import { LocalSegments } from "../../../core/storage/store/segments/local-segments.ts";
import { memoryLimit, processMemory } from "../../platform/memory.ts";
import { meteredBucket } from "../../platform/request-metrics.ts";
import { runtime } from "../../platform/runtime.ts";
import { wrapStores } from "../../stores/store-config.ts";
import { type Cluster, openCluster } from "../cluster/cluster.ts";
import { resolveRoles } from "../cluster/roles.ts";
import { type Deletes, openDeletes } from "../compactor/deletes.ts";
import { openReadOnlyDeletes, openRemoteDeletes } from "../compactor/remote-deletes.ts";
import type { AppSettings } from "../config.ts";
import { writeDirectoryMarker } from "../directory-marker.ts";
import { closeOpenFolders } from "../private-folders.ts";
import { PatternDetection } from "../query/patterns.ts";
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
  /** Set with `--read-only`. */
  readonly localSegments: LocalSegments | undefined;
  readonly roles: readonly Role[];
  readonly hasRole: (role: Role) => boolean;
  readonly telemetry: { readonly logger: LineLogger; readonly meter: Metrics };
  /** What the factories of all roles take. */
  readonly shared: RoleContext;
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
  const { config, readOnlyFolder } = loaded;
  const roles = resolveRoles(settings);
  const hasRole = (role: Role) => roles.includes(role);
  const metrics = openMetrics(config);
  if (settings.target.includes("overrides-exporter")) exportOverrides(settings, metrics);
  const logger = openLogger(settings, metrics);
  await closeOpenFolders(settings, logger);
  if (settings.isNewFolder && readOnlyFolder === undefined)
    await writeDirectoryMarker(settings.dataDir);
  if (hasRole("ingester")) await makeChunkFolder(config, schema);

  const telemetry = { logger, meter: metrics };
  const shared = createRoleContext(
    {
      config,
      roles,
      schema,
      limits,
      isSet: loaded.isSet,
      instanceName: settings.instanceId ?? hostname(),
      ingesterSettings: settings.ingester,
      budgetBytes: chooseBudgetBytes(memoryLimit()),
    },
    {
      ...runtime,
      ...telemetry,
      processMemory: processMemory(),
      cache: getMemoryCache(config),
      // The system's temporary directory may be in memory.
      scratchDisk: createScratchDisk(config.text("compactor.working_directory") || undefined),
    },
  );
  metrics.onPrint((meter) => shared.memory.report(meter));

  const calls = new StoreCallTracker({ clock, logger });
  const metered = wrapStores(settings.storage, {
    wrap: (objects) => calls.wrap(meteredBucket(objects, metrics)),
  });
  const localSegments =
    readOnlyFolder === undefined
      ? undefined
      : new LocalSegments(
          new DiskObjectStore(`${readOnlyFolder}/segments`),
          config.bytes("storage_config.local_segments_size"),
        );
  const storage = localSegments ? wrapStores(metered, localSegments) : metered;
  const store = new ServerStorage({
    ...shared,
    storage,
    limits,
    hasLocalSegments: !!localSegments,
  });
  const cluster = defineModule({
    name: "ring",
    needs: [],
    open: (signal) => openCluster(settings, { ...telemetry, memory: shared.memory, roles, signal }),
    close: (instance) => instance.close(),
  });
  const deletes = defineModule({
    name: "deletes",
    // The lock on the WAL directory protects the other directories too.
    needs: hasRole("ingester") ? ["wal"] : [],
    open: (signal) => {
      if (readOnlyFolder !== undefined)
        return openReadOnlyDeletes({ ...settings, storage }, telemetry);
      return hasRole("compactor")
        ? openDeletes({ ...settings, storage }, { logger, metrics })
        : openRemoteDeletes({ ...settings, storage }, { logger, metrics, signal });
    },
    close: (instance) => instance.close(),
  });
  const patterns = config.bool("pattern_ingester.enabled")
    ? new PatternDetection(config, roles, () => cluster.instance)
    : undefined;
  return {
    settings,
    storage,
    storeCalls: calls,
    store,
    localSegments,
    roles,
    hasRole,
    telemetry,
    shared,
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
