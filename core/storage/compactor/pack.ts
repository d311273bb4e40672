/**
 * Cold chunks compressed harder: those of tables that ended a while ago, where it makes them smaller by enough. Lines, blocks and
 * times stay as they are.
 *
 * The order on the store is that of expire.ts: marks of old and new chunks, the new chunks, the new index file, the old one away. A kill
 * anywhere leaves an index whose chunks are all there, and marks for what no index names.
 */

import { crc32c } from "../../lib/bytes/crc32c.ts";
import { forEachConcurrent } from "../../lib/concurrency/for-each-concurrent.ts";
import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt } from "../../model/errors.ts";
import { getIndexVersion } from "../../model/schema.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Codecs } from "../../ports/codecs.ts";
import { encodeObject } from "../chunk/object.ts";
import { recompressChunk } from "../chunk/recompress.ts";
import type { StoredChunk } from "../store/sink.ts";
import type { SeriesRefs } from "../tsdb/reader.ts";
import type { Table } from "../tsdb/table.ts";
import { IndexWriter } from "../tsdb/writer.ts";
import { type ColdOptions, visitColdIndexes } from "./cold-indexes.ts";
import { fetchIndex, packWhole, removeIndex, uploadIndex } from "./index-set.ts";
import { Marker } from "./marks.ts";
import { PACKED } from "./places.ts";

export interface PackSettings {
  /** Tables that ended so long ago are packed; 0 for none. */
  readonly afterMs: number;
  /** What compresses chunks, on other threads where there are any. */
  readonly codecs: Codecs;
}

export interface PackOptions extends ColdOptions {
  readonly packing: PackSettings;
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
  const { afterMs } = options.packing;
  await visitColdIndexes(
    { verb: "pack", records: PACKED, afterMs, visit: run.tenant.bind(run) },
    options,
  );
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

  /** Gives the index file that is there afterwards. */
  async tenant(table: Table, tenant: Tenant, file: string): Promise<string> {
    const { signal, schema, codecs } = this.#options;
    const before = this.report.packed;
    const reader = await fetchIndex(file, this.#options);
    const writer = new IndexWriter({ version: getIndexVersion(table.period) });
    const visit = async ({ labels, fingerprint, chunks }: SeriesRefs) => {
      const refs: ChunkRef[] = [];
      for (const ref of chunks)
        refs.push(await this.#chunk(table, { tenant, labels, fingerprint, ref }));
      writer.add(labels, fingerprint, refs);
    };
    const bounds = { width: WIDTH, bytesMax: Number.POSITIVE_INFINITY, sizeOf: () => 0, signal };
    await forEachConcurrent(reader.wholeSeries(), visit, bounds);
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
    const waiting = this.#waiting;
    const replaced = this.#replaced;
    [this.#waiting, this.#replaced, this.#waitingBytes] = [[], [], 0];
    const names = [...replaced, ...waiting].map(({ tenant, fingerprint, ref }) => {
      const { fromMs, throughMs, checksum } = ref;
      return { tenant, fingerprint, fromMs, throughMs, checksum };
    });
    if (names.length === 0) return;
    await this.#marker.mark(names);
    await mapConcurrent(waiting, PUTS, (chunk) => this.#options.chunks.put(chunk));
  }
}
