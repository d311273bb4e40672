/**
 * Finds orphans: chunks that are in the store, but that no index references and that are not marked
 * for deletion. The search reads the index and the marks, and compares a listing with them.
 */

import { Pacer } from "../../lib/concurrency/pacer.ts";
import type { Scratch } from "../../lib/spill/scratch.ts";
import { Corrupt, Unavailable } from "../../model/errors.ts";
import { DAY_MS, type Schema } from "../../model/schema.ts";
import { storedTenant, type Tenant } from "../../model/tenant.ts";
import { type ChunkName, hasStreamFolders } from "../chunk/keys.ts";
import { readChunkName } from "../repair/chunk-name.ts";
import { inferTableRange, MAX_CHUNK_SPAN_DAYS, type Table, tablesFor } from "../tsdb/table.ts";
import { ChunkSet } from "./chunk-set.ts";
import type { IndexLocation } from "./compact-table.ts";
import type { DeleteRun } from "./delete-run.ts";
import { affects, type TableFailure } from "./failure.ts";
import { withIndex } from "./index-io.ts";
import { type IndexFile, indexFiles, spannedDays } from "./index-lookup.ts";
import { readMarkFiles } from "./marks.ts";
import type { ScanProgress } from "./orphan-scan-progress.ts";
import type { SweepOptions } from "./sweep.ts";

export interface OrphanSearchOptions extends SweepOptions {
  readonly indexes: readonly IndexLocation[];
  readonly schema: Schema;
  /** Limits the search to the tenants and time ranges of the delete requests being applied. */
  readonly deleteRun?: DeleteRun;
  /** Limits the search to one pass's part of the store. */
  readonly progress?: ScanProgress;
  /** Called for each unreadable object that leaves chunks unexamined. */
  readonly onSkipped?: (failure: TableFailure) => void;
}

export interface Orphan extends ChunkName {
  readonly tenant: Tenant;
  readonly key: string;
  readonly modifiedMs: number;
}

/** Yields the orphans for which this store has an index table. */
export async function* findOrphans(
  options: OrphanSearchOptions,
  scratch: Scratch,
): AsyncGenerator<Orphan> {
  const { objects, signal, deleteRun, progress } = options;
  const references = await ChunkReferences.read(options, scratch);
  const listOptions = {
    ...(signal && { signal }),
    ...(progress?.startAfter && { startAfter: progress.startAfter }),
  };
  for (const prefix of prefixesToList(options)) {
    for await (const { key, modifiedMs = 0 } of objects.list(prefix, listOptions)) {
      const name = readChunkName(key)?.name;
      const tenant = name && storedTenant(name.tenant);
      if (name !== undefined && tenant !== undefined) {
        const isWanted = !deleteRun || deleteRun.getFilter(tenant, name.fromMs, name.throughMs);
        if (
          isWanted &&
          !(await references.mayInclude(name)) &&
          tablesForChunk(name, options).length > 0
        )
          yield { ...name, tenant, key, modifiedMs };
      }
      if (progress?.advance(key, references.readMs) === false) return;
    }
  }
}

const WHOLE_STORE = "";

function prefixesToList({ schema, deleteRun }: OrphanSearchOptions): string[] {
  // Older schemas have no tenant folders on a filesystem.
  const hasTenantFolders = schema.every((period) => hasStreamFolders(period.schema));
  if (deleteRun === undefined || !hasTenantFolders) return [WHOLE_STORE];
  return Array.from(deleteRun.tenants, (tenant) => `${tenant}/`);
}

/** The chunks that are indexed or marked. A tenant's index is read when the listing reaches it. */
class ChunkReferences {
  /** The time spent reading index files. */
  readMs = 0;
  readonly #options: OrphanSearchOptions;
  readonly #scratch: Scratch;
  /** In both maps, undefined stands for the multi-tenant files. */
  readonly #files: ReadonlyMap<string | undefined, readonly IndexFile[]>;
  readonly #chunks = new Map<string | undefined, ChunkSet>();
  readonly #unreadable: TableFailure[] = [];

  private constructor(files: readonly IndexFile[], options: OrphanSearchOptions, scratch: Scratch) {
    this.#files = Map.groupBy(files, ({ tenant }) => tenant);
    this.#options = options;
    this.#scratch = scratch;
  }

  static async read(options: OrphanSearchOptions, scratch: Scratch): Promise<ChunkReferences> {
    const days = options.deleteRun && spannedDays(options.deleteRun.ranges);
    const files = await Array.fromAsync(indexFiles(options, days));
    const references = new ChunkReferences(files, options, scratch);
    const shared = await references.#readFiles(undefined);
    for await (const { marks, error } of readMarkFiles(options.objects)) {
      // The sweep never deletes the chunks of a corrupt mark file, so deletes must treat them as
      // orphans. Any other search fails, or it would bring removed chunks back.
      if (error && !(error instanceof Corrupt && options.deleteRun)) throw error;
      for (const mark of marks) shared.add(mark.fingerprint, [mark]);
    }
    return references;
  }

  /** An unreadable index file may reference any chunk of its tenant and time. */
  async mayInclude(name: ChunkName): Promise<boolean> {
    const own = this.#chunks.get(name.tenant) ?? (await this.#readFiles(name.tenant));
    return (
      own.has(name) ||
      this.#chunks.get(undefined)!.has(name) ||
      this.#unreadable.some((failure) => affects(failure, name))
    );
  }

  async #readFiles(owner: string | undefined): Promise<ChunkSet> {
    const { clock, signal, onSkipped } = this.#options;
    const pacer = new Pacer(clock, signal, "background");
    const startMs = clock.ticksMs();
    const referenced = new ChunkSet(this.#scratch);
    for (const { key, number, tenant, deps } of this.#files.get(owner) ?? []) {
      try {
        await withIndex(key, deps, async (reader) => {
          for (const cursor of reader.walk()) {
            referenced.add(cursor.fingerprint, cursor.chunks());
            await pacer.step();
          }
        });
      } catch (error) {
        if (!(error instanceof Corrupt || error instanceof Unavailable)) throw error;
        const failure = { table: key, error, tenant, range: inferTableRange(key, number) };
        this.#unreadable.push(failure);
        onSkipped?.(failure);
      }
    }
    this.#chunks.set(owner, referenced);
    this.readMs += clock.ticksMs() - startMs;
    return referenced;
  }
}

/** Returns the index tables of this store that should reference a chunk. */
export function tablesForChunk(
  { fromMs, throughMs }: Pick<ChunkName, "fromMs" | "throughMs">,
  { schema, indexes }: OrphanSearchOptions,
): { table: Table; indexLocation: IndexLocation }[] {
  if (throughMs - fromMs > MAX_CHUNK_SPAN_DAYS * DAY_MS) return [];
  const tables = tablesFor(schema, fromMs, throughMs);
  // A "late_" table belongs to a period whose real index lokits cannot read. That index may
  // reference the chunk.
  if (tables.some(({ period }) => period.indexPrefix.endsWith("late_"))) return [];
  return tables.flatMap((table) => {
    const indexLocation = indexes.find(({ ownsTable }) => ownsTable?.(table.name) ?? true);
    return indexLocation ? [{ table, indexLocation }] : [];
  });
}
