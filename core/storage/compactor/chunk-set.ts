/**
 * A set of chunks that can cover a whole store, because it spills to the local disk. A chunk is
 * known by its stream's fingerprint and its checksum, so a false match is possible, but rare. Add all
 * chunks before the first lookup. Lookups are fastest stream by stream, as a listing makes them.
 */
import type { ByteCursor } from "../../lib/bytes/cursor.ts";
import { ByteWindow } from "../../lib/spill/byte-window.ts";
import { ExternalSort, type SortFormat } from "../../lib/spill/external-sort.ts";
import type { Scratch } from "../../lib/spill/scratch.ts";
import type { ChunkName } from "../chunk/keys.ts";

interface StreamChunks {
  readonly fingerprint: bigint;
  readonly checksums: readonly number[];
}

/** A lookup reads about this much. The streams of one fingerprint are always in the same block. */
const BLOCK_BYTES = 4096;

export class ChunkSet {
  readonly #scratch: Scratch;
  readonly #sort: ExternalSort<StreamChunks>;
  /** The first fingerprint of each block. */
  readonly #firsts: bigint[] = [];
  /** The start of each block, and the end of the last. */
  readonly #offsets: number[] = [];
  #blocks: ByteWindow | undefined;
  #current: { readonly fingerprint: bigint; readonly checksums: Set<number> } | undefined;

  constructor(scratch: Scratch) {
    this.#scratch = scratch;
    this.#sort = new ExternalSort(FORMAT, scratch);
  }

  add(fingerprint: bigint, chunks: readonly { readonly checksum: number }[]): void {
    this.#sort.add({ fingerprint, checksums: chunks.map(({ checksum }) => checksum) });
  }

  has({ fingerprint, checksum }: Pick<ChunkName, "fingerprint" | "checksum">): boolean {
    if (this.#current?.fingerprint !== fingerprint)
      this.#current = { fingerprint, checksums: this.#readChecksums(fingerprint) };
    return this.#current.checksums.has(checksum);
  }

  #readChecksums(fingerprint: bigint): Set<number> {
    this.#blocks ??= this.#writeBlocks();
    let low = 0;
    for (let high = this.#firsts.length; low < high;) {
      const middle = (low + high) >>> 1;
      if (this.#firsts[middle]! <= fingerprint) low = middle + 1;
      else high = middle;
    }
    const checksums = new Set<number>();
    if (low === 0) return checksums;
    const end = this.#offsets[low]!;
    const cursor = this.#blocks.seek(this.#offsets[low - 1]!, end - this.#offsets[low - 1]!);
    while (this.#blocks.position < end) {
      const other = cursor.u64();
      if (other > fingerprint) break;
      if (other < fingerprint) cursor.skip(4 * cursor.uvarint());
      else for (const checksum of readChecksums(cursor)) checksums.add(checksum);
    }
    return checksums;
  }

  #writeBlocks(): ByteWindow {
    const { holder } = this.#scratch.memory;
    // A store may have a set for each of many tenants.
    const blocks = this.#scratch.createBuffer(
      holder.usedBytes > holder.maxBytes / 4 ? BLOCK_BYTES : undefined,
    );
    let previous: bigint | undefined;
    for (const stream of this.#sort.sorted()) {
      const isFull = blocks.length >= (this.#offsets.at(-1) ?? -Infinity) + BLOCK_BYTES;
      if (isFull && stream.fingerprint !== previous) {
        this.#firsts.push(stream.fingerprint);
        this.#offsets.push(blocks.length);
      }
      previous = stream.fingerprint;
      FORMAT.write(blocks.tail, stream);
      blocks.commit();
    }
    this.#offsets.push(blocks.length);
    return new ByteWindow(blocks.contents);
  }
}

const FORMAT: SortFormat<StreamChunks> = {
  compare: (a, b) => (a.fingerprint < b.fingerprint ? -1 : Number(a.fingerprint > b.fingerprint)),
  measure: ({ checksums }) => 160 + 8 * checksums.length,
  write(out, { fingerprint, checksums }) {
    out.u64(fingerprint);
    out.uvarint(checksums.length);
    for (const checksum of checksums) out.u32(checksum);
  },
  read: (cursor) => ({ fingerprint: cursor.u64(), checksums: readChecksums(cursor) }),
};

function readChecksums(cursor: ByteCursor): number[] {
  const checksums: number[] = [];
  for (let count = cursor.uvarint(); count > 0; count--) checksums.push(cursor.u32());
  return checksums;
}
