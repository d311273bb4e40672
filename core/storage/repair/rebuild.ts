/**
 * Makes the index of a bucket again from its chunks alone: one file for each tenant and table, as a
 * compactor leaves them. Labels and times are in the chunk objects, lines and sizes in their tables of
 * blocks, so every chunk is read once.
 *
 * A table of a tenant that has an index gets a file more, with the chunks that nothing names, unless all are to be replaced. Then the new
 * file is in the store before the old ones go; files that several tenants share go last, when each of
 * these has its new one. Killed at any moment, the bucket has an index at least as good as before.
 */

import { Corrupt } from "../../model/errors.ts";
import { getIndexVersion, isBolt } from "../../model/schema.ts";
import type { Clock } from "../../ports/clock.ts";
import { ENCODINGS } from "../../ports/codecs.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { packIndex } from "../store/index/stored-index.ts";
import { IndexReader } from "../tsdb/reader.ts";
import { boltCompactedName, compactedFileName, indexKey } from "../tsdb/table.ts";
import { IndexWriter } from "../tsdb/writer.ts";
import { type IndexObject, readIndex, seriesOf } from "./index-walk.ts";
import { type EntriesOptions, EntryReader, type IndexEntry } from "./rebuild-entries.ts";
import { planRebuild, type RebuildJob, type RebuildPlan } from "./rebuild-plan.ts";

export interface RebuildOptions extends EntriesOptions {
  readonly clock: Clock;
  /** Says what would be written and reads nothing. */
  readonly dryRun?: boolean;
  /** `table/tenant` of what an earlier run did. */
  readonly done?: readonly string[] | undefined;
  /** Told of all that is done after each table of a tenant. */
  readonly onDone?: (done: readonly string[]) => Promise<void> | void;
  readonly onJob?: (job: RebuiltJob) => Promise<void> | void;
}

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
  /** Tables of tenants that had a whole index and were left as they were. */
  readonly kept: number;
  /** Damaged index files that lie beside the new ones. */
  readonly damagedFiles: number;
  /** Whether tables have the given prefix because nothing else said what they are called. */
  readonly isPrefixGuessed: boolean;
  /** Chunks in the bucket, and those that could not be read and are in no index now. */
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
      if (this.#done.has(nameOf(job))) continue;
      if (this.#options.signal?.aborted || !(await this.#rebuild(job, jobs[index + 1]))) {
        complete = false;
        break;
      }
      this.#done.add(nameOf(job));
      if (!this.#options.dryRun) await this.#options.onDone?.([...this.#done]);
    }
    if (complete && this.#options.replace && !this.#options.dryRun) await this.#removeCommon();
    return {
      complete,
      written: this.#written,
      removed: this.#removed,
      kept,
      damagedFiles: this.#plan.damaged,
      isPrefixGuessed: this.#plan.isPrefixGuessed,
      chunks: chunks.count,
      leftOut: this.#entries.leftOut,
    };
  }

  /** False when the signal ended it. */
  async #rebuild(job: RebuildJob, next: RebuildJob | undefined): Promise<boolean> {
    const { table, tenant } = job;
    if (this.#options.dryRun) {
      const count = { chunks: job.rows.length, entries: 0, series: 0 };
      await this.#options.onJob?.({ table, tenant, ...count, key: undefined });
      return true;
    }
    const entries = await this.#entries.of(job, next);
    if (entries === undefined) return false;
    await this.#write(job, entries);
    return true;
  }

  async #write(job: RebuildJob, entries: readonly IndexEntry[]): Promise<void> {
    const { table, tenant } = job;
    const { codecs, clock, indexPrefix, replace, onJob } = this.#options;
    if (entries.length === 0) return;
    const { home } = job;
    const version = home === undefined ? versionOf(entries) : getIndexVersion(home.period);
    const writer = new IndexWriter({ version });
    for (const { labels, fingerprint, ref } of entries) writer.add(labels, fingerprint, [ref]);
    const series = writer.seriesCount;
    const bytes = writer.finish();
    // Opening what was written proves it, and gives the bounds for its name.
    const reader = IndexReader.open(bytes);
    const old = this.#plan.places.filter(
      (place) => place.table === table && place.tenant === tenant,
    );
    let seconds = Math.floor(clock.nowMs() / 1000);
    const nameAt = () =>
      isBolt(home?.period) ? boltCompactedName(seconds) : compactedFileName(seconds, reader);
    const keyAt = () => indexKey(indexPrefix, table, nameAt(), tenant);
    // Readers keep files by their name, so the new one has a name that none had.
    while (old.some(({ key }) => key === keyAt())) seconds++;
    const key = keyAt();
    const packed =
      home === undefined
        ? await codecs.compress(ENCODINGS.gzip, bytes)
        : await packIndex(bytes, { table: home, schema: this.#options.schema!, tenant }, codecs);
    await this.#store.put(key, packed);
    this.#written++;
    if (replace) for (const place of old) await this.#remove(place);
    const sum = entries.reduce((count, { ref }) => count + ref.entries, 0);
    await onJob?.({ table, tenant, chunks: entries.length, entries: sum, series, key });
  }

  /** Files of several tenants go when each tenant that they name has been given its own. */
  async #removeCommon(): Promise<void> {
    for (const place of this.#plan.places) {
      if (place.tenant !== undefined) continue;
      const tenants = await this.#tenantsOf(place);
      const written = tenants.every((tenant) => this.#done.has(`${place.table}/${tenant}`));
      if (tenants.length > 0 && written) await this.#remove(place);
    }
  }

  /** Of a damaged file those that the table's chunks have: what else it named is lost anyway. */
  async #tenantsOf(place: IndexObject): Promise<string[]> {
    try {
      const reader = await readIndex(place, this.#options);
      if (reader === undefined) return [];
      const tenants = new Set<string>();
      for (const { tenant } of seriesOf(reader, place)) tenants.add(tenant);
      return [...tenants];
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      // Without all tenants we do not know that nobody needs the file.
      if (this.#options.tenants !== undefined) return [];
      return this.#plan.jobs
        .filter(({ table }) => table === place.table)
        .map(({ tenant }) => tenant);
    }
  }

  async #remove({ key }: IndexObject): Promise<void> {
    await this.#store.delete(key);
    this.#removed++;
  }
}

/** Chunks with structured metadata come with the newer index. */
function versionOf(entries: readonly IndexEntry[]): 2 | 3 {
  return entries.some(({ format }) => format >= 4) ? 3 : 2;
}

function nameOf({ table, tenant }: { table: string; tenant: string }): string {
  return `${table}/${tenant}`;
}
