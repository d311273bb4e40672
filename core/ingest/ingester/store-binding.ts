/**
 * Ties an ingester to the stores that its WAL directory has recorded. While one is absent or replaced,
 * as when a volume is not mounted, uploads to it fail, so that the lines stay in the WAL.
 *
 * A store may also be swapped while the server runs. It is therefore checked after chunks are put, and
 * before and after their index is uploaded, which is what lets them leave the WAL.
 */

import { Semaphore } from "../../lib/concurrency/semaphore.ts";
import { waitAtMost } from "../../lib/concurrency/timeout.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Unavailable } from "../../model/errors.ts";
import type { Schema } from "../../model/schema.ts";
import type { Clock, Random } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import type { CallOptions } from "../../ports/object-store.ts";
import { isObjectRefused } from "../../storage/objstore/failure.ts";
import type { Bucket } from "../../storage/store/bucket.ts";
import { StoreIdentity } from "../../storage/store/identity.ts";
import type { Buckets } from "../../storage/store/objects/buckets.ts";
import type { ChunkLocation, ChunkSink, StoredChunk } from "../../storage/store/sink.ts";
import { tablesFor } from "../../storage/tsdb/table.ts";
import type { IdentityFile, RecordedStore } from "../../storage/wal/identity-file.ts";

export const STORE_MISMATCH = {
  message: "the store is empty or not the one that this server used before",
  fix: "mount or configure the right store, copy the logs to this one with lokits compact migrate, or start afresh with POST /ingester/confirm_store",
};
const MISMATCH_MESSAGE = `${STORE_MISMATCH.message}, so stored lines may be missing and new ones are not flushed: ${STORE_MISMATCH.fix}`;
const MISMATCH_METRIC = "lokits_ingester_store_mismatch";
/** How long a start or a query waits for a check. */
const CHECK_WAIT_MS = 1000;

export interface StoreBindingDeps {
  readonly buckets: Buckets;
  readonly file: IdentityFile;
  readonly schema: Schema;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly meter: Meter;
}

interface BoundStore {
  readonly bucket: Bucket;
  readonly holds: readonly RecordedStore["holds"][];
  readonly identity: StoreIdentity;
  readonly lock: Semaphore;
  /** The IDs that it is known to have, starting with the recorded one. */
  ids: string[];
  /** "denied" means that the credentials do not allow a check. Such a store is trusted. */
  state: "unknown" | "matches" | "differs" | "denied";
  /** A check that has not begun, which callers can share. */
  nextCheck?: Promise<void> | undefined;
  hasUnindexedChunks?: boolean;
}

export class StoreBinding implements ChunkSink {
  generation = 0;
  readonly #deps: StoreBindingDeps;
  readonly #stores: readonly BoundStore[];
  #hasStarted = false;

