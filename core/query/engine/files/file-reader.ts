/**
 * Reads local log files and converts their text to blocks, the batches of rows that the query
 * engine processes.
 */

import type { LineBounds, Rows } from "../../../analysis/logfile/line-splitter.ts";
import type { LineTimestamper } from "../../../analysis/logfile/line-timestamper.ts";
import type { LogReader } from "../../../analysis/logfile/log-reader.ts";
import { searchBytes } from "../../../lib/bytes/search.ts";
import { utf8 } from "../../../lib/bytes/text.ts";
import { compileMatcher, matchesAll } from "../../../lib/labels/matcher.ts";
import { COLOUR_STARTS } from "../../../lib/log-format/unwrap.ts";
import type { Block, StreamId } from "../../../model/block.ts";
import type { Matcher } from "../../../model/matcher.ts";

/** A log file, presented to queries as one stream. */
export interface FileStream {
  readonly stream: StreamId;
  /** True if the file matches every stream selector, because it is the only input. */
  readonly isAny?: boolean;
  /** Whether a stack trace is joined to the preceding line. */
  readonly isMultiline?: boolean;
  /** Whether the row of column names in a CSV file is left out. */
  readonly omitsHeader?: boolean;
  /** The size on disk. */
  readonly bytes: number;
  /** The first timestamp, in Unix nanoseconds. */
  readonly first: bigint;
  /** Opens a new reader at the beginning of the file. */
  open(): Promise<LogReader>;
  /** Called when the reader has reached the end. */
  done(reader: LogReader): void;
  /** Called if a merge finds that the file's times go backwards. */
  readonly onDisorder?: () => void;
}

/** Returns the files that a stream selector matches. */
export function selectFiles<File extends FileStream>(
  files: readonly File[],
  matchers: readonly Matcher[],
): File[] {
  const compiled = matchers.map(compileMatcher);
  return files.filter(({ stream, isAny }) => isAny === true || matchesAll(compiled, stream.labels));
}

/** A part of a file that consists of whole lines. */
export interface FilePart {
  readonly text: Uint8Array;
  /** Assigns timestamps and per-line labels to the lines. */
  readonly timestamper: LineTimestamper;
  readonly isMultiline: boolean;
  /** The bounds of its records, if the reader has found them already. */
  readonly csvRecords?: Rows | undefined;
  /** The number of each line, if the lines are not in the order of the file. */
  readonly lineNumbers?: readonly number[] | undefined;
}

/**
 * Reads a file in parts. The buffer is reused, so each part is valid only until the next is
 * requested.
 */
export async function* readFileParts(file: FileStream): AsyncGenerator<FilePart> {
  const reader = await file.open();
  try {
    for (let text = await reader.next(); text !== undefined; text = await reader.next())
      yield {
        text,
        timestamper: reader.timestamper,
        lineNumbers: reader.lineNumbers,
        isMultiline: file.isMultiline === true && !reader.csv?.areSingleLines,
        csvRecords: reader.csv?.bounds,
      };
    file.done(reader);
  } finally {
    reader.close();
  }
}

/** Builds a block from the rows in `bounds`, in file order. */
export function parseBlock(
  { text, timestamper }: Pick<FilePart, "text" | "timestamper">,
  bounds: LineBounds,
  { hasLineLabels = true, hasRecordLabel = false } = {},
): Block {
  const { starts, ends, count: rows } = bounds;
  const times = new BigInt64Array(rows);
  timestamper.fill(text, bounds, times);
  const labels = hasLineLabels && {
    metadata: timestamper.labels.column(text, bounds, { hasRecordLabel }),
  };
  return { rows, times, text, starts, ends, ...labels };
}

export function sumBytes(files: readonly FileStream[]): number {
  return files.reduce((sum, { bytes }) => sum + bytes, 0);
}

const COLOUR_NEEDLES = COLOUR_STARTS.map(utf8);

/** Whether the text may contain colour codes. Their first bytes are rare, and fastest to find. */
export function hasColours(text: Uint8Array): boolean {
  return COLOUR_NEEDLES.some((needle) => {
    const first = searchBytes(text, needle.subarray(0, 1), 0);
    return first >= 0 && searchBytes(text, needle, first) >= 0;
  });
}
