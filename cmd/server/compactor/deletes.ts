/**
 * Sets up delete requests in a process that runs the compactor: their storage, the HTTP routes and
 * query-time filtering. Requests are stored in the bucket and, if the compactor has a working
 * directory, mirrored in a local SQLite file. As in Loki, deletes are available only if retention
 * is enabled.
 */

import { mkdir, rename } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { SqliteDeleteRequests } from "../../../adapters/sqlite/delete-requests.ts";
import type { Config } from "../../../core/config/config.ts";
import { UnknownVersion } from "../../../core/lib/bytes/versioned-json.ts";
import { backoffMs } from "../../../core/lib/concurrency/backoff.ts";
import { waitAtMost } from "../../../core/lib/concurrency/timeout.ts";
import type { DeleteRequest } from "../../../core/model/delete-request.ts";
import { BadRequest, Corrupt } from "../../../core/model/errors.ts";
import type { DeleteRequests } from "../../../core/ports/delete-requests.ts";
import type { LogSource } from "../../../core/ports/log-source.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import { type Meter, NOOP_METER } from "../../../core/ports/meter.ts";
import type { ObjectStore } from "../../../core/ports/object-store.ts";
import type { GenerationLookup } from "../../../core/query/frontend/cache-generation.ts";
import type { Route } from "../../../core/server/http/route.ts";
import { deleteRoutes } from "../../../core/server/routes/delete-routes.ts";
import type { Metrics } from "../../../core/server/telemetry/metrics.ts";
import { ActiveDeletes } from "../../../core/storage/deletes/active-deletes.ts";
import {
  appliedRequests,
  BucketDeleteRequests,
  listAllRequests,
} from "../../../core/storage/deletes/bucket-request-store.ts";
import {
  type DeleteFilters,
  hideDeletedLines,
} from "../../../core/storage/deletes/filtered-source.ts";
import { MirroredDeleteRequests } from "../../../core/storage/deletes/mirrored-request-store.ts";
import { PausedDeletes } from "../../../core/storage/deletes/paused-deletes.ts";
import { failFastStore } from "../../../core/storage/store/objects/fail-fast.ts";
import { runtime } from "../../platform/runtime.ts";
import { openNamedStore } from "../../stores/named-store.ts";
import type { OpenedStore } from "../../stores/remote-opener.ts";
import type { AppSettings } from "../config.ts";
import {
  type DeleteStorageSettings,
  importLokiDeletes,
  readLokiDeleteRequests,
} from "./loki-deletes.ts";
import { importLokiMarkers } from "./loki-markers.ts";

/**
 * What the server's other modules need in order to accept delete requests and to hide deleted
 * lines.
 */
export interface Deletes {
  /**
   * Looks up the cache generation, a value that changes with a tenant's delete requests and so
   * invalidates cached results. Queriers report it to frontends. Absent if frontends ask this
   * process's compactor instead.
   */
  readonly generation?: GenerationLookup;
  /** The per-tenant filters that hide deleted lines. Absent when retention is off. */
  readonly filters?: DeleteFilters & { readonly generation: GenerationLookup };
  /** Whether queries must still apply the given request. */
  readonly isActive?: ActiveDeletes["isActive"];
  /** Makes the next query reload the requests, which another process may have added. */
  readonly invalidateFilters?: () => void;
  /** The request store that the compactor processes. Undefined when retention is off. */
  readonly requests: DeleteRequests | undefined;
  readonly routes: readonly Route[];
  /** Wraps a source so that it omits deleted lines. */
  withoutDeletedLines(source: LogSource): LogSource;
  close(): Promise<void>;
}

/**
 * How long startup waits for the first import of Loki's pending delete requests. The interval
 * between later imports grows from this value to `IMPORT_PERIOD_MS`.
 */
const IMPORT_WAIT_MS = 10_000;
const IMPORT_PERIOD_MS = 300_000;

