/**
 * What a rebuild has to do: the tables that each tenant's chunks touch, which of them have an index, and
 * what that index leaves out. A chunk that no index names and no compactor has marked was lost by
 * whoever stored it; the others went on purpose.
 */
import { growArray } from "../../lib/bytes/copy.ts";
import { Corrupt } from "../../model/errors.ts";
import { DAY_MS, type Schema } from "../../model/schema.ts";
import { storedTenant } from "../../model/tenant.ts";
import { type Table, tablesFor } from "../tsdb/table.ts";
import {
  listChunks,
  type NamedChunk,
  namesOf,
  namingOf,
  objectName,
  readChunkName,
} from "./chunk-name.ts";
import type { Finding } from "./finding.ts";
import {
  type IndexFolder,
  type IndexObject,
  listIndex,
  readIndex,
  seriesOf,
} from "./index-walk.ts";
import { type ChunkId, RefTable } from "./ref-table.ts";

/** A table of one tenant whose index is to be written. */
export interface RebuildJob {
  readonly table: string;
  readonly day: number;
  readonly tenant: string;
  /** Undefined when no schema says it: then it is one of ours, in the version that the chunks say. */
  readonly home: Table | undefined;
  /** Rows of the chunks that touch the table; where there is an index, of those that no index names. */
  readonly rows: readonly number[];
}

/** The chunks of a bucket by their names, and how to ask for them. */
class ChunkList {
  readonly #refs = new RefTable();
  #namings = new Uint8Array(1024);
  /** Bytes of all objects. */
  bytes = 0;

  get count(): number {
    return this.#refs.count;
  }

