/**
 * Builds the push bodies for load.ts. The sender shares CPUs with the server under test, so
 * each body is compressed only once. Its timestamps are then overwritten in the compressed bytes
 * before each push.
 */
import { ByteCursor } from "../../../core/lib/bytes/cursor.ts";
import { ProtoWriter } from "../../../core/lib/bytes/proto.ts";
import { ByteWriter } from "../../../core/lib/bytes/writer.ts";
import { snappyEncodeBlock } from "../../../core/lib/compress/snappy.ts";
import { createLabels, printLabels } from "../../../core/lib/labels/labels.ts";
import { corpus } from "../corpus.ts";
import { LOAD } from "../load.ts";

const VARINT_SIZE = 5;
/**
 * A placeholder for seconds and nanoseconds (protobuf fields 1 and 2). Each is a tag byte followed
 * by a five-byte varint.
 */
const TIME_PLACEHOLDER = Uint8Array.of(
  0x08,
  ...[255, 255, 255, 255, 15],
  0x10,
  ...[255, 255, 255, 255, 15],
);

export interface PushBody {
  /** The snappy-compressed protobuf. */
  readonly compressed: Uint8Array<ArrayBuffer>;
  /** The uncompressed size in bytes. */
  readonly size: number;
  /** The offsets of the entries' timestamps in `compressed`. */
  readonly timestampOffsets: readonly number[];
}

/** Returns `count` bodies, each with the next `lines` lines of the generated benchmark logs. */
export function buildPushBodies(count: number, lines: number): PushBody[] {
  const bodies: PushBody[] = [];
  let streams = new Map<string, ProtoWriter>();
  let lineCount = 0;
  for (const { labels, line } of corpus({ ...LOAD, lines: count * lines })) {
    const text = printLabels(createLabels(labels));
    const stream = streams.get(text) ?? new ProtoWriter().string(1, text);
    streams.set(text, stream);
    // Field 2 of a stream is an entry, which has a timestamp (1) and a line (2).
    stream.message(2, new ProtoWriter().bytes(1, TIME_PLACEHOLDER).string(2, line));
    if (++lineCount % lines > 0) continue;
    const body = new ProtoWriter();
    for (const writer of streams.values()) body.message(1, writer);
    bodies.push(compressWithLiteralTimes(body.take()));
    streams = new Map();
  }
  return bodies;
}

/**
 * Writes distinct timestamps from `nowMs` on, in place. The result is valid until the next call for
 * this body.
 */
export function restampBody(
  { compressed, timestampOffsets }: PushBody,
  nowMs: number,
): Uint8Array<ArrayBuffer> {
  const seconds = Math.floor(nowMs / 1000);
  let nanos = (nowMs % 1000) * 1_000_000;
  for (const position of timestampOffsets) {
    // Each `+ 1` skips a field's tag byte.
    writeVarint(compressed, position + 1, seconds);
    writeVarint(compressed, position + 1 + VARINT_SIZE + 1, nanos++);
  }
  return compressed;
}

/** Writes a varint padded to five bytes, so that every value fits the same space. */
function writeVarint(bytes: Uint8Array, position: number, value: number): void {
  for (let index = 0; index < VARINT_SIZE; index++) {
    bytes[position + index] = (value % 128) | (index + 1 < VARINT_SIZE ? 0x80 : 0);
    value = Math.floor(value / 128);
  }
}

/**
 * The longest snappy literal whose length fits in its one-byte tag. Copies are cut to the same
 * length here.
 */
const MAX_ELEMENT_BYTES = 60;
/** The low two bits of an element's first byte, its tag, give its kind. */
const TAG_LITERAL = 0;
const TAG_COPY_2_BYTE_OFFSET = 2;

/**
 * Compresses a body so that its timestamps can be overwritten. Snappy output is a sequence of
 * elements: literals, and copies of earlier bytes. This keeps the normal encoder's copies, except
 * that bytes which are part of a timestamp, or copied from one, become literals.
 */
function compressWithLiteralTimes(bytes: Uint8Array): PushBody {
  const copyOffsets = readCopyOffsets(snappyEncodeBlock(bytes));
  const isTime = new Uint8Array(bytes.length);
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const timestampStarts = new Set<number>();
  for (
    let position = text.indexOf(TIME_PLACEHOLDER);
    position >= 0;
    position = text.indexOf(TIME_PLACEHOLDER, position + TIME_PLACEHOLDER.length)
  ) {
    timestampStarts.add(position);
    isTime.fill(1, position, position + TIME_PLACEHOLDER.length);
  }
  const copyOffsetAt = (position: number) =>
    isTime[position] || isTime[position - copyOffsets[position]!] ? 0 : copyOffsets[position]!;
  const out = new ByteWriter(bytes.length);
  const timestampOffsets: number[] = [];
  out.uvarint(bytes.length);
  let position = 0;
  while (position < bytes.length) {
    // An element is a run of bytes with the same copy offset. Each timestamp starts a new one.
    let end = position + 1;
    const offset = copyOffsetAt(position);
    const maxEnd = Math.min(bytes.length, position + MAX_ELEMENT_BYTES);
    while (end < maxEnd && copyOffsetAt(end) === offset && !timestampStarts.has(end)) end++;
    const kind = offset === 0 ? TAG_LITERAL : TAG_COPY_2_BYTE_OFFSET;
    const length = end - position;
    out.u8(((length - 1) << 2) | kind);
    if (timestampStarts.has(position)) timestampOffsets.push(out.size);
    out.raw(offset === 0 ? bytes.subarray(position, end) : Uint8Array.of(offset, offset >> 8));
    position = end;
  }
  return { compressed: new Uint8Array(out.view()), size: bytes.length, timestampOffsets };
}

/**
 * Parses the output of `snappyEncodeBlock`. For each uncompressed byte, returns the offset of the
 * copy that produces it, or 0 if it is part of a literal.
 */
function readCopyOffsets(block: Uint8Array): Uint16Array {
  const cursor = new ByteCursor(block);
  const copyOffsets = new Uint16Array(cursor.uvarint());
  const readLittleEndian = (size: number) =>
    cursor.take(size).reduceRight((sum, byte) => 256 * sum + byte, 0);
  for (let position = 0; position < copyOffsets.length; ) {
    const tag = cursor.u8();
    const kind = tag & 3;
    const upperBits = tag >> 2;
    if (kind === TAG_LITERAL) {
      // The upper bits hold the size minus one. The values 60 to 63 mean that it is in the next one
      // to four bytes instead.
      const sizeBytes = upperBits - MAX_ELEMENT_BYTES + 1;
      const size = 1 + (sizeBytes > 0 ? readLittleEndian(sizeBytes) : upperBits);
      cursor.skip(size);
      position += size;
    } else if (kind === TAG_COPY_2_BYTE_OFFSET) {
      const size = upperBits + 1;
      copyOffsets.fill(readLittleEndian(2), position, position + size);
      position += size;
    } else {
      // A short copy: the tag holds three bits of the size and the top three bits of the offset.
      const size = (upperBits & 7) + 4;
      const offset = 256 * (upperBits >> 3) + readLittleEndian(1);
      copyOffsets.fill(offset, position, position + size);
      position += size;
    }
  }
  return copyOffsets;
}
