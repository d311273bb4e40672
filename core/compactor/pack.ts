/**
 * Cold chunks compressed harder: those of tables that ended a while ago, where it makes them smaller by enough. Lines, blocks and
 * times stay as they are.
 *
 * The order on the store is that of expire.ts: marks of old and new chunks, the new chunks, the new index file, the old one away. A kill
 * anywhere leaves an index whose chunks are all there, and marks for what no index names. Which files are done is
 * written down last; without that the work is done once more and finds nothing to gain.
 */
import { crc32c } from "../bytes/crc32c.ts";
import { decodeOwn, encodeOwn } from "../bytes/own-json.ts";
import { encodeObject } from "../chunk/object.ts";
import { recompressChunk } from "../chunk/recompress.ts";
import { inFlight } from "../concurrency/in-flight.ts";
import { pooled } from "../concurrency/pooled.ts";
import type { SeriesRefs } from "../index/reader.ts";
import type { Table } from "../index/table.ts";
import { IndexWriter } from "../index/writer.ts";
import type { ChunkRef } from "../model/chunk-ref.ts";
import { Corrupt, Unavailable } from "../model/errors.ts";
import { indexVersionOf, type Schema } from "../model/schema.ts";
import type { Tenant } from "../model/tenant.ts";
import type { Random } from "../ports/clock.ts";
import type { Codecs } from "../ports/codecs.ts";
import type { ObjectStore } from "../ports/object-store.ts";
import type { ChunkStore } from "../store/chunks/chunks.ts";
import type { StoredChunk } from "../store/sink.ts";
import { fetchIndex, type IndexParts, packWhole, removeIndex, uploadIndex } from "./index-set.ts";
import { listTable } from "./list-table.ts";
import { Marker } from "./marks.ts";
import { PACKED } from "./places.ts";
import { tablesOf } from "./run.ts";

export interface PackSettings {
  /** Tables that ended so long ago are packed; 0 for none. */
  readonly afterMs: number;
  /** What compresses chunks, on other threads where there are any. */
  readonly codecs: Codecs;
}

export interface PackOptions extends IndexParts {
  readonly schema: Schema;
  /** Where chunks lie, and what the compactor keeps for itself. */
  readonly objects: ObjectStore;
  readonly chunks: ChunkStore;
  readonly random: Random;
  readonly packing: PackSettings;
  /** Counts what would be read. */
  readonly dryRun?: boolean;
  /** Moment of the clock's ticks from which on no further index is begun. */
  readonly untilMs?: number;
}

export interface PackReport {
  /** Chunks that were looked at, and KiB of their lines. */
  readonly chunks: number;
  readonly kb: number;
  /** Chunks that were replaced, and their bytes before and after. */
  readonly packed: number;
  readonly bytesBefore: number;
  readonly bytesAfter: number;
}

/** A chunk that keeps more of its size than this stays. */
const WORTH = 0.95;
/** Series that are gone through at a time, and new chunks that wait for their marks. */
const WIDTH = 4;
const WAITING_BYTES = 16 << 20;
const PUTS = 8;

export async function packCold(options: PackOptions): Promise<PackReport> {
  const run = new PackRun(options);
  await run.all();
  return run.report;
}

class PackRun {
  readonly report = { chunks: 0, kb: 0, packed: 0, bytesBefore: 0, bytesAfter: 0 };
  readonly #options: PackOptions;
  readonly #marker: Marker;
  #waiting: StoredChunk[] = [];
  #replaced: { tenant: Tenant; fingerprint: bigint; ref: ChunkRef }[] = [];
  #waitingBytes = 0;

  constructor(options: PackOptions) {
    this.#options = options;
    this.#marker = new Marker({ ...options, store: options.objects });
  }

  async all(): Promise<void> {
    const { clock, packing, journal, signal, untilMs = Number.POSITIVE_INFINITY } = this.#options;
    const tables = await tablesOf(this.#options);
    await this.#forgetGone(tables);
    for (const table of tables) {
      if (table.throughMs >= clock.nowMs() - packing.afterMs) continue;
      if (clock.ticksMs() >= untilMs) return;
      try {
        await this.#table(table, untilMs);
      } catch (error) {
        if (signal?.aborted || !(error instanceof Corrupt || error instanceof Unavailable))
          throw error;
        const err = error.message;
        journal.log("error", "failed to pack table", { "table-name": table.name, err });
      }
    }
  }

  async #table(table: Table, untilMs: number): Promise<void> {
    const { store, prefix, journal, clock, objects, dryRun } = this.#options;
    const { common, own } = await listTable(store, prefix, table.name, journal);
    // What is not merged yet waits for that.
    if (common.length > 0) return;
    const key = recordKey(prefix, table.name);
    const done = await readRecord(objects, key);
    for (const [tenant, files] of own) {
      if (files.length !== 1 || done.get(tenant) === files[0] || clock.ticksMs() >= untilMs)
        continue;
      const packed = await this.#tenant(table, tenant, files[0]!);
      if (dryRun) continue;
      done.set(tenant, packed);
      await objects.put(key, encodeOwn({ files: Object.fromEntries(done) }));
    }
  }

