/**
 * Keeps large index files open on the local disk during one sweep. Otherwise each batch of marks
 * would download them again, which takes quadratic time. Files are immutable, and each batch lists
 * them anew, so this changes no verdict.
 */
import type { Scratch } from "../../lib/spill/scratch.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import type { IndexReader } from "../tsdb/reader.ts";
import { fetchIndex, type IndexDeps } from "./index-io.ts";
import { createScratch, isShortOfMemory } from "./task-memory.ts";

interface KeptIndex {
  readonly store: ObjectStore;
  readonly key: string;
  readonly reader: IndexReader;
  readonly scratch: Scratch;
}

/** The chunks of one day also reach into the tables before and after it. */
const MAX_FILES = 3;

export class KeptIndexes {
  /** Least recently used first. */
  readonly #files: KeptIndex[] = [];

  async read(key: string, deps: IndexDeps, visit: (reader: IndexReader) => void): Promise<void> {
    const index = this.#files.findIndex((file) => file.key === key && file.store === deps.store);
    const file = index < 0 ? await this.#open(key, deps) : this.#files.splice(index, 1)[0]!;
    let isKept = false;
    try {
      visit(file.reader);
      // A file that a full disk has left in memory would take the room of the next batch.
      isKept = file.reader.isOnDisk && !isShortOfMemory(deps);
    } finally {
      if (isKept) this.#files.push(file);
      else file.scratch.close();
    }
    if (this.#files.length > MAX_FILES) this.#files.shift()!.scratch.close();
  }

  close(): void {
    for (const { scratch } of this.#files.splice(0)) scratch.close();
  }

  async #open(key: string, deps: IndexDeps): Promise<KeptIndex> {
    const scratch = createScratch(deps);
    try {
      return { store: deps.store, key, scratch, reader: await fetchIndex(key, scratch, deps) };
    } catch (error) {
      scratch.close();
      throw error;
    }
  }
}