/**
 * Opens the stored delete requests, and starts importing any that a Loki compactor left pending.
 */
export async function openDeletes(
  settings: AppSettings,
  { logger, metrics }: { readonly logger: Logger; readonly metrics: Metrics },
): Promise<Deletes> {
  const { config } = settings.loaded;
  if (!config.bool("compactor.retention_enabled")) return await openPausedDeletes(settings, logger);
  const { clock } = runtime;
  const { limits } = settings;
  const requests = await openRequestStore(settings, logger);
  const active = createActiveDeletes(settings, requests, { logger, meter: metrics });
  metrics.onPrint((meter) => updateGauges(meter, active));
  const closing = new AbortController();
  const importOnce = async () => {
    if (await importFromLoki(settings, requests, logger)) active.changed();
  };
  await importPeriodically(importOnce, logger, closing.signal);
  const routes = deleteRoutes({
    requests,
    listActive: (tenant) => active.listActive(tenant),
    onChange: () => active.changed(),
    maxIntervalMs: config.ms("compactor.delete_max_interval"),
    cancelPeriodMs: config.ms("compactor.delete_request_cancel_period"),
    services: { limits, clock, logger, metrics },
    settings: settings.http,
  });
  return {
    requests,
    routes,
    filters: active,
    isActive: active.isActive,
    invalidateFilters: () => active.changed(),
    ...(!hasCompactorAddress(config) && { generation: (tenants) => active.generation(tenants) }),
    withoutDeletedLines: (source) => hideDeletedLines(source, active),
    close: () => {
      closing.abort();
      return requests.close();
    },
  };
}

/** Without retention no request is accepted or processed, but the pending ones still hide lines. */
export async function openPausedDeletes(settings: AppSettings, logger: Logger): Promise<Deletes> {
  const { config } = settings.loaded;
  // An unused `delete_request_store` need not name a store that can be opened.
  const { objects } = await resolveDeleteRequestStore(settings).catch((err) => {
    const store = config.text("compactor.delete_request_store");
    logger.log("warn", "compactor.delete_request_store cannot be opened", { store, err });
    return settings.storage.stores.at(-1)!;
  });
  const requests = createBucketRequests(objects, logger);
  const active = createActiveDeletes(settings, requests, { logger, meter: NOOP_METER });
  return withoutCompactor(new PausedDeletes(active));
}

/** Returns the deletes of a process that hides deleted lines, but accepts no requests. */
export function withoutCompactor(filters: DeleteFilters): Deletes {
  return {
    requests: undefined,
    routes: [],
    withoutDeletedLines: (source) => hideDeletedLines(source, filters),
    close: async () => {},
  };
}

function hasCompactorAddress(config: Config): boolean {
  return (
    config.text("common.compactor_grpc_address") !== "" ||
    config.text("common.compactor_address") !== ""
  );
}

/** Creates the cached view of the delete requests that queries must still apply as filters. */
export function createActiveDeletes(
  { limits, ingester }: AppSettings,
  requests: DeleteRequests,
  { logger, meter }: { readonly logger: Logger; readonly meter: Meter },
): ActiveDeletes {
  const { clock } = runtime;
  const retainMs = ingester.chunkRetainPeriodMs;
  return new ActiveDeletes({ requests, limits, clock, logger, meter, retainMs });
}

async function openRequestStore(settings: AppSettings, logger: Logger): Promise<DeleteRequests> {
  const { clock } = runtime;
  const bucket = await openBucketRequests(settings, logger);
  const folder = settings.loaded.config.text("compactor.working_directory");
  if (folder === "") return bucket;
  const path = join(folder, "deletion", "delete_requests", "delete_requests.sqlite");
  let local: SqliteDeleteRequests | undefined;
  try {
    await mkdir(dirname(path), { recursive: true });
    local = await openSqliteStore(path, logger);
    if (local === undefined) return bucket;
    await adoptLokiRequests(local, bucket);
    return new MirroredDeleteRequests({ local, bucket, clock, logger });
  } catch (err) {
    await local?.close();
    if (!DISK_FULL_ERROR.test(String(err))) throw err;
    logger.log("warn", "delete requests are stored only in the bucket until the next start", {
      file: path,
      err,
    });
    return bucket;
  }
}

