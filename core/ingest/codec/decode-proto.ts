/**
 * Decodes a protobuf push (`logproto.PushRequest`) into streams, whose entries share one batch of
 * columns. Lines are not copied: each entry (row) holds offsets into the body.
 *
 * A request holds streams, a stream holds labels and entries, and an entry holds a timestamp, a
 * line and metadata pairs. Every `end` parameter is the end offset of the enclosing message.
 */

import { areRangesEqual, toDataView } from "../../lib/bytes/copy.ts";
import { WIRE } from "../../lib/bytes/proto.ts";
import { sharedTextCache } from "../../lib/bytes/text-cache.ts";
import { endsStep, runStepsSync, type Steps } from "../../lib/concurrency/steps.ts";
import { BadRequest } from "../../model/errors.ts";
import { type RawStream, RawStreamCollector } from "./raw-stream.ts";
import { RowsBuilder } from "./rows-builder.ts";

/**
 * The protobuf tags of a push. A tag combines a field number and a wire type. Values
 * repeat because the fields belong to different messages.
 */
export const TAG = {
  stream: (1 << 3) | WIRE.bytes,
  labels: (1 << 3) | WIRE.bytes,
  entry: (2 << 3) | WIRE.bytes,
  hash: (3 << 3) | WIRE.varint,
  timestamp: (1 << 3) | WIRE.bytes,
  line: (2 << 3) | WIRE.bytes,
  metadata: (3 << 3) | WIRE.bytes,
  seconds: (1 << 3) | WIRE.varint,
  nanos: (2 << 3) | WIRE.varint,
  name: (1 << 3) | WIRE.bytes,
  value: (2 << 3) | WIRE.bytes,
} as const;

/** A typical entry size, used to size the columns initially. */
const ENTRY_BYTES = 128;
const MAX_INITIAL_ROWS = 65_536;
/** A stream of this size ends a step, however few fields the general decoder has read. */
const LARGE_STREAM_BYTES = 16 << 10;

/** Throws BadRequest with the error texts of Go's protobuf. The rows are views of `body`. */
export function decodeProto(body: Uint8Array): RawStream[] {
  return runStepsSync(decodeProtoInSteps(body));
}

/** Like `decodeProto`, but decodes incrementally so that the caller can yield between steps. */
export function* decodeProtoInSteps(body: Uint8Array): Steps<RawStream[]> {
  return yield* new PushReader(body).request();
}

/**
 * The general decoder, which accepts any valid encoding. This is the hot path for Promtail and
 * similar agents, so it first tries two fast paths for the usual layouts of entries and metadata.
 */
class PushReader {
  readonly #body: Uint8Array;
  readonly #rows: RowsBuilder;
  readonly #metadataReader: FastMetadataReader;
  #offset = 0;
  #labelText = "";

