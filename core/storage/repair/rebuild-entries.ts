/**
 * Reads chunks to compute their index entries for a rebuild. A chunk that extends into the next
 * table is read only once.
 */
import { forEachConcurrent } from "../../lib/concurrency/for-each-concurrent.ts";
import { labelsEqual } from "../../lib/labels/labels.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import { readChunkName } from "./chunk-name.ts";
import { computeChunkRef, openChunk } from "./open-chunk.ts";
import type { PlanOptions, RebuildJob, RebuildPlan } from "./rebuild-plan.ts";

const CONCURRENT_READS = 8;
const BYTES_MAX = 64 << 20;

export interface EntriesOptions extends PlanOptions {
  /**
   * Applies deletes to an unindexed chunk. Returns its reference, that of a rewritten copy, or
   * undefined if no line remains.
   */
  readonly withoutDeleted?: (tenant: string, entry: IndexEntry) => Promise<ChunkRef | undefined>;
  readonly onObject?: (bytes: number, total: number) => void;
}

export interface IndexEntry {
  readonly labels: Labels;
  readonly fingerprint: bigint;
  readonly ref: ChunkRef;
  /** Format of the chunk. */
  readonly format: number;
}

export class EntryReader {
  readonly #options: EntriesOptions;
  readonly #plan: RebuildPlan;
  /** The entries that the next table also needs, by row; undefined for unreadable chunks. */
  #carried = new Map<number, IndexEntry | undefined>();
  readonly #unreadable = new Set<number>();

  constructor(options: EntriesOptions, plan: RebuildPlan) {
    this.#options = options;
    this.#plan = plan;
  }

  /** The number of chunks too corrupt to index. */
  get leftOut(): number {
    return this.#unreadable.size;
  }

  /** Returns undefined if aborted. */
  async readEntries(
    job: RebuildJob,
    next: RebuildJob | undefined,
  ): Promise<IndexEntry[] | undefined> {
    const entries: IndexEntry[] = [];
    const interner = new LabelInterner();
    const carried = new Map<number, IndexEntry | undefined>();
    const wantedNext = new Set(next?.tenant === job.tenant ? next.rows : []);
    const completed = await forEachConcurrent(
      job.rows,
      async (row) => {
        const entry = this.#carried.has(row) ? this.#carried.get(row) : await this.#read(row);
        if (wantedNext.has(row)) carried.set(row, entry);
        if (entry !== undefined) entries.push({ ...entry, labels: interner.intern(entry) });
      },
      {
        width: CONCURRENT_READS,
        bytesMax: BYTES_MAX,
        sizeOf: () => BYTES_MAX / CONCURRENT_READS,
        signal: this.#options.signal,
      },
    );
    if (!completed) return undefined;
    this.#carried = carried;
    return entries;
  }

  /** Returns undefined if the chunk is missing, too corrupt to index, or fully deleted. */
  async #read(row: number): Promise<IndexEntry | undefined> {
    const { codecs, onFinding, onObject, withoutDeleted } = this.#options;
    const { chunks } = this.#plan;
    const id = chunks.idAt(row);
    const object = chunks.objectAt(row);
    const bytes = await this.#options.store.get(object);
    if (bytes === undefined) return undefined;
    onObject?.(bytes.length, chunks.bytes);
    const key = readChunkName(object)!.key;
    try {
      const chunk = await openChunk(bytes, codecs);
      const { tenant, fingerprint, fromMs, throughMs, labels } = chunk;
      if (
        tenant !== id.tenant ||
        fingerprint !== id.fingerprint ||
        fromMs !== id.fromMs ||
        throughMs !== id.throughMs
      ) {
        throw new Corrupt(`object is of tenant ${tenant}, stream ${fingerprint.toString(16)}`);
      }
      const ref = { ...(await computeChunkRef(chunk, codecs)), checksum: id.checksum };
      if (chunk.checksum !== id.checksum) {
        // Blocks have their own checksums, so queries return the intact ones and warn about the
        // rest.
        const what =
          "some of its bytes are damaged; the index names it for the blocks that are not";
        await onFinding({ kind: "damaged", key, what });
      }
      const entry = { labels, fingerprint, ref, format: chunk.table.format };
      if (withoutDeleted === undefined || this.#plan.named.find(id) !== undefined) return entry;
      const rest = await withoutDeleted(tenant, entry);
      return rest && { ...entry, ref: rest };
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
