/** Joins lines that go on from others, as those of a stack trace do, to the line that they go on from. */
import type { LineClock } from "./line-clock.ts";
import type { LineBounds } from "./line-pieces.ts";

/** Leaves in `bounds` one row for each such group; gives the number of the first line of each, from 0. */
export function joinEvents(text: Uint8Array, bounds: LineBounds, clock: LineClock): Uint32Array {
  const { starts, ends, count } = bounds;
  const lines = new Uint32Array(count);
  let rows = 0;
  for (let line = 0; line < count; line++) {
    const isNext = rows > 0 && !clock.begins(text, starts[line]!, ends[line]!);
    if (isNext) {
      // A blank line at the end belongs to nobody.
      if (ends[line]! > starts[line]!) ends[rows - 1] = ends[line]!;
      continue;
    }
    starts[rows] = starts[line]!;
    ends[rows] = ends[line]!;
    lines[rows++] = line;
  }
  bounds.count = rows;
  return lines;
}
