/**
 * Entries of a push as nearly all senders write them, read in one small loop. The reader of every form (decode-proto.ts) takes
 * half again as long.
 *
 *     12 size | 0a size | 08 seconds | 10 nanos | 12 size line
 *
 * Sizes have one or two bytes, seconds five (1978 to 2038), and nanos are left out when they are 0.
 */
import type { RowsBuilder } from "./rows-builder.ts";

const ENTRY = 0x12;
const TIME = 0x0a;
const SECONDS = 0x08;
const NANOS = 0x10;
const LINE = 0x12;
/** Bytes from the tag of the time to the end of its seconds. */
const SECONDS_END = 8;
/** Of a whole entry, with a line of one byte. */
const ENTRY_MIN = 2 + SECONDS_END + 3;

/** Adds the entries from `at` on while they are usual, and gives the place of the first field that is not. Throws nothing but what `rows` does. */
export function readUsualEntries(
  body: Uint8Array,
  at: number,
  end: number,
  rows: RowsBuilder,
): number {
  while (end - at >= ENTRY_MIN && body[at] === ENTRY) {
    const time = at + (body[at + 1]! < 0x80 ? 2 : 3);
    const stop = time + numberIn(body, at + 1, time);
    const line = time + 2 + body[time + 1]!;
    const nanosAt = time + SECONDS_END;
    if (stop > end || line < nanosAt || line + 3 > stop) break;
    if (body[time] !== TIME || body[time + 2] !== SECONDS || body[line] !== LINE) break;
    const hasNanos = line > nanosAt;
    if (hasNanos && body[nanosAt] !== NANOS) break;
    const seconds = numberIn(body, time + 3, nanosAt);
    const nanos = hasNanos ? numberIn(body, nanosAt + 1, line) : 0;
    const start = line + (body[line + 1]! < 0x80 ? 2 : 3);
    const size = numberIn(body, line + 1, start);
    if ((seconds | nanos | size) < 0 || nanos >= 1e9 || start + size !== stop) break;
    rows.add(seconds, nanos, start, stop);
    at = stop;
  }
  return at;
}

/** The varint that is exactly the bytes [from, to); -1 when they are none, or one of over 31 bits. */
function numberIn(body: Uint8Array, from: number, to: number): number {
  const size = to - from;
  if (size < 1 || size > 5) return -1;
  let value = body[to - 1]!;
  if (value >= (size === 5 ? 8 : 0x80)) return -1;
  for (let at = to - 2; at >= from; at--) {
    if (body[at]! < 0x80) return -1;
    value = (value << 7) | (body[at]! & 0x7f);
  }
  return value;
}