/** SQLite reports an I/O error if there is no room for its shared-memory file. */
const DISK_FULL_ERROR = /ENOSPC|EDQUOT|disk is full|disk I\/O error/;

async function adoptLokiRequests(
  local: SqliteDeleteRequests,
  bucket: DeleteRequests,
): Promise<void> {
  const pending = local.listLokiRequests().filter(({ status }) => status === "received");
  for (const [, parts] of Map.groupBy(pending, ({ id }) => id)) {
    // Copy the requests that Loki left in the SQLite file to the bucket. A BadRequest means that
    // the request was already copied before a crash.
    await bucket.add(parts).catch((error) => {
      if (!(error instanceof BadRequest)) throw error;
    });
  }
  local.importLokiRequests();
}

/** Opens the bucket's request store, which needs no local directory. */
export async function openBucketRequests(
  settings: AppSettings,
  logger: Logger,
): Promise<BucketDeleteRequests> {
  return createBucketRequests((await resolveDeleteRequestStore(settings)).objects, logger);
}

function createBucketRequests(store: ObjectStore, logger: Logger): BucketDeleteRequests {
  // Failing fast reports an outage to the API client, and the compactor retries in its next run.
  const objects = failFastStore(store);
  return new BucketDeleteRequests({ objects, clock: runtime.clock, logger });
}

/**
 * Opens the local SQLite file. A corrupt file is renamed and replaced, which is safe because the
 * bucket has every request. If a newer release wrote the file, it is left untouched and undefined
 * is returned.
 */
async function openSqliteStore(
  path: string,
  logger: Logger,
): Promise<SqliteDeleteRequests | undefined> {
  const { clock } = runtime;
  // Imported lazily, so that a server without retention does not load SQLite.
  const { SqliteDeleteRequests } = await import("../../../adapters/sqlite/delete-requests.ts");
  try {
    return new SqliteDeleteRequests(path, { clock });
  } catch (error) {
    if (error instanceof UnknownVersion) {
      logger.log(
        "warn",
        "delete requests are stored only in the bucket, the local file is left unchanged",
        {
          file: path,
          err: error.message,
        },
      );
      return undefined;
    }
    if (!(error instanceof Corrupt)) throw error;
    const corruptFilePath = `${path}.damaged-${clock.nowMs()}`;
    logger.log("error", "reloading delete requests from the bucket", {
      err: error.message,
      aside: corruptFilePath,
    });
    // SQLite's two companion files move too, if they exist.
    for (const suffix of ["", "-wal", "-shm"]) {
      await rename(path + suffix, corruptFilePath + suffix).catch(() => undefined);
    }
    return new SqliteDeleteRequests(path, { clock });
  }
}

/**
 * Returns the store named by `compactor.delete_request_store`, or by default the store of the
 * newest schema period.
 */
export async function resolveDeleteRequestStore({
  loaded,
  schema,
  storage,
}: AppSettings): Promise<OpenedStore> {
  const name = loaded.config.text("compactor.delete_request_store");
  if (name !== "") return await openNamedStore(loaded.config, name);
  const newest = schema.at(-1);
  const newestStore = newest && storage.stores.find(({ periods }) => periods?.has(newest));
  return newestStore ?? storage.stores[0]!;
}

/**
 * Lists the delete requests that lokits or Loki has already applied to the bucket, even if deletes
 * have since been disabled.
 */
