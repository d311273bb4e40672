/**
 * Maintains index segments, the search indexes over the contents of chunks. For each tenant and
 * day, newest first, it compares the segments with the chunk index, then builds missing segments,
 * merges small ones and removes stale ones.
 */

import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import type { Scratch } from "../../lib/spill/scratch.ts";
import { DAY_MS, type Schema } from "../../model/schema.ts";
import { storedTenant, type Tenant } from "../../model/tenant.ts";
import type { Codecs } from "../../ports/codecs.ts";
import { type Logger, NOOP_LOGGER } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import { listSegments } from "../store/segments/files.ts";
import { partitionDay, SEGMENTS_PREFIX, type SegmentFile } from "../store/segments/keys.ts";
import {
  emptyCounts,
  type IndexedStream,
  type ReconcilePolicy,
  reconcile,
  type SegmentCounts,
} from "../store/segments/reconcile.ts";
import type { IndexReader } from "../tsdb/reader.ts";
import {
  TENANT_LABEL,
  tableDays,
  tableNamed,
  tableNumber,
  tenantMatcher,
  withoutTenant,
} from "../tsdb/table.ts";
import type { IndexLocation, TableProgressCallback } from "./compact-table.ts";
import type { TableFailure } from "./failure.ts";
import { fetchIndex, listTable, type TableFiles } from "./index-io.ts";
import { useSharedListing } from "./shared-listing.ts";
import { isStoreFull, SpareSpace } from "./spare-space.ts";
import { type MemoryDeps, withScratch } from "./task-memory.ts";

export interface MaintenanceOptions extends MemoryDeps {
  /** At least one location, ordered from the oldest schema period. */
  readonly locations: readonly IndexLocation[];
  readonly schema: Schema;
  readonly codecs: Codecs;
  readonly logger: Logger;
  readonly meter: Meter;
  readonly signal?: AbortSignal;
  /** Reports the work without doing it. */
  readonly dryRun?: boolean;
  /** With false, index segments are only removed. */
  readonly buildsSegments?: boolean;
  readonly onTable?: TableProgressCallback;
}

export interface MaintenancePolicy extends ReconcilePolicy {
  /**
   * Segments are built for this many of the newest days with data. An older day is processed only
   * if it already has segments or was just compacted. Indexing all of a large old bucket is left to
   * the operator.
   */
  readonly catchUpDays: number;
  /** No segments are built for days before this one, counted from 1970. */
  readonly firstBuiltDay?: number;
  readonly tenants?: ReadonlySet<string>;
  /** A monotonic-clock deadline for starting a segment. The first segment is always built. */
  readonly untilMs?: number;
}

export interface SegmentReport extends SegmentCounts {
  readonly failures: TableFailure[];
}

interface ListedTable extends TableFiles {
  readonly indexLocation: IndexLocation;
  readonly name: string;
}

/** The index tables and segments of one day. */
interface Day {
  readonly number: number;
  readonly tables: ListedTable[];
  readonly segments: SegmentFile[];
}

interface Run {
  readonly options: MaintenanceOptions;
  readonly policy: MaintenancePolicy;
  readonly report: SegmentReport;
  isOutOfTime: boolean;
  /** Once set, stale segments are still removed, but none are built. */
  isOutOfSpace: boolean;
}

/** A day that needed no more work. It is skipped until its signature changes. */
interface SettledDay {
  /** The concatenated keys of the day's index files and segments. */
  readonly signature: string;
  readonly counts: SegmentCounts;
}

const CONCURRENT_REQUESTS = 8;

/** Runs segment maintenance, and remembers between runs which days need no more work. */
export class SegmentMaintenance {
  readonly #mergedTables = new Set<string>();
  /** Keyed by location number and day. */
  readonly #settled = new Map<string, SettledDay>();
  /**
   * The result of `problemCount` at the start of the last run; undefined if that run ran out of
   * time.
   */
  #handledProblems: number | undefined;

  readonly onMerged = (_locationNumber: number, table: string): void => {
    this.#mergedTables.add(table);
  };

  /**
   * Whether some chunks may lack a segment. That is so after startup, an unfinished run, corruption
   * or a failed build.
   */
  hasBacklog(locations: readonly IndexLocation[]): boolean {
    return (
      locations.some((indexLocation) => indexLocation.segmentWriter) &&
      this.#handledProblems !== problemCount(locations)
    );
  }