  constructor(body: Uint8Array) {
    this.#body = body;
    this.#rows = new RowsBuilder(
      Math.min(MAX_INITIAL_ROWS, Math.max(16, Math.ceil(body.length / ENTRY_BYTES))),
    );
    this.#metadataReader = new FastMetadataReader(body, this.#rows);
  }

  /** The fast path is quick enough, even for a million entries, that it need not yield. */
  *request(): Steps<RawStream[]> {
    const streams = new RawStreamCollector();
    const end = this.#body.length;
    let fields = 0;
    while (this.#offset < end) {
      if (endsStep(fields++)) yield;
      const tag = this.#readTag(end);
      if (tag !== TAG.stream) {
        // The last argument lists the field numbers that this message defines.
        this.#skip(tag, end, [1]);
        continue;
      }
      const streamEnd = this.#readFieldEnd(end);
      const isLarge = streamEnd - this.#offset > LARGE_STREAM_BYTES;
      this.#labelText = "";
      while (this.#offset < streamEnd) {
        this.#readStreamFields(streamEnd);
        if (endsStep(fields++)) yield;
      }
      streams.add(this.#labelText, this.#rows.rows);
      if (isLarge) yield;
    }
    return streams.take(this.#rows.take(this.#body));
  }

  /** Reads the entries that the fast path takes, and one more field. */
  #readStreamFields(end: number): void {
    this.#offset = readEntriesFast(this.#body, this.#offset, end, this.#rows);
    if (this.#offset === end) return;
    const tag = this.#readTag(end);
    if (tag === TAG.entry) this.#readEntry(this.#readFieldEnd(end));
    else if (tag === TAG.labels) this.#labelText = this.#readText(end);
    else this.#skip(tag, end, [1, 2]);
  }

  #readEntry(end: number): void {
    let seconds = 0;
    let nanos = 0;
    // An empty line has no field, but its offset must still lie between its neighbours'.
    let start = this.#offset;
    let stop = start;
    while (this.#offset < end) {
      const tag = this.#readTag(end);
      if (tag === TAG.line) {
        stop = this.#readFieldEnd(end);
        start = this.#offset;
        // Metadata usually follows the line, so its fast path is tried here.
        this.#offset = this.#metadataReader.read(stop, end);
      } else if (tag === TAG.timestamp) {
        const timeEnd = this.#readFieldEnd(end);
        while (this.#offset < timeEnd) {
          const part = this.#readTag(timeEnd);
          if (part === TAG.seconds) seconds = this.#readSignedVarint(timeEnd);
          else if (part === TAG.nanos) nanos = this.#readSignedVarint(timeEnd);
          else this.#skip(part, timeEnd, [1, 2]);
        }
      } else if (tag === TAG.metadata) this.#readMetadata(this.#readFieldEnd(end));
      else this.#skip(tag, end, [1, 2, 3]);
    }
    if (nanos < 0 || nanos >= 1e9) {
      throw new BadRequest(`timestamp: nanos are ${nanos}, not in range [0, 1e9)`);
    }
    this.#rows.add(seconds, nanos, start, stop);
  }

  #readMetadata(end: number): void {
    let name = "";
    let value = "";
    while (this.#offset < end) {
      const tag = this.#readTag(end);
      if (tag === TAG.name) name = this.#readText(end);
      else if (tag === TAG.value) value = this.#readText(end);
      else this.#skip(tag, end, [1, 2]);
    }
    this.#rows.addPair(name, value);
  }

  #readTag(end: number): number {
    const tag = this.#uvarint(end);
    // The low three bits are the wire type, so a tag below 8 has the invalid field number 0.
    if (tag < 8) throw new BadRequest(`proto: illegal tag 0 (wire type ${tag})`);
    return tag;
  }

  /**
   * Reads a field's length prefix and returns the field's end offset. The cursor is left at its
   * content.
   */
  #readFieldEnd(end: number): number {
    const stop = this.#uvarint(end) + this.#offset;
    if (stop > end) throw new BadRequest("unexpected EOF");
    return stop;
  }

  #readText(end: number): string {
    const stop = this.#readFieldEnd(end);
    const text = sharedTextCache.read(this.#body, this.#offset, stop);
    this.#offset = stop;
    return text;
  }

  /**
   * Reads a varint of up to 64 bits as a number. It is exact below 2^53, which is enough for
   * seconds and lengths.
   */
  #uvarint(end: number): number {
    const body = this.#body;
    let value = 0;
    // Fast path: values of up to 31 bits need only integer arithmetic.
    for (let at = this.#offset, shift = 0; at < end; shift += 7) {
      const byte = body[at++]!;
      // Only three bits of the fifth byte fit into 31 bits.
      if (shift === 28 && byte > 7) break;
      value |= (byte & 0x7f) << shift;
      if (byte >= 0x80) continue;
      this.#offset = at;
      return value;
    }
    return this.#wideUvarint(end);
  }

  #wideUvarint(end: number): number {
    const body = this.#body;
    let at = this.#offset;
    let value = 0;
    let scale = 1;
    for (let size = 0; size < 10; size++) {
      if (at >= end) throw new BadRequest("unexpected EOF");
      const byte = body[at++]!;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) {
        this.#offset = at;
        return value;
      }
      scale *= 128;
    }
    throw new BadRequest("proto: integer overflow");
  }

  /** Reads a signed varint in two's complement, where a negative value takes all ten bytes. */
  #readSignedVarint(end: number): number {
    const first = this.#offset;
    const value = this.#uvarint(end);
    if (value < 0x8000_0000_0000_0000) return value;
    // The value is negative and was rounded as a double. Decode its small complement instead, and
    // use value = -(~value + 1).
    let inverse = 0;
    for (let at = first, scale = 1; at < this.#offset; at++, scale *= 128) {
      // The tenth byte holds only the 64th bit.
      const bits = ~this.#body[at]! & (at === first + 9 ? 0x01 : 0x7f);
      inverse += bits * scale;
    }
    return -(inverse + 1);
  }

  /** Skips an unknown field. A known field gets here only with the wrong wire type. */
  #skip(tag: number, end: number, knownFields: readonly number[]): void {
    const number = Math.floor(tag / 8);
    const wire = tag & 7;
    if (knownFields.includes(number)) {
      throw new BadRequest(`proto: wrong wireType = ${wire} for field ${number}`);
    }
    this.#skipValue(wire, end);
  }

  #skipValue(wire: number, end: number): void {
    if (wire === WIRE.varint) this.#uvarint(end);
    else if (wire === WIRE.bytes) this.#offset = this.#readFieldEnd(end);
    else if (wire === WIRE.fixed64 || wire === WIRE.fixed32) {
      this.#offset += wire === WIRE.fixed64 ? 8 : 4;
      if (this.#offset > end) throw new BadRequest("unexpected EOF");
    } else if (wire === WIRE.group) this.#skipGroup(end);
    else if (wire === WIRE.groupEnd) {
      throw new BadRequest("proto: wiretype end group for non-group");
    } else throw new BadRequest(`proto: illegal wireType ${wire}`);
  }

  /** Groups are deprecated, but decoders must still skip them. */
  #skipGroup(end: number): void {
    for (let depth = 1; depth > 0;) {
      const wire = this.#readTag(end) & 7;
      if (wire === WIRE.group) depth++;
      else if (wire === WIRE.groupEnd) depth--;
      else this.#skipValue(wire, end);
    }
  }
}

