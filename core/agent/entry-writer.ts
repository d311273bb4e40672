/**
 * Encodes log entries as protobuf into a reusable buffer, in the form of the repeated `entries`
 * field of `logproto.Stream`. The field numbers are:
 *
 *   2: entry { 1: time { 1: seconds, 2: nanos }, 2: line, 3: metadata { 1: name, 2: value }… }
 */
import { copyBytes, toDataView } from "../lib/bytes/copy.ts";
import { ProtoWriter } from "../lib/bytes/proto.ts";
import { uvarintSize, writeUvarint } from "../lib/bytes/varint.ts";
import { ByteWriter } from "../lib/bytes/writer.ts";
import type { Labels } from "../model/labels.ts";

/** Lines in a shared buffer: line `i` is `text` from `starts[i]` up to `ends[i]`. */
export interface Lines {
  readonly text: Uint8Array;
  readonly starts: Uint32Array;
  readonly ends: Uint32Array;
  readonly count: number;
}

/** The byte that starts each field: its number times 8, plus 2 if a length follows. */
const ENTRY_TAG = 0x12;
const TIME_TAG = 0x0a;
const SECONDS_TAG = 0x08;
const NANOS_TAG = 0x10;
const LINE_TAG = 0x12;

const SECOND_NS = 1_000_000_000n;
const INITIAL_BYTES = 1 << 16;
/** A buffer that has grown beyond this size is released on reset. */
const MAX_RETAINED_BYTES = 4 << 20;
/** The maximum overhead of an entry, excluding its line and metadata. */
const MAX_HEADER_BYTES = 32;
const NO_BYTES = new Uint8Array(0);

export class EntryWriter {
  bytes = new Uint8Array(INITIAL_BYTES);
  size = 0;
  /**
   * The last entry's timestamp, in nanoseconds rounded down to the second. It is cached with its
   * varint encoding, because most entries fall in the same second.
   */
  #cachedSecondNs = 0n;
  #encodedSecond: Uint8Array = Uint8Array.of(0);

  add(time: bigint, line: Uint8Array, metadata: Labels | undefined): void {
    const encodedMetadata = metadata === undefined ? NO_BYTES : encodeMetadata(metadata);
    this.#reserve(MAX_HEADER_BYTES + line.length + encodedMetadata.length);
    const offset = this.#writeHeader(
      this.size,
      this.#splitTimestamp(time),
      line.length,
      encodedMetadata.length,
    );
    this.bytes.set(line, offset);
    if (encodedMetadata.length > 0) this.bytes.set(encodedMetadata, offset + line.length);
    this.size = offset + line.length + encodedMetadata.length;
  }

  /** Adds rows [first, end), with timestamps one nanosecond apart from `time`. */
  addLines({ text, starts, ends }: Lines, first: number, end: number, time: bigint): void {
    this.#reserve(MAX_HEADER_BYTES * (end - first) + ends[end - 1]! - starts[first]!);
    const source = toDataView(text);
    const target = toDataView(this.bytes);
    let offset = this.size;
    let nanos = this.#splitTimestamp(time);
    for (let row = first; row < end; row++, nanos++) {
      if (nanos === 1e9) nanos = this.#splitTimestamp(this.#cachedSecondNs + SECOND_NS);
      const size = ends[row]! - starts[row]!;
      offset = this.#writeHeader(offset, nanos, size, 0);
      copyBytes(source, starts[row]!, ends[row]!, target, offset);
      offset += size;
    }
    this.size = offset;
  }

  reset(): void {
    this.size = 0;
    if (this.bytes.length > MAX_RETAINED_BYTES) this.bytes = new Uint8Array(INITIAL_BYTES);
  }

  /** Writes an entry's tags, lengths and timestamp. Returns the offset at which the line goes. */
  #writeHeader(offset: number, nanos: number, lineSize: number, metadataSize: number): number {
    const { bytes } = this;
    const seconds = this.#encodedSecond;
    // Each 1 is a tag, except for the length of the time, which always fits in one byte.
    const timeSize = 1 + seconds.length + 1 + uvarintSize(nanos);
    const timeFieldSize = 1 + 1 + timeSize;
    const lineFieldSize = 1 + uvarintSize(lineSize) + lineSize;
    bytes[offset++] = ENTRY_TAG;
    offset = writeUvarint(bytes, offset, timeFieldSize + lineFieldSize + metadataSize);
    bytes[offset++] = TIME_TAG;
    bytes[offset++] = timeSize;
    bytes[offset++] = SECONDS_TAG;
    for (let index = 0; index < seconds.length; index++) bytes[offset++] = seconds[index]!;
    bytes[offset++] = NANOS_TAG;
    offset = writeUvarint(bytes, offset, nanos);
    bytes[offset++] = LINE_TAG;
    return writeUvarint(bytes, offset, lineSize);
  }

  /** Updates the cached second for `time`, and returns the nanoseconds within that second. */
  #splitTimestamp(time: bigint): number {
    const nanosAfterCachedSecond = Number(time - this.#cachedSecondNs);
    if (nanosAfterCachedSecond >= 0 && nanosAfterCachedSecond < 1e9)
      return nanosAfterCachedSecond | 0;
    // The second modulo keeps the result non-negative for times before 1970.
    const nanos = ((time % SECOND_NS) + SECOND_NS) % SECOND_NS;
    this.#cachedSecondNs = time - nanos;
    SECONDS_SCRATCH.reset();
    SECONDS_SCRATCH.uvarint64(this.#cachedSecondNs / SECOND_NS);
    this.#encodedSecond = SECONDS_SCRATCH.take();
    return Number(nanos) | 0;
  }

  #reserve(size: number): void {
    if (this.size + size <= this.bytes.length) return;
    const larger = new Uint8Array(Math.max(this.size + size, 2 * this.bytes.length));
    larger.set(this.bytes.subarray(0, this.size));
    this.bytes = larger;
  }
}

const SECONDS_SCRATCH = new ByteWriter(32);

function encodeMetadata(metadata: Labels): Uint8Array {
  const out = new ProtoWriter();
  for (const [name, value] of metadata)
    out.message(3, new ProtoWriter().string(1, name).string(2, value));
  return out.take();
}
