/**
 * The mutable row that pipeline stages operate on: a line, its labels and its timestamp. One Row
 * object is reused for all lines of a query.
 */
import { utf8Size } from "../../lib/bytes/text.ts";
import type { Block } from "../../model/block.ts";
import type { BaseLabels } from "./base-labels.ts";
import { decodeText, encodeInto } from "./decode-text.ts";
import type { LabelBuilder } from "./label-builder.ts";
import { MetadataReader } from "./metadata.ts";

/** A compiled pipeline stage that processes one row at a time. */
export interface RowStage {
  /** Returns false to drop the row. */
  run(row: Row): boolean;
  /** True if the stage reads only labels, so that rows with equal labels get the same result. */
  readonly labelsOnly: boolean;
  /** Called when the IDs of parsed names have been invalidated. */
  clearNameCache?(): void;
}

export class Row {
  readonly labels: LabelBuilder;
  /** After load(), the line is text[start, end). */
  text: Uint8Array = new Uint8Array(0);
  start = 0;
  end = 0;
  /** True if a stage has replaced the line. */
  changed = false;
  /** The size in bytes of the original line. */
  storedSize = 0;
  /** Counts the uses of `line`, for all rows. */
  lineReads = 0;
  readonly #metadata = new MetadataReader();
  #line: string | undefined;
  /** True while the changed line is not yet in `text`. */
  #isStale = false;
  #scratch: Uint8Array = new Uint8Array(0);
  #times: BigInt64Array = new BigInt64Array(0);
  #index = 0;

  constructor(labels: LabelBuilder) {
    this.labels = labels;
  }

  reset(block: Block, index: number, base: BaseLabels, reader = this.#metadata): void {
    this.text = block.text;
    this.start = block.starts[index]!;
    this.end = block.ends[index]!;
    this.storedSize = this.end - this.start;
    this.changed = false;
    this.#line = undefined;
    this.#isStale = false;
    this.#times = block.times;
    this.#index = index;
    this.labels.reset(base, block.text);
    const { metadata } = block;
    if (metadata !== undefined) reader.read(metadata, index, this.labels);
  }

  /** Unix nanoseconds. */
  get timeNs(): bigint {
    return this.#times[this.#index]!;
  }

  /** Updates `text`, `start` and `end` to the current line. Must be called before reading them. */
  load(): void {
    if (this.#isStale) this.#encode();
  }

  /** The line, decoded lazily. */
  get line(): string {
    this.lineReads++;
    this.#line ??= decodeText(this.text, this.start, this.end);
    return this.#line;
  }

  lineSize(): number {
    return this.#isStale ? utf8Size(this.#line!) : this.end - this.start;
  }

  setLine(line: string): void {
    this.#line = line;
    this.#isStale = true;
    this.changed = true;
  }

  #encode(): void {
    const line = this.#line!;
    // Undecoded label values point into the old line, so they are decoded first.
    this.labels.switchBuffer(this.#scratch);
    // A UTF-16 unit takes at most three bytes in UTF-8.
    if (this.#scratch.length < 3 * line.length) {
      this.#scratch = new Uint8Array(Math.max(4096, 4 * line.length));
      this.labels.switchBuffer(this.#scratch);
    }
    this.text = this.#scratch;
    this.start = 0;
    this.end = encodeInto(line, this.#scratch);
    this.#isStale = false;
  }
}
