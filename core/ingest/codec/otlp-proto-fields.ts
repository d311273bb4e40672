/**
 * The field tags of OpenTelemetry (OTLP) logs in protobuf, and a reader for their values. A request
 * nests resources, then scopes, then log records. The tags of all these messages share one table,
 * so numbers repeat.
 */

import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { WIRE } from "../../lib/bytes/proto.ts";
import { sharedTextCache } from "../../lib/bytes/text-cache.ts";
import { Corrupt } from "../../model/errors.ts";
import { hexId, type TimestampHalves } from "./otlp-record.ts";
import { MAX_RECORDS, MAX_RESOURCES_AND_SCOPES } from "./otlp-streams.ts";
import { tooMany } from "./rows-builder.ts";

/** The tag of each field: its number times 8, plus its wire type. */
export const FIELD = {
  resourceLogs: 1 * 8 + WIRE.bytes,
  resource: 1 * 8 + WIRE.bytes,
  scopeLogs: 2 * 8 + WIRE.bytes,
  resourceAttribute: 1 * 8 + WIRE.bytes,
  resourceDropped: 2 * 8 + WIRE.varint,
  scope: 1 * 8 + WIRE.bytes,
  record: 2 * 8 + WIRE.bytes,
  scopeName: 1 * 8 + WIRE.bytes,
  scopeVersion: 2 * 8 + WIRE.bytes,
  scopeAttribute: 3 * 8 + WIRE.bytes,
  scopeDropped: 4 * 8 + WIRE.varint,
  // The fields from here to `eventName` belong to `LogRecord`.
  time: 1 * 8 + WIRE.fixed64,
  severityNumber: 2 * 8 + WIRE.varint,
  severityText: 3 * 8 + WIRE.bytes,
  body: 5 * 8 + WIRE.bytes,
  attribute: 6 * 8 + WIRE.bytes,
  droppedAttributes: 7 * 8 + WIRE.varint,
  flags: 8 * 8 + WIRE.fixed32,
  traceId: 9 * 8 + WIRE.bytes,
  spanId: 10 * 8 + WIRE.bytes,
  observedTime: 11 * 8 + WIRE.fixed64,
  eventName: 12 * 8 + WIRE.bytes,
  // `key` and `value` belong to `KeyValue`.
  key: 1 * 8 + WIRE.bytes,
  value: 2 * 8 + WIRE.bytes,
  // The fields from here to `bytes` are the alternatives of `AnyValue`.
  text: 1 * 8 + WIRE.bytes,
  bool: 2 * 8 + WIRE.varint,
  int: 3 * 8 + WIRE.varint,
  double: 4 * 8 + WIRE.fixed64,
  array: 5 * 8 + WIRE.bytes,
  map: 6 * 8 + WIRE.bytes,
  bytes: 7 * 8 + WIRE.bytes,
  // An element of `ArrayValue` or `KeyValueList`.
  item: 1 * 8 + WIRE.bytes,
} as const;

export type ByteRanges = [start: number, end: number][];

/**
 * Reads protobuf values. Each `end` parameter is the end offset of the enclosing message. Invalid
 * input throws Corrupt.
 */
export class ProtoFieldReader {
  readonly cursor: ByteCursor;
  readonly #body: Uint8Array;

  constructor(body: Uint8Array) {
    this.cursor = new ByteCursor(body);
    this.#body = body;
  }

  /** Calls `read` with the tag of each field. The callback must consume the field's value. */
  forEachField(end: number, read: (tag: number, end: number) => void): void {
    const cursor = this.cursor;
    while (cursor.offset < end) {
      read(this.readTag(), end);
      if (cursor.offset > end)
        throw new Corrupt(`field reaches past its message at ${cursor.offset}`);
    }
  }

  readTag(): number {
    const tag = this.cursor.uvarint();
    // A tag below 8 has the invalid field number 0.
    if (tag < 8) throw new Corrupt(`illegal tag 0 at ${this.cursor.offset}`);
    return tag;
  }

