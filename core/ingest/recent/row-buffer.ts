/**
 * The rows that arrived since the last part was made, for all tenants. Its bytes are the records of
 * the log, so a row is encoded once.
 */

import type { ByteWriter } from "../../lib/bytes/writer.ts";
import type { RowRange } from "../../model/row-range.ts";
import { RowWriter } from "../../storage/wal/entries.ts";
import { beginRowsRecord, endRowsRecord } from "../../storage/wal/rows-record.ts";
import { writeRun } from "../../storage/wal/runs.ts";
import type { PlannedChunk } from "./planned-chunk.ts";

/** With its stream named in this many parts, one damaged file costs a chunk only that file's rows. */
export const DECLARATIONS_PER_CHUNK = 2;

/** The memory of a chunk's list of runs, and of each element. */
const LIST_BYTES = 120;
const RUN_BYTES = 12;

export class RowBuffer {
  /** The number of the part that it will become. */
  readonly number: number;
  readonly out: ByteWriter;
  /** The offsets of each chunk's runs. Their rows are in time order, and no row is repeated. */
  readonly runs = new Map<PlannedChunk, number[]>();
  /** The later runs of chunks, from the first that may break that rule. See row-order.ts. */
  readonly uncheckedRuns = new Map<PlannedChunk, number[]>();
  /** The records that the log has yet to write, for which the bytes must stay as they are. */
  pendingRecords = 0;
  #runCount = 0;

  constructor(number: number, out: ByteWriter) {
    this.number = number;
    this.out = out;
  }

  get isEmpty(): boolean {
    return this.#runCount === 0;
  }

  get memoryBytes(): number {
    return this.out.capacity + LIST_BYTES * this.runs.size + RUN_BYTES * this.#runCount;
  }

  /** `isInOrder` says that each row of the run is later than all earlier rows of the chunk. */
  addRun(chunk: PlannedChunk, offset: number, isInOrder: boolean): void {
    this.#runCount++;
    const isChecked =
      isInOrder && (this.uncheckedRuns.size === 0 || !this.uncheckedRuns.has(chunk));
    const lists = isChecked ? this.runs : this.uncheckedRuns;
    const offsets = lists.get(chunk);
    if (offsets !== undefined) return void offsets.push(offset);
    lists.set(chunk, [offset]);
    chunk.addPart(this.number);
  }
}

/** Appends the rows of one push to a buffer. Nothing else may write to it until `finish`. */
export class RecordWriter {
  readonly buffer: RowBuffer;
  readonly #rows: RowWriter;
  readonly #start: number;
  readonly #runsStart: number;
  readonly #declared: PlannedChunk[] = [];

  constructor(buffer: RowBuffer, tenant: string) {
    this.buffer = buffer;
    this.#rows = new RowWriter(buffer.out);
    this.#start = buffer.out.size;
    this.#runsStart = beginRowsRecord(buffer.out, tenant);
  }

  add(chunk: PlannedChunk, range: RowRange, isInOrder: boolean): void {
    const { buffer } = this;
    buffer.addRun(chunk, buffer.out.size, isInOrder);
    writeRun(buffer.out, this.#rows, chunk.key, range);
    if (chunk.declarations < DECLARATIONS_PER_CHUNK && this.#declared.at(-1) !== chunk)
      this.#declared.push(chunk);
  }

  /** Returns the record for the log, or undefined if it has no row. */
  finish(): Uint8Array | undefined {
    const { out } = this.buffer;
    if (out.size === this.#runsStart) return void out.truncate(this.#start);
    endRowsRecord(out, this.#runsStart, this.#declared);
    return out.view(this.#start);
  }
}