  /**
   * Brings the segments of every location up to date. A failure aborts only its own tenant and day,
   * and is reported.
   */
  async run(options: MaintenanceOptions, policy: MaintenancePolicy): Promise<SegmentReport> {
    const { locations, logger } = options;
    const run: Run = {
      options,
      policy,
      report: { ...emptyCounts(), failures: [] },
      isOutOfTime: false,
      isOutOfSpace: false,
    };
    const problems = problemCount(locations);
    for (const [number, indexLocation] of [...locations.entries()].toReversed()) {
      // Locations that share a store also share its segments, so process only one of them.
      if (indexLocation !== locations.findLast(({ objects }) => objects === indexLocation.objects))
        continue;
      const days = await this.#chooseDays(indexLocation, run);
      for (const [done, day] of days.entries()) {
        options.onTable?.(done, days.length, "indexed");
        try {
          const counts = await withScratch(options, (scratch) =>
            this.#reconcileDay(number, day, scratch, run),
          );
          addCounts(run.report, counts);
        } catch (error) {
          recordFailure(run, day, error);
        }
      }
    }
    const uncovered = run.report.missing - run.report.made;
    if (run.isOutOfSpace && uncovered > 0)
      logger.log("warn", "too little free space to build more index segments", { uncovered });
    this.#handledProblems = run.isOutOfTime ? undefined : problems;
    return run.report;
  }

  async #chooseDays(indexLocation: IndexLocation, { options, policy }: Run): Promise<Day[]> {
    const { objects } = indexLocation;
    const listed = await listSegments(SEGMENTS_PREFIX, { objects, signal: options.signal });
    const segments = listed.filter(({ tenant }) => policy.tenants?.has(tenant) ?? true);
    const catchesUp = getSegmentBuilder(indexLocation, options) !== undefined && !policy.onlyPurges;
    if (segments.length === 0 && !catchesUp) return [];
    const days = new Map<number, Day>();
    const day = (number: number): Day =>
      days.getOrInsert(number, { number, tables: [], segments: [] });
    for (const file of segments) day(file.day).segments.push(file);
    for (const other of options.locations.filter((other) => other.objects === objects)) {
      for (const table of await listTables(policy.onlyPurges ? other : useSharedListing(other))) {
        for (const number of daysInTable(table, options)) day(number).tables.push(table);
      }
    }
    const isNew = ({ number, tables }: Day, rank: number) =>
      number >= (policy.firstBuiltDay ?? -Infinity) &&
      (rank < policy.catchUpDays || tables.some(({ name }) => this.#mergedTables.has(name)));
    return [...days.values()]
      .sort((a, b) => b.number - a.number)
      .filter((day, rank) => day.segments.length > 0 || (catchesUp && isNew(day, rank)));
  }

  async #reconcileDay(
    locationNumber: number,
    day: Day,
    scratch: Scratch,
    run: Run,
  ): Promise<SegmentCounts> {
    const { options, policy } = run;
    const indexLocation = options.locations[locationNumber]!;
    const key = `${locationNumber} ${day.number}`;
    const signature = [
      ...day.tables.flatMap(listIndexKeys),
      ...day.segments.map((file) => `${file.key} ${file.size} ${file.isMarkedDamaged}`),
    ].join();
    const settled = this.#settled.get(key);
    if (settled?.signature === signature) return settled.counts;

    const multiTenantFiles = await openFiles(
      day,
      (table) => table.multiTenantFiles,
      scratch,
      options,
    );
    const tenants = new Set([
      ...day.segments.map(({ tenant }) => tenant),
      ...day.tables.flatMap(({ tenantFiles }) => [...tenantFiles.keys()]),
      ...multiTenantFiles.flatMap((reader) => reader.labelValues(TENANT_LABEL)),
    ]);
    const counts = emptyCounts();
    let isSettled = true;
    let omitted: Day | undefined;
    const relist = async () => {
      if (omitted !== undefined) return omitted;
      omitted = await listOmittedFiles(day, indexLocation, options);
      const readers = await openFiles(omitted, (table) => table.multiTenantFiles, scratch, options);
      multiTenantFiles.push(...readers);
      return omitted;
    };
    const openedDay = { day, indexLocation, multiTenantFiles, relist };
    for (const name of tenants) {
      const tenant = storedTenant(name);
      if (tenant === undefined || policy.tenants?.has(tenant) === false) continue;
      const result = await withScratch(options, (tenantScratch) =>
        reconcileTenant(tenant, openedDay, tenantScratch, run),
      ).catch((error) => recordFailure(run, day, error, tenant));
      if (result !== undefined) addCounts(counts, result.counts);
      isSettled &&= result?.isSettled === true;
    }
    if (isSettled) this.#settled.set(key, { signature, counts });
    return counts;
  }
}

