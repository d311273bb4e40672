/**
 * The index tables of a bucket: found by listing, opened once, kept while they are used. A table's
 * files are those that ingesters left (all tenants together) and those that a compactor made (one
 * tenant each); a chunk may be named by several of them.
 */
import { compareText } from "../../bytes/text.ts";
import { TENANT_LABEL, tableNamed, tableNumber } from "../../index/table.ts";
import { sortTexts, uniteTexts } from "../../index/texts.ts";
import { labelValue } from "../../labels/labels.ts";
import type { StreamId } from "../../model/block.ts";
import { Away, Corrupt } from "../../model/errors.ts";
import { DAY_MS, type Schema, type SchemaPeriod } from "../../model/schema.ts";
import type { StreamVolume } from "../../ports/log-source.ts";
import type { Meter } from "../../ports/meter.ts";
import type { Found, IndexedSeries, IndexWindow } from "./found.ts";
import { FoundList } from "./found-in-file.ts";
import { joined } from "./found-joined.ts";
import type { IndexFiles, IndexPlace } from "./index-files.ts";
import type { IndexHead } from "./index-head.ts";
import type { Lag } from "./listings.ts";
import type { IndexSelect, OpenIndex } from "./open-index.ts";

/** How often a table that changes under us is listed. */
const LOOKS_MAX = 4;

const YOUNG_MS = 5000;

export interface IndexQuery extends IndexSelect {
  /** Only what an index knows the size of. */
  readonly sized?: boolean;
  /** Without what this process has stored and not yet written an index file for. */
  readonly uploadedOnly?: boolean;
  /** What is asked for are labels: Loki's older index has them by day. */
  readonly labelsOnly?: boolean;
  /** Told of every index file that could not be used. */
  readonly warn: (text: string) => void;
}

/** Told of a file, and what it is asked. */
type Visit = (file: OpenIndex, query: IndexQuery) => void;

export interface IndexesOptions {
  readonly files: IndexFiles;
  /** Undefined when not known: then every table in the bucket counts. */
  readonly schema?: Schema;
  /** Whether a period's tables are this bucket's; all are when left out. */
  readonly owns?: (period: SchemaPeriod) => boolean;
  readonly head?: IndexHead;
  readonly meter?: Meter;
}

export class Indexes {
  readonly #options: IndexesOptions;

  constructor(options: IndexesOptions) {
    this.#options = options;
  }

  /** The matching series with their chunks in the time asked for, each chunk once. */
  async series(query: IndexQuery): Promise<IndexedSeries[]> {
    return (await this.#find(query)).series();
  }

  /** The matching streams that have chunks in the time asked for. */
  async streams(query: IndexQuery): Promise<StreamId[]> {
    return (await this.#find(query)).streams();
  }

  /** What an older index names has no size there, and is left out as Loki leaves it out. */
  async volumes(query: IndexQuery): Promise<StreamVolume[]> {
    return (await this.#find({ ...query, sized: true })).volumes();
  }

  /** The names that matching streams have that have chunks in the time asked for. */
  async labelNames(query: IndexQuery): Promise<string[]> {
    const names = new Set<string>();
    const looked = [this.#headFound(query)];
    await this.#eachFile({ ...query, labelsOnly: true }, (file, window) => {
      // A file of all tenants may know names that this tenant never used.
      const isKnown = query.matchers.length === 0 && !file.common && file.isWithin(window);
      if (isKnown) for (const name of file.reader.labelNames()) names.add(name);
      else file.find(window, looked);
    });
    for (const found of looked) for (const name of found.names()) names.add(name);
    names.delete(TENANT_LABEL);
    return [...names].sort(compareText);
  }

  async labelValues(query: IndexQuery, name: string): Promise<string[]> {
    if (name === TENANT_LABEL) return [];
    const answers: string[][] = [];
    const looked = [this.#headFound(query)];
    await this.#eachFile({ ...query, labelsOnly: true }, (file, window) => {
      if (!file.isWithin(window)) file.find(window, looked);
      else answers.push(file.reader.labelValues(name, file.matchers(window)));
    });
    const values = new Set<string>();
    for (const found of looked) {
      for (const { labels } of found.streams()) values.add(labelValue(labels, name));
    }
    return uniteTexts([...answers, sortTexts([...values])]).filter((value) => value !== "");
  }

  async #find(query: IndexQuery): Promise<Found> {
    const all: Found[] = [];
    await this.#collect(query, all);
    return joined(all, query);
  }

  async #collect(query: IndexQuery, all: Found[]): Promise<void> {
    all.push(this.#headFound(query));
    await this.#eachFile(query, (file) => file.find(query, all));
  }

