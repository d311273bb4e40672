/**
 * Reads the compactor's mark files, which list chunks that have been removed from the index and
 * await deletion.
 */

import { Corrupt } from "../../../core/model/errors.ts";
import type { ObjectStore } from "../../../core/ports/object-store.ts";
import type { ChunkName } from "../../../core/storage/chunk/keys.ts";
import { MARKS_PREFIX } from "../../../core/storage/compactor/keys.ts";
import { decodeMarks } from "../../../core/storage/compactor/marks.ts";

/**
 * Returns false if any mark file is corrupt. In that case there is no telling whether an unindexed
 * chunk was dropped from the index by accident or on purpose.
 */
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

/**
 * Yields every chunk that is marked for deletion. Corrupt mark files are reported on stderr and
 * skipped.
 */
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
