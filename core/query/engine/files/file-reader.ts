/** Reads log files as blocks. */

import type { LineBounds } from "../../../analysis/logfile/line-splitter.ts";
import type { LineTimestamper } from "../../../analysis/logfile/line-timestamper.ts";
import type { LogReader } from "../../../analysis/logfile/log-reader.ts";
import { joinEvents } from "../../../analysis/logfile/multiline.ts";
import { compileMatcher, matchesAll } from "../../../lib/labels/matcher.ts";
import type { Block, StreamId } from "../../../model/block.ts";
import type { Matcher } from "../../../model/matcher.ts";

export interface FileStream {
  readonly stream: StreamId;
  /** Every selector matches it, because it is the only input. */
  readonly isAny?: boolean;
  /** Whether a stack trace is joined to the preceding line. */
  readonly isMultiline?: boolean;
  /** The size on disk. */
  readonly bytes: number;
  /** The first timestamp, in Unix nanoseconds. */
  readonly first: bigint;
  /** Starts from the beginning each time. */
  open(): Promise<LogReader>;
  /** Called when the reader has reached the end. */
  done(reader: LogReader): void;
}

export function selectFiles(files: readonly FileStream[], matchers: readonly Matcher[]) {
  const compiled = matchers.map(compileMatcher);
  return files.filter(({ stream, isAny }) => isAny === true || matchesAll(compiled, stream.labels));
}

/** Whole lines of a file. */
export interface FileText {
  readonly text: Uint8Array;
  readonly clock: LineTimestamper;
  readonly isMultiline: boolean;
}

/** Each text is valid until the next is requested. */
export async function* readTexts(file: FileStream): AsyncGenerator<FileText> {
  const reader = await file.open();
  try {
    for (let text = await reader.next(); text !== undefined; text = await reader.next())
      yield { text, clock: reader.clock, isMultiline: file.isMultiline === true };
    file.done(reader);
  } finally {
    reader.close();
  }
}

/** Rows keep the order of the file. Where lines were joined, `firstLines` has each row's first. */
export function parseBlock(input: FileText, bounds: LineBounds, hasLineLabels = true) {
  const { text, clock, isMultiline } = input;
  const firstLines = isMultiline ? joinEvents(text, bounds, clock) : undefined;
  const { starts, ends, count: rows } = bounds;
  const times = new BigInt64Array(rows);
  clock.fill(text, bounds, times);
  const labels = hasLineLabels && { metadata: clock.labels.column(text, bounds) };
  const block: Block = { rows, times, text, starts, ends, ...labels };
  return { block, firstLines };
}