function recordFailure(
  { options, report }: Run,
  day: Day,
  error: unknown,
  tenant?: Tenant,
): undefined {
  if (options.signal?.aborted) throw error;
  const table = day.tables[0]?.name ?? `day ${day.number}`;
  options.logger.log("warn", "failed to update index segments", {
    "table-name": table,
    err: error,
  });
  const range = { fromMs: day.number * DAY_MS, throughMs: (day.number + 1) * DAY_MS - 1 };
  report.failures.push({ table, error, tenant, range });
}

/** What the tenants of a day share while their segments are updated. */
interface OpenedDay {
  readonly day: Day;
  readonly indexLocation: IndexLocation;
  readonly multiTenantFiles: readonly IndexReader[];
  /** Returns the files that the first listing omitted, and extends `multiTenantFiles` with them. */
  readonly relist: () => Promise<Day>;
}

/** Brings the segments of one tenant and day in line with the index. */
async function reconcileTenant(tenant: Tenant, openedDay: OpenedDay, scratch: Scratch, run: Run) {
  const { day, indexLocation, multiTenantFiles, relist } = openedDay;
  const { options, policy } = run;
  const partition = { tenant, day: day.number };
  const openTenantFiles = (listing: Day) =>
    openFiles(listing, (table) => table.tenantFiles.get(tenant) ?? [], scratch, options);
  const tenantFiles = await openTenantFiles(day);
  const invalidate = () => {
    for (const { segments } of options.locations) segments?.invalidate(partition);
  };
  const relistIndex = async () => {
    const countBefore = multiTenantFiles.length + tenantFiles.length;
    tenantFiles.push(...(await openTenantFiles(await relist())));
    return multiTenantFiles.length + tenantFiles.length > countBefore;
  };
  const space = await SpareSpace.measure(indexLocation.measureDisk, "segments");
  run.isOutOfSpace ||= space.isExhausted;
  const isTooOld = day.number < (policy.firstBuiltDay ?? -Infinity);
  const attempt = () =>
    reconcile(partition, {
      ...options,
      ...policy,
      objects: space.limit(indexLocation.objects),
      chunks: indexLocation.chunks,
      startBuild:
        run.isOutOfSpace || isTooOld ? undefined : getSegmentBuilder(indexLocation, options),
      // After the deadline, continue as a dry run so that the report still counts the chunks that
      // lack a segment.
      dryRun: run.isOutOfTime || options.dryRun || policy.dryRun,
      scratch,
      indexedStreams: () => indexedStreams(partition, { multiTenantFiles, tenantFiles }),
      relistIndex,
      buildMemory: indexLocation.segmentWriter?.buildMemory,
      pending: indexLocation.segmentWriter?.pending(partition) ?? new Set(),
      onRemoved: async (file) => {
        for (const { segments } of options.locations) await segments?.forget(file);
      },
      onWritten: () => {
        invalidate();
        run.isOutOfTime = options.clock.ticksMs() >= (policy.untilMs ?? Number.POSITIVE_INFINITY);
        return !run.isOutOfTime;
      },
    });
  const result = await attempt().catch((error) => {
    if (!isStoreFull(error)) throw error;
    run.isOutOfSpace = true;
    return attempt();
  });
  if (result.counts.removed > 0) invalidate();
  return result;
}

/** Removes all data about chunks that are no longer indexed from these tenants' segments. */
export async function purgeSegments(
  options: MaintenanceOptions,
  tenants: ReadonlySet<string>,
): Promise<SegmentReport> {
  const policy = { graceMs: 0, merges: false, onlyPurges: true, catchUpDays: 0, tenants };
  // A queued segment may describe chunks that have just been removed.
  for (const { segmentWriter } of options.locations) await segmentWriter?.drain();
  return await new SegmentMaintenance().run(options, policy);
}

function getSegmentBuilder(
  indexLocation: IndexLocation,
  { buildsSegments = true }: MaintenanceOptions,
) {
  return buildsSegments ? indexLocation.segmentWriter?.startBuild : undefined;
}

