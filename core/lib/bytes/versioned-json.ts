/**
 * Encodes the small records that lokits stores for itself (core/FORMATS.md). Each is one line of
 * JSON that starts with its version and ends with the CRC-32C of the preceding text:
 *
 *     {"version":1,"holder":"a","atMs":1795418131500,"endMs":0,"crc32c":"5f3a09c1"}
 *
 * Stored format 1 lacks these two fields. A record without a version is
 * version 1, and without a checksum only its shape can be validated.
 */
import { Corrupt } from "../../model/errors.ts";
import { crc32c } from "./crc32c.ts";
import { fromUtf8, utf8 } from "./text.ts";

export type JsonRecord = Readonly<Record<string, unknown>>;

/** The record was written by a later release. Callers report it and leave it unchanged. */
export class UnknownVersion extends Corrupt {}

const VERSION = 1;
/** Captures the text before the checksum field, and the checksum. */
const CHECKSUM_PATTERN = /^(\{.*),"crc32c":"([0-9a-f]{8})"\}\s*$/s;

export function formatVersionedJson(fields: JsonRecord): string {
  // The closing brace is removed so that the checksum can be appended.
  const text = JSON.stringify({ version: VERSION, ...fields }).slice(0, -1);
  return `${text},"crc32c":"${computeChecksum(text)}"}\n`;
}

export function encodeVersionedJson(fields: JsonRecord): Uint8Array {
  return utf8(formatVersionedJson(fields));
}

/** Throws Corrupt or its subclass UnknownVersion. */
export function parseVersionedJson(text: string): JsonRecord {
  const [, body, sum] = CHECKSUM_PATTERN.exec(text) ?? [];
  if (body !== undefined && computeChecksum(body) !== sum) {
    throw new Corrupt(`its checksum is ${sum}, but the content hashes to ${computeChecksum(body)}`);
  }
  const fields = parseObject(text);
  const { version = VERSION } = fields;
  if (version === VERSION) return fields;
  throw new UnknownVersion(
    `unsupported format version ${JSON.stringify(version)}, this release supports ${VERSION}`,
  );
}

export function decodeVersionedJson(bytes: Uint8Array): JsonRecord {
  return parseVersionedJson(fromUtf8(bytes));
}

/** Throws Corrupt unless the field is a safe integer. */
export function readIntegerField(fields: JsonRecord, name: string): number {
  const value = fields[name];
  if (Number.isSafeInteger(value)) return value as number;
  throw new Corrupt(`${name} is ${JSON.stringify(value)}, want a whole number`);
}

function parseObject(text: string): JsonRecord {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw new Corrupt(`${text.length} characters of invalid JSON`, { cause: error });
  }
  if (typeof value === "object" && value !== null && !Array.isArray(value))
    return value as JsonRecord;
  throw new Corrupt("JSON value is not an object");
}

function computeChecksum(text: string): string {
  return crc32c(utf8(text)).toString(16).padStart(8, "0");
}
