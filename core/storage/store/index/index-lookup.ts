/**
 * Looks up series and labels in a bucket's index files and in the head, which indexes chunks that
 * are in no file yet. A table has multi-tenant files from ingesters and single-tenant files from
 * the compactor. Several files may reference the same chunk, so results are deduplicated.
 */

import { mapWithLookahead } from "../../../lib/concurrency/lookahead.ts";
import { mapConcurrent } from "../../../lib/concurrency/map-concurrent.ts";
import { labelValue } from "../../../lib/labels/labels.ts";
import { compileMatcher } from "../../../lib/labels/matcher.ts";
import { distinctStreams, numbersByFingerprint } from "../../../lib/labels/stream-numbers.ts";
import type { StreamId } from "../../../model/block.ts";
import type { ChunkRef } from "../../../model/chunk-ref.ts";
import { StoreUnreachable } from "../../../model/errors.ts";
import { DAY_MS } from "../../../model/schema.ts";
import { addWarning } from "../../../model/stats.ts";
import { nsToMs } from "../../../model/time.ts";
import {
  asNote,
  COVERED_OUTAGE_PREFIX,
  NO_SIZES_WARNING,
  parseWarning,
  withAffectedRange,
} from "../../../model/warnings.ts";
import type { Select } from "../../../ports/log-source.ts";
import type { Meter } from "../../../ports/meter.ts";
import { overlaps, type Window } from "../../tsdb/chunk-list.ts";
import { type IndexedSeries, orderChunks } from "../../tsdb/series-cache.ts";
import { mergeSortedStrings, sortByBytes } from "../../tsdb/strings.ts";
import { isBoltKey, TENANT_LABEL, tableNumber } from "../../tsdb/table.ts";
import { asUnreadableError, warnUnreadable } from "../unreadable.ts";
import { CONCURRENT_FETCHES, CONCURRENT_LISTINGS, type IndexFiles } from "./index-files.ts";
import type { IndexHead } from "./index-head.ts";
import type { Lag } from "./listings.ts";
import type { IndexSelect, OpenIndex, StreamFilter } from "./open-index.ts";
import type { ReplacementTracker } from "./replacement-tracker.ts";

/** A table that keeps changing during a lookup is listed at most this many times. */
const MAX_LISTING_ATTEMPTS = 4;
/**
 * The maximum listing age for `uploadedOnly` lookups. Ingesters stop counting a chunk once its
 * index is uploaded, so new files must be seen promptly.
 */
const UPLOADED_ONLY_LISTING_MS = 5000;
/** The memory for each series of each file, and for each chunk. A scan adds a span to each chunk. */
const SCANNED_ITEM_BYTES = 200;
const LISTED_ITEM_BYTES = 64;
/** The number of latest queries whose warnings are remembered. */
const REMEMBERED_QUERIES = 16;
const MIN_PREFETCHED_DAYS = 3;

export interface IndexesOptions {
  readonly files: IndexFiles;
  readonly replacements: ReplacementTracker;
  readonly head: IndexHead;
  /** Whether a table belongs to this bucket and may have chunks in the window. */
  readonly isWanted: (table: string, window: Window) => boolean;
  readonly meter: Meter;
}

/**
 * What a lookup needs. Files of boltdb-shipper record no sizes and index
 * labels by whole days.
 */
type Purpose = "chunks" | "streams" | "sizes" | "labels";

/**
 * Searches one file and appends any series that it finds to `found`. It returns true if it has
 * found series and put them elsewhere.
 */
type Visit = (file: OpenIndex, query: IndexSelect, found: IndexedSeries[]) => unknown;

export interface SeriesSelect extends Select {
  /** Receives the numbers of the tables that will be searched, which are usually days since 1970. */
  readonly onDays?: (days: number[]) => void;
  /** Receives up to one matching chunk of each file, as soon as that file has been searched. */
  readonly onSample?: (fingerprint: bigint, ref: ChunkRef) => void;
  readonly filter?: StreamFilter;
}

const findSeries: Visit = (file, query, found) => file.find(query, found);

export class Indexes {
  readonly #options: IndexesOptions;
  /** The warnings of the latest queries, oldest first. Those of running queries still grow. */
  readonly #recentWarnings = new Set<readonly string[]>();

