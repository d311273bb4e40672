/**
 * Rebuilds a bucket's index from its chunks, as one file per tenant and table. Each chunk is read
 * once for its labels, time range, line count and size.
 *
 * A table that already has an index gets an extra file with the unindexed chunks, unless `replace`
 * is set. In that case the new file is uploaded before the old ones are deleted, and multi-tenant
 * files are deleted last. A crash never leaves the index worse than before.
 */

import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt } from "../../model/errors.ts";
import { DAY_MS, getIndexVersion, isBolt } from "../../model/schema.ts";
import type { Clock } from "../../ports/clock.ts";
import { ENCODINGS } from "../../ports/codecs.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { encodeStoredIndex } from "../store/index/stored-index.ts";
import { objectExists } from "../store/objects/visibility.ts";
import { IndexReader } from "../tsdb/reader.ts";
import { boltCompactedName, compactedFileName, indexKey, rangesOverlap } from "../tsdb/table.ts";
import { IndexWriter } from "../tsdb/writer.ts";
import { type IndexObject, readIndex, readTenantSeries } from "./index-walk.ts";
import { type EntriesOptions, EntryReader, type IndexEntry } from "./rebuild-entries.ts";
import { planRebuild, type RebuildJob, type RebuildPlan } from "./rebuild-plan.ts";

export interface RebuildOptions extends EntriesOptions {
  readonly clock: Clock;
  /** Reports what would be written without reading chunks. */
  readonly dryRun?: boolean;
  /** The `table/tenant` pairs that an earlier run completed. */
  readonly done?: readonly string[] | undefined;
  /** Called after each job with all pairs completed so far. */
  readonly onDone?: (done: readonly string[]) => Promise<void> | void;
  readonly onJob?: (job: RebuiltJob) => Promise<void> | void;
}

/** The result of one job, which rebuilds one tenant's index in one table. */
export interface RebuiltJob {
  readonly table: string;
  readonly tenant: string;
  readonly chunks: number;
  readonly entries: number;
  readonly series: number;
  /** Undefined when nothing was written. */
  readonly key: string | undefined;
}

export interface RebuildReport {
  readonly complete: boolean;
  /** Index files that were written, and that were removed. */
  readonly written: number;
  readonly removed: number;
  /** The number of tenant tables whose index was already complete. */
  readonly kept: number;
  /** The number of corrupt index files that remain. */
  readonly damagedFiles: number;
  /** Whether `tablePrefix` was used because there is neither a schema nor an existing table. */
  readonly isPrefixGuessed: boolean;
  /** The number of chunks in the bucket, and how many of them were too corrupt to index. */
  readonly chunks: number;
  readonly leftOut: number;
}

export async function rebuildIndex(options: RebuildOptions): Promise<RebuildReport> {
  return await new Rebuild(options, await planRebuild(options)).run();
}

class Rebuild {
  readonly #options: RebuildOptions;
  readonly #plan: RebuildPlan;
  readonly #store: ObjectStore;
  readonly #done: Set<string>;
  readonly #entries: EntryReader;
  #written = 0;
  #removed = 0;

  constructor(options: RebuildOptions, plan: RebuildPlan) {
    this.#options = options;
    this.#plan = plan;
    this.#store = options.store;
    this.#done = new Set(options.done);
    this.#entries = new EntryReader(options, plan);
  }

