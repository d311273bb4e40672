/**
 * Copies a bucket into another one, in another encoding, schema, tenant or a part of its time. What the
 * source's index names is read table by table and tenant by tenant; of each the chunks are put first
 * and then an index file, and then it is done. A run that was killed does what was not done again: the
 * same chunks get the same keys, and an index that names a chunk twice names it once.
 */

import { forEachConcurrent } from "../../lib/concurrency/for-each-concurrent.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import { getChunkFormat, periodAt } from "../../model/schema.ts";
import { literalTenant } from "../../model/tenant.ts";
import { nsToMs } from "../../model/time.ts";
import type { Encoding } from "../../ports/codecs.ts";
import { chunkKey } from "../chunk/keys.ts";
import { namesOf } from "./chunk-name.ts";
import type { Finding } from "./finding.ts";
import {
  byTable,
  type IndexFolder,
  type IndexObject,
  listIndex,
  readIndex,
  seriesOf,
  TableHomes,
} from "./index-walk.ts";
import { type MigrateTarget, type Written, writeIndex } from "./migrate-target.ts";
import { openChunk } from "./open-chunk.ts";
import { reencode } from "./reencode.ts";
import { type ChunkId, RefTable } from "./ref-table.ts";

const WIDTH = 8;
const BYTES_MAX = 64 << 20;

export interface MigrateOptions extends IndexFolder {
  readonly target: MigrateTarget;
  /** What tenants are called in the target; others are left out. Undefined takes all as they are. */
  readonly tenants?: ReadonlyMap<string, string> | undefined;
  /** Unix nanoseconds, the end exclusive. */
  readonly from: bigint;
  readonly to: bigint;
  /** Undefined keeps that of each chunk. */
  readonly encoding?: Encoding | undefined;
  readonly onFinding: (finding: Finding) => Promise<void> | void;
  readonly onChunk?: (bytes: number, total: number) => void;
  readonly onTable?: (table: string, tenant: string, lines: number) => Promise<void> | void;
  readonly state?: MigrateState | undefined;
  readonly onState?: (state: MigrateState) => Promise<void> | void;
}

export interface MigrateCounts {
  readonly chunks: number;
  /** Lines that were wanted and could be read, and that were written. */
  readonly linesIn: number;
  readonly linesOut: number;
  /** Lines that the target's index names of what was written, read back from the target. */
  readonly linesNamed: number;
  /** Chunks and index files that were missing or damaged, wholly or in part. */
  readonly damaged: number;
}

/** How far a run has come. */
export interface MigrateState {
  /** `table/tenant` of the source. */
  readonly done: readonly string[];
  readonly counts: MigrateCounts;
}

export interface MigrateReport extends MigrateCounts {
  readonly complete: boolean;
  /** Every line that could be read is in the target, one of each two that are alike in a chunk aside. */
  readonly isWhole: boolean;
}

const NOTHING: MigrateCounts = { chunks: 0, linesIn: 0, linesOut: 0, linesNamed: 0, damaged: 0 };

export async function migrateBucket(options: MigrateOptions): Promise<MigrateReport> {
  return await new Migration(options).run();
}

interface Source extends ChunkId {
  readonly labels: Labels;
}

class Migration {
  readonly #options: MigrateOptions;
  readonly #done: Set<string>;
  #counts: MigrateCounts;
  #bytes = 0;
  /** Bytes of index files, of all and of the tables that are done: they tell how much is left. */
  #index = { all: 0, done: 0 };

  constructor(options: MigrateOptions) {
    this.#options = options;
    this.#done = new Set(options.state?.done);
    this.#counts = options.state?.counts ?? NOTHING;
  }

