/**
 * The newest rows of a quiet chunk, kept in generations that all chunks share (row-generation.ts).
 * They are distinct and in time order, so any consecutive runs can be read as one block.
 */

import { getViews } from "../../lib/bytes/block-views.ts";
import { CompactTimeRange } from "../../lib/bytes/compact-time-range.ts";
import { crc32c } from "../../lib/bytes/crc32c.ts";
import { joinHalves, toMsCeil } from "../../lib/bytes/timestamp-lanes.ts";
import { concatBytes } from "../../lib/compress/concat.ts";
import type { Block, MetadataColumn } from "../../model/block.ts";
import { ReaderLost } from "../../model/errors.ts";
import type { BlockHandle } from "../../ports/log-source.ts";
import { PAIR_SIZE } from "./layout.ts";
import { type PackedRows, unpackRows } from "./packed-rows.ts";
import { type RowBuffer, type RowGeneration, RUN } from "./row-generation.ts";

/** A packed row repeats its metadata, which a chunk's own buffer stores once. */
const MAX_PAIRS = 8;
const MAX_TIED_ROWS = 64;
/** For the size of the symbols, values of this length count as unique, and the others as repeated. */
const MIN_UNIQUE_CHARS = 16;

export class SharedRows {
  rows = 0;
  /** Counted like `HeadBlock.size`. */
  rowBytes = 0;
  symbolBytes = 0;
  /** The packed size. */
  size = 0;
  readonly firstGeneration: number;
  readonly #buffer: RowBuffer;
  /** The last run. */
  #generation = -1;
  #run = -1;
  /** The first and last timestamp, as signed halves. */
  #minLow = 0;
  #minHigh = 0;
  #maxLow = 0;
  #maxHigh = 0;
  /** The checksums of the lines at the last timestamp, once a second row has had it. */
  #tiedLines: number[] | undefined;

  constructor(buffer: RowBuffer) {
    this.#buffer = buffer;
    this.firstGeneration = buffer.open.number;
  }

