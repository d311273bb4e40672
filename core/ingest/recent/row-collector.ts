/** Copies rows of one chunk out of their runs, and divides them into blocks that are in time order. */

import { release } from "../../lib/bytes/release.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import type { InMemoryBlock } from "../../ports/log-source.ts";
import type { RunCursor } from "../../storage/wal/runs.ts";

const BLOCK_BYTES = 256 << 10;

interface CollectedBlock {
  readonly start: number;
  readonly minTime: bigint;
  maxTime: bigint;
  rows: number;
}

export class RowCollector {
  readonly #expectedBytes: number;
  #lazyOut: ByteWriter | undefined;
  readonly #blocks: CollectedBlock[] = [];

  constructor(expectedBytes: number) {
    this.#expectedBytes = expectedBytes;
  }

  get #out(): ByteWriter {
    this.#lazyOut ??= new ByteWriter(this.#expectedBytes);
    return this.#lazyOut;
  }

  /** Adds the rows of a run from one timestamp to another, both inclusive. */
  addRange(run: RunCursor, minTime: bigint, maxTime: bigint): void {
    const { firstTime, lastTime } = run;
    if (lastTime < minTime || firstTime > maxTime) return;
    if (firstTime >= minTime && lastTime <= maxTime) {
      this.#addAll(run, firstTime, lastTime);
      return;
    }
    for (let row = 0; row < run.rows; row++) {
      const start = run.offset;
      run.skipRow();
      const time = run.rowTime;
      if (time > maxTime) return;
      if (time >= minTime) this.#addRow(run, start, time);
    }
  }

  /** Adds the rows of a run that have these ascending numbers. */
  addSelected(run: RunCursor, selected: ArrayLike<number> | "all"): void {
    if (selected === "all" || selected.length === run.rows) {
      this.#addAll(run, run.firstTime, run.lastTime);
      return;
    }
    for (let row = 0, next = 0; next < selected.length; row++) {
      const start = run.offset;
      run.skipRow();
      if (row !== selected[next]) continue;
      this.#addRow(run, start, run.rowTime);
      next++;
    }
  }

  finish(): InMemoryBlock[] {
    if (this.#lazyOut === undefined) return [];
    const all = this.#out.view();
    return this.#blocks.map(({ start, minTime, maxTime, rows }, index, blocks) => {
      const encoded = all.subarray(start, blocks[index + 1]?.start);
      return { minTime, maxTime, rows, bytes: encoded.length, content: { encoded } };
    });
  }

  #addAll(run: RunCursor, firstTime: bigint, lastTime: bigint): void {
    this.#count(run.rows, firstTime, lastTime);
    this.#out.copy(run.view, run.rowsStart, run.end);
  }

  #addRow(run: RunCursor, start: number, time: bigint): void {
    this.#count(1, time, time);
    this.#out.copy(run.view, start, run.offset);
  }

  #count(rows: number, minTime: bigint, maxTime: bigint): void {
    const start = this.#out.size;
    const block = this.#blocks.at(-1);
    if (block === undefined || minTime < block.maxTime || start - block.start >= BLOCK_BYTES) {
      this.#blocks.push({ start, minTime, maxTime, rows });
      return;
    }
    block.maxTime = maxTime;
    block.rows += rows;
  }
}

/** Frees the buffer that the blocks of one collector share. */
export function releaseBlocks([first]: readonly InMemoryBlock[]): void {
  if (first !== undefined && "encoded" in first.content)
    release(new Uint8Array(first.content.encoded.buffer));
}