  /** To be looked at before the files: what leaves it meanwhile is in them by the time they are listed. */
  #headFound(query: IndexQuery): Found {
    const { tenant, matchers, fromMs, throughMs } = query;
    const wanted = (table: string) => this.#isWanted(table, fromMs, throughMs);
    const found = new FoundList(query);
    if (query.uploadedOnly) return found;
    const all = this.#options.head?.select(tenant, matchers, wanted) ?? [];
    for (const { labels, fingerprint, chunks } of all) {
      const inside = chunks.filter((ref) => ref.throughMs >= fromMs && ref.fromMs < throughMs);
      if (inside.length > 0) found.add({ stream: { labels, fingerprint }, chunks: inside });
    }
    return found;
  }

  async #eachFile(query: IndexQuery, visit: Visit): Promise<void> {
    const { files } = this.#options;
    let oldest: Lag | undefined;
    const lagging = (lag: Lag) => {
      if (lag.ms > (oldest?.ms ?? 0)) oldest = lag;
    };
    // What ingesters do not count any more is in a file that may be seconds old.
    const look = { lagging, goodMs: query.uploadedOnly ? YOUNG_MS : undefined };
    const tables = await files.tables(look);
    const wanted = tables.filter((table) => this.#isWanted(table, query.fromMs, query.throughMs));
    let looked = 0;
    for await (const [table, places] of files.listAll(wanted, query.tenant, look)) {
      looked += await this.#eachFileOf(table, places, query, visit);
    }
    if (oldest !== undefined) query.warn(lagText(oldest));
    this.#options.meter?.observe("loki_chunk_store_index_lookups_per_query", looked);
  }

  /**
   * How many there were. A compactor may replace files while we look: then the table is listed again and the
   * new ones are visited too.
   */
  async #eachFileOf(
    table: string,
    places: readonly IndexPlace[],
    query: IndexQuery,
    visit: Visit,
  ): Promise<number> {
    const { files } = this.#options;
    const visited = new Set<string>();
    let wanted = places;
    for (let look = 1; look <= LOOKS_MAX; look++) {
      let gone = 0;
      for await (const [{ key }, { file, problem }] of files.openAll(wanted)) {
        if (file === undefined && problem === undefined) {
          gone++;
          continue;
        }
        visited.add(key);
        const bad = problem ?? visitWithin(file!, query, visit);
        // A store that is away is told of once, not for each of its files.
        if (bad instanceof Away) query.warn(bad.message);
        else if (bad !== undefined) query.warn(`index ${key}: ${bad.message}`);
      }
      if (gone === 0) return visited.size;
      wanted = (await files.list(table, query.tenant)).filter(({ key }) => !visited.has(key));
    }
    query.warn(
      `index table ${table} kept changing: ${LOOKS_MAX} listings named files that were gone`,
    );
    return visited.size;
  }

  /** Whether a table may have something in this time. Chunks that cross midnight are in both tables. */
  #isWanted(table: string, fromMs: number, throughMs: number): boolean {
    const isThen = (time: { readonly fromMs: number; readonly throughMs: number }) =>
      time.fromMs < throughMs && time.throughMs >= fromMs;
    const { schema, owns = () => true } = this.#options;
    if (schema !== undefined) {
      const known = tableNamed(schema, table);
      return known !== undefined && owns(known.period) && isThen(known);
    }
    const number = tableNumber(table);
    if (number === undefined) return false;
    // Older indexes had tables of a week too.
    return [DAY_MS, 7 * DAY_MS].some((tableMs) =>
      isThen({ fromMs: number * tableMs, throughMs: (number + 1) * tableMs - 1 }),
    );
  }
}

/** In whole minutes, so that the parts of one answer say the same. */
function lagText({ ms, why }: Lag): string {
  const minutes = Math.floor(ms / 60_000);
  const age = ["less than a minute", "a minute"][minutes] ?? `${minutes} minutes`;
  return `the index is as it was ${age} ago: ${why.message}`;
}

const UNSIZED =
  "boltdb-shipper periods are not counted, because that index has no sizes; compact migrate --index tsdb adds them";

function wholeDays({ fromMs, throughMs }: IndexWindow): IndexWindow {
  return {
    fromMs: Math.floor(fromMs / DAY_MS) * DAY_MS,
    throughMs: Math.ceil(throughMs / DAY_MS) * DAY_MS,
  };
}

/** Looks at a file that may have something in the time asked for; what is wrong with it comes back. */
function visitWithin(file: OpenIndex, query: IndexQuery, visit: Visit): Corrupt | undefined {
  const { reader } = file;
  if (query.sized && !file.isSized) {
    query.warn(UNSIZED);
    return undefined;
  }
  const asked = query.labelsOnly && !file.isSized ? { ...query, ...wholeDays(query) } : query;
  if (reader.throughMs < asked.fromMs || reader.fromMs >= asked.throughMs) return undefined;
  try {
    visit(file, asked);
    return undefined;
  } catch (error) {
    if (error instanceof Corrupt) return error;
    throw error;
  }
}