// The fast path for protobuf entries in the layout that nearly all clients write. The general
// decoder takes 50% longer.
//
// `12 size | 0a size | 08 seconds | 10 nanos | 12 size line`
//
// Sizes have one or two bytes, seconds five (1978 to 2038), and zero nanos are omitted.

const ENTRY_TAG = 0x12;
const TIME_TAG = 0x0a;
const SECONDS_TAG = 0x08;
const NANOS_TAG = 0x10;
const LINE_TAG = 0x12;
/** Bytes from the tag of the time to the end of its seconds. */
const SECONDS_END = 8;
/** The size of an entry with a one-byte line. */
const MIN_ENTRY_BYTES = 2 + SECONDS_END + 3;

/**
 * Adds entries from offset `at` for as long as they have the usual layout. Returns the offset at
 * which the general decoder must continue. Invalid input is left to that decoder, so only
 * `rows.add` can throw.
 */
export function readEntriesFast(
  body: Uint8Array,
  at: number,
  end: number,
  rows: RowsBuilder,
): number {
  while (end - at >= MIN_ENTRY_BYTES && body[at] === ENTRY_TAG) {
    // The offsets of the time, line and nanos point at their tags. They assume the usual layout,
    // which the checks below confirm.
    const timeOffset = at + (body[at + 1]! < 0x80 ? 2 : 3);
    const stop = timeOffset + readExactVarint(body, at + 1, timeOffset);
    const lineOffset = timeOffset + 2 + body[timeOffset + 1]!;
    const nanosOffset = timeOffset + SECONDS_END;
    if (stop > end || lineOffset < nanosOffset || lineOffset + 3 > stop) break;
    if (
      body[timeOffset] !== TIME_TAG ||
      body[timeOffset + 2] !== SECONDS_TAG ||
      body[lineOffset] !== LINE_TAG
    )
      break;
    const hasNanos = lineOffset > nanosOffset;
    if (hasNanos && body[nanosOffset] !== NANOS_TAG) break;
    const seconds = readExactVarint(body, timeOffset + 3, nanosOffset);
    const nanos = hasNanos ? readExactVarint(body, nanosOffset + 1, lineOffset) : 0;
    const start = lineOffset + (body[lineOffset + 1]! < 0x80 ? 2 : 3);
    const size = readExactVarint(body, lineOffset + 1, start);
    // The bitwise OR is negative if any of the three varints was invalid.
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

// The fast path for structured metadata pairs in the layout that nearly all clients write, where
// every size takes one byte:
//
//     1a size | 0a size name | 12 size value
//
// Most pairs, or at least their names, equal the pair at the same position in the previous entry.
// Comparing the bytes then avoids decoding the text and looking up its symbol.

const PAIR_TAG = 0x1a;
const NAME_TAG = 0x0a;
const VALUE_TAG = 0x12;
const MAX_CACHED_PAIRS = 128;

class FastMetadataReader {
  readonly #body: Uint8Array;
  readonly #view: DataView;
  readonly #rows: RowsBuilder;
  /**
   * Caches the latest pair at each position within an entry. For the nth pair, `slot` is 3 * n, and
   * the three numbers from there are its offset in the body and the symbol (string table) indexes
   * of its name and value.
   */
  readonly #pairCache: number[] = [];

  constructor(body: Uint8Array, rows: RowsBuilder) {
    this.#body = body;
    this.#view = toDataView(body);
    this.#rows = rows;
  }

  /**
   * Adds pairs to the next row while they have this layout. Returns the offset of the first other
   * field.
   */
  read(at: number, end: number): number {
    const body = this.#body;
    const pairCache = this.#pairCache;
    // The smallest usual pair has a one-byte name and value. It takes 8 bytes, or 6 without its own
    // tag and size.
    for (
      let slot = 0;
      slot < 3 * MAX_CACHED_PAIRS && end - at >= 8 && body[at] === PAIR_TAG;
      slot += 3
    ) {
      const size = body[at + 1]!;
      const stop = at + 2 + size;
      if (size >= 0x80 || size < 6 || stop > end) break;
      const isRepeat =
        slot < pairCache.length &&
        areRangesEqual(this.#view, pairCache[slot]!, this.#view, at, 2 + size);
      if (!isRepeat && !this.#decode(slot, at, stop)) break;
      this.#rows.addSymbolPair(pairCache[slot + 1]!, pairCache[slot + 2]!);
      at = stop;
    }
    return at;
  }

  /**
   * Decodes a pair into its cache slot. Returns false if the pair has another layout or an empty
   * value.
   */
  #decode(slot: number, at: number, stop: number): boolean {
    const body = this.#body;
    const pairCache = this.#pairCache;
    const nameEnd = at + 4 + body[at + 3]!;
    if (body[at + 2] !== NAME_TAG || nameEnd + 2 >= stop) return false;
    if (body[nameEnd] !== VALUE_TAG || nameEnd + 2 + body[nameEnd + 1]! !== stop) return false;
    // The compared range includes the name's tag and size, and the value's tag.
    const nameSize = nameEnd - at - 1;
    const isSameName =
      slot < pairCache.length &&
      areRangesEqual(this.#view, pairCache[slot]! + 2, this.#view, at + 2, nameSize);
    pairCache[slot] = at;
    if (!isSameName)
      pairCache[slot + 1] = this.#rows.appendName(sharedTextCache.read(body, at + 4, nameEnd));
    pairCache[slot + 2] = this.#rows.appendSymbol(sharedTextCache.read(body, nameEnd + 2, stop));
    return true;
  }
}
