/**
 * Takes the lines that another replica has stored out of the chunks that this one is about to upload.
 * Usually a stored chunk has the same bounds and digest, and it suffices to see that it exists.
 * Otherwise it is read and compared line by line. Either way the evidence is in this ingester's own
 * store and index, so replicas that differ in either keep uploading everything.
 */

import type { Block } from "../../model/block.ts";
import { newScanStats } from "../../model/stats.ts";
import type { Meter } from "../../ports/meter.ts";
import { identityOrder, pickRows } from "../../storage/chunk/sort.ts";
import { hashRows } from "../../storage/segment/digests.ts";
import type { UploadedChunks } from "../../storage/store/index/uploaded-chunks.ts";
import type { Buckets } from "../../storage/store/objects/buckets.ts";
import type { Chunk } from "./active-stream.ts";
import type { StoreBinding } from "./store-binding.ts";
import type { UploadRecord } from "./upload-log.ts";

export interface StoredLinesDeps {
  readonly buckets: Pick<Buckets, "isMissing" | "spans">;
  readonly uploaded: Pick<UploadedChunks, "adopt">;
  readonly storeBinding: Pick<StoreBinding, "describeIndex" | "readsIndex">;
  readonly meter: Meter;
}

/** A chunk of another replica, and where that replica has indexed it. */
export interface ReportedChunk extends UploadRecord {
  readonly index: readonly string[];
}

export class StoredLines {
  readonly #deps: StoredLinesDeps;
  /** The stored chunks that have some of a chunk's lines, or may have. */
  readonly #overlapping = new WeakMap<Chunk, readonly UploadRecord[]>();

  constructor(deps: StoredLinesDeps) {
    this.#deps = deps;
  }

  /**
   * Returns when the chunk was indexed, if another replica has stored exactly its lines. Otherwise it
   * notes the stored chunks that `findStoredRows` will compare.
   */
  async findEqual(chunk: Chunk, reported: readonly ReportedChunk[]): Promise<number | undefined> {
    const { storeBinding, buckets } = this.#deps;
    const { tenant, fingerprint } = chunk.stream;
    const overlapping: UploadRecord[] = [];
    for (const record of reported) {
      const overlaps = record.maxTime >= chunk.minTime && record.minTime <= chunk.maxTime;
      if (record.fingerprint !== fingerprint || !overlaps) continue;
      if (await storeBinding.readsIndex(record.ref, record.index)) overlapping.push(record);
    }
    const equal = overlapping.find((record) => isEqual(record, chunk));
    if (equal === undefined) {
      this.#overlapping.set(chunk, overlapping);
      return undefined;
    }
    if (await buckets.isMissing({ tenant, fingerprint, ref: equal.ref })) return undefined;
    chunk.storedAs = equal.ref;
    this.#adopt(chunk, [equal], "digest");
    return equal.indexedMs;
  }

  /** Returns a function that drops the rows of a block that other replicas have stored. */
  async findStoredRows(chunk: Chunk): Promise<((block: Block) => Block) | undefined> {
    const records = this.#overlapping.get(chunk) ?? [];
    this.#overlapping.delete(chunk);
    if (records.length === 0) return undefined;
    const stored: HashSet[] = [];
    for (const record of records) stored.push(await this.#readHashes(chunk, record));
    let isAdopted = false;
    return (block) => {
      const hashes = hashRows(block);
      const isNew = (row: number) =>
        !stored.some((set) => set.has(hashes[2 * row]!, hashes[2 * row + 1]!));
      const kept = identityOrder(block.rows).filter(isNew);
      if (kept.length === block.rows) return block;
      if (!isAdopted) this.#adopt(chunk, records, "lines");
      isAdopted = true;
      return pickRows(block, kept);
    };
  }

  #adopt({ stream }: Chunk, records: readonly UploadRecord[], comparison: string): void {
    const { uploaded, meter } = this.#deps;
    const { tenant, labels, fingerprint } = stream;
    for (const { ref, indexedMs } of records)
      uploaded.adopt({ tenant, labels, fingerprint, ref }, indexedMs);
    meter.count("lokits_ingester_chunks_stored_by_replicas_total", 1, { comparison });
  }

  /** A chunk that is missing or damaged has no lines. */
  async #readHashes({ stream }: Chunk, { ref, minTime, maxTime }: UploadRecord): Promise<HashSet> {
    const range = { from: minTime, through: maxTime + 1n };
    const select = { tenant: stream.tenant, matchers: [], ...range, stats: newScanStats() };
    const [span] = this.#deps.buckets.spans(select, stream, [ref]);
    const handles = (await span?.open()) ?? [];
    const hashes = new HashSet(handles.reduce((sum, { rows }) => sum + rows, 0));
    for (const handle of handles) hashes.addAll(hashRows(await handle.read()));
    return hashes;
  }
}

function isEqual(record: UploadRecord, { minTime, maxTime, digests }: Chunk): boolean {
  const hasSameBounds = record.minTime === minTime && record.maxTime === maxTime;
  return hasSameBounds && record.a === digests?.a && record.b === digests.b;
}

/** A set of 64-bit hashes, with open addressing. The hash 0 marks a free slot, and is in no set. */
class HashSet {
  readonly #slots: Int32Array;
  readonly #mask: number;
  #room: number;

  constructor(capacity: number) {
    const slotCount = 2 ** Math.ceil(Math.log2(2 * capacity + 2));
    this.#slots = new Int32Array(2 * slotCount);
    this.#mask = slotCount - 1;
    this.#room = capacity;
  }

  addAll(hashes: Int32Array): void {
    for (let index = 0; index < hashes.length && this.#room-- > 0; index += 2) {
      const slot = this.#find(hashes[index]!, hashes[index + 1]!);
      this.#slots[slot] = hashes[index]!;
      this.#slots[slot + 1] = hashes[index + 1]!;
    }
  }

  has(a: number, b: number): boolean {
    const slot = this.#find(a, b);
    return (this.#slots[slot]! | this.#slots[slot + 1]!) !== 0;
  }

  /** Returns the slot of a hash, or the free one where it belongs. */
  #find(a: number, b: number): number {
    const slots = this.#slots;
    for (let index = a & this.#mask; ; index = (index + 1) & this.#mask) {
      const slot = 2 * index;
      if (slots[slot] === a && slots[slot + 1] === b) return slot;
      if ((slots[slot]! | slots[slot + 1]!) === 0) return slot;
    }
  }
}