  async run(): Promise<RebuildReport> {
    const { jobs, kept, chunks } = this.#plan;
    let complete = true;
    for (const [index, job] of jobs.entries()) {
      if (this.#done.has(jobKey(job))) continue;
      if (this.#options.signal?.aborted || !(await this.#rebuild(job, jobs[index + 1]))) {
        complete = false;
        break;
      }
      this.#done.add(jobKey(job));
      if (!this.#options.dryRun) await this.#options.onDone?.([...this.#done]);
    }
    if (complete && this.#options.replace && !this.#options.dryRun)
      await this.#removeMultiTenantFiles();
    return {
      complete,
      written: this.#written,
      removed: this.#removed,
      kept,
      damagedFiles: this.#plan.damagedFiles,
      isPrefixGuessed: this.#plan.isPrefixGuessed,
      chunks: chunks.count,
      leftOut: this.#entries.leftOut,
    };
  }

  /** Writes the index file of one table and tenant. Returns false if aborted. */
  async #rebuild(job: RebuildJob, next: RebuildJob | undefined): Promise<boolean> {
    const { table, tenant } = job;
    if (this.#options.dryRun) {
      const count = { chunks: job.rows.length, entries: 0, series: 0 };
      await this.#options.onJob?.({ table, tenant, ...count, key: undefined });
      return true;
    }
    const entries = await this.#entries.readEntries(job, next);
    if (entries === undefined) return false;
    // A copy without its deleted lines may no longer reach this table. The compactor would not look
    // for its entry here, and would leave that behind when it replaces the chunk.
    await this.#write(
      job,
      entries.filter(({ ref }) => isInTable(ref, job)),
    );
    return true;
  }

  async #write(job: RebuildJob, entries: readonly IndexEntry[]): Promise<void> {
    const { table, tenant } = job;
    const { codecs, clock, indexPrefix, replace, onJob } = this.#options;
    const oldFiles = this.#plan.indexFiles.filter(
      (indexFile) => indexFile.table === table && indexFile.tenant === tenant,
    );
    if (entries.length === 0) {
      // Entries without a chunk would fail strict queries for ever.
      if (replace) for (const indexFile of oldFiles) await this.#remove(indexFile);
      return;
    }
    const { schemaTable } = job;
    const version =
      schemaTable === undefined ? inferIndexVersion(entries) : getIndexVersion(schemaTable.period);
    const writer = new IndexWriter({ version });
    for (const { labels, fingerprint, ref } of entries) writer.add(labels, fingerprint, [ref]);
    const bytes = writer.finish();
    // Opening the new file validates it and yields the bounds for its name.
    const reader = IndexReader.open(bytes);
    const series = reader.seriesCount();
    let seconds = Math.floor(clock.nowMs() / 1000);
    const currentName = () =>
      isBolt(schemaTable?.period) ? boltCompactedName(seconds) : compactedFileName(seconds, reader);
    const currentKey = () => indexKey(indexPrefix, table, currentName(), tenant);
    // Readers cache files by name, so the name must be unused.
    while (oldFiles.some(({ key }) => key === currentKey())) seconds++;
    const key = currentKey();
    const compressed =
      schemaTable === undefined
        ? await codecs.compress(ENCODINGS.gzip, bytes)
        : await encodeStoredIndex(
            bytes,
            { table: schemaTable, schema: this.#options.schema!, tenant },
            codecs,
          );
    await this.#store.put(key, compressed);
    this.#written++;
    if (replace) for (const indexFile of oldFiles) await this.#remove(indexFile);
    const sum = entries.reduce((count, { ref }) => count + ref.entries, 0);
    await onJob?.({ table, tenant, chunks: entries.length, entries: sum, series, key });
  }

  /** Deletes each multi-tenant file once all its tenants have their own file. */
  async #removeMultiTenantFiles(): Promise<void> {
    for (const indexFile of this.#plan.indexFiles) {
      if (indexFile.tenant !== undefined || !(await objectExists(this.#store, indexFile.key)))
        continue;
      const tenants = await this.#readTenants(indexFile);
      const written = tenants.every((tenant) => this.#done.has(`${indexFile.table}/${tenant}`));
      if (tenants.length > 0 && written) await this.#remove(indexFile);
    }
  }

  /**
   * Returns the tenants of a multi-tenant file. If the file is corrupt, returns the tenants that
   * have chunks in its table instead.
   */
  async #readTenants(indexFile: IndexObject): Promise<string[]> {
    try {
      const reader = await readIndex(indexFile, this.#options);
      const tenants = new Set<string>();
      for (const { tenant } of readTenantSeries(reader, indexFile)) tenants.add(tenant);
      return [...tenants];
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      // With a tenant filter, another tenant may still need the file.
      if (this.#options.tenants !== undefined) return [];
      return this.#plan.jobs
        .filter(({ table }) => table === indexFile.table)
        .map(({ tenant }) => tenant);
    }
  }

  async #remove({ key }: IndexObject): Promise<void> {
    await this.#store.delete(key);
    this.#removed++;
  }
}

/** Chunks with structured metadata imply index version 3. */
function inferIndexVersion(entries: readonly IndexEntry[]): 2 | 3 {
  return entries.some(({ format }) => format >= 4) ? 3 : 2;
}

function isInTable(ref: ChunkRef, { day, schemaTable }: RebuildJob): boolean {
  const table = schemaTable ?? { fromMs: day * DAY_MS, throughMs: (day + 1) * DAY_MS - 1 };
  return rangesOverlap(ref, table);
}

function jobKey({ table, tenant }: { table: string; tenant: string }): string {
  return `${table}/${tenant}`;
}
