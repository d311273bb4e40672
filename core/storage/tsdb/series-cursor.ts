/**
 * A cursor over the series of a TSDB index file: seek to one, then read its labels or chunks. A
 * series is stored as a length, a body and a checksum. The body holds the fingerprint, the labels
 * as references into the file's string table ("symbols"), and the chunk list.
 */

import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { type CompiledMatcher, matchesAll } from "../../lib/labels/matcher.ts";
import { ByteWindow, type ReadableBytes } from "../../lib/spill/byte-window.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Label, Labels } from "../../model/labels.ts";
import { readChunksInWindow, UNBOUNDED_WINDOW, type Window } from "./chunk-list.ts";
import { type IndexVersion, SERIES_ALIGN } from "./layout.ts";
import { readSeriesBody } from "./section.ts";
import type { SymbolTable } from "./symbols.ts";
import type { Toc } from "./toc.ts";

/** A series with all its chunks, and its reference in the file. */
export interface StoredSeries {
  readonly reference: number;
  readonly labels: Labels;
  readonly fingerprint: bigint;
  readonly chunks: ChunkRef[];
}

/** What precedes the chunk list in a series' body. */
export interface SeriesHead {
  fingerprintHigh: number;
  fingerprintLow: number;
  /**
   * The labels as references into the file's string table ("symbols"), alternating name and value.
   * Only the first `2 * labelCount` elements are valid.
   */
  labelSymbols: Uint32Array;
  labelCount: number;
}

/** Joins the halves of a fingerprint. A view for each series would take longer than reading it. */
const FINGERPRINT = new DataView(new ArrayBuffer(8));

export class SeriesCursor {
  readonly #window: ByteWindow;
  readonly #toc: Toc;
  readonly #version: IndexVersion;
  readonly #symbols: SymbolTable;
  /** Limited to the current series' body. */
  #body = new ByteCursor(new Uint8Array(0));
  #reference = 0;
  readonly #head: SeriesHead = {
    fingerprintHigh: 0,
    fingerprintLow: 0,
    labelSymbols: new Uint32Array(64),
    labelCount: 0,
  };
  #chunksOffset = 0;

  constructor(bytes: ReadableBytes, toc: Toc, version: IndexVersion, symbols: SymbolTable) {
    this.#window = new ByteWindow(bytes);
    this.#toc = toc;
    this.#version = version;
    this.#symbols = symbols;
  }

  get fingerprint(): bigint {
    FINGERPRINT.setUint32(0, this.#head.fingerprintHigh);
    FINGERPRINT.setUint32(4, this.#head.fingerprintLow);
    return FINGERPRINT.getBigUint64(0);
  }

  /** Moves to a series by its postings reference and verifies its checksum. */
  seek(reference: number): void {
    const offset = this.#version === 1 ? reference : reference * SERIES_ALIGN;
    const { series, labelIndices } = this.#toc;
    if (offset < series || offset >= labelIndices) {
      throw new Corrupt(
        `series ${reference} at ${offset}, series are in ${series} to ${labelIndices}`,
      );
    }
    // The series section ends where the label indices begin.
    this.#body = readSeriesBody(this.#window, offset, labelIndices);
    this.#reference = reference;
    readSeriesHead(this.#body, this.#head);
    this.#chunksOffset = this.#body.offset;
  }

  get reference(): number {
    return this.#reference;
  }

  /** Returns the current series in a form that outlasts the next `seek`. */
  read(): StoredSeries {
    const { fingerprint } = this;
    return {
      reference: this.#reference,
      labels: this.labels(),
      fingerprint,
      chunks: this.chunks(),
    };
  }

  /** The labels as alternating name and value symbols. The view is valid until the next `seek`. */
  get pairs(): Uint32Array {
    return this.#head.labelSymbols.subarray(0, 2 * this.#head.labelCount);
  }

  labels(): Labels {
    const labels = new Array<Label>(this.#head.labelCount);
    for (let pair = 0; pair < this.#head.labelCount; pair++) {
      labels[pair] = [
        this.#symbols.text(this.#head.labelSymbols[2 * pair]!),
        this.#symbols.text(this.#head.labelSymbols[2 * pair + 1]!),
      ];
    }
    return labels;
  }

  /** Throws Corrupt if `labels` would, without decoding them. */
  verifyLabels(): void {
    for (let index = 0; index < 2 * this.#head.labelCount; index++)
      this.#symbols.indexOf(this.#head.labelSymbols[index]!);
  }

  /** The chunks that overlap the window, in the order of their start. */
  chunks(window: Window = UNBOUNDED_WINDOW): ChunkRef[] {
    this.#body.offset = this.#chunksOffset;
    return readChunksInWindow(this.#body, this.#version, window);
  }

  /** Whether the labels pass all matchers. */
  matches(matchers: readonly CompiledMatcher[]): boolean {
    return matchesAll(matchers, this.labels());
  }
}

export function readSeriesHead(cursor: ByteCursor, head: SeriesHead): void {
  head.fingerprintHigh = cursor.u32();
  head.fingerprintLow = cursor.u32();
  const labelCount = cursor.uvarint();
  // A label takes at least two bytes: one for each of its symbols.
  if (2 * labelCount > cursor.remaining)
    throw new Corrupt(`${labelCount} labels claimed in ${cursor.remaining} bytes`);
  if (2 * labelCount > head.labelSymbols.length)
    head.labelSymbols = new Uint32Array(4 * labelCount);
  for (let index = 0; index < 2 * labelCount; index++) {
    const symbol = cursor.uvarint();
    if (symbol > 0xffffffff) throw new Corrupt(`symbol ${symbol} of a series`);
    head.labelSymbols[index] = symbol;
  }
  head.labelCount = labelCount;
}
