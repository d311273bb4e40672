/**
 * Recognizes and lists the chunk objects of a bucket. A chunk's key holds its tenant, stream
 * fingerprint, time range and checksum. The object's name is either that key or, with Loki's
 * filesystem client, a base64-encoded form of it.
 */

import { Corrupt } from "../../model/errors.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import {
  type ChunkName,
  chunkKey,
  filesystemKey,
  fromFilesystemKey,
  parseChunkKey,
} from "../chunk/keys.ts";

export interface NamedChunk {
  /** The object's name in the store. */
  readonly object: string;
  /** The decoded key, such as `fake/c3a8d9abf646ef12/18bcfe56800:18bcfe56be8:bfe03d54`. */
  readonly key: string;
  /** The fields parsed from the key. */
  readonly name: ChunkName;
}

export interface StoredChunkInfo extends NamedChunk {
  readonly size: number;
  readonly modifiedMs: number | undefined;
}

/** Parses an object name. Returns undefined if the object is not a chunk. */
export function readChunkName(object: string): NamedChunk | undefined {
  const plain = parseChunkKey(object);
  if (plain !== undefined) return { object, key: object, name: plain };
  try {
    const key = fromFilesystemKey(object);
    return { object, key, name: parseChunkKey(key)! };
  } catch (error) {
    if (error instanceof Corrupt) return undefined;
    throw error;
  }
}

/**
 * The naming schemes. Schemas from v12 have a folder per stream, and earlier ones do not. `encoded`
 * means the base64 form used on a filesystem.
 */
const NAMINGS = [
  { schema: "v12", encoded: false },
  { schema: "v12", encoded: true },
  { schema: "v11", encoded: false },
  { schema: "v11", encoded: true },
] as const;

/**
 * Detects how a chunk's object is named: its key format, and whether it is base64-encoded. Returns
 * an index into NAMINGS, which `objectName` accepts.
 */
export function detectNaming({ object, key, name }: NamedChunk): number {
  return NAMINGS.findIndex(
    ({ schema, encoded }) =>
      encoded === (object !== key) && chunkKey(schema, name.tenant, name.fingerprint, name) === key,
  );
}

/** Formats a chunk's name in the scheme that `detectNaming` returned. */
export function objectName(naming: number, name: ChunkName): string {
  const { schema, encoded } = NAMINGS[naming]!;
  const key = chunkKey(schema, name.tenant, name.fingerprint, name);
  return encoded ? filesystemKey(key) : key;
}

/** Returns every object name under which the chunk may be stored, starting with `key` itself. */
export function candidateNames(key: string): string[] {
  const name = readChunkName(key)?.name;
  if (name === undefined) return [key];
  return [...new Set([key, ...NAMINGS.map((_, naming) => objectName(naming, name))])];
}

export interface ListChunksOptions {
  readonly indexPrefix: string;
  readonly signal?: AbortSignal;
  /** Called for each object that is neither a chunk nor under `indexPrefix`. */
  readonly onUnrecognized?: (object: string) => Promise<void> | void;
}

/** Lists the chunks of a bucket, sorted by object name. */
export async function* listChunks(
  store: ObjectStore,
  { indexPrefix, signal, onUnrecognized }: ListChunksOptions,
): AsyncGenerator<StoredChunkInfo> {
  const options = signal === undefined ? {} : { signal };
  for await (const info of store.list("", options)) {
    const chunk = readChunkName(info.key);
    // A tenant may have the same name as the index folder.
    if (chunk !== undefined) yield { ...chunk, size: info.size, modifiedMs: info.modifiedMs };
    else if (!info.key.startsWith(indexPrefix)) await onUnrecognized?.(info.key);
  }
}