/**
 * Counts the damaged segments and the chunks whose segment could not be built. A change in the
 * count means that there is new work.
 */
function problemCount(locations: readonly IndexLocation[]): number {
  return locations.reduce(
    (sum, indexLocation) =>
      sum +
      (indexLocation.segments?.damagedCount ?? 0) +
      (indexLocation.segmentWriter?.droppedChunks ?? 0),
    0,
  );
}

function addCounts(sum: SegmentCounts, counts: SegmentCounts): void {
  for (const name of Object.keys(counts) as (keyof SegmentCounts)[]) sum[name] += counts[name];
}

/**
 * Lists a location's tables and their files. Tables outside the schema are included, because their
 * chunks are still stored.
 */
async function listTables(
  indexLocation: IndexLocation,
  isWanted: (table: string) => boolean = () => true,
): Promise<ListedTable[]> {
  const { folders } = await indexLocation.store.folders(indexLocation.prefix);
  const names = folders.filter((name) => tableNumber(name) !== undefined && isWanted(name));
  return await mapConcurrent(names, CONCURRENT_REQUESTS, async (name) => {
    return {
      indexLocation,
      name,
      ...(await listTable(indexLocation.store, indexLocation.prefix, name, NOOP_LOGGER)),
    };
  });
}

/** Lists a day's tables again, and returns only the files that the first listing omitted. */
async function listOmittedFiles(
  day: Day,
  { objects }: IndexLocation,
  options: MaintenanceOptions,
): Promise<Day> {
  const listedKeys = new Set(day.tables.flatMap(listIndexKeys));
  const isNew = (key: string) => !listedKeys.has(key);
  // Older indexes may use weekly tables.
  const numbers = [day.number, Math.floor(day.number / 7)];
  const tables: ListedTable[] = [];
  const coversDay = (name: string) => numbers.includes(tableNumber(name)!);
  for (const indexLocation of options.locations) {
    if (indexLocation.objects !== objects) continue;
    for (const table of await listTables(indexLocation, coversDay)) {
      const tenantFiles = new Map(
        Array.from(table.tenantFiles, ([tenant, keys]) => [tenant, keys.filter(isNew)]),
      );
      tables.push({
        ...table,
        multiTenantFiles: table.multiTenantFiles.filter(isNew),
        tenantFiles,
      });
    }
  }
  return { ...day, tables };
}

function listIndexKeys({ multiTenantFiles, tenantFiles }: TableFiles): string[] {
  return [multiTenantFiles, ...tenantFiles.values()].flat();
}

function daysInTable(table: ListedTable, { schema }: MaintenanceOptions): number[] {
  const number = tableNumber(table.name)!;
  const days = tableDays(listIndexKeys(table)[0] ?? "", number);
  const schemaTable = tableNamed(schema, table.name);
  const first = schemaTable ? Math.floor(schemaTable.fromMs / DAY_MS) : number * days;
  const length = schemaTable ? partitionDay(schemaTable) - first + 1 : days;
  return Array.from({ length }, (_, i) => first + i);
}

function openFiles(
  day: Day,
  keys: (table: TableFiles) => readonly string[],
  scratch: Scratch,
  options: MaintenanceOptions,
): Promise<IndexReader[]> {
  const files = day.tables.flatMap((table) =>
    keys(table).map((key) => ({ key, indexLocation: table.indexLocation })),
  );
  return mapConcurrent(files, CONCURRENT_REQUESTS, ({ key, indexLocation }) =>
    fetchIndex(key, scratch, { ...options, ...indexLocation }),
  );
}

function* indexedStreams(
  { tenant, day }: { readonly tenant: Tenant; readonly day: number },
  {
    multiTenantFiles,
    tenantFiles,
  }: Record<"multiTenantFiles" | "tenantFiles", readonly IndexReader[]>,
): Generator<IndexedStream> {
  const window = { fromMs: day * DAY_MS, throughMs: (day + 1) * DAY_MS };
  for (const reader of [...tenantFiles, ...multiTenantFiles]) {
    for (const cursor of reader.walk(tenantFiles.includes(reader) ? [] : [tenantMatcher(tenant)])) {
      yield {
        fingerprint: cursor.fingerprint,
        chunks: cursor.chunks(window).filter((ref) => partitionDay(ref) === day),
        readLabels: () => withoutTenant(cursor.labels()),
      };
    }
  }
}
