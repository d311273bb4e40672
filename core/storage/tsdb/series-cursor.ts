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
  #fingerprintHigh = 0;
  #fingerprintLow = 0;
  /** The current series' labels, as alternating name and value symbols. */
  #pairs = new Uint32Array(64);
  #pairCount = 0;
  #chunksOffset = 0;

  constructor(bytes: ReadableBytes, toc: Toc, version: IndexVersion, symbols: SymbolTable) {
    this.#window = new ByteWindow(bytes);
    this.#toc = toc;
    this.#version = version;
    this.#symbols = symbols;
  }

  get fingerprint(): bigint {
    FINGERPRINT.setUint32(0, this.#fingerprintHigh);
    FINGERPRINT.setUint32(4, this.#fingerprintLow);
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
    this.#readFingerprintAndLabels(this.#body);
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
    return this.#pairs.subarray(0, 2 * this.#pairCount);
  }

  labels(): Labels {
    const labels = new Array<Label>(this.#pairCount);
    for (let pair = 0; pair < this.#pairCount; pair++) {
      labels[pair] = [
        this.#symbols.text(this.#pairs[2 * pair]!),
        this.#symbols.text(this.#pairs[2 * pair + 1]!),
      ];
    }
    return labels;
  }

  /** Throws Corrupt if `labels` would, without decoding them. */
  verifyLabels(): void {
    for (let index = 0; index < 2 * this.#pairCount; index++)
      this.#symbols.indexOf(this.#pairs[index]!);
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

  #readFingerprintAndLabels(body: ByteCursor): void {
    this.#fingerprintHigh = body.u32();
    this.#fingerprintLow = body.u32();
    const count = body.uvarint();
    // A label takes at least two bytes: one for each of its symbols.
    if (2 * count > body.remaining) {
      throw new Corrupt(`${count} labels claimed in ${body.remaining} bytes of series`);
    }
    if (2 * count > this.#pairs.length) this.#pairs = new Uint32Array(4 * count);
    for (let index = 0; index < 2 * count; index++) {
      const symbol = body.uvarint();
      if (symbol > 0xffffffff) throw new Corrupt(`symbol ${symbol} of ${this.#symbols.count}`);
      this.#pairs[index] = symbol;
    }
    this.#pairCount = count;
    this.#chunksOffset = body.offset;
  }
}
