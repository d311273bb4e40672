/**
 * Takes the lines that another replica has stored out of the chunks that this one is about to upload.
 * Usually a stored chunk has the same bounds and digest, and it suffices to see that it exists.
 * Otherwise it is read and compared line by line. Either way the evidence is in this ingester's own
 * store and index, so replicas that differ in either keep uploading everything.
 */

import { toLanes } from "../../lib/bytes/timestamp-lanes.ts";
import type { Block } from "../../model/block.ts";
import { newScanStats } from "../../model/stats.ts";
import type { Meter } from "../../ports/meter.ts";
import { hashRows } from "../../storage/segment/digests.ts";
import type { UploadedChunks } from "../../storage/store/index/uploaded-chunks.ts";
import type { Buckets } from "../../storage/store/objects/buckets.ts";
import { ChunkDigests } from "./chunk-digests.ts";
import { type ChunkFactory, type ChunkFactoryDeps, createChunkFactory } from "./chunk-factory.ts";
import type { DueStream } from "./flush-policy.ts";
import type { StoreBinding } from "./store-binding.ts";
import type { MemChunk } from "./stream.ts";
import type { UploadRecord } from "./upload-log.ts";

export interface StoredLinesDeps extends ChunkFactoryDeps {
  readonly buckets: Pick<Buckets, "isMissing" | "spans">;
  readonly uploaded: Pick<UploadedChunks, "adopt">;
  readonly storeBinding: Pick<StoreBinding, "describeIndex" | "readsIndex">;
  readonly meter: Meter;
}

/** A chunk of another replica, and where that replica has indexed it. */
export interface ReportedChunk extends UploadRecord {
  readonly index: readonly string[];
}

interface Subtraction {
  readonly pacer: { step(): Promise<void> | undefined };
  readonly onStored: (stream: DueStream, chunk: MemChunk, indexedMs: number) => void;
}

export class StoredLines {
  readonly #deps: StoredLinesDeps;
  readonly #newChunk: ChunkFactory;

  constructor(deps: StoredLinesDeps) {
    this.#deps = deps;
    this.#newChunk = createChunkFactory(deps);
  }

