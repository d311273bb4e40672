/** The ingester as a part of the process: started, stopped with or without a flush, and stopped by hand. */

import { hostname } from "node:os";
import { DiskLogDisk } from "../../../adapters/disk/log-disk.ts";
import type { PatternStore } from "../../../core/analysis/patterns/pattern-store.ts";
import type { Lifecycler } from "../../../core/cluster/ring/lifecycler.ts";
import { checkRingReady, type RingCheck } from "../../../core/cluster/ring/readiness.ts";
import type { Config } from "../../../core/config/config.ts";
import { Ingester } from "../../../core/ingest/ingester/ingester.ts";
import { IngesterLife, type IngesterPhase } from "../../../core/ingest/ingester/lifecycle.ts";
import { reasonAgainst } from "../../../core/ingest/ingester/readiness.ts";
import { ReplayedSource } from "../../../core/ingest/ingester/replayed-source.ts";
import { IngesterSource } from "../../../core/ingest/ingester/source.ts";
import type { LogSource } from "../../../core/ports/log-source.ts";
import type { Journal } from "../../../core/ports/logger.ts";
import type { Meter } from "../../../core/ports/meter.ts";
import type {
  IngesterAdmin,
  ServiceState,
  ShutdownMarker,
} from "../../../core/server/http/services.ts";
import type { Module } from "../../../core/server/lifecycle/module.ts";
import { UploadedChunks } from "../../../core/storage/store/index/uploaded-chunks.ts";
import type { Buckets } from "../../../core/storage/store/objects/buckets.ts";
import { runtime } from "../../platform/runtime.ts";
import { type Rings, sharesRings } from "../cluster/rings.ts";
import { startWithMissedDeletes } from "../compactor/missed-deletes.ts";
import { packingBeside } from "../compactor/packing.ts";
import type { AppSettings } from "../config.ts";
import { ActiveIndex } from "../storage/active-index.ts";
import { isPrepared, openShutdownMarker, stopIngester } from "./shutdown-marker.ts";

/** Clients and proxies wait so long for an answer. */
const FLUSH_WAIT_MS = 10_000;

/** So long others wait for an ingester whose store does not say what it uploaded last. */
const RECALL_MS = 5000;

const MIN_READY = "ingester.lifecycler.min_ready_duration";
const RING = "ingester.lifecycler.ring";

/** What a request has stopped is no longer as the process left it. */
const STATES: Readonly<Partial<Record<IngesterPhase["name"], ServiceState["state"]>>> = {
  stopping: "Stopping",
  stopped: "Terminated",
};

export interface IngesterParts {
  readonly ingester: Ingester;
  readonly life: IngesterLife;
  /** What is in memory, once the WAL is replayed. */
  readonly source: LogSource;
  readonly uploaded: UploadedChunks;
  readonly patterns: PatternStore | undefined;
  readonly buckets: Buckets;
  readonly marker: ShutdownMarker | undefined;
  readonly journal: Journal;
  /** In the ring, once that is open. */
  readonly place: () => Lifecycler;
}

export interface IngesterTold {
  readonly place: () => Lifecycler;
  readonly journal: Journal;
  readonly meter: Meter;
  readonly patterns: PatternStore | undefined;
  readonly buckets: Buckets;
  /** How many ingesters there are now, where others may be. */
  readonly ingesters: () => number;
  /** While there are any, distributors send them the lines. */
  readonly hasPatternIngesters: () => boolean;
}

export function openIngester(settings: AppSettings, told: IngesterTold): IngesterParts {
  const { schema, limits, loaded, ingester: own } = settings;
  const { clock } = runtime;
  const codecs = packingBeside(runtime.codecs);
  const { journal, meter, patterns, buckets, place } = told;
  const ingesters = remembered(told.ingesters);
  const replicationFactor = loaded.config.number(`${RING}.replication_factor`);
  const ingester = new Ingester({
    observe:
      patterns &&
      ((...rows) => {
        if (!told.hasPatternIngesters()) patterns.observe(...rows);
      }),
    settings: own,
    schema,
    limits,
    codecs,
    clock,
    journal,
    meter,
    ring: () => {
      const count = ingesters();
      return { ingesters: count, replicationFactor: Math.min(count, replicationFactor) };
    },
  });
  const disk = own.wal.enabled ? new DiskLogDisk(settings.walDir) : undefined;
  const uploaded = new UploadedChunks(buckets, { clock, schema });
  const life = new IngesterLife(ingester, uploaded, disk);
  const folder = loaded.config.text("ingester.shutdown_marker_path");
  const marker = openShutdownMarker(folder, meter);
  const source = new ReplayedSource(new IngesterSource(ingester), life.replayed);
  return { ingester, life, source, uploaded, patterns, buckets, marker, journal, place };
}

