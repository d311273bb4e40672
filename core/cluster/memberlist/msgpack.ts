/**
 * The MessagePack subset that memberlist writes: sorted map keys, the old `raw` type for both
 * strings and bytes, and the shortest integers. The reader also accepts the newer types.
 */
import { compareText, fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import type { ByteWriter } from "../../lib/bytes/writer.ts";
import { Corrupt } from "../../model/errors.ts";

/** A value that can be encoded as MessagePack. */
export type Packed = undefined | boolean | number | Uint8Array | string | PackedMap;

/** Keys whose value is undefined are written as nil. */
export type PackedMap = { readonly [key: string]: Packed };

/** The input is incomplete and must be at least `size` bytes long. */
export class IncompleteInput extends Corrupt {
  readonly size: number;

  constructor(size: number) {
    super(`message ends early, ${size} bytes wanted`);
    this.size = size;
  }
}

/** Appends the MessagePack encoding of a value to `out`. */
export function pack(out: ByteWriter, value: Packed): void {
  if (value === undefined) out.u8(0xc0);
  else if (typeof value === "boolean") out.u8(value ? 0xc3 : 0xc2);
  else if (typeof value === "number") packNumber(out, value);
  else if (typeof value === "string") packRaw(out, utf8(value));
  else if (value instanceof Uint8Array) packRaw(out, value);
  else {
    const keys = Object.keys(value).sort(compareText);
    if (keys.length > 15) throw new Corrupt(`a map of ${keys.length} keys`);
    out.u8(0x80 | keys.length);
    for (const key of keys) {
      packRaw(out, utf8(key));
      pack(out, value[key]);
    }
  }
}

function packNumber(out: ByteWriter, value: number): void {
  if (value < 0x80) out.u8(value);
  else if (value < 0x100) {
    out.u8(0xcc);
    out.u8(value);
  } else if (value < 0x10000) {
    out.u8(0xcd);
    out.u16(value);
  } else {
    out.u8(0xce);
    out.u32(value);
  }
}

function packRaw(out: ByteWriter, bytes: Uint8Array): void {
  const size = bytes.length;
  if (size < 32) out.u8(0xa0 | size);
  else if (size < 0x10000) {
    out.u8(0xda);
    out.u16(size);
  } else {
    out.u8(0xdb);
    out.u32(size);
  }
  out.raw(bytes);
}

/** Reads consecutive values. Throws IncompleteInput if the input ends early. */
export class Unpacker {
  readonly bytes: Uint8Array;
  /** The offset of the next byte to read. */
  at: number;
  readonly #view: DataView;

  constructor(bytes: Uint8Array, at = 0) {
    this.bytes = bytes;
    this.at = at;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  /** Reads a map with string keys. */
  map(): Fields {
    const typeByte = this.#readUint(1);
    const size =
      typeByte >= 0x80 && typeByte < 0x90
        ? typeByte & 15
        : typeByte === 0xde
          ? this.#readUint(2)
          : typeByte === 0xdf
            ? this.#readUint(4)
            : undefined;
    if (size === undefined) throw new Corrupt(`expected a map at ${this.at - 1}, got ${typeByte}`);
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
    const at = this.#skipBytes(size);
    return this.bytes.subarray(at, at + size);
  }

  #skipBytes(size: number): number {
    const at = this.at;
    if (at + size > this.bytes.length) throw new IncompleteInput(at + size);
    this.at = at + size;
    return at;
  }

  #readValue(depth: number): Value {
    if (depth > MAX_DEPTH) throw new Corrupt(`values nested deeper than ${MAX_DEPTH}`);
    const typeByte = this.#readUint(1);
    if (typeByte < 0x80) return typeByte;
    if (typeByte >= 0xe0) return typeByte - 256;
    if (typeByte >= 0xa0 && typeByte < 0xc0) return this.take(typeByte & 31);
    if (typeByte < 0x90) return this.#skip(2 * (typeByte & 15), depth);
    if (typeByte < 0xa0) return this.#skip(typeByte & 15, depth);
    const read = TYPE_BYTES[typeByte];
    if (read === undefined) throw new Corrupt(`illegal type ${typeByte} at ${this.at - 1}`);
    const [kind, width] = read;
    if (kind === "value") return width === 0 ? undefined : width === 2;
    if (kind === "uint") return width === 8 ? this.#readInt64() : this.#readUint(width);
    if (kind === "int")
      return width === 8 ? this.#readInt64() : toSigned(this.#readUint(width), width);
    if (kind === "raw") return this.take(this.#readUint(width));
    if (kind === "skip") return void this.#skipBytes(width);
    return this.#skip((kind === "map" ? 2 : 1) * this.#readUint(width), depth);
  }

  /** Skips nested arrays and maps, which no needed field uses. */
  #skip(count: number, depth: number): undefined {
    for (let index = 0; index < count; index++) this.#readValue(depth + 1);
  }

  #readUint(width: number): number {
    const at = this.#skipBytes(width);
    if (width === 1) return this.bytes[at]!;
    return width === 2 ? this.#view.getUint16(at) : this.#view.getUint32(at);
  }

  #readInt64(): number {
    const at = this.#skipBytes(8);
    return Number(this.#view.getBigInt64(at));
  }
}

type Value = undefined | boolean | number | Uint8Array;

const MAX_FIELDS = 256;
const MAX_DEPTH = 16;

function toSigned(value: number, width: number): number {
  const half = 2 ** (8 * width - 1);
  return value < half ? value : value - 2 * half;
}

type Kind = "value" | "uint" | "int" | "raw" | "skip" | "list" | "map";

/**
 * Maps a type byte to its kind and the byte width of the number or length that follows. For the
 * kind "value", the number instead encodes a constant: 0 is nil, 1 is false and 2 is true. Floats
 * are skipped.
 */
const TYPE_BYTES: Readonly<Record<number, readonly [Kind, number]>> = {
  192: ["value", 0],
  194: ["value", 1],
  195: ["value", 2],
  196: ["raw", 1],
  197: ["raw", 2],
  198: ["raw", 4],
  202: ["skip", 4],
  203: ["skip", 8],
  204: ["uint", 1],
  205: ["uint", 2],
  206: ["uint", 4],
  207: ["uint", 8],
  208: ["int", 1],
  209: ["int", 2],
  210: ["int", 4],
  211: ["int", 8],
  217: ["raw", 1],
  218: ["raw", 2],
  219: ["raw", 4],
  220: ["list", 2],
  221: ["list", 4],
  222: ["map", 2],
  223: ["map", 4],
};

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