  get minTime(): bigint {
    return joinHalves(this.#minLow, this.#minHigh);
  }

  get maxTime(): bigint {
    return joinHalves(this.#maxLow, this.#maxHigh);
  }

  /** The packed size of the rows in the open generation. */
  get openBytes(): number {
    const { open } = this.#buffer;
    return open.number === this.#generation ? open.runs[this.#run + RUN.size]! : 0;
  }

  /** Whether the row is newer than all others, or has the last timestamp and certainly another line. */
  canFollow(block: Block, row: number): boolean {
    const { lanes } = getViews(block);
    const order =
      (lanes[2 * row + 1]! | 0) - this.#maxHigh || lanes[2 * row]! - (this.#maxLow >>> 0);
    if (this.rows === 0 || order > 0) return true;
    if (order < 0) return false;
    if (this.#tiedLines === undefined) {
      if (this.openBytes === 0) return false;
      this.#tiedLines = [crc32c(this.#buffer.open.getLastLine(this.#run))];
    }
    return (
      this.#tiedLines.length < MAX_TIED_ROWS && !this.#tiedLines.includes(hashLine(block, row))
    );
  }

  /**
   * Returns false, having added nothing, if the row needs a buffer of the chunk's own. `metadata` is
   * the block's, or undefined to leave it out. `order` places the chunk in the files.
   */
  tryAppend(block: Block, row: number, metadata: MetadataColumn | undefined, order: number) {
    const pairs = metadata ? metadata.pairStarts[row + 1]! - metadata.pairStarts[row]! : 0;
    if (pairs > MAX_PAIRS || !this.canFollow(block, row)) return false;
    const { lanes } = getViews(block);
    const low = lanes[2 * row]! | 0;
    const high = lanes[2 * row + 1]! | 0;
    if (low === this.#maxLow && high === this.#maxHigh) this.#tiedLines?.push(hashLine(block, row));
    else this.#tiedLines = undefined;
    const { open } = this.#buffer;
    if (open.number !== this.#generation) this.#startRun(low, high, order);
    const run = this.#run;
    const size = open.append(run, block, row, metadata);
    const rowBytes = block.ends[row]! - block.starts[row]! + PAIR_SIZE * pairs;
    const { runs } = open;
    runs[run + RUN.rows]!++;
    runs[run + RUN.rowBytes]! += rowBytes;
    runs[run + RUN.size]! += size;
    runs[run + RUN.maxLow] = this.#maxLow = low;
    runs[run + RUN.maxHigh] = this.#maxHigh = high;
    this.rows++;
    this.rowBytes += rowBytes;
    this.size += size;
    if (pairs > 0) this.symbolBytes += estimateSymbolBytes(metadata!, row);
    return true;
  }

  /** Removes and returns the rows in the open generation. No row may be appended afterwards. */
  takeOpenRows(): Block | undefined {
    if (this.openBytes === 0) return undefined;
    const { open, generations } = this.#buffer;
    const read = (field: number) => open.runs[this.#run + field]!;
    const block = unpackRows({ rows: read(RUN.rows), bytes: open.copyRun(this.#run) });
    this.symbolBytes -= Math.floor((this.symbolBytes * block.rows) / this.rows);
    this.rows -= block.rows;
    this.rowBytes -= read(RUN.rowBytes);
    this.size -= read(RUN.size);
    [this.#generation, this.#run] = [read(RUN.previousGeneration), read(RUN.previousRun)];
    if (this.rows === 0) return block;
    const { runs } = findGeneration(generations, this.#generation);
    this.#maxLow = runs[this.#run + RUN.maxLow]!;
    this.#maxHigh = runs[this.#run + RUN.maxHigh]!;
    return block;
  }

  /** There must be a row. Throws ReaderLost if the chunk has left the ingester some time ago. */
  snapshot(): SharedPart {
    return new SharedPart(this, this.#buffer.generations, this.#generation, this.#run);
  }

  #startRun(low: number, high: number, order: number): void {
    const { open } = this.#buffer;
    const run = open.addRun(order);
    const { runs } = open;
    runs[run + RUN.previousGeneration] = this.#generation;
    runs[run + RUN.previousRun] = this.#run;
    runs[run + RUN.minLow] = low;
    runs[run + RUN.minHigh] = high;
    this.#generation = open.number;
    this.#run = run;
    if (this.rows > 0) return;
    this.#minLow = low;
    this.#minHigh = high;
  }
}

function hashLine({ text, starts, ends }: Block, row: number): number {
  return crc32c(text.subarray(starts[row], ends[row]));
}

function estimateSymbolBytes({ symbols, pairStarts, pairs }: MetadataColumn, row: number): number {
  let bytes = 0;
  for (let pair = pairStarts[row]!; pair < pairStarts[row + 1]!; pair++) {
    const length = symbols[pairs[2 * pair + 1]!]?.length ?? 0;
    if (length >= MIN_UNIQUE_CHARS) bytes += length;
  }
  return bytes;
}

function findGeneration(generations: readonly RowGeneration[], number: number): RowGeneration {
  const generation = generations[number - generations[0]!.number];
  if (generation === undefined) throw new ReaderLost("unflushed lines have moved during the query");
  return generation;
}

interface Run {
  readonly generation: RowGeneration;
  readonly run: number;
}

/** The shared rows that a chunk had at one time. Its last run may have grown since. */
export class SharedPart extends CompactTimeRange {
  readonly rows: number;
  readonly rowBytes: number;
  readonly symbolBytes: number;
  readonly size: number;
  readonly firstGeneration: number;
  readonly #generations: readonly RowGeneration[];
  readonly #generation: number;
  readonly #run: number;
  readonly #lastRunRows: number;

  constructor(
    source: SharedRows,
    generations: readonly RowGeneration[],
    generation: number,
    run: number,
  ) {
    super(source);
    this.rows = source.rows;
    this.rowBytes = source.rowBytes;
    this.symbolBytes = source.symbolBytes;
    this.size = source.size;
    this.firstGeneration = source.firstGeneration;
    this.#generations = generations;
    this.#generation = generation;
    this.#run = run;
    this.#lastRunRows = findGeneration(generations, generation).runs[run + RUN.rows]!;
  }

  get blockCount(): number {
    return 1;
  }

  /** Counts the rows of the runs that end before a millisecond. */
  countRowsBefore(firstMs: number): number {
    if (firstMs <= this.firstMs) return 0;
    return this.rows - this.#countRows(this.#listRuns(firstMs, Infinity));
  }

  /** Returns one block of the runs that overlap a range of milliseconds, if any do. */
  handles(firstMs = -Infinity, lastMs = Infinity): BlockHandle[] {
    const selected = this.#listRuns(firstMs, lastMs);
    if (selected.length === 0) return [];
    const rows = this.#countRows(selected);
    const bytes = Math.ceil((this.rowBytes * rows) / this.rows);
    const minTime = readTime(selected[0]!, RUN.minLow);
    const last = selected.at(-1)!;
    const maxTime = this.#isLast(last) ? this.maxTime : readTime(last, RUN.maxLow);
    const read = async () => unpackRows(await readRuns(selected, rows));
    const load = async () => ({ minTime, maxTime, rows, bytes, content: await read() });
    return [{ minTime, maxTime, rows, bytes, read, load }];
  }

  read(): Promise<PackedRows> {
    return readRuns(this.#listRuns(-Infinity, Infinity), this.rows);
  }

  /** Returns them oldest first. */
  #listRuns(firstMs: number, lastMs: number): Run[] {
    const selected: Run[] = [];
    if (this.lastMs < firstMs) return selected;
    for (let number = this.#generation, run = this.#run; number >= 0; ) {
      const generation = findGeneration(this.#generations, number);
      const { runs } = generation;
      if (toMsCeil(runs[run + RUN.maxLow]! >>> 0, runs[run + RUN.maxHigh]!) < firstMs) break;
      if (toMsCeil(runs[run + RUN.minLow]! >>> 0, runs[run + RUN.minHigh]!) <= lastMs)
        selected.push({ generation, run });
      number = runs[run + RUN.previousGeneration]!;
      run = runs[run + RUN.previousRun]!;
    }
    return selected.reverse();
  }

  #isLast({ generation }: Run): boolean {
    return generation.number === this.#generation;
  }

  #countRows(selected: readonly Run[]): number {
    let rows = 0;
    for (const item of selected)
      rows += this.#isLast(item) ? this.#lastRunRows : item.generation.runs[item.run + RUN.rows]!;
    return rows;
  }
}

function readTime({ generation: { runs }, run }: Run, lowField: number): bigint {
  return joinHalves(runs[run + lowField]!, runs[run + lowField + 1]!);
}

async function readRuns(selected: readonly Run[], rows: number): Promise<PackedRows> {
  const pieces = await Promise.all(selected.map(({ generation, run }) => generation.read(run)));
  // A copy does not keep the bytes of other runs alive.
  if (pieces.length === 1) return { rows, bytes: pieces[0]!.slice() };
  const size = pieces.reduce((sum, { length }) => sum + length, 0);
  return { rows, bytes: concatBytes(pieces, size) };
}
