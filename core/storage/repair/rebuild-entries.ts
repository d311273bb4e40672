/** Reads the chunks of a rebuild for what an index says of each. One that reaches into the next table is read once. */
import { forEachConcurrent } from "../../lib/concurrency/for-each-concurrent.ts";
import { labelsEqual } from "../../lib/labels/labels.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import { readChunkName } from "./chunk-name.ts";
import { openChunk, refOf } from "./open-chunk.ts";
import type { PlanOptions, RebuildJob, RebuildPlan } from "./rebuild-plan.ts";

/** Objects read at a time, and their bytes. */
const WIDTH = 8;
const BYTES_MAX = 64 << 20;

export interface EntriesOptions extends PlanOptions {
  /** For a chunk that no index names: itself, a stored copy without its deleted lines, or nothing. */
  readonly withoutDeleted?: (tenant: string, entry: IndexEntry) => Promise<ChunkRef | undefined>;
  readonly onObject?: (bytes: number, total: number) => void;
}

/** What a chunk becomes in an index. */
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
  /** Chunks that later tables want too, by row; undefined for those that cannot be read. */
  #carried = new Map<number, IndexEntry | undefined>();
  readonly #unreadable = new Set<number>();

  constructor(options: EntriesOptions, plan: RebuildPlan) {
    this.#options = options;
    this.#plan = plan;
  }

  /** How many chunks were too damaged to be named. */
  get leftOut(): number {
    return this.#unreadable.size;
  }

  /** Undefined when the signal ended it. */
  async of(job: RebuildJob, next: RebuildJob | undefined): Promise<IndexEntry[] | undefined> {
    const entries: IndexEntry[] = [];
    const known = new KnownLabels();
    const carried = new Map<number, IndexEntry | undefined>();
    const wantedNext = new Set(next?.tenant === job.tenant ? next.rows : []);
    const ended = await forEachConcurrent(
      job.rows,
      async (row) => {
        const entry = this.#carried.has(row) ? this.#carried.get(row) : await this.#read(row);
        if (wantedNext.has(row)) carried.set(row, entry);
        if (entry !== undefined) entries.push({ ...entry, labels: known.same(entry) });
      },
      {
        width: WIDTH,
        bytesMax: BYTES_MAX,
        sizeOf: () => BYTES_MAX / WIDTH,
        signal: this.#options.signal,
      },
    );
    if (!ended) return undefined;
    this.#carried = carried;
    return entries;
  }

  /** Undefined when the object is gone, or too damaged to be named in an index. */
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
      const ref = { ...(await refOf(chunk, codecs)), checksum: id.checksum };
      if (chunk.checksum !== id.checksum) {
        // Blocks have checksums of their own: queries give the sound ones and say what is damaged.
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

/** One object for all chunks of a stream: a day may have a hundred chunks of each. */
class KnownLabels {
  readonly #known = new Map<bigint, Labels>();

  same({ fingerprint, labels }: IndexEntry): Labels {
    const known = this.#known.get(fingerprint);
    if (known !== undefined && labelsEqual(known, labels)) return known;
    this.#known.set(fingerprint, labels);
    return labels;
  }
}
