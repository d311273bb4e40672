/**
 * Serializes plain data (no class instances or functions) for another process of the same release.
 * The encoding is JSON, followed by the bytes of any typed arrays. In the JSON, a type tag marks
 * each array and each value that JSON cannot represent:
 *
 *     { at: 5n, sums: Float64Array, names: ["a"] }
 *     {"at":["bigint","5"],"sums":["Float64Array",0],"names":["list","a"]}
 */
import { Bug, Corrupt } from "../../model/errors.ts";
import { ByteCursor } from "./cursor.ts";
import { fromUtf8, utf8 } from "./text.ts";
import { ByteWriter } from "./writer.ts";

const TYPED_ARRAY_TYPES = {
  Uint8Array,
  Uint16Array,
  Int32Array,
  Uint32Array,
  Float64Array,
} as const;

export function encodePlain(value: unknown): Uint8Array {
  const typedArrays: Uint8Array[] = [];
  const json = utf8(JSON.stringify(toJson(value, typedArrays)));
  const parts = [json, ...typedArrays];
  // Eight bytes are enough for each part's length prefix.
  const out = new ByteWriter(parts.reduce((sum, { length }) => sum + 8 + length, 0));
  for (const part of parts) {
    out.uvarint(part.length);
    out.raw(part);
  }
  return out.view();
}

/** Throws Corrupt. The result shares no memory with the input. */
export function decodePlain(bytes: Uint8Array): unknown {
  const cursor = new ByteCursor(bytes);
  const nextPart = () => cursor.take(cursor.uvarint());
  let arrayCount = 0;
  // Each array is used once and in order, so that the copies are no larger than the input.
  const takeArrayBytes = (index: unknown) => {
    if (index !== arrayCount++) throw new Corrupt(`column ${index} is out of order`);
    return nextPart();
  };
  try {
    const value = fromJson(JSON.parse(fromUtf8(nextPart())), takeArrayBytes);
    if (cursor.remaining > 0) throw new Corrupt(`${cursor.remaining} bytes follow the last column`);
    return value;
  } catch (cause) {
    throw new Corrupt(`${bytes.length} bytes are not valid plain data`, { cause });
  }
}

function toJson(value: unknown, typedArrays: Uint8Array[]): unknown {
  if (value === undefined) return ["undefined"];
  if (typeof value === "bigint") return ["bigint", `${value}`];
  if (Object.is(value, -0)) return ["number", "-0"];
  if (typeof value === "number") return Number.isFinite(value) ? value : ["number", `${value}`];
  if (value === null || typeof value === "string" || typeof value === "boolean") return value;
  if (Array.isArray(value)) return ["list", ...value.map((item) => toJson(item, typedArrays))];
  for (const [name, ArrayType] of Object.entries(TYPED_ARRAY_TYPES)) {
    if (!(value instanceof ArrayType)) continue;
    return [
      name,
      typedArrays.push(new Uint8Array(value.buffer, value.byteOffset, value.byteLength)) - 1,
    ];
  }
  if (Object.getPrototypeOf(value) !== Object.prototype)
    throw new Bug(`${value} is not plain data`);
  return mapValues(value, (field) => toJson(field, typedArrays));
}

function fromJson(json: unknown, takeArrayBytes: (index: unknown) => Uint8Array): unknown {
  if (typeof json !== "object" || json === null) return json;
  if (!Array.isArray(json)) return mapValues(json, (field) => fromJson(field, takeArrayBytes));
  const [kind, payload] = json;
  if (kind === "list") return json.slice(1).map((item) => fromJson(item, takeArrayBytes));
  if (kind === "undefined") return undefined;
  if (kind === "bigint") return BigInt(payload);
  if (kind === "number") return Number(payload);
  if (!Object.hasOwn(TYPED_ARRAY_TYPES, kind)) throw new Corrupt(`unknown kind ${kind}`);
  // Copy, because a typed array must be aligned to its element size.
  return new TYPED_ARRAY_TYPES[kind as keyof typeof TYPED_ARRAY_TYPES](
    new Uint8Array(takeArrayBytes(payload)).buffer,
  );
}

function mapValues(object: object, transform: (field: unknown) => unknown): object {
  return Object.fromEntries(
    Object.entries(object).map(([name, field]) => [name, transform(field)]),
  );
}
