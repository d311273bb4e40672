/**
 * Joins the chunks of the TSDB index with those that segments list, in bounded memory. A chunk is
 * owned by the first segment that lists it.
 */
import { ExternalSort, type SortFormat } from "../../../lib/spill/external-sort.ts";
import type { Scratch } from "../../../lib/spill/scratch.ts";
import type { ChunkIdentity } from "./keys.ts";

/** Stands for no segment, and for no row group. */
export const NONE = -1;

/** Where a segment has a chunk. */
interface Listing {
  /** The number of the segment. */
  readonly segment: number;
  /** The row group from which the chunk's index can be copied. */
  readonly group: number;
  readonly rows: number;
}

/** A chunk of the TSDB index, with the listing of its owner. */
interface Assignment extends Listing {
  /** The number of chunks that were added before it. */
  readonly position: number;
}

/** A mention of a chunk. That of the TSDB index has no segment. */
interface Mention extends ChunkIdentity, Assignment {
  readonly weight: number;
}

export interface JoinVisitor {
  /** Called once for each distinct chunk of the TSDB index. */
  onChunk(chunk: ChunkIdentity, segment: number, weight: number): void;
  /** Called for each chunk of a segment that the TSDB index lacks. */
  onStray(segment: number): void;
}

export class ChunkOwnership {
  readonly #mentions: ExternalSort<Mention>;
  readonly #assignments: ExternalSort<Assignment>;
  #count = 0;

  constructor(scratch: Scratch) {
    this.#mentions = new ExternalSort(MENTIONS, scratch);
    this.#assignments = new ExternalSort(ASSIGNMENTS, scratch);
  }

  /** All of these must be added before any listed chunk. They may repeat. */
  addIndexed({ fingerprint, ref }: ChunkIdentity, weight: number): void {
    const position = this.#count++;
    this.#mentions.add({ fingerprint, ref, position, weight, segment: NONE, group: NONE, rows: 0 });
  }

  addListed({ fingerprint, ref }: ChunkIdentity, { segment, group, rows }: Listing): void {
    this.#mentions.add({ fingerprint, ref, position: 0, weight: 0, segment, group, rows });
  }

  async join(visitor: JoinVisitor, pause: () => Promise<void> | undefined): Promise<void> {
    const mentions = this.#mentions.sorted();
    for (let next = mentions.next().value; next !== undefined;) {
      // The sort is stable, so a mention of the TSDB index comes first.
      const first = next;
      const isIndexed = first.segment === NONE;
      let owner = first;
      for (; next && MENTIONS.compare(first, next) === 0; next = mentions.next().value) {
        if (!isIndexed) visitor.onStray(next.segment);
        else if (owner.segment === NONE) owner = next;
      }
      if (isIndexed) {
        const { segment, group, rows } = owner;
        visitor.onChunk(first, segment, first.weight);
        this.#assignments.add({ position: first.position, segment, group, rows });
      }
      const wait = pause();
      if (wait !== undefined) await wait;
    }
  }

  /** After `join`, yields the distinct chunks in the order in which they were first added. */
  assignments(): Generator<Assignment, undefined> {
    return this.#assignments.sorted();
  }

  close(): void {
    this.#mentions.close();
    this.#assignments.close();
  }
}

const ASSIGNMENTS: SortFormat<Assignment> = {
  compare: (a, b) => a.position - b.position,
  measure: () => 80,
  write(out, { position, segment, group, rows }) {
    out.uvarint(position);
    out.uvarint(segment - NONE);
    out.uvarint(group - NONE);
    out.uvarint(rows);
  },
  read: (cursor) => ({
    position: cursor.uvarint(),
    segment: cursor.uvarint() + NONE,
    group: cursor.uvarint() + NONE,
    rows: cursor.uvarint(),
  }),
};

const MENTIONS: SortFormat<Mention> = {
  compare(a, b) {
    if (a.fingerprint !== b.fingerprint) return a.fingerprint < b.fingerprint ? -1 : 1;
    const { fromMs, throughMs, checksum } = a.ref;
    return fromMs - b.ref.fromMs || throughMs - b.ref.throughMs || checksum - b.ref.checksum;
  },
  measure: () => 200,
  write(out, mention) {
    const { fingerprint, ref, weight } = mention;
    out.u64(fingerprint);
    out.u64(BigInt(ref.fromMs));
    out.u64(BigInt(ref.throughMs));
    out.u32(ref.checksum);
    // A weight is a multiple of a quarter.
    out.uvarint(4 * weight);
    ASSIGNMENTS.write(out, mention);
  },
  read(cursor) {
    const fingerprint = cursor.u64();
    const fromMs = Number(cursor.i64());
    const ref = { fromMs, throughMs: Number(cursor.i64()), checksum: cursor.u32() };
    const weight = cursor.uvarint() / 4;
    const { position, segment, group, rows } = ASSIGNMENTS.read(cursor);
    return { fingerprint, ref, position, weight, segment, group, rows };
  },
};
