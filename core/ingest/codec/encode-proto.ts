/** Writes streams as `logproto.PushRequest`, which decode-proto.ts reads. */
import { toDataView } from "../../lib/bytes/copy.ts";
import { EncodedSymbols } from "../../lib/bytes/encoded-symbols.ts";
import { toLanes } from "../../lib/bytes/timestamp-lanes.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { fingerprint } from "../../lib/labels/fingerprint.ts";
import { type Block, lineBytes, type MetadataColumn } from "../../model/block.ts";
import type { PushStream } from "../../model/push.ts";

/** What an entry usually takes beside its line: buffers that grow cost more than all the rest. */
const ENTRY_BYTES = 24;

/** Scratch, for streams that are not large: fresh memory costs as much as what is written to it. */
const KEPT_BYTES = 512 << 10;
let kept: ByteWriter | undefined;
const front = new ByteWriter(32);
const back = new ByteWriter(256);

export function encodePush(streams: readonly PushStream[]): Uint8Array<ArrayBuffer> {
  const sizes = streams.map(
    ({ labelText, rows }) => labelText.length + lineBytes(rows) + ENTRY_BYTES * (rows.rows + 1),
  );
  const out = new ByteWriter(sizes.reduce((sum, size) => sum + size, 0));
  const largest = sizes.reduce((most, size) => Math.max(most, size), 0);
  const stream = largest > KEPT_BYTES ? new ByteWriter(largest) : (kept ??= new ByteWriter());
  for (const { labels, labelText, rows } of streams) {
    stream.reset();
    stream.u8(0x0a);
    stream.string(labelText);
    writeEntries(stream, rows);
    const hash = fingerprint(labels);
    if (hash !== 0n) {
      stream.u8(0x18);
      stream.uvarint64(hash);
    }
    // Metadata has made it so.
    if (stream.size > 2 * KEPT_BYTES) kept = undefined;
    out.u8(0x0a);
    out.uvarint(stream.size);
    out.raw(stream.view());
  }
  return out.view();
}

/** What stands before and behind a line is written apart, to know its size: the line is copied once. */
function writeEntries(out: ByteWriter, rows: Block): void {
  const { starts, ends, metadata } = rows;
  const text = toDataView(rows.text);
  const lanes = toLanes(rows.times);
  const symbols = metadata && new EncodedSymbols(metadata.symbols);
  back.reset();
  for (let row = 0; row < rows.rows; row++) {
    front.reset();
    writeTime(front, lanes[2 * row]!, lanes[2 * row + 1]! | 0);
    const size = ends[row]! - starts[row]!;
    if (size > 0) {
      front.u8(0x12);
      front.uvarint(size);
    }
    if (metadata !== undefined) {
      back.reset();
      writePairs(back, metadata, row, symbols!);
    }
    out.u8(0x12);
    out.uvarint(front.size + size + back.size);
    out.append(front);
    out.copy(text, starts[row]!, ends[row]!);
    if (metadata !== undefined) out.append(back);
  }
}

const SECOND = 1_000_000_000;

/** Seconds and what is left of them, from two halves: the quotient is taken in parts that stay below 2^53. */
function writeTime(out: ByteWriter, low: number, high: number): void {
  const upper = high * 4096 + Math.floor(low / 0x100000);
  const seconds = Math.floor(upper / SECOND);
  const rest = (upper - seconds * SECOND) * 0x100000 + (low % 0x100000);
  const whole = seconds * 0x100000 + Math.floor(rest / SECOND);
  const nanos = rest % SECOND;
  const sizeAt = out.size + 1;
  out.u8(0x0a);
  out.u8(0);
  if (whole !== 0) {
    out.u8(0x08);
    if (whole > 0) out.uvarint(whole);
    else out.uvarint64(BigInt(whole));
  }
  if (nanos !== 0) {
    out.u8(0x10);
    out.uvarint(nanos);
  }
  out.patch8(sizeAt, out.size - sizeAt - 1);
}

function writePairs(
  out: ByteWriter,
  { firsts, pairs }: MetadataColumn,
  row: number,
  symbols: EncodedSymbols,
): void {
  for (let pair = firsts[row]!; pair < firsts[row + 1]!; pair++) {
    const name = pairs[2 * pair]!;
    const value = pairs[2 * pair + 1]!;
    const nameSize = fieldSize(symbols.sizeOf(name));
    const valueSize = fieldSize(symbols.sizeOf(value));
    out.u8(0x1a);
    out.uvarint(nameSize + valueSize);
    if (nameSize > 0) {
      out.u8(0x0a);
      symbols.write(out, name);
    }
    if (valueSize > 0) {
      out.u8(0x12);
      symbols.write(out, value);
    }
  }
}

/** With its tag. An empty text has no field. */
function fieldSize(written: number): number {
  return written === 1 ? 0 : 1 + written;
}