  add(id: ChunkId, naming: number, size: number): number {
    const row = this.#refs.add(id, { kb: 0, entries: 0 });
    if (row >= this.#namings.length) this.#namings = growArray(this.#namings);
    this.#namings[row] = naming;
    this.bytes += size;
    return row;
  }

  idAt(row: number): ChunkId {
    return this.#refs.idAt(row);
  }

  objectAt(row: number): string {
    return objectName(this.#namings[row]!, this.#refs.idAt(row));
  }
}

export interface PlanOptions extends IndexFolder {
  /** Undefined when not known: tables are then named as those that are there, or with `tablePrefix`. */
  readonly schema?: Schema | undefined;
  readonly tablePrefix: string;
  /** Whether a table is this store's: of a schema in several stores each has the tables of its periods. */
  readonly owns?: (table: string) => boolean;
  readonly tenants?: readonly string[] | undefined;
  /** Also tables that have an index. */
  readonly replace: boolean;
  /** Chunks that a compactor has taken out of the index and will delete. */
  readonly marked?: AsyncIterable<ChunkId>;
  /** Whether tables without an index are not to name them either. */
  readonly withoutMarked?: boolean;
  /**
   * Tables that have an index are left as they are. For when marks are damaged: what no index names may
   * then be deleted lines.
   */
  readonly keepsIndexed?: boolean;
  readonly onFinding: (finding: Finding) => Promise<void> | void;
}

export interface RebuildPlan {
  readonly chunks: ChunkList;
  /** What readable index files name. */
  readonly named: RefTable;
  /** Those of one tenant together, oldest table first, so that what crosses midnight is read once. */
  readonly jobs: readonly RebuildJob[];
  /** Index files as they were listed. */
  readonly places: readonly IndexObject[];
  /** Tables of tenants that have a whole index and are left as they are. */
  readonly kept: number;
  /** Index files that are damaged; a file beside them does not replace them. */
  readonly damaged: number;
  /** Whether nothing said what tables are called, so that they have the given prefix. */
  readonly isPrefixGuessed: boolean;
}

/** Longer chunks do not exist: a name that says so would touch tables without end. */
const DAYS_MAX = 400;

export async function planRebuild(options: PlanOptions): Promise<RebuildPlan> {
  const places = await listIndex(options);
  const tables = new TableNames(options, places);
  const chunks = new ChunkList();
  const jobs = new Map<string, RebuildJob & { rows: number[] }>();
  const marked = new RefTable();
  const damaged: string[] = [];
  for await (const id of options.marked ?? []) marked.add(id, { kb: 0, entries: 0 });
  const named = new RefTable();
  // Damaged files that are about to be replaced are not reported.
  const indexed = options.replace
    ? await indexedJobs(places, { ...options, onFinding: () => {} }, { named, damaged: [] })
    : await indexedJobs(places, options, { named, damaged });
  for await (const chunk of storedChunks(named, options)) {
    const { name, key } = chunk;
    const { tenant, fromMs, throughMs } = name;
    if (options.tenants !== undefined && !options.tenants.includes(tenant)) continue;
    if (options.withoutMarked && marked.find(name) !== undefined) continue;
    if (throughMs < fromMs || throughMs - fromMs > DAYS_MAX * DAY_MS) {
      await options.onFinding({
        kind: "damaged",
        key,
        what: `lasts from ${fromMs} to ${throughMs}`,
      });
      continue;
    }
    const row = chunks.add(name, namingOf(chunk), chunk.size);
    for (const { table, day, home } of tables.of(fromMs, throughMs)) {
      if (options.owns?.(table) === false) continue;
      const job = jobs.get(`${table}/${tenant}`);
      if (job === undefined)
        jobs.set(`${table}/${tenant}`, { table, day, tenant, home, rows: [row] });
      // A copy under another form of its name is the same chunk.
      else if (job.rows.at(-1) !== row) job.rows.push(row);
    }
  }
  const isLost = (row: number) => {
    const id = chunks.idAt(row);
    return named.find(id) === undefined && marked.find(id) === undefined;
  };
  const wanted = [...jobs].flatMap(([name, job]) => {
    if (options.replace || !indexed.has(name)) return [job];
    const rows = options.keepsIndexed ? [] : job.rows.filter(isLost);
    return rows.length === 0 ? [] : [{ ...job, rows }];
  });
  wanted.sort((a, b) => (a.tenant === b.tenant ? a.day - b.day : a.tenant < b.tenant ? -1 : 1));
  return {
    chunks,
    named,
    jobs: wanted,
    places,
    kept: jobs.size - wanted.length,
    damaged: damaged.length,
    isPrefixGuessed: options.schema === undefined && places.length === 0,
  };
}

/** A replaced index loses what is missing here, so indexed chunks that the listing omits are requested by key. */
async function* storedChunks(
  named: RefTable,
  options: PlanOptions,
): AsyncGenerator<NamedChunk & { readonly size: number }> {
  for await (const chunk of listChunks(options.store, options)) {
    const row = named.find(chunk.name);
    if (row !== undefined) named.mark(row);
    yield chunk;
  }
  if (!options.replace) return;
  for (let row = 0; row < named.count; row++) {
    if (named.isMarked(row)) continue;
    options.signal?.throwIfAborted();
    for (const object of namesOf(objectName(0, named.idAt(row)))) {
      const chunk = readChunkName(object);
      if (chunk === undefined || storedTenant(chunk.name.tenant) === undefined) continue;
      const bytes = await options.store.get(object);
      if (bytes !== undefined) yield { ...chunk, size: bytes.length };
    }
  }
}

/**
 * `table/tenant` of what readable index files name series of, and the chunks that they name. Damaged files
 * are reported and count for nothing.
 */
async function indexedJobs(
  places: readonly IndexObject[],
  options: PlanOptions,
  { named, damaged }: { named: RefTable; damaged: string[] },
): Promise<ReadonlySet<string>> {
  const indexed = new Set<string>();
  for (const place of places) {
    options.signal?.throwIfAborted();
    try {
      const reader = await readIndex(place, options);
      if (reader === undefined) continue;
      for (const series of seriesOf(reader, place)) {
        indexed.add(`${place.table}/${series.tenant}`);
        for (const ref of series.chunks) named.add({ ...series, ...ref }, ref);
      }
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      damaged.push(place.key);
      await options.onFinding({ kind: "damaged", key: place.key, what: error.message });
    }
  }
  return indexed;
}

/** Which tables a time touches, by the schema or by what is there. */
class TableNames {
  readonly #schema: Schema | undefined;
  readonly #prefix: string;
  /** Prefixes of the tables that there are, by day. */
  readonly #known = new Map<number, string>();
  readonly #days: readonly number[];

  constructor({ schema, tablePrefix }: PlanOptions, places: readonly IndexObject[]) {
    this.#schema = schema;
    this.#prefix = tablePrefix;
    for (const { table, day } of places)
      this.#known.set(day, table.slice(0, table.length - String(day).length));
    this.#days = [...this.#known.keys()];
  }

  *of(
    fromMs: number,
    throughMs: number,
  ): Generator<{ table: string; day: number; home: Table | undefined }> {
    if (this.#schema !== undefined) {
      for (const home of tablesFor(this.#schema, fromMs, throughMs)) {
        yield { table: home.name, day: home.number, home };
      }
      return;
    }
    for (let day = Math.floor(fromMs / DAY_MS); day * DAY_MS <= throughMs; day++) {
      yield { table: `${this.#prefixOf(day)}${day}`, day, home: undefined };
    }
  }

  /** That of the nearest table there is. */
  #prefixOf(day: number): string {
    const known = this.#known.get(day);
    if (known !== undefined) return known;
    let nearest: number | undefined;
    for (const other of this.#days) {
      if (nearest === undefined || Math.abs(other - day) < Math.abs(nearest - day)) nearest = other;
    }
    const prefix = nearest === undefined ? this.#prefix : this.#known.get(nearest)!;
    this.#known.set(day, prefix);
    return prefix;
  }
}
