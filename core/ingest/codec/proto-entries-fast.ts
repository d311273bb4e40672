/**
 * The fast path for protobuf entries in the layout that nearly all clients write. The general
 * decoder takes 50% longer.
 *
 * `12 size | 0a size | 08 seconds | 10 nanos | 12 size line`
 *
 * Sizes have one or two bytes, seconds five (1978 to 2038), and zero nanos are omitted.
 */
import type { RowsBuilder } from "./rows-builder.ts";

const ENTRY = 0x12;
const TIME = 0x0a;
const SECONDS = 0x08;
const NANOS = 0x10;
const LINE = 0x12;
/** Bytes from the tag of the time to the end of its seconds. */
const SECONDS_END = 8;
/** The size of an entry with a one-byte line. */
const ENTRY_MIN = 2 + SECONDS_END + 3;

/**
 * Adds entries from `at` while they have this layout, and returns the offset of the first other
 * field. Only `rows` can throw.
 */
export function readEntriesFast(
  body: Uint8Array,
  at: number,
  end: number,
  rows: RowsBuilder,
): number {
  while (end - at >= ENTRY_MIN && body[at] === ENTRY) {
    const time = at + (body[at + 1]! < 0x80 ? 2 : 3);
    const stop = time + readExactVarint(body, at + 1, time);
    const line = time + 2 + body[time + 1]!;
    const nanosAt = time + SECONDS_END;
    if (stop > end || line < nanosAt || line + 3 > stop) break;
    if (body[time] !== TIME || body[time + 2] !== SECONDS || body[line] !== LINE) break;
    const hasNanos = line > nanosAt;
    if (hasNanos && body[nanosAt] !== NANOS) break;
    const seconds = readExactVarint(body, time + 3, nanosAt);
    const nanos = hasNanos ? readExactVarint(body, nanosAt + 1, line) : 0;
    const start = line + (body[line + 1]! < 0x80 ? 2 : 3);
    const size = readExactVarint(body, line + 1, start);
    if ((seconds | nanos | size) < 0 || nanos >= 1e9 || start + size !== stop) break;
    rows.add(seconds, nanos, start, stop);
    at = stop;
  }
  return at;
}

/**
 * Decodes the varint that fills [from, to) exactly. Returns -1 if it is invalid or exceeds 31 bits.
 */
function readExactVarint(body: Uint8Array, from: number, to: number): number {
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
