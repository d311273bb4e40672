/** Reads mark files in batches that fit in the compactor's memory. */
import type { ObjectStore } from "../../ports/object-store.ts";
import { formatChunkName, type MarkFile, readMarkFile, type StoredMark } from "./marks.ts";
import { createTaskMemory, limitToShare, type MemoryDeps, reserveForTask } from "./task-memory.ts";

export interface MarkBatch {
  readonly files: readonly MarkFile[];
  /** The latest mark of each chunk in these files. */
  readonly marks: readonly StoredMark[];
}

/** The memory for each chunk of a batch that is checked against the index. */
const BYTES_PER_CHUNK = 800;
/** The memory of decoded labels and requests, as a multiple of their text. */
const DECODED_FACTOR = 4;
const MAX_BATCH_BYTES = 100_000_000;
/** A command has no budget, and must fit under a limit of 512 MiB. */
const COMMAND_BATCH_BYTES = 30_000_000;
const BATCH_MEMORY_SHARE = 1 / 4;

/** `keys` must be in the order of their listing, which is by time. */
export async function* readMarkBatches(
  keys: readonly string[],
  deps: MemoryDeps & { readonly objects: ObjectStore; readonly signal?: AbortSignal },
): AsyncGenerator<MarkBatch> {
  const maxBytes = BYTES_PER_CHUNK * maxChunksPerBatch(deps);
  for (let next = 0; next < keys.length;) {
    const files: MarkFile[] = [];
    const marks = new Map<string, StoredMark>();
    let bytes = 0;
    while (next < keys.length && bytes < maxBytes) {
      deps.signal?.throwIfAborted();
      const file = await readMarkFile(deps.objects, keys[next++]!);
      files.push(file);
      for (const mark of file.marks) marks.set(formatChunkName(mark), mark);
      bytes += BYTES_PER_CHUNK * file.marks.length + DECODED_FACTOR * file.sizeBytes;
    }
    const memory = createTaskMemory(deps);
    try {
      // The last file may overfill the batch. That is tolerated, since the sweep must free the store.
      await reserveForTask(memory, Math.min(bytes, maxBytes), "marked chunks", deps);
      yield { files, marks: [...marks.values()] };
    } finally {
      memory.close();
    }
  }
}

/** Returns how many chunks to look up in the index at a time. */
function maxChunksPerBatch(deps: MemoryDeps): number {
  const maxBytes = deps.memory === undefined ? COMMAND_BATCH_BYTES : MAX_BATCH_BYTES;
  return Math.ceil(limitToShare(maxBytes, BATCH_MEMORY_SHARE, deps) / BYTES_PER_CHUNK);
}
