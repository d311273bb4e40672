/**
 * Collects entries records, and decodes their rows stream by stream. A record has a few rows each of
 * dozens of streams, so appending them in the order of the log would mostly wait for cache misses.
 */
import { release } from "../../lib/bytes/release.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import type { MemoryReservation } from "../../lib/concurrency/memory-budget.ts";
import { BatchRows } from "../../model/row-range.ts";
import { type RowEncoding, RowReader } from "./entries.ts";
import type { EncodedEntries } from "./record.ts";

/** The encoded size of the rows that are decoded at a time. They should fit into the CPU's cache. */
const BATCH_BYTES = 256 << 10;
/** The approximate memory of the objects of a record and of a group. */
const RECORD_OVERHEAD_BYTES = 64;
const GROUP_OVERHEAD_BYTES = 48;

/** Consecutive rows of one stream. They are valid until the next record is added. */
export interface DecodedRows<Stream> {
  readonly stream: Stream;
  readonly rows: BatchRows;
}

export class ReplayBuffer<Stream> {
  readonly #maxBytes: number;
  readonly #memory: MemoryReservation;
  readonly #records = new ByteWriter();
  readonly #encodings: RowEncoding[] = [];
  /** Two numbers for each group of a stream: the index of its record, and the offset of its rows. */
  readonly #groups = new Map<Stream, number[]>();
  #recordOffset = 0;
  #overheadBytes = 0;

  constructor(maxBytes: number, memory: MemoryReservation) {
    this.#maxBytes = maxBytes;
    this.#memory = memory;
  }

  /** If not, drain the buffer first. An empty one takes any record. */
  hasRoomFor({ bytes }: EncodedEntries): boolean {
    return this.#records.size + this.#overheadBytes + bytes.length <= this.#maxBytes;
  }

  /** Copies a record. Only the groups that are then passed to `addGroup` will be decoded. */
  addRecord({ bytes, encoding, groups }: EncodedEntries): void {
    this.#recordOffset = this.#records.size;
    this.#records.raw(bytes);
    this.#encodings.push(encoding);
    this.#overheadBytes += RECORD_OVERHEAD_BYTES + GROUP_OVERHEAD_BYTES * groups.length;
    this.#memory.resize(this.#records.capacity + this.#overheadBytes);
  }

  addGroup(stream: Stream, offset: number): void {
    let groups = this.#groups.get(stream);
    if (groups === undefined) this.#groups.set(stream, (groups = []));
    groups.push(this.#encodings.length - 1, this.#recordOffset + offset);
  }

  /** Empties the buffer in batches. The rows of each stream keep their order. */
  *drain(): Generator<DecodedRows<Stream>[]> {
    const bytes = this.#records.view();
    let reader = new RowReader(bytes);
    let ends: StreamEnd<Stream>[] = [];
    for (const [stream, groups] of this.#groups) {
      for (let next = 0; next < groups.length; ) {
        next = this.#readGroups(reader, groups, next);
        ends.push({ stream, end: reader.rows });
        if (reader.bytes < BATCH_BYTES) continue;
        yield splitByStream(reader, ends);
        reader = new RowReader(bytes);
        ends = [];
      }
    }
    if (ends.length > 0) yield splitByStream(reader, ends);
    this.#groups.clear();
    this.#records.reset();
    this.#encodings.length = 0;
    this.#overheadBytes = 0;
  }

  /** Frees the memory. The buffer must not be used afterwards. */
  close(): void {
    release(new Uint8Array(this.#records.view().buffer));
    this.#memory.close();
  }

  /** Returns the position of the first group that is left for the next batch. */
  #readGroups(reader: RowReader, groups: readonly number[], first: number): number {
    let next = first;
    for (; next < groups.length && reader.bytes < BATCH_BYTES; next += 2)
      reader.read(groups[next + 1]!, this.#encodings[groups[next]!]!);
    return next;
  }
}

interface StreamEnd<Stream> {
  readonly stream: Stream;
  readonly end: number;
}

function splitByStream<Stream>(reader: RowReader, ends: readonly StreamEnd<Stream>[]) {
  const batch = reader.take();
  return ends.map(({ stream, end }, index) => ({
    stream,
    rows: new BatchRows(batch, index === 0 ? 0 : ends[index - 1]!.end, end),
  }));
}
