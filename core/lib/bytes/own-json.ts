/**
 * The small objects that lokits keeps for itself (core/FORMATS.md), as a line of JSON that begins with its
 * version and ends with the CRC-32C of all before that:
 *
 *     {"version":1,"holder":"a","atMs":1795418131500,"endMs":0,"crc32c":"5f3a09c1"}
 *
 * The first release wrote neither, and takes no notice of both: what has no version is of version 1, and
 * without a checksum only its shape can be proven.
 */
import { Corrupt } from "../../model/errors.ts";
import { crc32c } from "./crc32c.ts";
import { fromUtf8, utf8 } from "./text.ts";

export type OwnFields = Readonly<Record<string, unknown>>;

/** Written by a later release, which knows what it means: it is told of and left alone. */
export class UnknownVersion extends Corrupt {}

const VERSION = 1;
const SUM = /^(\{.*),"crc32c":"([0-9a-f]{8})"\}\s*$/s;

export function printOwn(fields: OwnFields): string {
  const text = JSON.stringify({ version: VERSION, ...fields }).slice(0, -1);
  return `${text},"crc32c":"${sumOf(text)}"}\n`;
}

export function encodeOwn(fields: OwnFields): Uint8Array {
  return utf8(printOwn(fields));
}

/** Throws Corrupt, and of that UnknownVersion. */
export function parseOwn(text: string): OwnFields {
  const [, summed, sum] = SUM.exec(text) ?? [];
  if (summed !== undefined && sumOf(summed) !== sum) {
    throw new Corrupt(`its checksum is ${sum}, of its bytes ${sumOf(summed)}`);
  }
  const fields = objectOf(text);
  const { version = VERSION } = fields;
  if (version === VERSION) return fields;
  throw new UnknownVersion(
    `it is of version ${JSON.stringify(version)}, this release knows ${VERSION}`,
  );
}

export function decodeOwn(bytes: Uint8Array): OwnFields {
  return parseOwn(fromUtf8(bytes));
}

/** Of a field that must be a whole number. */
export function wholeOf(fields: OwnFields, name: string): number {
  const value = fields[name];
  if (Number.isSafeInteger(value)) return value as number;
  throw new Corrupt(`${name} is ${JSON.stringify(value)}, want a whole number`);
}

function objectOf(text: string): OwnFields {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw new Corrupt(`${text.length} characters that are no JSON`, { cause: error });
  }
  if (typeof value === "object" && value !== null && !Array.isArray(value))
    return value as OwnFields;
  throw new Corrupt("JSON that is no object");
}

function sumOf(text: string): string {
  return crc32c(utf8(text)).toString(16).padStart(8, "0");
}