  constructor(options: IndexesOptions) {
    this.#options = options;
  }

  /** The matching series with their chunks in the range, each once. */
  async series(select: SeriesSelect, purpose: Purpose = "chunks"): Promise<IndexedSeries[]> {
    return mergeSeries(await this.#find(select, purpose));
  }

  /**
   * Like `series`, but lets the caller leave out chunks that it does not need. `choose` receives,
   * for each file, its cached list of the matching series with all their chunks, and returns those
   * to keep. Series from the head and from files without such a list are always kept.
   */
  async chosenSeries(
    select: SeriesSelect,
    choose: (selections: (readonly IndexedSeries[])[]) => Promise<IndexedSeries[]>,
  ): Promise<IndexedSeries[]> {
    const selections: (readonly IndexedSeries[])[] = [];
    const others = await this.#find(select, "chunks", (file, query, found) => {
      const selection = file.getSelection(query);
      if (selection === undefined) return file.find(query, found);
      selections.push(selection);
      reportSample(select, selection[0], query);
      return selection.length > 0;
    });
    return mergeSeries((await choose(selections)).concat(others));
  }

  async streams(select: Select): Promise<StreamId[]> {
    const streams = (await this.#find(select, "streams")).map(({ stream }) => stream);
    return distinctStreams([streams], numbersByFingerprint);
  }

  async labelNames(select: Select): Promise<string[]> {
    // The tenant label counts as found from the start, so that no file is searched for it.
    const names = new Set([TENANT_LABEL]);
    const unflushed = await this.#find(select, "labels", (file, query) => {
      file.addLabelNames(query, names);
    });
    for (const { stream } of unflushed) for (const [name] of stream.labels) names.add(name);
    names.delete(TENANT_LABEL);
    return sortByBytes([...names]);
  }

  async labelValues(select: Select, name: string): Promise<string[]> {
    if (name === TENANT_LABEL) return [];
    const lists: string[][] = [];
    const values = new Set<string>();
    const addValues = (series: readonly IndexedSeries[]) => {
      const countBefore = values.size;
      for (const { stream } of series) values.add(labelValue(stream.labels, name));
      select.memory?.reserve(LISTED_ITEM_BYTES * (values.size - countBefore));
    };
    const unflushed = await this.#find(select, "labels", (file, query) => {
      if (file.isWithin(query)) {
        const list = file.reader.labelValues(name, file.matchers(query));
        select.memory?.reserve(LISTED_ITEM_BYTES * list.length);
        lists.push(list);
        return false;
      }
      let hasFound = false;
      for (const block of file.findInBlocks(query)) {
        addValues(block);
        hasFound ||= block.length > 0;
      }
      return hasFound;
    });
    addValues(unflushed);
    return mergeSortedStrings([...lists, sortByBytes([...values])]).filter((value) => value !== "");
  }

  /** The series that `visit` finds in the files, oldest first, and then those of the head. */
  async #find(
    select: SeriesSelect,
    purpose: Purpose,
    visit = findSeries,
  ): Promise<IndexedSeries[]> {
    const matchers = select.matchers.map(compileMatcher);
    const { tenant, memory, filter } = select;
    const exactQuery = { ...indexWindow(select), tenant, matchers, memory, filter };
    // Read the head first. A chunk that is flushed from it in the meantime is then found in the
    // files.
    const unflushed = select.uploadedOnly ? [] : this.#options.head.find(exactQuery);
    const found: IndexedSeries[] = [];
    const { replacements, isWanted } = this.#options;
    const findIncomplete = replacements.begin(select.tenant, (table) =>
      isWanted(table, exactQuery),
    );
    // The keys of the files that had matching series.
    const used = new Set<string>();
    const listed = await this.#visitFiles(select, (file, key) => {
      const isBolt = (purpose === "sizes" || purpose === "labels") && isBoltKey(key);
      if (isBolt && purpose === "sizes") return addWarning(select.stats, NO_SIZES_WARNING);
      const query = isBolt ? { ...exactQuery, ...wholeDays(exactQuery) } : exactQuery;
      const countBefore = found.length;
      const hasFoundOthers = overlaps(file.reader, query) && visit(file, query, found) === true;
      if (hasFoundOthers || found.length > countBefore) used.add(key);
      reportSample(select, found[countBefore], query);
      select.signal?.throwIfAborted();
      select.memory?.reserve(estimateListBytes(found, countBefore, purpose));
    });
    for (const table of await findIncomplete({ listed, used })) {
      const reason = "files were removed and no replacement is listed yet";
      addWarning(select.stats, `index table ${table} may be incomplete: ${reason}`);
    }
    return found.concat(unflushed);
  }

  /**
   * A time range in which a recent query has met a damaged chunk is listed anew, so that it answers
   * as soon as its index has been repaired.
   */
  #chooseListingAgeMs(select: Select): number | undefined {
    const recent = this.#recentWarnings;
    const own = select.stats?.warnings;
    const window = indexWindow(select);
    const isDamageInWindow = (warning: string) =>
      warning.startsWith("chunk ") && overlaps(parseWarning(warning).range ?? window, window);
    const hasDamage = [...recent].some((other) => other !== own && other.some(isDamageInWindow));
    if (own !== undefined) recent.add(own);
    if (recent.size > REMEMBERED_QUERIES) recent.delete(recent.values().next().value!);
    if (hasDamage) return 0;
    return select.uploadedOnly ? UPLOADED_ONLY_LISTING_MS : undefined;
  }

  /**
   * Calls `visit` on each relevant index file, and returns the final listing of each table. If the
   * compactor replaces a file during the lookup, its table is listed again.
   */
  async #visitFiles(
    select: SeriesSelect,
    visit: (file: OpenIndex, key: string) => void,
  ): Promise<Map<string, readonly string[]>> {
    const { files, isWanted, meter } = this.#options;
    const { tenant, stats } = select;
    const window = indexWindow(select);
    const lags: Lag[] = [];
    const freshness = {
      onStale: (lag: Lag) => lags.push(lag),
      maxAgeMs: this.#chooseListingAgeMs(select),
    };
    const noteIfUnneeded = (error: Error): boolean => {
      if (!(error instanceof StoreUnreachable) || !files.isCovered(window.fromMs)) return false;
      addWarning(stats, asNote(`${COVERED_OUTAGE_PREFIX}: ${error.message}`));
      return true;
    };
    const getUncoveredRange = () => ({
      fromMs: -Infinity,
      throughMs: Math.ceil(files.coveredAfterMs),
    });
    // Without any listing during an outage, a query still returns the lines of the ingesters.
    const warnOfOutage = (error: unknown): string[] => {
      if (stats === undefined || !(error instanceof StoreUnreachable)) throw error;
      const cause = `stored lines are missing from the result: ${error.message}`;
      if (!noteIfUnneeded(error)) addWarning(stats, withAffectedRange(cause, getUncoveredRange()));
      return [];
    };
    const listings = new Map<string, readonly string[]>();
    const list = async (table: string) => {
      const keys = await files.list(table, tenant, freshness);
      listings.set(table, keys);
      return keys;
    };
    const visited = new Set<string>();
    const allTables = await files.tables(freshness).catch(warnOfOutage);
    let tables = allTables.filter((name) => isWanted(name, window)).reverse();
    const days = tables.flatMap((name) => tableNumber(name) ?? []);
    // A single day is listed only once it is known to have matching chunks.
    if (days.length >= MIN_PREFETCHED_DAYS)
      select.onDays?.(days.filter((day) => overlaps(toDayWindow(day), window)));
    for (let round = 0; round < MAX_LISTING_ATTEMPTS && tables.length > 0; round++) {
      const listed = await mapConcurrent(tables, CONCURRENT_LISTINGS, (table) =>
        list(table).catch(warnOfOutage),
      );
      const keys = listed.flat().filter((key) => !visited.has(key));
      const opened = mapWithLookahead(keys, CONCURRENT_FETCHES, (key) =>
        files.open(key).catch(asUnreadableError),
      );
      for await (const [key, file] of opened) {
        if (file === undefined) continue;
        visited.add(key);
        const problem = file instanceof Error ? file : files.runLookup(key, file, visit);
        if (problem === undefined || noteIfUnneeded(problem)) continue;
        const table = tables.find((_, position) => listed[position]!.includes(key))!;
        const day = toDayWindow(tableNumber(table) ?? NaN);
        // The number of a table with another period is no day, and then says nothing.
        const tableRange = overlaps(day, window) ? day : undefined;
        const range = problem instanceof StoreUnreachable ? getUncoveredRange() : tableRange;
        warnUnreadable(stats, `index ${key}`, problem, range);
      }
      // A listed file that was not visited has been deleted, so its table needs another round.
      tables = tables.filter((_, position) => listed[position]!.some((key) => !visited.has(key)));
    }
    for (const table of tables) {
      const reason = `${MAX_LISTING_ATTEMPTS} listings named files that were gone`;
      addWarning(stats, `index table ${table} kept changing: ${reason}`);
    }
    const [longestLag] = lags.sort((a, b) => b.ageMs - a.ageMs);
    if (longestLag !== undefined) {
      const text = formatLagWarning(longestLag);
      const isCovered = lags.every((lag) => files.isCovered(window.fromMs, lag));
      addWarning(stats, isCovered ? asNote(text) : withAffectedRange(text, getUncoveredRange()));
    }
    meter.observe("loki_chunk_store_index_lookups_per_query", visited.size);
    return listings;
  }
}

