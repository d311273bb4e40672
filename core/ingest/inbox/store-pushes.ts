/**
 * Makes chunks of the pushes that wait in a bucket, oldest first, in portions that fit into little memory. An object goes
 * when an index names its lines; after a crash before that it is stored once more, and queries show its lines once.
 */

import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { BadRequest, Corrupt } from "../../model/errors.ts";
import type { LimitsProvider } from "../../model/limits.ts";
import type { PushStream } from "../../model/push.ts";
import type { Schema } from "../../model/schema.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Codecs, EncodingName } from "../../ports/codecs.ts";
import type { Journal } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import type { ChunkSink } from "../../storage/store/sink.ts";
import { Flusher } from "../ingester/flush.ts";
import { Ingester } from "../ingester/ingester.ts";
import { DEFAULT_INGESTER } from "../ingester/settings.ts";
import { decodePushObject, encodePushObject, PUSHES, tenantOfPush } from "./push-object.ts";

export interface StorePushesOptions {
  readonly objects: ObjectStore;
  readonly sink: ChunkSink;
  readonly schema: Schema;
  readonly codecs: Codecs;
  readonly encoding: EncodingName;
  readonly clock: Clock;
  readonly journal: Journal;
  readonly meter: Meter;
  /** No further portion is begun after so many pushes, or bytes of them: the rest waits for the next run. */
  readonly budget?: {
    readonly pushes: number;
    readonly bytes: number;
    /** Never exceeded. A stream counts once in each portion, where it costs a chunk. */
    readonly streams: number;
  };
}

export interface StoredPushes {
  readonly pushes: number;
  readonly lines: number;
  /** Left where they are, since they cannot be read. */
  readonly damaged: number;
}

/** Bytes of objects of a portion: lines take several times as much. */
const PORTION_BYTES = 2 << 20;
/** Each costs two requests, of which a platform allows a run only so many: a portion that is cut off would never end. */
const PORTION_PUSHES = 400;

/** Pushes were held against the tenant's limits when they came. */
const NO_LIMITS = {
  ...DEFAULT_LIMITS,
  maxStreamsPerUser: 0,
  maxGlobalStreamsPerUser: 0,
  perStreamRateLimit: 0,
};
const LIMITS: LimitsProvider = { of: () => NO_LIMITS };

export async function storePushes(options: StorePushesOptions): Promise<StoredPushes> {
  const { objects, budget = { pushes: Infinity, bytes: Infinity, streams: Infinity } } = options;
  const sum = { pushes: 0, lines: 0, damaged: 0 };
  let portion: string[] = [];
  let bytes = 0;
  let storedBytes = 0;
  let streamsLeft = budget.streams;
  const store = async () => {
    const stored = await storePortion(portion, streamsLeft, options);
    streamsLeft -= stored.streams;
    for (const name of Object.keys(sum) as (keyof StoredPushes)[]) sum[name] += stored[name];
    if (stored.pushes > 0) storedBytes += bytes;
    [portion, bytes] = [[], 0];
  };
  for await (const { key, size } of objects.list(PUSHES)) {
    if (sum.pushes >= budget.pushes || storedBytes >= budget.bytes || streamsLeft <= 0) break;
    if (tenantOfPush(key) === undefined) continue;
    portion.push(key);
    bytes += size;
    if (bytes >= PORTION_BYTES || portion.length >= PORTION_PUSHES) await store();
  }
  if (portion.length > 0) await store();
  return sum;
}

async function storePortion(
  keys: readonly string[],
  streamsMax: number,
  options: StorePushesOptions,
): Promise<StoredPushes & { readonly streams: number }> {
  const { objects, sink, journal, encoding, ...parts } = options;
  // Pushes may wait in another order than that of their lines: none is too old.
  const maxChunkAgeMs = Number.MAX_SAFE_INTEGER;
  const settings = { ...DEFAULT_INGESTER, chunkEncoding: encoding, maxChunkAgeMs };
  const ingester = new Ingester({ ...parts, settings, journal, limits: LIMITS });
  const taken: string[] = [];
  let lines = 0;
  let damaged = 0;
  const seen = new Set<string>();
  let remainder: { key: string; streams: PushStream[] } | undefined;
  for (const key of keys) {
    const bytes = await objects.get(key);
    // Another took it up meanwhile.
    if (bytes === undefined) continue;
    try {
      const tenant = tenantOfPush(key)!;
      const streams: PushStream[] = [];
      const deferred: PushStream[] = [];
      for (const stream of decodePushObject(bytes)) {
        const id = `${tenant}/${stream.labelText}`;
        if (seen.size < streamsMax) seen.add(id);
        (seen.has(id) ? streams : deferred).push(stream);
      }
      await ingester.push(tenant, streams);
      lines += streams.reduce((sum, { rows }) => sum + rows.rows, 0);
      if (deferred.length > 0) {
        remainder = { key, streams: deferred };
        break;
      }
      taken.push(key);
    } catch (error) {
      if (!(error instanceof Corrupt || error instanceof BadRequest)) throw error;
      damaged++;
      journal.log("error", "a push that waits cannot be read, it is left alone", {
        key,
        err: error.message,
      });
    }
  }
  await new Flusher(ingester, sink).sweep({ force: true });
  for (const key of taken) await objects.delete(key);
  // One push may have more streams than any run can store. It keeps its key, so delete requests still wait for it.
  if (remainder) await objects.put(remainder.key, encodePushObject(remainder.streams));
  return { pushes: taken.length, lines, damaged, streams: seen.size };
}
