/**
 * Encodes streams as the protobuf message `logproto.PushRequest`, the body that Loki's push API and
 * its ingesters accept. It is the inverse of `decode-proto.ts`.
 */

import { toDataView } from "../../lib/bytes/copy.ts";
import { EncodedSymbols } from "../../lib/bytes/encoded-symbols.ts";
import { toLanes } from "../../lib/bytes/timestamp-lanes.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { fingerprint } from "../../lib/labels/fingerprint.ts";
import { type Block, lineBytes, type MetadataColumn } from "../../model/block.ts";
import type { PushStream } from "../../model/push.ts";
import { TAG } from "./decode-proto.ts";

/**
 * The typical overhead of an entry. Buffers are presized because growing them dominates the cost.
 */
const ENTRY_OVERHEAD_BYTES = 24;
const PAIR_BYTES = 40;

/** Streams up to this size reuse a scratch buffer, since allocating costs as much as writing. */
const MAX_SCRATCH_BYTES = 512 << 10;
let scratch: ByteWriter | undefined;
/**
 * Scratch buffers for an entry's fields before its line (the timestamp) and after it (metadata).
 */
const beforeLine = new ByteWriter(32);
const afterLine = new ByteWriter(256);

/** Returns the encoded request, without Snappy compression. */
export function encodePush(streams: readonly PushStream[]): Uint8Array<ArrayBuffer> {
  const sizes = streams.map(
    ({ labelText, rows }) =>
      labelText.length +
      lineBytes(rows) +
      ENTRY_OVERHEAD_BYTES * (rows.rows + 1) +
      PAIR_BYTES * countPairs(rows),
  );
  const out = new ByteWriter(sizes.reduce((sum, size) => sum + size, 0));
  const largest = sizes.reduce((max, size) => Math.max(max, size), 0);
  const stream =
    largest > MAX_SCRATCH_BYTES ? new ByteWriter(largest) : (scratch ??= new ByteWriter());
  for (const { labels, labelText, rows } of streams) {
    stream.reset();
    stream.u8(TAG.labels);
    stream.string(labelText);
    writeEntries(stream, rows);
    const hash = fingerprint(labels);
    if (hash !== 0n) {
      stream.u8(TAG.hash);
      stream.uvarint64(hash);
    }
    // Drops a scratch buffer that metadata has grown too large.
    if (stream.size > 2 * MAX_SCRATCH_BYTES) scratch = undefined;
    out.u8(TAG.stream);
    out.uvarint(stream.size);
    out.raw(stream.view());
  }
  return out.view();
}

function countPairs({ rows, metadata }: Block): number {
  return metadata === undefined ? 0 : metadata.pairStarts[rows]! - metadata.pairStarts[0]!;
}

/**
 * Writes one entry per row. An entry starts with its size, so the fields before and after the line
 * go to small buffers first. The line itself is then copied straight to `out`.
 */
function writeEntries(out: ByteWriter, rows: Block): void {
  const { starts, ends, metadata } = rows;
  const text = toDataView(rows.text);
  const timeHalves = toLanes(rows.times);
  const symbols = metadata && new EncodedSymbols(metadata.symbols);
  afterLine.reset();
  for (let row = 0; row < rows.rows; row++) {
    beforeLine.reset();
    // `| 0` makes the high half signed, for times before 1970.
    writeTime(beforeLine, timeHalves[2 * row]!, timeHalves[2 * row + 1]! | 0);
    const size = ends[row]! - starts[row]!;
    if (size > 0) {
      beforeLine.u8(TAG.line);
      beforeLine.uvarint(size);
    }
    if (metadata !== undefined) {
      afterLine.reset();
      writePairs(afterLine, metadata, row, symbols!);
    }
    out.u8(TAG.entry);
    out.uvarint(beforeLine.size + size + afterLine.size);
    out.append(beforeLine);
    out.copy(text, starts[row]!, ends[row]!);
    if (metadata !== undefined) out.append(afterLine);
  }
}

const SECOND = 1_000_000_000;

/**
 * Writes a protobuf Timestamp from the two 32-bit halves of a nanosecond time. The division into
 * seconds and nanoseconds is done in steps that stay below 2^53.
 */
function writeTime(out: ByteWriter, low: number, high: number): void {
  // This is long division. `upper` is the time without its low 20 bits, which are then appended to
  // the remainder.
  const upper = high * 4096 + Math.floor(low / 0x100000);
  const upperSeconds = Math.floor(upper / SECOND);
  const rest = (upper - upperSeconds * SECOND) * 0x100000 + (low % 0x100000);
  const totalSeconds = upperSeconds * 0x100000 + Math.floor(rest / SECOND);
  const nanos = rest % SECOND;
  const sizeOffset = out.size + 1;
  out.u8(TAG.timestamp);
  // This is a placeholder for the size, which is filled in below.
  out.u8(0);
  if (totalSeconds !== 0) {
    out.u8(TAG.seconds);
    if (totalSeconds > 0) out.uvarint(totalSeconds);
    else out.uvarint64(BigInt(totalSeconds));
  }
  if (nanos !== 0) {
    out.u8(TAG.nanos);
    out.uvarint(nanos);
  }
  out.patch8(sizeOffset, out.size - sizeOffset - 1);
}

function writePairs(
  out: ByteWriter,
  { pairStarts, pairs }: MetadataColumn,
  row: number,
  symbols: EncodedSymbols,
): void {
  for (let pair = pairStarts[row]!; pair < pairStarts[row + 1]!; pair++) {
    const name = pairs[2 * pair]!;
    const value = pairs[2 * pair + 1]!;
    const nameSize = fieldSize(symbols.sizeOf(name));
    const valueSize = fieldSize(symbols.sizeOf(value));
    out.u8(TAG.metadata);
    out.uvarint(nameSize + valueSize);
    if (nameSize > 0) {
      out.u8(TAG.name);
      symbols.write(out, name);
    }
    if (valueSize > 0) {
      out.u8(TAG.value);
      symbols.write(out, value);
    }
  }
}

/**
 * Returns the size of a string field including its tag, or 0 for an empty string, which is omitted.
 */
function fieldSize(prefixedSize: number): number {
  return prefixedSize === 1 ? 0 : 1 + prefixedSize;
}
