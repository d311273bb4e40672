/**
 * Takes pushes into memory and the WAL, and holds their lines until they are stored. A push is put into memory, then
 * into the WAL, and then answered. What is in memory is found by queries at once and leaves for the store chunk by
 * chunk.
 *
 * After a crash: what was answered is in the WAL, since the WAL only lets go of a segment when a
 * checkpoint holds what of it is still in memory, and a chunk only leaves memory when its object and
 * the index file that names it are in the store.
 */

import { lineBytes } from "../model/block.ts";
import { type BadRequest, Unavailable } from "../model/errors.ts";
import type { LimitsOf } from "../model/limits.ts";
import type { PushStream } from "../model/push.ts";
import type { Schema } from "../model/schema.ts";
import type { Tenant } from "../model/tenant.ts";
import { NS_PER_MS } from "../model/time.ts";
import type { Clock } from "../ports/clock.ts";
import type { Codecs } from "../ports/codecs.ts";
import type { Journal } from "../ports/journal.ts";
import type { Meter } from "../ports/meter.ts";
import type { Pusher } from "../ports/pusher.ts";
import type { EntriesToLog } from "../wal/record.ts";
import type { WalWriter } from "../wal/writer.ts";
import { type Appended, appendRows } from "./append.ts";
import { type ChunkMaker, chunkMakerOf } from "./chunk-maker.ts";
import { FullChunks } from "./full-chunks.ts";
import { Instance } from "./instance.ts";
import { type ObserveRows, observeAll } from "./observe.ts";
import { PushLog } from "./push-log.ts";
import { joinRefusals, streamLimitExceeded, streamRefused } from "./refusals.ts";
import type { IngesterSettings } from "./settings.ts";
import type { Stream } from "./stream.ts";
import { type Sharing, streamLimitOf } from "./stream-limit.ts";
import { StreamRates } from "./stream-rates.ts";
import { Tailers } from "./tailers.ts";

export interface IngesterParts {
  readonly settings: IngesterSettings;
  readonly schema: Schema;
  readonly limits: LimitsOf;
  readonly codecs: Codecs;
  readonly clock: Clock;
  readonly journal: Journal;
  readonly meter: Meter;
  readonly observe?: ObserveRows | undefined;
  /** Told the bytes of stored chunks that memory has let go of at once. */
  readonly released?: (bytes: number) => void;
  /** How many share the streams of a tenant; without it this ingester is alone. */
  readonly ring?: () => Sharing;
}

export class Ingester implements Pusher {
  readonly returnsRows = true;
  readonly parts: IngesterParts;
  readonly tailers = new Tailers();
  /** Of tenants whose streams are divided. */
  readonly rates: StreamRates;
  readonly chunkMaker: ChunkMaker;
  readonly #instances = new Map<Tenant, Instance>();
  readonly #log = new PushLog();
  #wal: WalWriter | undefined;
  /** Why pushes are refused; undefined while they are taken. */
  #refusing: string | undefined;
  /** Since the last sweep. */
  readonly #full: FullChunks;
  #store: (() => void) | undefined;

  constructor(parts: IngesterParts) {
    this.parts = parts;
    this.#full = new FullChunks(parts.settings.fullChunksBytes, parts.clock);
    this.chunkMaker = chunkMakerOf(parts);
    this.rates = new StreamRates(parts.clock);
  }

  /** From now on pushes are written ahead. Before, while a WAL is replayed, they are not. */
  useWal(wal: WalWriter): void {
    this.#wal = wal;
  }

  /** `store` is called when full chunks take much memory, and may leave there what it has no room for. */
  whenFull(store: () => void): void {
    this.#store = store;
  }

  /** Says that all chunks which are full now are on their way to the store. */
  sweeping(): void {
    this.#full.clear();
  }

  instances(): Iterable<Instance> {
    return this.#instances.values();
  }

  find(tenant: Tenant): Instance | undefined {
    return this.#instances.get(tenant);
  }

  instance(tenant: Tenant): Instance {
    let instance = this.#instances.get(tenant);
    if (instance === undefined) this.#instances.set(tenant, (instance = new Instance(tenant)));
    return instance;
  }

  /** Refuses pushes from now on: before the WAL is open, and first of all when shutting down. */
  refuse(reason: string): void {
    this.#refusing = reason;
  }

  accept(): void {
    this.#refusing = undefined;
  }

