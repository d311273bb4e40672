/** Reads which chunks the compactor has marked for deletion: no index should name them any more. */

import { Corrupt } from "../../../core/model/errors.ts";
import type { ObjectStore } from "../../../core/ports/object-store.ts";
import type { ChunkName } from "../../../core/storage/chunk/keys.ts";
import { MARKS_PREFIX } from "../../../core/storage/compactor/keys.ts";
import { decodeMarks } from "../../../core/storage/compactor/marks.ts";

/** An unindexed, unmarked chunk is known to be lost only if every mark file is readable. */
export async function areMarksReadable(store: ObjectStore): Promise<boolean> {
  for await (const { key } of store.list(MARKS_PREFIX)) {
    const bytes = await store.get(key);
    try {
      if (bytes !== undefined) decodeMarks(bytes);
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      return false;
    }
  }
  return true;
}

export async function* readMarkedChunks(store: ObjectStore): AsyncGenerator<ChunkName> {
  for await (const { key } of store.list(MARKS_PREFIX)) {
    const bytes = await store.get(key);
    if (bytes === undefined) continue;
    try {
      yield* decodeMarks(bytes);
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      console.error(`lokits compact: ${key}: ${error.message}`);
    }
  }
}
