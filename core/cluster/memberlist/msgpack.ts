/**
 * Reads and writes MessagePack, the binary format of memberlist's gossip messages. The writer
 * produces the same bytes as memberlist: sorted map keys, the old `raw` type for both strings and
 * bytes, and the shortest integers. The reader also accepts the newer types.
 */
import { compareText, fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import type { ByteWriter } from "../../lib/bytes/writer.ts";
import { Corrupt } from "../../model/errors.ts";

/** The first byte of a value gives its type. These types keep a small size in its low bits. */
const FIXMAP = 0x80;
const FIXARRAY = 0x90;
const FIXRAW = 0xa0;
const MAX_FIXMAP_SIZE = 15;
const MAX_FIXRAW_SIZE = 31;
/** Bytes up to the first of these, and from the second, are themselves small integers. */
const MAX_POSITIVE_FIXINT = 0x7f;
const MIN_NEGATIVE_FIXINT = 0xe0;

/** The other type bytes. The number in a name is the bit width of the value or size that follows. */
const TYPE_BYTE = {
  nil: 0xc0,
  false: 0xc2,
  true: 0xc3,
  bin8: 0xc4,
  bin16: 0xc5,
  bin32: 0xc6,
  float32: 0xca,
  float64: 0xcb,
  uint8: 0xcc,
  uint16: 0xcd,
  uint32: 0xce,
  uint64: 0xcf,
  int8: 0xd0,
  int16: 0xd1,
  int32: 0xd2,
  int64: 0xd3,
  raw8: 0xd9,
  raw16: 0xda,
  raw32: 0xdb,
  array16: 0xdc,
  array32: 0xdd,
  map16: 0xde,
  map32: 0xdf,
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
  readonly #view: DataView;

  constructor(bytes: Uint8Array, offset = 0) {
    this.bytes = bytes;
    this.offset = offset;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  /** Reads a map with string keys. */
  map(): Fields {
    const size = this.#readMapSize();
    if (size > MAX_FIELDS) throw new Corrupt(`a map of ${size} fields, at most ${MAX_FIELDS}`);
    const fields = new Map<string, Value>();
    for (let index = 0; index < size; index++) {
      const key = this.#readValue(0);
      const name = key instanceof Uint8Array ? fromUtf8(key) : String(key);
      fields.set(name, this.#readValue(0));
    }
    return new Fields(fields);
  }

  /** Returns the next `size` bytes without copying. */
  take(size: number): Uint8Array {
    const offset = this.#skipBytes(size);
    return this.bytes.subarray(offset, offset + size);
  }

  #readMapSize(): number {
    const typeByte = this.#readUint(1);
    if (typeByte >= FIXMAP && typeByte < FIXARRAY) return typeByte - FIXMAP;
    if (typeByte === TYPE_BYTE.map16) return this.#readUint(2);
    if (typeByte === TYPE_BYTE.map32) return this.#readUint(4);
    throw new Corrupt(`expected a map at ${this.offset - 1}, got ${typeByte}`);
  }

  /** Advances by `size` bytes, and returns the offset at which they start. */
  #skipBytes(size: number): number {
    const offset = this.offset;
    if (offset + size > this.bytes.length) throw new IncompleteInput(offset + size);
    this.offset = offset + size;
    return offset;
  }

  #readValue(depth: number): Value {
    if (depth > MAX_DEPTH) throw new Corrupt(`values nested deeper than ${MAX_DEPTH}`);
    const typeByte = this.#readUint(1);
    if (typeByte <= MAX_POSITIVE_FIXINT) return typeByte;
    if (typeByte >= MIN_NEGATIVE_FIXINT) return toSigned(typeByte, 1);
    if (typeByte < FIXARRAY) return this.#skipValues(2 * (typeByte - FIXMAP), depth);
    if (typeByte < FIXRAW) return this.#skipValues(typeByte - FIXARRAY, depth);
    if (typeByte <= FIXRAW + MAX_FIXRAW_SIZE) return this.take(typeByte - FIXRAW);
    switch (typeByte) {
      case TYPE_BYTE.nil:
        return undefined;
      case TYPE_BYTE.false:
        return false;
      case TYPE_BYTE.true:
        return true;
      case TYPE_BYTE.uint8:
        return this.#readUint(1);
      case TYPE_BYTE.uint16:
        return this.#readUint(2);
      case TYPE_BYTE.uint32:
        return this.#readUint(4);
      case TYPE_BYTE.int8:
        return toSigned(this.#readUint(1), 1);
      case TYPE_BYTE.int16:
        return toSigned(this.#readUint(2), 2);
      case TYPE_BYTE.int32:
        return toSigned(this.#readUint(4), 4);
      case TYPE_BYTE.uint64:
      case TYPE_BYTE.int64:
        return this.#readInt64();
      case TYPE_BYTE.bin8:
      case TYPE_BYTE.raw8:
        return this.take(this.#readUint(1));
      case TYPE_BYTE.bin16:
      case TYPE_BYTE.raw16:
        return this.take(this.#readUint(2));
      case TYPE_BYTE.bin32:
      case TYPE_BYTE.raw32:
        return this.take(this.#readUint(4));
      case TYPE_BYTE.float32:
      case TYPE_BYTE.float64:
        this.#skipBytes(typeByte === TYPE_BYTE.float32 ? 4 : 8);
        return undefined;
      case TYPE_BYTE.array16:
        return this.#skipValues(this.#readUint(2), depth);
      case TYPE_BYTE.array32:
        return this.#skipValues(this.#readUint(4), depth);
      case TYPE_BYTE.map16:
        return this.#skipValues(2 * this.#readUint(2), depth);
      case TYPE_BYTE.map32:
        return this.#skipValues(2 * this.#readUint(4), depth);
      default:
        throw new Corrupt(`illegal type ${typeByte} at ${this.offset - 1}`);
    }
  }

  /** Skips nested arrays and maps, which no needed field uses. */
  #skipValues(count: number, depth: number): undefined {
    for (let index = 0; index < count; index++) this.#readValue(depth + 1);
  }

  #readUint(byteCount: number): number {
    const offset = this.#skipBytes(byteCount);
    if (byteCount === 1) return this.bytes[offset]!;
    return byteCount === 2 ? this.#view.getUint16(offset) : this.#view.getUint32(offset);
  }

  #readInt64(): number {
    const offset = this.#skipBytes(8);
    return Number(this.#view.getBigInt64(offset));
  }
}

type Value = undefined | boolean | number | Uint8Array;

const MAX_FIELDS = 256;
const MAX_DEPTH = 16;

function toSigned(value: number, byteCount: number): number {
  const half = 2 ** (8 * byteCount - 1);
  return value < half ? value : value - 2 * half;
}

/** A decoded map. A missing or mistyped field reads as its zero value. */
export class Fields {
  readonly #values: ReadonlyMap<string, Value>;

  constructor(values: ReadonlyMap<string, Value>) {
    this.#values = values;
  }

  has(name: string): boolean {
    return this.#values.get(name) !== undefined;
  }

  number(name: string): number {
    const value = this.#values.get(name);
    return typeof value === "number" ? value : 0;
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