  async run(): Promise<MigrateReport> {
    const { signal, onFinding } = this.#options;
    const places = await listIndex(this.#options);
    this.#index.all = places.reduce((sum, { size }) => sum + size, 0);
    const homes = new TableHomes(places);
    for (const [table, files] of byTable(places)) {
      const tenants = await this.#chunksOf(files, homes, onFinding);
      for (const [tenant, chunks] of tenants) {
        if (this.#done.has(`${table}/${tenant}`)) continue;
        if (signal?.aborted || !(await this.#copy(table, tenant, chunks)))
          return { complete: false, ...this.#counts, isWhole: false };
      }
      this.#index.done += files.reduce((sum, { size }) => sum + size, 0);
    }
    const { linesOut, linesNamed } = this.#counts;
    return { complete: true, ...this.#counts, isWhole: linesNamed === linesOut };
  }

  /** The chunks that begin in a table, or in one before it that is gone, by tenant, each once. */
  async #chunksOf(
    places: readonly IndexObject[],
    homes: TableHomes,
    onFinding: MigrateOptions["onFinding"],
  ): Promise<Map<string, Source[]>> {
    const known = new RefTable();
    const tenants = new Map<string, Source[]>();
    const fromMs = nsToMs(this.#options.from);
    const toMs = nsToMs(this.#options.to - 1n);
    for (const place of places) {
      this.#options.signal?.throwIfAborted();
      try {
        const reader = await readIndex(place, this.#options);
        if (reader === undefined) continue;
        for (const { tenant, labels, fingerprint, chunks } of seriesOf(reader, place)) {
          if (this.#options.tenants !== undefined && !this.#options.tenants.has(tenant)) continue;
          for (const ref of chunks) {
            if (ref.throughMs < fromMs || ref.fromMs > toMs) continue;
            if (homes.of(ref) !== place.day) continue;
            const before = known.count;
            if (known.add({ tenant, fingerprint, ...ref }, ref) < before) continue;
            const list = tenants.get(tenant);
            const source = { tenant, labels, fingerprint, ...ref };
            if (list === undefined) tenants.set(tenant, [source]);
            else list.push(source);
          }
        }
      } catch (error) {
        if (!(error instanceof Corrupt)) throw error;
        await onFinding({ kind: "damaged", key: place.key, what: error.message });
        this.#add({ damaged: 1 });
      }
    }
    return tenants;
  }

  /** False when the signal ended it; then nothing of it counts as done. */
  async #copy(table: string, tenant: string, chunks: readonly Source[]): Promise<boolean> {
    const name = literalTenant(this.#options.tenants?.get(tenant) ?? tenant);
    const written: Written[] = [];
    const before = this.#counts;
    const ended = await forEachConcurrent(chunks, (chunk) => this.#chunk(chunk, name, written), {
      width: WIDTH,
      bytesMax: BYTES_MAX,
      sizeOf: () => BYTES_MAX / WIDTH,
      signal: this.#options.signal,
    });
    if (!ended) {
      this.#counts = before;
      return false;
    }
    this.#add({ linesNamed: await writeIndex(name, written, this.#options) });
    await this.#options.target.segmentWriter?.flush();
    this.#done.add(`${table}/${tenant}`);
    const { onTable, onState } = this.#options;
    await onState?.({ done: [...this.#done], counts: this.#counts });
    await onTable?.(table, tenant, this.#counts.linesOut - before.linesOut);
    return true;
  }

  async #chunk(source: Source, tenant: string, written: Written[]): Promise<void> {
    const { target, codecs, encoding, from, to, onFinding, onChunk } = this.#options;
    const key = chunkKey("v12", source.tenant, source.fingerprint, source);
    const found = async (kind: Finding["kind"], what: string) => {
      this.#add({ damaged: 1 });
      await onFinding({ kind, key, what });
    };
    const bytes = await this.#read(key);
    if (bytes === undefined) return await found("missing", "there is no such object");
    this.#bytes += bytes.length;
    onChunk?.(bytes.length, this.#total());
    try {
      const chunk = await openChunk(bytes, codecs);
      if (chunk.tenant !== source.tenant || chunk.fingerprint !== source.fingerprint)
        throw new Corrupt(
          `object is of tenant ${chunk.tenant}, stream ${chunk.fingerprint.toString(16)}`,
        );
      const isSound = chunk.checksum === source.checksum;
      const format = getChunkFormat(periodAt(target.schema, chunk.fromMs));
      const form = { tenant, format, encoding, from, to };
      const { object, ref, linesIn, linesOut, damage } = await reencode(
        { chunk, bytes, isSound },
        form,
        codecs,
      );
      if (damage.length > 0)
        await found("damaged", `${damage.length} blocks are left out: ${damage[0]}`);
      if (object === undefined || ref === undefined) return;
      const { labels, fingerprint } = chunk;
      const stored = { tenant: literalTenant(tenant), labels, fingerprint, ref, object };
      await target.chunks.put(stored);
      await target.segmentWriter?.add(stored);
      written.push({ labels, fingerprint, ref });
      this.#add({ chunks: 1, linesIn, linesOut });
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      await found("damaged", `left out: ${error.message}`);
    }
  }

  async #read(key: string): Promise<Uint8Array | undefined> {
    for (const name of namesOf(key)) {
      const bytes = await this.#options.store.get(name);
      if (bytes !== undefined) return bytes;
    }
    return undefined;
  }

  #add(more: Partial<MigrateCounts>): void {
    const { chunks, linesIn, linesOut, linesNamed, damaged } = this.#counts;
    this.#counts = {
      chunks: chunks + (more.chunks ?? 0),
      linesIn: linesIn + (more.linesIn ?? 0),
      linesOut: linesOut + (more.linesOut ?? 0),
      linesNamed: linesNamed + (more.linesNamed ?? 0),
      damaged: damaged + (more.damaged ?? 0),
    };
  }

  #total(): number {
    const { all, done } = this.#index;
    return done === 0 ? 0 : Math.round((this.#bytes * all) / done);
  }
}