export async function listAppliedDeletes(
  settings: DeleteStorageSettings,
  logger: Logger,
): Promise<DeleteRequest[]> {
  const { requestStores, fromLoki } = await openRequestStores(settings, logger);
  const fromLokits = await Promise.all(requestStores.map(appliedRequests));
  return [...fromLokits.flat(), ...fromLoki.filter(({ status }) => status === "processed")];
}

/** Lists the pending and processed requests of lokits and Loki. Throws Corrupt if one is damaged. */
export async function listStoredDeletes(
  settings: DeleteStorageSettings,
  logger: Logger,
): Promise<DeleteRequest[]> {
  const { requestStores, fromLoki } = await openRequestStores(settings, logger);
  const fromLokits = await Promise.all(requestStores.map(listAllRequests));
  // Loki's file does not show that an imported request was cancelled or processed since.
  const states = await Promise.all(requestStores.map((store) => store.listStates()));
  const imported = new Set(states.flat().map(({ tenant, id }) => `${tenant}/${id}`));
  const onlyInLoki = fromLoki.filter(
    ({ tenant, id, status }) => status === "processed" || !imported.has(`${tenant}/${id}`),
  );
  return [...fromLokits.flat(), ...onlyInLoki];
}

async function openRequestStores(settings: DeleteStorageSettings, logger: Logger) {
  const { config } = settings.loaded;
  const stores = new Set(settings.storage.stores.map(({ objects }) => objects));
  const name = config.text("compactor.delete_request_store");
  if (name !== "") stores.add((await openNamedStore(config, name)).objects);
  const requestStores = Array.from(
    stores,
    (objects) => new BucketDeleteRequests({ objects, clock: runtime.clock, logger }),
  );
  // The last store is the delete request store, if a separate one is configured.
  const fromLoki = (await readLokiDeleteRequests(settings, [...stores].at(-1)!)) ?? [];
  return { requestStores, fromLoki };
}

/**
 * Imports the pending delete requests and retention marks of Loki's compactor. Returns true if the
 * delete requests changed.
 */
export async function importFromLoki(
  settings: AppSettings,
  requests: DeleteRequests,
  logger: Logger,
): Promise<boolean> {
  const objects = failFastStore((await resolveDeleteRequestStore(settings)).objects);
  try {
    return await importLokiDeletes(settings, objects, requests, logger);
  } finally {
    await importLokiMarkers(settings, logger);
  }
}

/**
 * Imports periodically: in a rolling update, Loki's compactor uploads its requests after ours has
 * started.
 */
async function importPeriodically(
  importOnce: () => Promise<void>,
  logger: Logger,
  signal: AbortSignal,
): Promise<void> {
  const { clock } = runtime;
  const attempt = () =>
    importOnce().catch((err) => {
      if (!signal.aborted)
        logger.log("error", "failed to import pending deletes from Loki", { err });
    });
  const first = attempt();
  void first.then(async () => {
    const backoff = { minMs: IMPORT_WAIT_MS, maxMs: IMPORT_PERIOD_MS };
    for (let attempts = 1; !signal.aborted; attempts++) {
      await clock.sleep(backoffMs(backoff, attempts), signal);
      if (!signal.aborted) await attempt();
    }
  });
  await waitAtMost({ clock, ms: IMPORT_WAIT_MS, signal }, first);
}

function updateGauges(meter: Meter, active: ActiveDeletes): void {
  const pending = active.pending();
  const oldest = pending.reduce((least, { createdMs }) => Math.min(least, createdMs), Infinity);
  const ageMs = Math.max(0, runtime.clock.nowMs() - oldest);
  // A request may be split into parts that share its ID.
  const requestIds = new Set(pending.map(({ tenant, id }) => `${tenant}/${id}`));
  meter.gauge("loki_compactor_pending_delete_requests_count", requestIds.size);
  meter.gauge(
    "loki_compactor_oldest_pending_delete_request_age_seconds",
    requestIds.size === 0 ? 0 : ageMs / 1000,
  );
}
