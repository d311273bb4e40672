/**
 * Reads and writes MessagePack, the binary format of memberlist's gossip messages. Memberlist speaks
 * the format of before 2013, with one `raw` type for strings and bytes. The library reads that but
 * cannot write it, so the writer is ours. It produces memberlist's bytes, with sorted map keys.
 */
import { Decoder } from "@msgpack/msgpack";
import { compareText, fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import type { ByteWriter } from "../../lib/bytes/writer.ts";
import { Corrupt } from "../../model/errors.ts";
import { MAX_MESSAGE_BYTES } from "./limits.ts";

/** The first byte of a value gives its type. These types keep a small size in its low bits. */
const FIXMAP = 0x80;
const FIXRAW = 0xa0;
const MAX_FIXMAP_SIZE = 15;
const MAX_FIXRAW_SIZE = 31;
const MAX_POSITIVE_FIXINT = 0x7f;

/** The other type bytes. The number in a name is the bit width of the value or size that follows. */
const TYPE_BYTE = {
  nil: 0xc0,
  false: 0xc2,
  true: 0xc3,
  uint8: 0xcc,
  uint16: 0xcd,
  uint32: 0xce,
  raw16: 0xda,
  raw32: 0xdb,
} as const;

/** A value that can be encoded as MessagePack. */
export type MsgpackValue = undefined | boolean | number | Uint8Array | string | MsgpackMap;

/** Keys whose value is undefined are written as nil. */
export type MsgpackMap = { readonly [key: string]: MsgpackValue };

/** The input is incomplete and must be at least `size` bytes long. */
export class IncompleteInput extends Corrupt {
  readonly size: number;

  constructor(size: number) {
    super(`message ends early, ${size} bytes wanted`);
    this.size = size;
  }
}

/** Appends the MessagePack encoding of a value to `out`. */
export function writeMsgpack(out: ByteWriter, value: MsgpackValue): void {
  if (value === undefined) out.u8(TYPE_BYTE.nil);
  else if (typeof value === "boolean") out.u8(value ? TYPE_BYTE.true : TYPE_BYTE.false);
  else if (typeof value === "number") writeNumber(out, value);
  else if (typeof value === "string") writeRaw(out, utf8(value));
  else if (value instanceof Uint8Array) writeRaw(out, value);
  else {
    const keys = Object.keys(value).sort(compareText);
    if (keys.length > MAX_FIXMAP_SIZE) throw new Corrupt(`a map of ${keys.length} keys`);
    out.u8(FIXMAP | keys.length);
    for (const key of keys) {
      writeRaw(out, utf8(key));
      writeMsgpack(out, value[key]);
    }
  }
}

function writeNumber(out: ByteWriter, value: number): void {
  if (value <= MAX_POSITIVE_FIXINT) out.u8(value);
  else if (value < 0x100) {
    out.u8(TYPE_BYTE.uint8);
    out.u8(value);
  } else if (value < 0x10000) {
    out.u8(TYPE_BYTE.uint16);
    out.u16(value);
  } else {
    out.u8(TYPE_BYTE.uint32);
    out.u32(value);
  }
}

function writeRaw(out: ByteWriter, bytes: Uint8Array): void {
  const size = bytes.length;
  if (size <= MAX_FIXRAW_SIZE) out.u8(FIXRAW | size);
  else if (size < 0x10000) {
    out.u8(TYPE_BYTE.raw16);
    out.u16(size);
  } else {
    out.u8(TYPE_BYTE.raw32);
    out.u32(size);
  }
  out.raw(bytes);
}

/** Reads consecutive values. Throws IncompleteInput if the input ends early. */
export class MsgpackReader {
  readonly bytes: Uint8Array;
  /** The offset of the next byte to read. */
  offset: number;

  constructor(bytes: Uint8Array, offset = 0) {
    this.bytes = bytes;
    this.offset = offset;
  }

  /** Reads a map with string keys. Its bytes are not copied. */
  map(): Fields {
    let fieldCount = 0;
    const decoder = new Decoder({
      rawStrings: true,
      maxStrLength: MAX_MESSAGE_BYTES,
      maxBinLength: MAX_MESSAGE_BYTES,
      // No message has an array. With the count of all keys, this limits nesting too.
      maxArrayLength: 0,
      mapKeyConverter: (key) => {
        if (++fieldCount > MAX_FIELDS) throw new Error(`more than ${MAX_FIELDS} fields`);
        return String(key);
      },
      maxMapLength: MAX_FIELDS,
      maxDepth: 2 * MAX_FIELDS,
    });
    let next: IteratorResult<unknown>;
    try {
      next = decoder.decodeMulti(this.bytes.subarray(this.offset)).next();
    } catch (cause) {
      if (cause instanceof RangeError) throw new IncompleteInput(this.bytes.length + 1);
      throw new Corrupt(`invalid MessagePack: ${(cause as Error).message}`, { cause });
    }
    if (next.done) throw new IncompleteInput(this.offset + 1);
    if (next.value?.constructor !== Object) throw new Corrupt(`expected a map at ${this.offset}`);
    // Raw bytes may follow a map, and only this private field of the decoder tells where.
    this.offset += decoder["pos"];
    return new Fields(new Map(Object.entries(next.value)));
  }

  /** Returns the next `size` bytes without copying. */
  take(size: number): Uint8Array {
    if (this.offset + size > this.bytes.length) throw new IncompleteInput(this.offset + size);
    this.offset += size;
    return this.bytes.subarray(this.offset - size, this.offset);
  }
}

const MAX_FIELDS = 256;

/** A decoded map. A missing or mistyped field reads as its zero value. */
export class Fields {
  readonly #values: ReadonlyMap<string, unknown>;

  constructor(values: ReadonlyMap<string, unknown>) {
    this.#values = values;
  }

  number(name: string): number {
    const value = this.#values.get(name);
    return Number.isInteger(value) ? (value as number) : 0;
  }

  bool(name: string): boolean {
    return this.#values.get(name) === true;
  }

  bytes(name: string): Uint8Array {
    const value = this.#values.get(name);
    return value instanceof Uint8Array ? value : NO_BYTES;
  }

  text(name: string): string {
    return fromUtf8(this.bytes(name));
  }
}

const NO_BYTES = new Uint8Array();
