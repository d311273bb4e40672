/**
 * Reads stored chunks to recover what a lost index recorded about them: labels, time range, line
 * count and size. rebuild.ts writes the new index from these entries. A chunk that extends into the
 * next day's table is read only once.
 */

import { forEachConcurrent } from "../../lib/concurrency/for-each-concurrent.ts";
import { labelsEqual } from "../../lib/labels/labels.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import type { DeleteFilter } from "../deletes/filter.ts";
import type { ChunkStore } from "../store/chunks/chunk-store.ts";
import { readChunkName } from "./chunk-name.ts";
import type { PlanOptions, RebuildJob, RebuildPlan } from "./rebuild-plan.ts";
import { prepareStrayChunk } from "./stray-chunk.ts";

const CONCURRENT_READS = 8;

export interface EntriesOptions extends PlanOptions {
  /** An unindexed chunk with lines that its tenant's filter matches is copied without them. */
  readonly deletes?: {
    readonly filters: ReadonlyMap<string, DeleteFilter>;
    readonly chunks: ChunkStore;
    readonly onDeleted?: (lines: number) => void;
  };
  readonly onObject?: (bytes: number, total: number) => void;
}

export interface IndexEntry {
  readonly labels: Labels;
  readonly fingerprint: bigint;
  readonly ref: ChunkRef;
  /** The chunk's format version. Format 4 added structured metadata. */
  readonly format: number;
}

export class EntryReader {
  readonly #options: EntriesOptions;
  readonly #plan: RebuildPlan;
  /** The entries that the next table also needs, by row; undefined for unreadable chunks. */
  #cachedEntries = new Map<number, IndexEntry | undefined>();
  readonly #unreadable = new Set<number>();

  constructor(options: EntriesOptions, plan: RebuildPlan) {
    this.#options = options;
    this.#plan = plan;
  }

  /** The number of chunks too corrupt to index. */
  get leftOut(): number {
    return this.#unreadable.size;
  }

  /**
   * Reads the job's chunks and returns their index entries, or undefined if aborted. Entries that
   * the `next` job also needs are cached for it.
   */
  async readEntries(
    job: RebuildJob,
    next: RebuildJob | undefined,
  ): Promise<IndexEntry[] | undefined> {
    const entries: IndexEntry[] = [];
    const interner = new LabelInterner();
    const entriesForNextJob = new Map<number, IndexEntry | undefined>();
    const rowsOfNextJob = new Set(next?.tenant === job.tenant ? next.rows : []);
    const completed = await forEachConcurrent(
      job.rows,
      async (row) => {
        const entry = this.#cachedEntries.has(row)
          ? this.#cachedEntries.get(row)
          : await this.#read(row);
        if (rowsOfNextJob.has(row)) entriesForNextJob.set(row, entry);
        if (entry !== undefined) entries.push({ ...entry, labels: interner.intern(entry) });
      },
      { concurrency: CONCURRENT_READS, signal: this.#options.signal },
    );
    if (!completed) return undefined;
    this.#cachedEntries = entriesForNextJob;
    return entries;
  }

  /** Returns undefined if the chunk is missing, too corrupt to index, or fully deleted. */
  async #read(row: number): Promise<IndexEntry | undefined> {
    const { codecs, onFinding, onObject, deletes } = this.#options;
    const { chunks } = this.#plan;
    const id = chunks.idAt(row);
    const object = chunks.objectAt(row);
    const bytes = await this.#options.store.get(object);
    if (bytes === undefined) return undefined;
    onObject?.(bytes.length, chunks.bytes);
    const key = readChunkName(object)!.key;
    try {
      const isIndexed = this.#plan.indexedChunks.find(id) !== undefined;
      const filter = isIndexed ? undefined : deletes?.filters.get(id.tenant);
      const what = "some of its bytes are damaged; the index names it for the blocks that are not";
      const { chunk, entry, copy, deletedLines } = await prepareStrayChunk(id, bytes, {
        codecs,
        findDeletes: ({ labels }) => filter?.forChunk(labels, id),
        onDamaged: () => onFinding({ kind: "damaged", key, what }),
      });
      if (copy !== undefined) await deletes!.chunks.put(copy);
      deletes?.onDeleted?.(deletedLines);
      return entry && { ...entry, format: chunk.table.format };
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      this.#unreadable.add(row);
      await onFinding({ kind: "damaged", key, what: `left out: ${error.message}` });
      return undefined;
    }
  }
}

/** Shares one labels object among the many chunks of a stream. */
class LabelInterner {
  readonly #byFingerprint = new Map<bigint, Labels>();

  intern({ fingerprint, labels }: IndexEntry): Labels {
    const existing = this.#byFingerprint.get(fingerprint);
    if (existing !== undefined && labelsEqual(existing, labels)) return existing;
    this.#byFingerprint.set(fingerprint, labels);
    return labels;
  }
}
