/** Object keys of chunks, and their encoding as file names by Loki's filesystem client. */

import { fromBase64 } from "../../lib/bytes/binary-text.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt } from "../../model/errors.ts";
import type { SchemaVersion } from "../../model/schema.ts";

/** The fields encoded in a chunk key. */
export interface ChunkName extends Pick<ChunkRef, "fromMs" | "throughMs" | "checksum"> {
  readonly tenant: string;
  readonly fingerprint: bigint;
}

/**
 * Formats a chunk's object key, with numbers in hex. From schema v12 on it is
 * `<tenant>/<fingerprint>/<from>:<through>:<checksum>`. Older schemas have a colon after the
 * fingerprint.
 */
export function chunkKey(
  schema: SchemaVersion,
  tenant: string,
  fingerprint: bigint,
  { fromMs, throughMs, checksum }: Pick<ChunkRef, "fromMs" | "throughMs" | "checksum">,
): string {
  const separator = hasStreamFolders(schema) ? "/" : ":";
  const rest = `${toHex(fromMs)}:${toHex(throughMs)}:${toHex(checksum)}`;
  return `${tenant}/${fingerprint.toString(16)}${separator}${rest}`;
}

/** Converts in two halves, since engines take a slow path for numbers beyond 31 bits. */
function toHex(value: number): string {
  const high = Math.floor(value / HEX_HALF);
  if (high <= 0 || !Number.isInteger(value)) return value.toString(16);
  // Adding a leading digit and cutting it off pads the lower half with zeros.
  return high.toString(16) + ((value - high * HEX_HALF + HEX_HALF) | 0).toString(16).slice(1);
}

const HEX_HALF = 2 ** 24;

/** Parses a chunk key of any schema. Returns undefined for other strings. */
export function parseChunkKey(key: string): ChunkName | undefined {
  const match = CHUNK_KEY_PATTERN.exec(key);
  if (match === null) return undefined;
  const [, tenant, fingerprint, from, through, checksum] = match as unknown as string[];
  return {
    tenant: tenant!,
    fingerprint: BigInt(`0x${fingerprint}`),
    fromMs: Number.parseInt(from!, 16),
    throughMs: Number.parseInt(through!, 16),
    checksum: Number.parseInt(checksum!, 16),
  };
}

const CHUNK_KEY_PATTERN =
  /^([^/]+)\/([0-9a-f]{1,16})[/:](-?[0-9a-f]{1,13}):(-?[0-9a-f]{1,13}):([0-9a-f]{1,8})$/;

/**
 * Encodes a key as a relative path, using base64 because colons are unsafe in file names. From
 * schema v12 on, the `<tenant>/<fingerprint>/` folders stay readable and only the rest is encoded.
 * Older keys are encoded whole.
 */
export function filesystemKey(key: string): string {
  const split = key.indexOf("/", key.indexOf("/") + 1) + 1;
  if (split === 0 || key.includes("/", split)) return utf8(key).toBase64();
  // This part is ASCII, so it needs no conversion to bytes.
  return key.slice(0, split) + btoa(key.slice(split));
}

/** The inverse of `filesystemKey`. Throws Corrupt for an invalid name. */
export function fromFilesystemKey(name: string): string {
  // Base64 may contain slashes, so the folders are recognized by pattern.
  const folders = /^[^/]+\/[0-9a-f]{1,16}\//.exec(name)?.[0] ?? "";
  // An older key, encoded whole, may match the pattern by chance, so both readings are tried.
  for (const prefix of [folders, ""]) {
    const rest = fromBase64(name.slice(prefix.length));
    const key = rest && prefix + fromUtf8(rest);
    if (key !== undefined && parseChunkKey(key) !== undefined) return key;
  }
  throw new Corrupt(`${name} is not the name of a chunk`);
}

/** Whether the keys of a schema have a folder for each stream. */
export function hasStreamFolders(schema: SchemaVersion): boolean {
  return schema === "v12" || schema === "v13";
}
