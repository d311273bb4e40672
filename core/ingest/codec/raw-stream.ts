/** Decoded streams whose labels are not yet parsed, and their size limits. */
import type { Block } from "../../model/block.ts";
import { STREAMS_MAX, tooMany } from "./rows-builder.ts";

export interface RawStream {
  /** The labels as the client sent them, such as `{app="x"}`. */
  readonly labelText: string;
  /** Rows in arrival order. Their `text` is the request body. */
  readonly rows: Block;
}

/** The limit on label characters in a push. Parsed labels take about a hundred times their size. */
const LABEL_CHARS_MAX = 1 << 24;
const STREAM_LABEL_CHARS_MAX = 1 << 21;

/** Sums the label characters of a push, and throws LimitExceeded (413) above the limits. */
export class LabelCount {
  #chars = 0;

  add({ length }: string): void {
    this.#chars += length;
    if (this.#chars > LABEL_CHARS_MAX) throw tooMany("characters of labels", LABEL_CHARS_MAX);
    checkStreamLabels(length);
  }
}

/** Checks the size of one stream's labels before they are quoted, since quoting can multiply it. */
export function checkLabelSize(labels: ReadonlyMap<string, string>): void {
  let chars = 0;
  for (const [name, value] of labels) chars += name.length + value.length;
  checkStreamLabels(chars);
}

function checkStreamLabels(chars: number): void {
  if (chars > STREAM_LABEL_CHARS_MAX)
    throw tooMany("characters of labels in one stream", STREAM_LABEL_CHARS_MAX);
}

/**
 * Collects the streams of one push. Throws LimitExceeded (413) if there are too many streams or
 * label characters.
 */
export class RawStreams {
  readonly #streams: RawStream[] = [];
  readonly #labels = new LabelCount();

  add(stream: RawStream): void {
    if (this.#streams.length === STREAMS_MAX) throw tooMany("streams", STREAMS_MAX);
    this.#labels.add(stream.labelText);
    this.#streams.push(stream);
  }

  take(): RawStream[] {
    return this.#streams;
  }
}
