/** Examines the start of a text stream, and splits it into records if it is a JSON document. */
import { growArray } from "../../../lib/bytes/copy.ts";
import { fromUtf8 } from "../../../lib/bytes/text.ts";
import { isContainerLine } from "../../../lib/log-format/container-lines.ts";
import type { ByteStream } from "../../../ports/log-file.ts";
import { PrefixedStream } from "../encoding.ts";
import { detectJsonLayout } from "./json-document.ts";
import { JsonSplitter } from "./json-splitter.ts";
import { PartialLineJoiner } from "./partial-lines.ts";

export interface RecordStream {
  /** The text, with a record on each line. */
  readonly lines: ByteStream;
  /** Set if the lines are not those of the file. */
  readonly splitter?: JsonSplitter;
  /** Set for a JSON array or an indented response, neither of which a live source writes. */
  readonly isDocument?: boolean;
  /** What the input is, if its lines are not events and no records were found in it. */
  readonly unknownFormat?: string;
}

export interface SplitOptions {
  /** Whether indented objects that follow each other, as `jq` prints them, become one line each. */
  readonly splitsIndented?: boolean;
  /** Whether what a document has beside its records becomes a line too, for a search of its text. */
  readonly keepsAllText?: boolean;
}

const FIRST_READ_BYTES = 1 << 16;
const MAX_HEAD_BYTES = 1 << 20;
const MARKUP_START = /^\s*<(?:\?xml|!doctype|html|Events?[ >])/i;

/** Reads no further than the first JSON value, because a pipe may pause after it. */
export async function openRecords(
  stream: ByteStream,
  name: string,
  options: SplitOptions,
): Promise<RecordStream> {
  let head = new Uint8Array(FIRST_READ_BYTES);
  for (let size = 0; ;) {
    if (size === head.length) head = growArray(head);
    const count = await stream.read(head.subarray(size));
    size += count;
    const text = fromUtf8(head, 0, size);
    const layout = detectJsonLayout(text, count === 0 || size >= MAX_HEAD_BYTES, options);
    if (layout.kind === "incomplete") continue;
    const lines = new PrefixedStream(head.subarray(0, size), stream);
    if (isContainerLine(text)) return { lines: new PartialLineJoiner(lines) };
    if (layout.kind === "unknown")
      return { lines, unknownFormat: "a JSON document without a list of log records" };
    if (layout.kind === "lines")
      return MARKUP_START.test(text) ? { lines, unknownFormat: "XML or HTML" } : { lines };
    const splitter = new JsonSplitter(lines, layout.paths, name, options);
    const isDocument = /^\s*\[/.test(text) || (layout.paths.size > 0 && /^\{\r?\n/.test(text));
    return { lines: splitter, splitter, isDocument };
  }
}