  constructor(deps: StoreBindingDeps) {
    const { buckets, random } = deps;
    this.#deps = deps;
    this.#stores = buckets.all.flatMap((bucket) => {
      const byContent = { chunks: bucket.objects, index: bucket.indexObjects };
      return Array.from(
        new Set(Object.values(byContent)),
        (objects): BoundStore => ({
          bucket,
          holds: (["chunks", "index"] as const).filter((content) => byContent[content] === objects),
          identity: new StoreIdentity(objects, random),
          lock: new Semaphore(1),
          ids: [],
          state: "unknown",
        }),
      );
    });
  }

  /** Call it once the identity file is loaded, and before any upload. */
  async start(): Promise<void> {
    const { clock, meter } = this.#deps;
    this.#hasStarted = true;
    meter.gauge(MISMATCH_METRIC, 0);
    await waitAtMost({ clock, ms: CHECK_WAIT_MS }, this.check());
  }

  /** Describes the mismatch that the last check found, if any. */
  get mismatch(): string | undefined {
    return this.#stores.some(({ state }) => state === "differs") ? MISMATCH_MESSAGE : undefined;
  }

  /** Updates `mismatch`. A store that does not respond keeps its state. */
  async check(): Promise<void> {
    await Promise.all(this.#stores.map((store) => this.#checkQuietly(store)));
  }

  /** Whether no check of a recorded store has succeeded yet. */
  get isUnchecked(): boolean {
    return this.#stores.some(
      (store) => store.state === "unknown" && this.#listRecords(store).length > 0,
    );
  }

  /**
   * Like `check`, for local stores, which can be unmounted at any time, and for unchecked ones.
   * Returns false if they have not responded within `waitMs`.
   */
  async checkIfCheap(waitMs = CHECK_WAIT_MS, signal?: AbortSignal): Promise<boolean> {
    const checks = this.#stores
      .filter((store) => store.bucket.measureDisk !== undefined || store.state === "unknown")
      .filter((store) => this.#listRecords(store).length > 0)
      .map((store) => this.#checkQuietly(store));
    if (checks.length === 0) return true;
    const timeout = { clock: this.#deps.clock, ms: waitMs, signal };
    return (await waitAtMost(timeout, Promise.all(checks))) !== undefined;
  }

  /** Rejects if a store is known not to be the recorded one. */
  async verifyIfCheap(): Promise<void> {
    await this.checkIfCheap();
    if (this.mismatch !== undefined) throw new Unavailable(this.mismatch);
  }

  /** Compares without writing anything. */
  async hasRecordedStores(): Promise<boolean> {
    for (const store of this.#stores) {
      const records = this.#listRecords(store);
      if (records.length > 0 && (await findRecordedId(store, records)) === undefined) return false;
    }
    return true;
  }

  /** Accepts the stores that are there now. It covers no later change. */
  async confirm(): Promise<void> {
    if (!this.#hasStarted) throw new Unavailable("the ingester is starting");
    for (const store of this.#stores) {
      await store.lock.run(async () => {
        await this.#compare(store, { failFast: true });
        if (store.state === "differs") await this.#bind(store, { failFast: true });
      });
    }
  }

  async put(chunk: StoredChunk): Promise<void> {
    const stores = this.#stores.filter(({ bucket }) => bucket.ownsChunk(chunk.ref));
    for (const store of stores) {
      if (store.state !== "matches") await this.#checkQuietly(store);
      if (store.state === "differs") throw new Unavailable(MISMATCH_MESSAGE);
      store.hasUnindexedChunks = true;
    }
    await this.#deps.buckets.put(chunk);
    for (const store of stores) void this.#checkQuietly(store);
  }

  isMissing(chunk: ChunkLocation): Promise<boolean> {
    return this.#deps.buckets.isMissing(chunk);
  }

  async uploadIndex(): Promise<void> {
    const stores = this.#stores.filter(({ hasUnindexedChunks }) => hasUnindexedChunks);
    await this.#verify(stores);
    await this.#deps.buckets.uploadIndex();
    await this.#verify(stores);
    for (const store of stores) store.hasUnindexedChunks = false;
  }

  /** Names the tables, and the stores of those tables, in which this ingester indexes a chunk. */
  describeIndex(ref: ChunkRef): string[] {
    return this.#listTables(ref).map(({ store, table }) => `${table} ${store?.ids[0] ?? ""}`);
  }

  /** Whether this process looks for a chunk where another one's `describeIndex` says that it is. */
  async readsIndex(ref: ChunkRef, description: readonly string[]): Promise<boolean> {
    for (const { store, table } of this.#listTables(ref)) {
      const id = description.find((item) => item.startsWith(`${table} `))?.slice(table.length + 1);
      if (id === undefined || store?.state !== "matches") return false;
      if (store.ids.includes(id)) continue;
      if (!(await store.identity.has(id, { failFast: true }))) return false;
      store.ids.push(id);
    }
    return true;
  }

  #listTables({ fromMs, throughMs }: ChunkRef) {
    return tablesFor(this.#deps.schema, fromMs, throughMs).map(({ name, period }) => {
      const store = this.#stores.find(
        ({ bucket, holds }) => holds.includes("index") && bucket.ownsTable(name),
      );
      return {
        store,
        table: `${period.store} ${period.schema} ${store?.bucket.indexPrefix}${name}`,
      };
    });
  }

  async #verify(stores: readonly BoundStore[]): Promise<void> {
    for (const store of stores) {
      await store.lock.run(() => this.#compare(store, {}));
      if (store.state === "differs") throw new Unavailable(MISMATCH_MESSAGE);
    }
  }

  #checkQuietly(store: BoundStore): Promise<void> | undefined {
    if (store.state === "denied" && this.#listRecords(store).length === 0) return undefined;
    store.nextCheck ??= Promise.resolve().then(() =>
      store.lock.run(() => {
        store.nextCheck = undefined;
        // Outages are reported by the requests that need the store.
        return this.#compare(store, { failFast: true }).catch(() => {});
      }),
    );
    return store.nextCheck;
  }

  async #compare(store: BoundStore, options: CallOptions): Promise<void> {
    const records = this.#listRecords(store);
    try {
      if (records.length === 0) return await this.#bind(store, options);
      const id = await findRecordedId(store, records, options);
      if (id !== undefined) await this.#record(store, id);
      else this.#setState(store, "differs");
    } catch (error) {
      const isDenied = isObjectRefused(error);
      if (isDenied && store.state !== "differs") this.#setState(store, "denied");
      if (!isDenied && records.length > 0) throw error;
    }
  }

  async #bind(store: BoundStore, options: CallOptions): Promise<void> {
    await this.#record(store, await store.identity.findOrCreate(options));
  }

  async #record(store: BoundStore, id: string): Promise<void> {
    const { file, schema } = this.#deps;
    if (store.state === "matches" && store.ids[0] === id) return;
    const replaced = this.#listRecords(store);
    const kept = file.value.stores?.filter((record) => !replaced.includes(record)) ?? [];
    const added = schema
      .filter((period) => isHeldBy(store, period))
      .flatMap(({ fromMs }) => store.holds.map((holds) => ({ fromMs, holds, id })));
    await file.update({ stores: [...kept, ...added] });
    store.ids = [id];
    this.#setState(store, "matches");
  }

  #listRecords(store: BoundStore): RecordedStore[] {
    const { stores = [] } = this.#deps.file.value;
    return stores.filter((record) => store.holds.includes(record.holds) && isHeldBy(store, record));
  }

  #setState(store: BoundStore, state: BoundStore["state"]): void {
    const { buckets, logger, meter } = this.#deps;
    const hasChanged = (store.state === "differs") !== (state === "differs");
    store.state = state;
    if (!hasChanged) return;
    if (state === "differs") this.generation++;
    store.bucket.files.clearCaches();
    buckets.expireListings();
    meter.gauge(MISMATCH_METRIC, this.mismatch === undefined ? 0 : 1);
    if (state === "differs") logger.log("error", MISMATCH_MESSAGE);
    else logger.log("info", "the store is back or confirmed: flushes continue");
  }
}

/** When periods are removed, a store inherits their records, so one match suffices. */
async function findRecordedId(
  { identity }: BoundStore,
  records: readonly RecordedStore[],
  options?: CallOptions,
): Promise<string | undefined> {
  const found: string[] = [];
  for (const id of new Set(records.map((record) => record.id)))
    if (await identity.has(id, options)) found.push(id);
  const isFound = ({ holds }: RecordedStore) =>
    records.some((record) => record.holds === holds && found.includes(record.id));
  return records.every(isFound) ? found[0] : undefined;
}

function isHeldBy({ bucket }: BoundStore, { fromMs }: { readonly fromMs: number }): boolean {
  return bucket.ownsChunk({ fromMs, throughMs: fromMs });
}
