/**
 * MessagePack as memberlist writes it: maps whose keys stand in order, texts and bytes alike in the old `raw`
 * form, numbers as short as they go. What newer writers use is read too.
 */
import { compareText, fromUtf8, utf8 } from "../bytes/text.ts";
import type { ByteWriter } from "../bytes/writer.ts";
import { Corrupt } from "../model/errors.ts";

export type Packed = undefined | boolean | number | Uint8Array | string | PackedMap;

/** Keys whose value is undefined are written as nil. */
export type PackedMap = { readonly [key: string]: Packed };

/** The bytes end before the value does; there must be `size` of them at least. */
export class Unfinished extends Corrupt {
  readonly size: number;

  constructor(size: number) {
    super(`message ends early, ${size} bytes wanted`);
    this.size = size;
  }
}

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

/** Reads values one after the other. Throws Unfinished when there is less than they need. */
export class Unpacker {
  readonly bytes: Uint8Array;
  at: number;
  readonly #view: DataView;

  constructor(bytes: Uint8Array, at = 0) {
    this.bytes = bytes;
    this.at = at;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  /** A map whose keys are texts. */
  map(): Fields {
    const lead = this.#number(1);
    const size =
      lead >= 0x80 && lead < 0x90
        ? lead & 15
        : lead === 0xde
          ? this.#number(2)
          : lead === 0xdf
            ? this.#number(4)
            : undefined;
    if (size === undefined) throw new Corrupt(`a map wanted at ${this.at - 1}, got ${lead}`);
    if (size > FIELDS_MAX) throw new Corrupt(`a map of ${size} fields, at most ${FIELDS_MAX}`);
    const fields = new Map<string, Value>();
    for (let index = 0; index < size; index++) {
      const key = this.#value(0);
      const name = key instanceof Uint8Array ? fromUtf8(key) : String(key);
      fields.set(name, this.#value(0));
    }
    return new Fields(fields);
  }

  /** The next `size` bytes, as they are. */
  take(size: number): Uint8Array {
    const at = this.#skipBytes(size);
    return this.bytes.subarray(at, at + size);
  }

  #skipBytes(size: number): number {
    const at = this.at;
    if (at + size > this.bytes.length) throw new Unfinished(at + size);
    this.at = at + size;
    return at;
  }

  #value(depth: number): Value {
    if (depth > DEPTH_MAX) throw new Corrupt(`values nested deeper than ${DEPTH_MAX}`);
    const lead = this.#number(1);
    if (lead < 0x80) return lead;
    if (lead >= 0xe0) return lead - 256;
    if (lead >= 0xa0 && lead < 0xc0) return this.take(lead & 31);
    if (lead < 0x90) return this.#skip(2 * (lead & 15), depth);
    if (lead < 0xa0) return this.#skip(lead & 15, depth);
    const read = LEADS[lead];
    if (read === undefined) throw new Corrupt(`illegal type ${lead} at ${this.at - 1}`);
    const [kind, width] = read;
    if (kind === "value") return width === 0 ? undefined : width === 2;
    if (kind === "uint") return width === 8 ? this.#wide() : this.#number(width);
    if (kind === "int") return width === 8 ? this.#wide() : signed(this.#number(width), width);
    if (kind === "raw") return this.take(this.#number(width));
    if (kind === "skip") return void this.#skipBytes(width);
    return this.#skip((kind === "map" ? 2 : 1) * this.#number(width), depth);
  }

  /** Nothing that we read has a list or a map inside. */
  #skip(count: number, depth: number): undefined {
    for (let index = 0; index < count; index++) this.#value(depth + 1);
  }

  #number(width: number): number {
    const at = this.#skipBytes(width);
    if (width === 1) return this.bytes[at]!;
    return width === 2 ? this.#view.getUint16(at) : this.#view.getUint32(at);
  }

  #wide(): number {
    const at = this.#skipBytes(8);
    return Number(this.#view.getBigInt64(at));
  }
}

type Value = undefined | boolean | number | Uint8Array;

const FIELDS_MAX = 256;
const DEPTH_MAX = 16;

function signed(value: number, width: number): number {
  const half = 2 ** (8 * width - 1);
  return value < half ? value : value - 2 * half;
}

type Kind = "value" | "uint" | "int" | "raw" | "skip" | "list" | "map";

/** By first byte: what follows, and how wide its number or length is. Floats are of no use here. */
const LEADS: Readonly<Record<number, readonly [Kind, number]>> = {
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

/** A map that was read: a field that is missing or of another type is what it is when it is empty. */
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
