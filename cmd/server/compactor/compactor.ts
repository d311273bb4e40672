/** The compactor of a configuration: its settings, its sites, and the one that a server starts. */

import { hostname } from "node:os";
import type { Config } from "../../../core/config/config.ts";
import { DEFAULT_INGESTER } from "../../../core/ingest/ingester/settings.ts";
import type { DeleteRequests } from "../../../core/ports/delete-requests.ts";
import type { Journal } from "../../../core/ports/logger.ts";
import type { Meter } from "../../../core/ports/meter.ts";
import {
  type CompactorSettings,
  compactorSettings as settingsOf,
} from "../../../core/server/settings/compactor-settings.ts";
import type { FlushBarrier } from "../../../core/storage/compactor/delete-run.ts";
import type { JoinSettings } from "../../../core/storage/compactor/join.ts";
import type { PackSettings } from "../../../core/storage/compactor/pack.ts";
import type { Site } from "../../../core/storage/compactor/run.ts";
import { Compactor } from "../../../core/storage/compactor/service.ts";
import type { Buckets } from "../../../core/storage/store/objects/buckets.ts";
import { runtime } from "../../platform/runtime.ts";
import type { Rings } from "../cluster/rings.ts";
import type { AppSettings } from "../config.ts";
import { appliedDeletes } from "./deletes.ts";
import { packingElsewhere } from "./packing.ts";

export const DEFAULT_JOINING: JoinSettings = {
  afterMs: 0,
  blockSize: DEFAULT_INGESTER.chunkBlockSize,
  targetSize: DEFAULT_INGESTER.chunkTargetSize,
};

/** With cold chunks packed on other threads. */
export function compactorSettings(config: Config): CompactorSettings & {
  readonly joining: JoinSettings;
  readonly packing: PackSettings;
} {
  const packing = packingAfter(config.ms("compactor.pack_after"));
  const joining = {
    afterMs: config.ms("compactor.join_after"),
    blockSize: config.number("ingester.chunk_block_size"),
    targetSize: config.number("ingester.chunk_target_size") || DEFAULT_JOINING.targetSize,
  };
  return { ...settingsOf(config), joining, packing };
}

export function packingAfter(afterMs: number): PackSettings {
  return { afterMs, codecs: packingElsewhere(runtime.codecs) };
}

export function sitesOf({ all }: Buckets): Site[] {
  return all.map((bucket) => {
    const {
      indexObjects: store,
      indexPrefix: prefix,
      objects,
      chunks,
      segments,
      segmentWriter,
    } = bucket;
    const ownsTable = (name: string) => bucket.ownsTable(name);
    return { store, prefix, objects, chunks, segments, segmentWriter, ownsTable };
  });
}

/** Tells one process from another in the lease. */
export function leaseHolder(instance = hostname()): string {
  return `${instance}-${process.pid}-${runtime.clock.nowMs()}`;
}

export interface CompactorParts {
  readonly rings: Rings;
  readonly buckets: Buckets;
  /** Undefined when deletes are off. */
  readonly requests: DeleteRequests | undefined;
  readonly barrier: FlushBarrier;
  readonly journal: Journal;
  readonly meter: Meter;
}

/** Started, and to be stopped before the ingester is. */
export function startCompactor(settings: AppSettings, parts: CompactorParts): Compactor {
  const { config } = settings.loaded;
  const { buckets, requests, barrier, journal, meter } = parts;
  const { deletes, ...rest } = compactorSettings(config);
  const compactor = new Compactor({
    ...runtime,
    ...rest,
    journal,
    meter,
    sites: sitesOf(buckets),
    schema: settings.schema,
    tenantLimits: settings.limits,
    ...(requests && { deletes: { requests, settings: deletes, barrier } }),
    appliedDeletes: () => appliedDeletes(settings, journal),
    holder: leaseHolder(settings.instanceId),
    isChosen: () => leads(parts.rings),
    compactionIntervalMs: config.ms("compactor.compaction_interval"),
    retentionIntervalMs: config.ms("compactor.apply_retention_interval"),
  });
  compactor.start();
  return compactor;
}

/** Of the compactors of a cluster that live the one works that has the first token. */
function leads(rings: Rings): boolean {
  const living = rings.ring("compactor").healthy("write");
  const firsts = living.map(({ tokens }) => tokens[0] ?? Number.POSITIVE_INFINITY);
  const leader = living[firsts.indexOf(Math.min(...firsts))];
  return leader === undefined || leader.id === rings.place("compactor").id;
}