  async push(tenant: Tenant, streams: readonly PushStream[]): Promise<void> {
    if (this.#refusing !== undefined) throw new Unavailable(this.#refusing);
    // What is refused anyway would gather in memory: agents send it again and again.
    if (this.#wal?.failing) await this.#wal.tryAgain();
    const instance = this.instance(tenant);
    const { shardStreams } = this.parts.limits.of(tenant);
    const introduced: Stream[] = [];
    const logged: Stream[] = [];
    const groups: EntriesToLog[] = [];
    const errors: BadRequest[] = [];
    for (const pushed of streams) {
      const stream = instance.find(pushed.labelText) ?? this.#create(instance, pushed, errors);
      if (stream === undefined) continue;
      if (stream.unintroduced) introduced.push(stream);
      const appended = this.append(tenant, stream, pushed);
      if (appended.count > 0) {
        const { rows } = pushed;
        if (this.#wal !== undefined) stream.unlogged = stream.entryCount;
        logged.push(stream);
        if (shardStreams.enabled) this.rates.add(tenant, stream, lineBytes(rows));
        groups.push({
          ref: stream.fingerprint,
          counter: stream.entryCount,
          rows,
          ...(appended.rows === undefined ? {} : { selection: appended.rows }),
        });
      }
      this.#full.add(appended.filled);
      if (appended.lastRefusal !== undefined) errors.push(this.#refusal(tenant, pushed, appended));
    }
    if (this.#full.areDue()) {
      this.#full.clear();
      this.#store?.();
    }
    await this.#log.write(this.#wal, { tenant, introduced, groups });
    for (const stream of introduced) stream.unintroduced = false;
    for (const [at, { counter, rows, selection }] of groups.entries()) {
      const stream = logged[at]!;
      if (stream.unlogged === counter) stream.unlogged = undefined;
      // Only now: what a tail shows is there after a crash.
      this.tailers.offer(tenant, stream, rows, selection);
    }
    const { observe, clock } = this.parts;
    if (observe !== undefined) await observeAll(observe, { tenant, logged, groups }, clock);
    if (errors.length > 0) throw joinRefusals(errors);
  }

  /**
   * Says whether the log may go, since the store's index names every line in memory. If so the streams that
   * stay are introduced to the log anew.
   */
  forgetLogged(): boolean {
    const streams = [...this.#instances.values()].flatMap((instance) => [...instance.streams()]);
    const isStored = streams.every(({ chunks }) =>
      chunks.every(({ indexed, builder }) => indexed || builder.rows === 0),
    );
    if (isStored) for (const stream of streams) stream.unintroduced = true;
    return isStored;
  }

  /** Puts rows into a stream's chunks, under the tenant's limits. */
  append(tenant: Tenant, stream: Stream, pushed: PushStream): Appended {
    const { settings, clock, meter } = this.parts;
    const limits = this.parts.limits.of(tenant);
    const { perStreamRateLimit: rate, perStreamRateLimitBurst: burst } = limits;
    const appended = appendRows(stream, pushed.rows, {
      nowMs: clock.nowMs(),
      window: (BigInt(settings.maxChunkAgeMs) * NS_PER_MS) / 2n,
      ordered: !limits.unorderedWrites,
      wholePush: limits.shardStreams.enabled,
      rate: rate > 0 ? { rate, burst: Math.max(burst, 1) } : undefined,
      refusalsListed: settings.maxReturnedStreamErrors,
      newChunk: this.chunkMaker(pushed.rows.times),
    });
    for (const [reason, { lines, bytes }] of appended.discarded) {
      meter.count("loki_discarded_samples_total", lines, { reason, tenant });
      meter.count("loki_discarded_bytes_total", bytes, { reason, tenant });
    }
    return appended;
  }

  #create(
    instance: Instance,
    { labels, labelText, rows }: PushStream,
    errors: BadRequest[],
  ): Stream | undefined {
    const { tenant } = instance;
    const { limit, streams } = streamLimitOf(this.parts.limits.of(tenant), this.parts.ring?.());
    if (instance.streamCount >= streams) {
      const { meter } = this.parts;
      const reason = { reason: "stream_limit", tenant };
      meter.count("loki_discarded_samples_total", rows.rows, reason);
      meter.count("loki_discarded_bytes_total", lineBytes(rows), reason);
      errors.push(streamLimitExceeded(tenant, limit, rows.rows));
      return undefined;
    }
    const stream = instance.create(labels, labelText);
    stream.unintroduced = this.#wal !== undefined;
    this.parts.meter.count("loki_ingester_streams_created_total", 1, { tenant });
    return stream;
  }

  #refusal(tenant: Tenant, { labelText, rows }: PushStream, appended: Appended): BadRequest {
    const { listed, lastRefusal, refused } = appended;
    return streamRefused({
      tenant,
      labelText,
      listed,
      last: lastRefusal!,
      refused,
      total: rows.rows,
    });
  }
}
