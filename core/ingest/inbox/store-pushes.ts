/**
 * Converts the pending pushes in the bucket (see inbox.ts) into chunks, oldest first, in small
 * batches. A push is deleted once its lines are indexed. If the process crashes before that, the
 * next run stores the push again, and queries deduplicate its lines.
 */

import { bytesEqual } from "../../lib/bytes/equal.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { BadRequest, Corrupt } from "../../model/errors.ts";
import type { LimitsProvider } from "../../model/limits.ts";
import type { PushStream } from "../../model/push.ts";
import type { Schema } from "../../model/schema.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Codecs, EncodingName } from "../../ports/codecs.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import type { ChunkSink } from "../../storage/store/sink.ts";
import { Ingester } from "../ingester/ingester.ts";
import { DEFAULT_INGESTER } from "../ingester/settings.ts";
import {
  DAMAGED_PUSHES_PREFIX,
  decodePushObject,
  encodePushObject,
  isLaterPushVersion,
  PUSHES_PREFIX,
  parsePushTenant,
} from "./push-object.ts";

export interface PushIngesterDeps {
  readonly schema: Schema;
  readonly codecs: Codecs;
  readonly encoding: EncodingName;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly meter: Meter;
}

export interface StorePushesOptions extends PushIngesterDeps {
  readonly objects: ObjectStore;
  readonly sink: ChunkSink;
  /** No new batch starts after this many pushes or bytes. The rest wait for the next run. */
  readonly budget?: {
    readonly pushes: number;
    readonly bytes: number;
    /**
     * A hard limit on the streams written. A stream counts once per batch, since each batch writes
     * a chunk for it.
     */
    readonly streams: number;
  };
}

export interface StoredPushes {
  readonly pushes: number;
  readonly lines: number;
  /**
   * The number of pushes that could not be stored. They stay in the inbox or, if permanently
   * damaged, are moved to `DAMAGED_PUSHES_PREFIX`.
   */
  readonly damaged: number;
}

/** Compressed bytes per batch. The decoded lines take several times as much. */
const BATCH_BYTES = 2 << 20;
/**
 * The maximum number of pushes in a batch. Each costs a GET and a DELETE, and serverless platforms
 * limit the requests per run. A batch over that limit would never finish.
 */
const BATCH_PUSHES = 400;

/** Tenant limits were already checked when the pushes arrived. */
const NO_LIMITS = {
  ...DEFAULT_LIMITS,
  maxStreamsPerUser: 0,
  maxGlobalStreamsPerUser: 0,
  perStreamRateLimit: 0,
};
const LIMITS: LimitsProvider = { forTenant: () => NO_LIMITS };

export async function storePushes(options: StorePushesOptions): Promise<StoredPushes> {
  const { objects, budget = { pushes: Infinity, bytes: Infinity, streams: Infinity } } = options;
  const totals = { pushes: 0, lines: 0, damaged: 0 };
  let batch: string[] = [];
  let bytes = 0;
  let storedBytes = 0;
  let streamsLeft = budget.streams;
  const flushBatch = async () => {
    const stored = await storeBatch(batch, streamsLeft, options);
    streamsLeft -= stored.streams;
    totals.pushes += stored.pushes;
    totals.lines += stored.lines;
    totals.damaged += stored.damaged;
    // A batch of only damaged pushes does not use up the byte budget.
    if (stored.pushes > 0) storedBytes += bytes;
    batch = [];
    bytes = 0;
  };
  for await (const { key, size } of objects.list(PUSHES_PREFIX)) {
    if (totals.pushes >= budget.pushes || storedBytes >= budget.bytes || streamsLeft <= 0) break;
    if (parsePushTenant(key) === undefined) continue;
    batch.push(key);
    bytes += size;
    if (bytes >= BATCH_BYTES || batch.length >= BATCH_PUSHES) await flushBatch();
  }
  if (batch.length > 0) await flushBatch();
  return totals;
}

export function createPushIngester(deps: PushIngesterDeps): Ingester {
  const { schema, codecs, encoding, clock, logger, meter } = deps;
  // Pushes may be listed out of timestamp order, so no line may count as too old.
  const maxChunkAgeMs = Number.MAX_SAFE_INTEGER;
  const settings = { ...DEFAULT_INGESTER, chunkEncoding: encoding, maxChunkAgeMs };
  return new Ingester({ schema, codecs, clock, logger, meter, settings, limits: LIMITS });
}

async function storeBatch(
  keys: readonly string[],
  maxStreams: number,
  options: StorePushesOptions,
): Promise<StoredPushes & { readonly streams: number }> {
  const { objects, sink, logger } = options;
  const ingester = createPushIngester(options);
  const ingestedKeys: string[] = [];
  let lines = 0;
  let damaged = 0;
  const streamIds = new Set<string>();
  let remainder: { key: string; streams: PushStream[] } | undefined;
  for (const key of keys) {
    const bytes = await objects.get(key);
    // Another run has stored it meanwhile.
    if (bytes === undefined) continue;
    try {
      const tenant = parsePushTenant(key)!;
      const streams: PushStream[] = [];
      const deferred: PushStream[] = [];
      for (const stream of decodePushObject(bytes)) {
        const id = `${tenant}/${stream.labelText}`;
        if (streamIds.size < maxStreams) streamIds.add(id);
        if (streamIds.has(id)) streams.push(stream);
        else deferred.push(stream);
      }
      await ingester.push(tenant, streams);
      lines += streams.reduce((sum, { rows }) => sum + rows.rows, 0);
      if (deferred.length > 0) {
        remainder = { key, streams: deferred };
        break;
      }
      ingestedKeys.push(key);
    } catch (error) {
      if (!(error instanceof Corrupt || error instanceof BadRequest)) throw error;
      damaged++;
      const movedTo = error instanceof Corrupt ? await quarantine(objects, key, bytes) : undefined;
      const action =
        movedTo === undefined ? "leaving it in the bucket" : "moved it out of the inbox";
      logger.log("error", `cannot read a pending push, ${action}`, {
        key: movedTo ?? key,
        err: error.message,
      });
    }
  }
  await ingester.createFlusher(sink).sweep({ force: true });
  for (const key of ingestedKeys) await objects.delete(key);
  // A push may have more streams than the budget allows. The rest are written back under the same
  // key, so that delete requests still wait for them.
  if (remainder) await objects.put(remainder.key, encodePushObject(remainder.streams));
  return { pushes: ingestedKeys.length, lines, damaged, streams: streamIds.size };
}

/**
 * Moves a permanently damaged push out of the inbox, where it would hold back its tenant's delete
 * requests. Returns the new key, or undefined if a later run may be able to read the push.
 */
async function quarantine(
  objects: ObjectStore,
  key: string,
  bytes: Uint8Array,
): Promise<string | undefined> {
  if (isLaterPushVersion(bytes)) return undefined;
  // A response that was damaged in transit must not replace the intact object.
  const reread = await objects.get(key);
  if (reread === undefined || !bytesEqual(reread, bytes)) return undefined;
  const target = DAMAGED_PUSHES_PREFIX + key.slice(PUSHES_PREFIX.length);
  await objects.put(target, reread);
  await objects.delete(key);
  return target;
}
