/**
 * The output of the push decoders: streams whose labels are still unparsed text. This file also
 * limits the size of labels, both per stream and per push, so that one request cannot exhaust
 * memory.
 */

import type { Block } from "../../model/block.ts";
import { BatchRows } from "../../model/row-range.ts";
import { MAX_STREAMS, tooMany } from "./rows-builder.ts";

/** Rows in arrival order. Their `text` is the request body. */
export class RawStream extends BatchRows {
  /** The labels as the client sent them, such as `{app="x"}`. */
  readonly labelText: string;

  constructor(batch: Block, first: number, end: number, labelText: string) {
    super(batch, first, end);
    this.labelText = labelText;
  }
}

/**
 * The limit on label characters in a push. Once parsed, labels take about a hundred times as much
 * memory as their text.
 */
const MAX_LABEL_CHARS = 1 << 24;
const MAX_STREAM_LABEL_CHARS = 1 << 21;

/** Sums the label characters of a push, and throws LimitExceeded (413) above the limits. */
export class LabelSizeLimiter {
  #totalChars = 0;

  add({ length }: string): void {
    this.#totalChars += length;
    if (this.#totalChars > MAX_LABEL_CHARS) throw tooMany("characters of labels", MAX_LABEL_CHARS);
    enforcePerStreamCharLimit(length);
  }
}

/**
 * Applies the per-stream limit to labels that are still a map. Call it before formatting them as
 * text, because escaping can multiply their size.
 */
export function checkLabelMapSize(labels: ReadonlyMap<string, string>): void {
  let chars = 0;
  for (const [name, value] of labels) chars += name.length + value.length;
  enforcePerStreamCharLimit(chars);
}

function enforcePerStreamCharLimit(chars: number): void {
  if (chars > MAX_STREAM_LABEL_CHARS)
    throw tooMany("characters of labels in one stream", MAX_STREAM_LABEL_CHARS);
}

/**
 * Collects the streams of one push. Throws LimitExceeded (413) if there are too many streams or
 * label characters.
 */
export class RawStreamCollector {
  readonly #labelTexts: string[] = [];
  readonly #ends: number[] = [];
  readonly #labelSizeLimiter = new LabelSizeLimiter();

  /** The stream has the rows from the end of the previous one up to `end`. */
  add(labelText: string, end: number): void {
    if (this.#ends.length === MAX_STREAMS) throw tooMany("streams", MAX_STREAMS);
    this.#labelSizeLimiter.add(labelText);
    this.#labelTexts.push(labelText);
    this.#ends.push(end);
  }

  take(batch: Block): RawStream[] {
    const ends = this.#ends;
    return this.#labelTexts.map(
      (text, index) => new RawStream(batch, index === 0 ? 0 : ends[index - 1]!, ends[index]!, text),
    );
  }
}