  /** Calls `read` for every field in each of the byte ranges. */
  forEachFieldInRanges(ranges: ByteRanges, read: (tag: number, end: number) => void): void {
    for (const [start, end] of ranges) {
      this.cursor.offset = start;
      this.forEachField(end, read);
    }
  }

  /**
   * Locates the parts of a message that ends at `end`: its header (a resource or a scope) and its
   * children (scopes or records). The caller can then read the header first, whatever their order.
   */
  findHeaderAndChildren(
    end: number,
    childKind: "scopes" | "records",
  ): { header: ByteRanges; children: ByteRanges } {
    const headerTag = childKind === "scopes" ? FIELD.resource : FIELD.scope;
    const childTag = childKind === "scopes" ? FIELD.scopeLogs : FIELD.record;
    const header: ByteRanges = [];
    const children: ByteRanges = [];
    this.forEachField(end, (tag) => {
      if (tag !== headerTag && tag !== childTag) return this.skip(tag, end);
      const fieldEnd = this.enterField(end);
      const ranges = tag === headerTag ? header : children;
      if (tag === childTag && childKind === "records") {
        if (ranges.length === MAX_RECORDS) throw tooMany("records", MAX_RECORDS);
      } else if (ranges.length === MAX_RESOURCES_AND_SCOPES)
        throw tooMany("resources and scopes", MAX_RESOURCES_AND_SCOPES);
      ranges.push([this.cursor.offset, fieldEnd]);
      this.cursor.offset = fieldEnd;
    });
    return { header, children };
  }

  /**
   * Reads a field's length prefix and returns the field's end offset. The cursor is left at its
   * content.
   */
  enterField(end: number): number {
    const size = this.cursor.uvarint();
    const stop = this.cursor.offset + size;
    if (stop > end) throw new Corrupt("unexpected EOF");
    return stop;
  }

  readBytes(end: number): Uint8Array {
    const stop = this.enterField(end);
    return this.cursor.take(stop - this.cursor.offset);
  }

  readString(end: number): string {
    const stop = this.enterField(end);
    const text = sharedTextCache.read(this.#body, this.cursor.offset, stop);
    this.cursor.offset = stop;
    return text;
  }

  /** Reads a trace or span ID as hexadecimal text. */
  readHexId(end: number): string {
    const stop = this.enterField(end);
    const id = hexId(this.#body, this.cursor.offset, stop);
    this.cursor.offset = stop;
    return id;
  }

  /** Reads a fixed64 value as its low and high 32-bit halves. */
  readFixed64(end: number): TimestampHalves {
    this.#require(8, end);
    return [this.cursor.u32le(), this.cursor.u32le()];
  }

  readDouble(end: number): number {
    return new Float64Array(Uint32Array.from(this.readFixed64(end)).buffer)[0]!;
  }

  #require(size: number, end: number): void {
    if (this.cursor.offset + size > end) throw new Corrupt("unexpected EOF");
  }

  skip(tag: number, end: number): void {
    this.#skipValue(tag & 7, end);
  }

  #skipValue(wire: number, end: number): void {
    switch (wire) {
      case WIRE.varint:
        this.cursor.uvarint64();
        return;
      case WIRE.fixed64:
        this.cursor.skip(8);
        return;
      case WIRE.bytes:
        this.cursor.offset = this.enterField(end);
        return;
      case WIRE.fixed32:
        this.cursor.skip(4);
        return;
      case WIRE.group:
        this.#skipGroup(end);
        return;
      default:
        throw new Corrupt(`illegal wireType ${wire} at ${this.cursor.offset}`);
    }
  }

  /** Groups are deprecated, but decoders must still skip them. */
  #skipGroup(end: number): void {
    for (let depth = 1; depth > 0;) {
      const wire = this.cursor.uvarint() & 7;
      if (wire === WIRE.group) depth++;
      else if (wire === WIRE.groupEnd) depth--;
      else this.#skipValue(wire, end);
    }
  }
}
