/**
 * The table of the chunks that an index segment covers. It is stored as fixed-width columns sorted
 * by checksum, so that it can be binary-searched without parsing.
 */
import { lowerBound } from "../../lib/bytes/lower-bound.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";

export type SegmentChunkRef = Pick<ChunkRef, "fromMs" | "throughMs" | "checksum">;

/**
 * Where a chunk's log lines ("rows") are in the segment. `group` is its row group: a batch of
 * consecutive chunks. `firstRow` counts from the start of that group, while `firstBlock` counts
 * from the start of the segment. The times are inclusive, in Unix nanoseconds.
 */
export interface ChunkLocation {
  readonly group: number;
  /** Position among the chunks of its group. */
  readonly ordinal: number;
  readonly firstRow: number;
  readonly rows: number;
  readonly firstBlock: number;
  readonly blocks: number;
  readonly minTime: bigint;
  readonly maxTime: bigint;
}

export interface ChunkEntry {
  readonly fingerprint: bigint;
  readonly ref: SegmentChunkRef;
  /** Undefined for a chunk that cannot be indexed. It is stored with zero rows. */
  readonly location: ChunkLocation | undefined;
}

/** Bytes per chunk: five 8-byte columns and seven 4-byte columns. */
const ENTRY_BYTES = 68;
const LOCATION_COLUMNS = ["group", "ordinal", "firstRow", "rows", "firstBlock", "blocks"] as const;

/**
 * Each typed array is one column, with an element per chunk, and is a view into `bytes`. The
 * columns are named after the fields of `ChunkEntry` and `ChunkLocation`.
 */
export class ChunkTable {
  readonly bytes: Uint8Array;
  readonly count: number;
  readonly fingerprint: BigUint64Array;
  readonly minTime: BigInt64Array;
  readonly maxTime: BigInt64Array;
  readonly fromMs: Float64Array;
  readonly throughMs: Float64Array;
  readonly checksum: Int32Array;
  readonly group: Int32Array;
  readonly ordinal: Int32Array;
  readonly firstRow: Int32Array;
  readonly rows: Int32Array;
  readonly firstBlock: Int32Array;
  readonly blocks: Int32Array;

  constructor(buffer: ArrayBuffer) {
    const count = (buffer.byteLength / ENTRY_BYTES) | 0;
    this.bytes = new Uint8Array(buffer);
    this.count = count;
    this.fingerprint = new BigUint64Array(buffer, 0, count);
    this.minTime = new BigInt64Array(buffer, 8 * count, count);
    this.maxTime = new BigInt64Array(buffer, 16 * count, count);
    this.fromMs = new Float64Array(buffer, 24 * count, count);
    this.throughMs = new Float64Array(buffer, 32 * count, count);
    this.checksum = new Int32Array(buffer, 40 * count, count);
    this.group = new Int32Array(buffer, 44 * count, count);
    this.ordinal = new Int32Array(buffer, 48 * count, count);
    this.firstRow = new Int32Array(buffer, 52 * count, count);
    this.rows = new Int32Array(buffer, 56 * count, count);
    this.firstBlock = new Int32Array(buffer, 60 * count, count);
    this.blocks = new Int32Array(buffer, 64 * count, count);
  }

  static from(entries: readonly ChunkEntry[]): ChunkTable {
    const table = new ChunkTable(new ArrayBuffer(ENTRY_BYTES * entries.length));
    // Checksums are compared as signed integers, which is how their column stores them.
    const sorted = [...entries].sort((a, b) => (a.ref.checksum | 0) - (b.ref.checksum | 0));
    for (const [position, { fingerprint, ref, location }] of sorted.entries()) {
      table.fingerprint[position] = fingerprint;
      for (const name of ["fromMs", "throughMs", "checksum"] as const)
        table[name][position] = ref[name];
      if (location === undefined) continue;
      table.minTime[position] = location.minTime;
      table.maxTime[position] = location.maxTime;
      for (const name of LOCATION_COLUMNS) table[name][position] = location[name];
    }
    return table;
  }

  /** The chunk's position in the table, or -1. */
  find(fingerprint: bigint, ref: SegmentChunkRef): number {
    const { checksum, count } = this;
    const target = ref.checksum | 0;
    let position = lowerBound(checksum, target, 0, count);
    for (; position < count && checksum[position] === target; position++) {
      if (
        this.fromMs[position] === ref.fromMs &&
        this.throughMs[position] === ref.throughMs &&
        this.fingerprint[position] === fingerprint
      )
        return position;
    }
    return -1;
  }
}