/** Nobody sends it anything from the first moment on, and it is asked until it has nothing that others lack. */
async function endIngester(
  parts: IngesterParts,
  { flush, keepsTokens }: { readonly flush: boolean; readonly keepsTokens: boolean },
): Promise<void> {
  const place = parts.place();
  // Lines are stored also while the server of the ring is away.
  const untold = (err: unknown) => parts.journal.log("warn", "the ring was not told", { err });
  await place.changeState("LEAVING").catch(untold);
  await stopIngester(parts.life, { ...parts, flush });
  await place.leave({ keepsTokens }).catch(untold);
}

/** Others hear of it when it has read its log, and until it has nothing more to give. */
export function ingesterPart(
  settings: AppSettings,
  parts: IngesterParts,
  { rings, needs }: { readonly rings: () => Rings; readonly needs: readonly string[] },
): Module {
  const { life } = parts;
  const { config, isSet } = settings.loaded;
  // Loki waits so that others hear of a new ingester first. Alone there are none, so only who asks gets it.
  const waits = isSet(MIN_READY) || sharesRings(config);
  const waitMs = waits ? config.ms(MIN_READY) : 0;
  return {
    name: "ingester",
    needs: ["wal", "store", ...needs],
    start: async (signal) => {
      if (sharesRings(config)) await new ActiveIndex(config, parts.journal).recall(parts.uploaded);
      const recalled = sharesRings(config) ? recall(settings, parts) : undefined;
      await startWithMissedDeletes(settings, parts, signal);
      await Promise.race([recalled, runtime.clock.sleep(RECALL_MS)]);
      const { history } = rings();
      if (history?.hadPeers === false) {
        // Lines accepted alone have one copy, which a quorum read can miss until they are stored.
        history.firstPeer
          .then(() => life.flush(FLUSH_WAIT_MS))
          .catch((err) =>
            parts.journal.log("warn", "unreplicated lines were not flushed", { err }),
          );
      }
      await parts.place().join();
    },
    stop: async () => {
      const flush = await flushesAtStop(settings, parts);
      await endIngester(parts, { flush, keepsTokens: true });
    },
    unready: reasonAgainst({
      phase: () => life.phase,
      clock: runtime.clock,
      waitMs,
      inRing: () => checkRingReady(rings().members("ingester"), ringCheck(config, rings())),
    }),
    state: () => STATES[life.phase.name],
  };
}

/** The name of this process in index files, but for its time. */
export function instanceOf({ instanceId }: AppSettings): string {
  return instanceId ?? hostname();
}

/** Without these names lines would be away for some minutes, for those who have listed the index before. */
async function recall(settings: AppSettings, parts: IngesterParts): Promise<void> {
  const { uploaded, buckets, journal } = parts;
  const instance = instanceOf(settings);
  try {
    await uploaded.recall(buckets, instance);
  } catch (err) {
    journal.log("warn", "the last index files were not read", { err });
  }
}

function ringCheck(config: Config, rings: Rings): RingCheck {
  const { heartbeatTimeoutMs } = rings.config("ingester").lookup;
  return {
    id: rings.place("ingester").id,
    heartbeatTimeoutMs,
    clock: runtime.clock,
    ofAll: config.bool("ingester.lifecycler.readiness_check_ring_health"),
  };
}

/** Whether a stop right now leaves in the log of writes all that the store has not. */
export async function isKept(settings: AppSettings, parts: IngesterParts): Promise<boolean> {
  if (!settings.ingester.wal.enabled) return false;
  // Also when a request stops the ingester right now: it wants its lines in the store.
  return parts.life.phase.name === "running" && !(await flushesAtStop(settings, parts));
}

async function flushesAtStop(
  { ingester }: AppSettings,
  { marker, journal }: IngesterParts,
): Promise<boolean> {
  return ingester.wal.flushOnShutdown || (await isPrepared(marker, journal));
}

/** What operators ask of it; `askToStop` ends the process. */
export function ingesterAdmin(parts: IngesterParts, askToStop: () => void): IngesterAdmin {
  const { life, marker } = parts;
  return {
    ...(marker === undefined ? {} : { shutdownMarker: marker }),
    flush: () => life.flush(FLUSH_WAIT_MS),
    shutdown: async ({ flush, deleteRingTokens, terminate }) => {
      if (life.phase.name === "stopping" || life.phase.name === "stopped") return false;
      await endIngester(parts, { flush, keepsTokens: !deleteRingTokens });
      if (terminate) askToStop();
      return true;
    },
  };
}

/** A count that is asked for with each new stream, and changes seldom: it is good for a second. */
function remembered(count: () => number): () => number {
  let known = 0;
  let untilMs = Number.NEGATIVE_INFINITY;
  return () => {
    const nowMs = runtime.clock.ticksMs();
    if (nowMs >= untilMs) {
      known = count();
      untilMs = nowMs + 1000;
    }
    return known;
  };
}
