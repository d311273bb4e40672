/**
 * Takes pushes into memory and the WAL, and holds their lines until they are stored. A push is put into memory, then
 * into the WAL, and then answered. What is in memory is found by queries at once and leaves for the store chunk by
 * chunk.
 *
 * After a crash: what was answered is in the WAL, since the WAL only lets go of a segment when a
 * checkpoint holds what of it is still in memory, and a chunk only leaves memory when its object and
 * the index file that names it are in the store.
 */

import { Pacer } from "../../lib/concurrency/pacer.ts";
import { Unavailable } from "../../model/errors.ts";
import type { LimitsProvider } from "../../model/limits.ts";
import type { PushStream } from "../../model/push.ts";
import type { Schema } from "../../model/schema.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type { Journal } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import type { Pusher } from "../../ports/pusher.ts";
import type { WalWriter } from "../../storage/wal/writer.ts";
import { type ChunkMaker, chunkMakerOf } from "./chunk-maker.ts";
import { FullChunks } from "./full-chunks.ts";
import { Instance } from "./instance.ts";
import { type ObserveRows, observeAll } from "./observe.ts";
import { portionsOf } from "./portions.ts";
import { PushLog } from "./push-log.ts";
import type { IngesterSettings } from "./settings.ts";
import type { Sharing } from "./stream-limit.ts";
import { StreamRates } from "./stream-rates.ts";
import { Tailers } from "./tailers.ts";
import { type TakenPortion, TakenPush } from "./taken-push.ts";

export interface IngesterParts {
  readonly settings: IngesterSettings;
  readonly schema: Schema;
  readonly limits: LimitsProvider;
  readonly codecs: Codecs;
  readonly clock: Clock;
  readonly journal: Journal;
  readonly meter: Meter;
  readonly observe?: ObserveRows | undefined;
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
    const { observe, clock } = this.parts;
    const push = new TakenPush(this, this.instance(tenant), { isLogged: this.#wal !== undefined });
    const taken: TakenPortion[] = [];
    const writes: Promise<void>[] = [];
    let failure: { error: unknown } | undefined;
    for (const pieces of portionsOf(streams)) {
      if (taken.length > 0) {
        await new Pacer(clock, undefined, "ingest").yield();
        // A flush at the end has seen all that is in memory.
        if (this.#refusing !== undefined) failure ??= { error: new Unavailable(this.#refusing) };
        if (failure !== undefined) break;
      }
      const portion = push.take(pieces);
      taken.push(portion);
      // The next portion does not wait for it: they share syncs.
      writes.push(this.#logged(tenant, portion).catch((error) => void (failure ??= { error })));
    }
    await Promise.all(writes);
    if (failure !== undefined) throw failure.error;
    if (observe !== undefined)
      for (const portion of taken) await observeAll(observe, { tenant, ...portion }, clock);
    const refusal = push.refusal();
    if (refusal !== undefined) throw refusal;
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

  /** The WAL has the portion in its order before this returns, and on disk when it resolves. */
  async #logged(tenant: Tenant, portion: TakenPortion): Promise<void> {
    const { introduced, logged, groups, filled } = portion;
    this.#full.add(filled);
    if (this.#full.areDue()) {
      this.#full.clear();
      this.#store?.();
    }
    await this.#log.write(this.#wal, tenant, portion);
    for (const stream of introduced) stream.unintroduced = false;
    for (const [at, { counter, rows, selection }] of groups.entries()) {
      const stream = logged[at]!;
      if (stream.unlogged === counter) stream.unlogged = undefined;
      // Only now: what a tail shows is there after a crash.
      this.tailers.offer(tenant, stream, rows, selection);
    }
  }
}
