/** Finds the stack traces among the rows of scanned blocks, whether they are one entry or many. */

import { type LineRange, TraceLocator } from "../../../analysis/patterns/trace-locator.ts";
import {
  nameJoinedTrace,
  nameTrace,
  type TraceName,
} from "../../../analysis/patterns/trace-name.ts";
import { sum } from "../../../analysis/sampling/line-set.ts";
import { fromUtf8 } from "../../../lib/bytes/text.ts";
import { decodeLinePrefix, lineEnd } from "../../../lib/log-format/line-fields.ts";
import type { Block, StreamBlock } from "../../../model/block.ts";
import { nsToMs } from "../../../model/time.ts";

const NEWLINE = 0x0a;
/** It bounds the text of a trace, and exceeds the part of a line that has a pattern. */
const MAX_LINE_BYTES = 1024;
/** A block's neighbours on each side have at least this many rows or bytes, if the stream does. */
const NEIGHBOUR_ROWS = 200;
const NEIGHBOUR_BYTES = 64 << 10;

/** Yields each block once the next ones are known, since a trace may continue there. */
export async function* withTraces(
  scan: AsyncIterable<StreamBlock>,
): AsyncGenerator<[StreamBlock, BlockTraces]> {
  const before: StreamBlock[] = [];
  const pending: StreamBlock[] = [];
  const sufficeWithoutFirst = ([, ...blocks]: readonly StreamBlock[]) =>
    sum(blocks.map(({ block }) => block.rows)) >= NEIGHBOUR_ROWS ||
    sum(blocks.map(({ block }) => block.text.length)) >= NEIGHBOUR_BYTES;
  const takeNext = (): [StreamBlock, BlockTraces] => {
    const blocks = [...before, ...pending].map(({ block }) => block);
    const traces = new BlockTraces(blocks, before.length);
    const input = pending.shift()!;
    before.push(input);
    while (sufficeWithoutFirst(before)) before.shift();
    return [input, traces];
  };
  for await (const input of scan) {
    if (input.block.rows === 0) continue;
    if (input.stream.fingerprint !== pending[0]?.stream.fingerprint) {
      while (pending.length > 0) yield takeNext();
      before.length = 0;
    }
    pending.push(input);
    while (sufficeWithoutFirst(pending)) yield takeNext();
  }
  while (pending.length > 0) yield takeNext();
}

/** Rows are counted from the start of the main block, so those of earlier blocks are negative. */
export class BlockTraces {
  readonly #blocks: readonly Block[];
  readonly #mainIndex: number;
  readonly #rowsBefore: number;
  readonly #locator: TraceLocator;
  readonly #names = new Map<number, TraceName | undefined>();
  /** The block that was last read, and its first row. */
  #index: number;
  #firstRow = 0;

  constructor(blocks: readonly Block[], mainIndex: number) {
    const sizes = blocks.map(({ rows }) => rows);
    const rowsBefore = sum(sizes, 0, mainIndex);
    this.#blocks = blocks;
    this.#index = this.#mainIndex = mainIndex;
    this.#rowsBefore = rowsBefore;
    this.#locator = new TraceLocator({
      count: sum(sizes),
      getCode: (position, offset) => {
        const row = this.#seek(position - rowsBefore);
        const { text, starts, ends } = blocks[this.#index]!;
        return starts[row]! + offset < ends[row]! ? text[starts[row]! + offset]! : Number.NaN;
      },
      getText: (position) => this.#decode(position - rowsBefore),
      getTimeMs: (position) => {
        const row = this.#seek(position - rowsBefore);
        return nsToMs(blocks[this.#index]!.times[row]!);
      },
    });
  }

  /** Returns the rows of a split trace. A filtered scan may have left out its frames. */
  locate(row: number, { isFiltered }: { isFiltered: boolean }): LineRange | undefined {
    const position = row + this.#rowsBefore;
    const range =
      this.#locator.find(position) ??
      (isFiltered ? this.#locator.findWithoutFrames(position) : undefined);
    return range && { start: range.start - this.#rowsBefore, end: range.end - this.#rowsBefore };
  }

  /** `range` is the result of `locate`. */
  name(row: number, range: LineRange | undefined): TraceName | undefined {
    const block = this.#blocks[this.#mainIndex]!;
    if (range === undefined) {
      const bytes = block.text.subarray(block.starts[row], lineEnd(block, row) - 1);
      // The copy does not keep the whole text alive, as substrings would.
      return bytes.includes(NEWLINE)
        ? structuredClone(nameJoinedTrace(decodeLinePrefix(block, row)))
        : undefined;
    }
    if (!this.#names.has(range.start)) {
      const { start, end } = range;
      const lines = Array.from({ length: end - start }, (_, index) => this.#decode(start + index));
      this.#names.set(start, nameTrace(lines));
    }
    return this.#names.get(range.start);
  }

  /** Moves to the block that has a row, and returns the row's index in it. */
  #seek(row: number): number {
    const blocks = this.#blocks;
    while (row < this.#firstRow) this.#firstRow -= blocks[--this.#index]!.rows;
    while (row >= this.#firstRow + blocks[this.#index]!.rows)
      this.#firstRow += blocks[this.#index++]!.rows;
    return row - this.#firstRow;
  }

  #decode(position: number): string {
    const row = this.#seek(position);
    const { text, starts, ends } = this.#blocks[this.#index]!;
    return fromUtf8(text, starts[row]!, Math.min(ends[row]!, starts[row]! + MAX_LINE_BYTES));
  }
}