function reportSample(
  { onSample }: SeriesSelect,
  series: IndexedSeries | undefined,
  window: Window,
) {
  if (onSample === undefined) return;
  const ref = series?.chunks.find((chunk) => overlaps(chunk, window));
  if (ref !== undefined) onSample(series!.stream.fingerprint, ref);
}

/**
 * Converts a query's range to milliseconds. The end is exclusive, so one is added to include the
 * last partial millisecond.
 */
export function indexWindow({ from, through }: Select): Window {
  return { fromMs: nsToMs(from), throughMs: nsToMs(through) + 1 };
}

/**
 * Combines the results for each stream, sorting and deduplicating its chunks. The inputs are
 * shared, so they are not modified.
 */
function mergeSeries(found: readonly IndexedSeries[]): IndexedSeries[] {
  /** For each entry of `found`, its stream's number in order of first appearance. */
  const numbers = numbersByFingerprint([found.map(({ stream }) => stream)])[0]!;
  const merged: IndexedSeries[] = [];
  // The chunks of each stream that appears more than once, by stream number.
  const combined = new Array<ChunkRef[] | undefined>(found.length);
  for (let position = 0; position < found.length; position++) {
    const number = numbers[position]!;
    // The next unused number means that the stream appears for the first time.
    if (number === merged.length) {
      merged.push(found[position]!);
      continue;
    }
    combined[number] ??= merged[number]!.chunks.slice();
    for (const ref of found[position]!.chunks) combined[number].push(ref);
  }
  if (merged.length === found.length) return merged;
  return merged.map(({ stream, chunks }, number) => {
    return { stream, chunks: combined[number] ? orderChunks(combined[number]) : chunks };
  });
}

/**
 * Formats the warning for a stale listing. The age is in whole minutes, so that all splits of a
 * query produce the same text.
 */
function formatLagWarning({ ageMs, cause }: Lag): string {
  const minutes = Math.floor(ageMs / 60_000);
  const age = ["less than a minute", "a minute"][minutes] ?? `${minutes} minutes`;
  return `the index was last refreshed ${age} ago: ${cause.message}`;
}

function estimateListBytes(
  found: readonly IndexedSeries[],
  first: number,
  purpose: Purpose,
): number {
  let items = 0;
  for (let index = first; index < found.length; index++) items += 1 + found[index]!.chunks.length;
  return items * (purpose === "chunks" ? SCANNED_ITEM_BYTES : LISTED_ITEM_BYTES);
}

function toDayWindow(day: number): Window {
  return { fromMs: day * DAY_MS, throughMs: (day + 1) * DAY_MS - 1 };
}

function wholeDays({ fromMs, throughMs }: Window): Window {
  return {
    fromMs: Math.floor(fromMs / DAY_MS) * DAY_MS,
    throughMs: Math.ceil(throughMs / DAY_MS) * DAY_MS,
  };
}