  /** Replaces each of `due.chunks` by what is left to upload of it, also if it rejects midway. */
  async subtract(
    due: DueStream & { chunks: MemChunk[] },
    all: readonly ReportedChunk[],
    { pacer, onStored }: Subtraction,
  ): Promise<void> {
    const records: UploadRecord[] = [];
    for (const record of all) {
      if (record.fingerprint !== due.stream.fingerprint) continue;
      if (await this.#deps.storeBinding.readsIndex(record.ref, record.index)) records.push(record);
    }
    /** The hashes of the stored chunks that the last chunk overlapped, since the next may too. */
    let hashes = new Map<UploadRecord, HashSet>();
    for (const chunk of [...due.chunks]) {
      const { minTime, maxTime } = chunk.builder.bounds();
      const overlapping = records.filter(
        (record) =>
          record.maxTime >= minTime &&
          record.minTime <= maxTime &&
          !chunk.comparedWith?.includes(record.ref.checksum),
      );
      if (overlapping.length === 0) continue;
      const equal = overlapping.find((record) => isEqual(record, chunk));
      let rest: MemChunk | undefined;
      if (equal !== undefined) {
        const location = {
          tenant: due.instance.tenant,
          fingerprint: equal.fingerprint,
          ref: equal.ref,
        };
        // Most requests of a flush are these. Each response would start the next, past the scheduler.
        await pacer.step();
        if (await this.#deps.buckets.isMissing(location)) continue;
        chunk.storedAs = equal.ref;
      } else {
        const earlier = hashes;
        hashes = new Map();
        for (const record of overlapping)
          hashes.set(record, earlier.get(record) ?? (await this.#readHashes(due, record, pacer)));
        rest = await this.#copyOtherRows(chunk, [...hashes.values()], pacer);
        const checksums = overlapping.map(({ ref }) => ref.checksum);
        if (rest !== undefined) rest.comparedWith = [...(chunk.comparedWith ?? []), ...checksums];
        if (rest === chunk) continue;
      }
      const used = equal === undefined ? overlapping : [equal];
      this.#replace(due, chunk, rest, used);
      onStored(due, chunk, Math.max(...used.map(({ indexedMs }) => indexedMs)));
    }
  }

  /** This is one step, so that a checkpoint has either the chunk or its rest. */
  #replace(
    { instance, stream, chunks }: DueStream & { chunks: MemChunk[] },
    chunk: MemChunk,
    rest: MemChunk | undefined,
    used: readonly UploadRecord[],
  ): void {
    const { uploaded, meter } = this.#deps;
    const { labels, fingerprint } = stream;
    for (const { ref, indexedMs } of used)
      uploaded.adopt({ tenant: instance.tenant, labels, fingerprint, ref }, indexedMs);
    const comparison = chunk.storedAs === undefined ? "lines" : "digest";
    meter.count("lokits_ingester_chunks_stored_by_replicas_total", 1, { comparison });
    chunks.splice(chunks.indexOf(chunk), 1, ...(rest ? [rest] : []));
    if (rest === undefined) return;
    chunk.rest = rest;
    stream.chunks.splice(stream.chunks.indexOf(chunk) + 1, 0, rest);
  }

  /** A chunk that is missing or damaged has no lines. */
  async #readHashes(
    { instance, stream }: DueStream,
    { ref, minTime, maxTime }: UploadRecord,
    pacer: Subtraction["pacer"],
  ): Promise<HashSet> {
    const range = { from: minTime, through: maxTime + 1n };
    const select = { tenant: instance.tenant, matchers: [], ...range, stats: newScanStats() };
    const [span] = this.#deps.buckets.spans(select, stream, [ref]);
    const handles = (await span?.open()) ?? [];
    const hashes = new HashSet(handles.reduce((sum, { rows }) => sum + rows, 0));
    for (const handle of handles) {
      hashes.addAll(hashRows(await handle.read()));
      await pacer.step();
    }
    return hashes;
  }

  /** Returns a chunk of the rows that no set has: undefined if none, and the same chunk if all. */
  async #copyOtherRows(
    chunk: MemChunk,
    stored: readonly HashSet[],
    pacer: Subtraction["pacer"],
  ): Promise<MemChunk | undefined> {
    const { builder, lastUpdatedMs, closeReason, dueSinceMs, urgentSinceMs, lateDay } = chunk;
    const kept: { block: Block; hashes: Int32Array; rows: number[] }[] = [];
    let hasStoredRows = false;
    for (const handle of builder.handles()) {
      const block = await handle.read();
      const hashes = hashRows(block);
      const rows: number[] = [];
      for (let row = 0; row < block.rows; row++)
        if (!stored.some((set) => set.has(hashes[2 * row]!, hashes[2 * row + 1]!))) rows.push(row);
      hasStoredRows ||= rows.length < block.rows;
      if (rows.length > 0) kept.push({ block, hashes, rows });
      await pacer.step();
    }
    if (!hasStoredRows) return chunk;
    if (kept.length === 0) return undefined;
    const rest = this.#newChunk(builder.bounds().minTime);
    const digests = new ChunkDigests();
    for (const { block, hashes, rows } of kept) {
      const lanes = toLanes(block.times);
      for (const row of rows)
        if (rest.append(block, row) === "appended") digests.add(lanes, hashes, row);
      await pacer.step();
    }
    return {
      builder: rest,
      digests,
      lastUpdatedMs,
      closeReason,
      dueSinceMs,
      urgentSinceMs,
      ...(lateDay !== undefined && { lateDay }),
      bufferedSinceMs: undefined,
      closed: true,
      flushedMs: undefined,
      indexed: false,
      isReplayed: chunk.isReplayed ?? false,
    };
  }
}

function isEqual(record: UploadRecord, { builder, digests }: MemChunk): boolean {
  const { minTime, maxTime } = builder.bounds();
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
