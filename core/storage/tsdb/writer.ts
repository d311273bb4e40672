/**
 * Builds an index file in memory. Series may come in any order and more than once; they are put in
 * order, with their chunks, when the file is finished.
 */
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { compareText } from "../../lib/bytes/text.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { runStepsSync } from "../../lib/concurrency/steps.ts";
import { Scratch } from "../../lib/spill/scratch.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { assert } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import { ChunkColumns } from "./chunk-columns.ts";
import { writeChunkColumns } from "./chunk-list.ts";
import { SeriesSorter } from "./series-sorter.ts";
import { writeIndex } from "./write-merged.ts";

/**
 * Sorted runs stay in memory like the result. They take less of it than their items, but cost time,
 * so they begin only above some 100,000 series.
 */
const SORT_RUN_BYTES = 64 << 20;

export class IndexWriter {
  readonly #version: 2 | 3;
  readonly #scratch = new Scratch({ bufferBytes: SORT_RUN_BYTES });
  readonly #sorter = new SeriesSorter(this.#scratch);
  readonly #columns = new ChunkColumns();
  readonly #chunkList = new ByteWriter();
  #labelSymbols = new Uint32Array(0);
  #isFinished = false;

  constructor(options: { version: 2 | 3 }) {
    this.#version = options.version;
  }

  /** Adds a series, or more chunks to the one with these labels and this fingerprint. */
  add(labels: Labels, fingerprint: bigint, chunks: readonly ChunkRef[]): void {
    assert(!this.#isFinished, "series added to a finished index");
    if (this.#labelSymbols.length < 2 * labels.length)
      this.#labelSymbols = new Uint32Array(2 * labels.length);
    const labelSymbols = this.#labelSymbols;
    for (let index = 0; index < labels.length; index++) {
      const { 0: name, 1: value } = labels[index]!;
      const isSorted = index === 0 || compareText(labels[index - 1]![0], name) < 0;
      assert(isSorted, "the labels of a series are not sorted");
      labelSymbols[2 * index] = this.#sorter.intern(name, false);
      labelSymbols[2 * index + 1] = this.#sorter.intern(value, false);
    }
    this.#columns.clear();
    this.#columns.addAll(chunks);
    this.#chunkList.reset();
    writeChunkColumns(this.#chunkList, this.#columns);
    this.#sorter.add(0, {
      fingerprintHigh: Number(fingerprint >> 32n),
      fingerprintLow: Number(BigInt.asUintN(32, fingerprint)),
      labelSymbols,
      labelCount: labels.length,
      chunkCount: chunks.length,
      chunks: new ByteCursor(this.#chunkList.view()),
    });
  }

  /** Returns the file. No series can be added afterwards. */
  finish(): Uint8Array<ArrayBuffer> {
    this.#isFinished = true;
    const sorted = runStepsSync(this.#sorter.finish());
    const options = { version: this.#version, scratch: this.#scratch };
    return runStepsSync(writeIndex(sorted, 0, options)).file.tail.take();
  }
}
