/** Earlier releases wrote a skip file for each chunk. Nothing reads them, but they hold parts of lines and must go with their chunks. */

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
