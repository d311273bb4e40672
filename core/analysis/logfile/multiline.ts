/** Joins continuation lines, such as those of a stack trace, to their first line. */

import type { LineBounds } from "./line-splitter.ts";
import type { LineTimestamper } from "./line-timestamper.ts";
import { findRecordEnd } from "./records/cells.ts";

/**
 * Rewrites `bounds` to one row per event, where an event is a line together with its continuation
 * lines. Returns the zero-based number of each event's first line.
 */
export function joinEvents(
  text: Uint8Array,
  bounds: LineBounds,
  timestamper: LineTimestamper,
): Uint32Array {
  const { starts, ends, count } = bounds;
  const firstLineNumbers = new Uint32Array(count);
  const { csvDelimiter } = timestamper;
  let csvRecordEnd = -1;
  let rows = 0;
  for (let line = 0; line < count; line++) {
    const isContinuation =
      csvDelimiter !== undefined
        ? starts[line]! < csvRecordEnd
        : rows > 0 && !timestamper.startsEvent(text, starts[line]!, ends[line]!);
    if (isContinuation) {
      // Trailing blank lines are not part of the event.
      if (ends[line]! > starts[line]!) ends[rows - 1] = ends[line]!;
      continue;
    }
    if (csvDelimiter !== undefined) csvRecordEnd = findRecordEnd(text, starts[line]!, csvDelimiter);
    starts[rows] = starts[line]!;
    ends[rows] = ends[line]!;
    firstLineNumbers[rows++] = line;
  }
  bounds.count = rows;
  return firstLineNumbers;
}