  /** Gives the index file that is there afterwards. */
  async #tenant(table: Table, tenant: Tenant, file: string): Promise<string> {
    const { signal, schema, codecs } = this.#options;
    const before = this.report.packed;
    const reader = await fetchIndex(file, this.#options);
    const writer = new IndexWriter({ version: indexVersionOf(table.period) });
    const visit = async ({ labels, fingerprint, chunks }: SeriesRefs) => {
      const refs: ChunkRef[] = [];
      for (const ref of chunks)
        refs.push(await this.#chunk(table, { tenant, labels, fingerprint, ref }));
      writer.add(labels, fingerprint, refs);
    };
    const bounds = { width: WIDTH, bytesMax: Number.POSITIVE_INFINITY, sizeOf: () => 0, signal };
    await inFlight(reader.wholeSeries(), visit, bounds);
    signal?.throwIfAborted();
    await this.#flush();
    if (this.report.packed === before) return file;
    const packed = await packWhole(writer.finish(), { table, schema, tenant }, codecs);
    const key = await uploadIndex({ table, tenant, own: [file], packed }, this.#options);
    await removeIndex({ table, tenant, keys: [file] }, this.#options);
    return key;
  }

  /** What the index is to name in the place of a chunk. */
  async #chunk(table: Table, chunk: Omit<StoredChunk, "object">): Promise<ChunkRef> {
    const { chunks, packing, signal, dryRun, journal } = this.#options;
    const { ref } = chunk;
    // Another table names it too, and would go on with the old one.
    if (ref.fromMs < table.fromMs || ref.throughMs > table.throughMs) return ref;
    this.report.chunks++;
    this.report.kb += ref.kb;
    if (dryRun) return ref;
    try {
      const object = await chunks.get(chunk, signal);
      const smaller = object && (await recompressChunk(object.chunk, packing.codecs));
      if (smaller === undefined || smaller.length > WORTH * object!.chunk.length) return ref;
      const bytes = encodeObject({ ...object!, chunk: smaller });
      const fresh = { ...ref, checksum: crc32c(bytes) };
      this.report.packed++;
      this.report.bytesBefore += object!.chunk.length;
      this.report.bytesAfter += smaller.length;
      this.#replaced.push(chunk);
      this.#waiting.push({ ...chunk, ref: fresh, object: bytes });
      this.#waitingBytes += bytes.length;
      if (this.#waitingBytes >= WAITING_BYTES) await this.#flush();
      return fresh;
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      // It stays as it is, for those who repair buckets.
      journal.log("warn", "chunk is not packed", {
        key: chunks.keyOf(chunk),
        err: error.message,
      });
      return ref;
    }
  }

  async #flush(): Promise<void> {
    const [waiting, replaced] = [this.#waiting, this.#replaced];
    [this.#waiting, this.#replaced, this.#waitingBytes] = [[], [], 0];
    const names = [...replaced, ...waiting].map(({ tenant, fingerprint, ref }) => {
      const { fromMs, throughMs, checksum } = ref;
      return { tenant, fingerprint, fromMs, throughMs, checksum };
    });
    if (names.length === 0) return;
    await this.#marker.mark(names);
    await pooled(waiting, PUTS, (chunk) => this.#options.chunks.put(chunk));
  }

  /** Records of tables that are gone. */
  async #forgetGone(tables: readonly Table[]): Promise<void> {
    const { objects, prefix, dryRun } = this.#options;
    const known = new Set(tables.map(({ name }) => recordKey(prefix, name)));
    for await (const { key } of objects.list(recordKey(prefix, "")))
      if (!known.has(key) && !dryRun) await objects.delete(key);
  }
}

function recordKey(prefix: string, table: string): string {
  return `${PACKED}${prefix.replaceAll("/", "-")}${table}`;
}

/** The index files that are done, by tenant. One that cannot be read costs the work once more. */
async function readRecord(objects: ObjectStore, key: string): Promise<Map<string, string>> {
  const bytes = await objects.get(key);
  if (bytes === undefined) return new Map();
  try {
    return new Map(Object.entries(decodeOwn(bytes)["files"] as Record<string, string>));
  } catch (error) {
    if (!(error instanceof Corrupt)) throw error;
    return new Map();
  }
}
