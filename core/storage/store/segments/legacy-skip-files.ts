/**
 * Locates skip files, the per-chunk search indexes that earlier releases wrote. They are no longer
 * read, but they contain parts of log lines, so each must be deleted together with its chunk.
 */

import type { ObjectStore } from "../../../ports/object-store.ts";
import { type ChunkName, chunkKey, parseChunkKey } from "../../chunk/keys.ts";
import type { ChunkLocation } from "../sink.ts";

export const LEGACY_SKIP_PREFIX = "lokits/skip/";

export function legacySkipKey({ tenant, fingerprint, ref }: ChunkLocation): string {
  return LEGACY_SKIP_PREFIX + chunkKey("v12", tenant, fingerprint, ref);
}

export function parseLegacySkipKey(key: string): ChunkName | undefined {
  return parseChunkKey(key.slice(LEGACY_SKIP_PREFIX.length));
}

export async function hasLegacySkipFiles(objects: ObjectStore): Promise<boolean> {
  for await (const _ of objects.list(LEGACY_SKIP_PREFIX)) return true;
  return false;
}
