/** The compactor's maintenance of index segments: reconciles each tenant and day with the index, newest first. */

import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { DAY_MS, type Schema } from "../../model/schema.ts";
import { storedTenant, type Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Codecs } from "../../ports/codecs.ts";
import { type Logger, NOOP_LOGGER } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import type { SourceChunk } from "../store/segments/build.ts";
import { listSegments } from "../store/segments/files.ts";
import { partitionDay, SEGMENTS_PREFIX, type SegmentFile } from "../store/segments/keys.ts";
import {
  emptyCounts,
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
import type { IndexLocation, OnTable } from "./compact-table.ts";
import { fetchIndex, listTable, type TableFiles } from "./index-io.ts";

export interface MaintenanceOptions {
  /** At least one location, ordered from the oldest schema period. */
  readonly sites: readonly IndexLocation[];
  readonly schema: Schema;
  readonly codecs: Codecs;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly meter: Meter;
  readonly signal?: AbortSignal;
  /** Reports the work without doing it. */
  readonly dryRun?: boolean;
  /** With false, index segments are only removed. */
  readonly buildsSegments?: boolean;
  readonly onTable?: OnTable;
}

export interface MaintenancePolicy extends ReconcilePolicy {
  /**
   * How many of the newest days with data are indexed, in addition to days that have segments or
   * were just compacted. Indexing all of a large old bucket is left to the operator.
   */
  readonly catchUpDays: number;
  readonly tenants?: ReadonlySet<string>;
  /** A monotonic-clock deadline for starting a segment. The first segment is always built. */
  readonly untilMs?: number;
}

export interface SegmentReport extends SegmentCounts {
  readonly failures: { readonly table: string; readonly error: unknown }[];
}

interface ListedTable extends TableFiles {
  readonly site: IndexLocation;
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
}

interface SettledDay {
  /** The keys of its index files and segments. */
  readonly signature: string;
  readonly counts: SegmentCounts;
}

const CONCURRENT_REQUESTS = 8;

export class SegmentMaintenance {
  readonly #mergedTables = new Set<string>();
  /** By site number and day. */
  readonly #settled = new Map<string, SettledDay>();
  /** `problemCount` at the start of the last run, if that had time for everything. */
  #handledProblems: number | undefined;

  readonly onMerged = (_site: number, table: string): void => {
    this.#mergedTables.add(table);
  };

  /** Whether chunks may be uncovered: after a start, a run that ran out of time, damage or a failed build. */
  hasBacklog(sites: readonly IndexLocation[]): boolean {
    return (
      sites.some((site) => site.segmentWriter) && this.#handledProblems !== problemCount(sites)
    );
  }

  /** A failure aborts only its own day and is reported. */
  async run(options: MaintenanceOptions, policy: MaintenancePolicy): Promise<SegmentReport> {
    const { sites, logger, signal } = options;
    const run: Run = {
      options,
      policy,
      report: { ...emptyCounts(), failures: [] },
      isOutOfTime: false,
    };
    const problems = problemCount(sites);
    for (const [number, site] of [...sites.entries()].toReversed()) {
      // Sites that share a store share its segments.
      if (site !== sites.findLast(({ objects }) => objects === site.objects)) continue;
      const days = await this.#chooseDays(site, run);
      for (const [done, day] of days.entries()) {
        options.onTable?.(done, days.length, "indexed");
        try {
          addCounts(run.report, await this.#visit(number, day, run));
        } catch (error) {
          if (signal?.aborted) throw error;
          const table = day.tables[0]?.name ?? `day ${day.number}`;
          logger.log("warn", "failed to update index segments", {
            "table-name": table,
            err: error,
          });
          run.report.failures.push({ table, error });
        }
      }
    }
    this.#handledProblems = run.isOutOfTime ? undefined : problems;
    return run.report;
  }

  async #chooseDays(site: IndexLocation, { options, policy }: Run): Promise<Day[]> {
    const { objects } = site;
    const listed = await listSegments(SEGMENTS_PREFIX, { objects, signal: options.signal });
    const segments = listed.filter(({ tenant }) => policy.tenants?.has(tenant) ?? true);
    const catchesUp = builder(site, options) !== undefined && !policy.onlyPurges;
    if (segments.length === 0 && !catchesUp) return [];
    const days = new Map<number, Day>();
    const day = (number: number): Day => {
      if (!days.has(number)) days.set(number, { number, tables: [], segments: [] });
      return days.get(number)!;
    };
    for (const file of segments) day(file.day).segments.push(file);
    for (const other of options.sites.filter((other) => other.objects === objects)) {
      for (const table of await listTables(other)) {
        for (const number of daysInTable(table, options)) day(number).tables.push(table);
      }
    }
    const isNew = ({ tables }: Day, rank: number) =>
      rank < policy.catchUpDays || tables.some(({ name }) => this.#mergedTables.has(name));
    return [...days.values()]
      .sort((a, b) => b.number - a.number)
      .filter((day, rank) => day.segments.length > 0 || (catchesUp && isNew(day, rank)));
  }

  async #visit(siteNumber: number, day: Day, run: Run): Promise<SegmentCounts> {
    const { options, policy } = run;
    const site = options.sites[siteNumber]!;
    const key = `${siteNumber} ${day.number}`;
    const signature = [
      ...day.tables.flatMap(indexKeys),
      ...day.segments.map((file) => `${file.key} ${file.size} ${file.isMarkedDamaged}`),
    ].join();
    const settled = this.#settled.get(key);
    if (settled?.signature === signature) return settled.counts;

    const common = await openFiles(day, (table) => table.common, options);
    const tenants = new Set([
      ...day.segments.map(({ tenant }) => tenant),
      ...day.tables.flatMap(({ own }) => [...own.keys()]),
      ...common.flatMap((reader) => reader.labelValues(TENANT_LABEL)),
    ]);
    const counts = emptyCounts();
    let isSettled = true;
    let omitted: Day | undefined;
    for (const name of tenants) {
      const tenant = storedTenant(name);
      if (tenant === undefined || policy.tenants?.has(tenant) === false) continue;
      const partition = { tenant, day: day.number };
      const own = await openFiles(day, (table) => table.own.get(tenant) ?? [], options);
      const invalidate = () => {
        for (const { segments } of options.sites) segments?.invalidate(partition);
      };
      const relistIndex = async () => {
        const countBefore = common.length + own.length;
        if (omitted === undefined) {
          omitted = await listOmittedFiles(day, site, options);
          common.push(...(await openFiles(omitted, (table) => table.common, options)));
        }
        own.push(...(await openFiles(omitted, (table) => table.own.get(tenant) ?? [], options)));
        return common.length + own.length > countBefore;
      };
      const result = await reconcile(partition, {
        ...options,
        ...policy,
        objects: site.objects,
        chunks: site.chunks,
        startBuild: builder(site, options),
        // The remaining days still count towards the coverage.
        dryRun: run.isOutOfTime || options.dryRun || policy.dryRun,
        indexedChunks: () => indexedChunks(partition, { common, own }, options),
        relistIndex,
        pending: site.segmentWriter?.pending(partition) ?? new Set(),
        onWritten: () => {
          invalidate();
          run.isOutOfTime = options.clock.ticksMs() >= (policy.untilMs ?? Number.POSITIVE_INFINITY);
          return !run.isOutOfTime;
        },
      });
      if (result.counts.removed > 0) invalidate();
      addCounts(counts, result.counts);
      isSettled &&= result.isSettled;
    }
    if (isSettled) this.#settled.set(key, { signature, counts });
    return counts;
  }
}

/** Removes from the segments of these tenants every trace of chunks that the index no longer names. */
export async function purgeSegments(
  options: MaintenanceOptions,
  tenants: ReadonlySet<string>,
): Promise<SegmentReport> {
  const policy = { graceMs: 0, merges: false, onlyPurges: true, catchUpDays: 0, tenants };
  // A queued segment may describe chunks that have just been removed.
  for (const { segmentWriter } of options.sites) await segmentWriter?.drain();
  return await new SegmentMaintenance().run(options, policy);
}

function builder(site: IndexLocation, { buildsSegments = true }: MaintenanceOptions) {
  return buildsSegments ? site.segmentWriter?.startBuild : undefined;
}

function problemCount(sites: readonly IndexLocation[]): number {
  return sites.reduce(
    (sum, site) =>
      sum + (site.segments?.damagedCount ?? 0) + (site.segmentWriter?.droppedChunks ?? 0),
    0,
  );
}

function addCounts(sum: SegmentCounts, counts: SegmentCounts): void {
  for (const name of Object.keys(counts) as (keyof SegmentCounts)[]) sum[name] += counts[name];
}

/** Includes tables outside the schema, because their chunks are still stored. */
async function listTables(
  site: IndexLocation,
  isWanted: (table: string) => boolean = () => true,
): Promise<ListedTable[]> {
  const { folders } = await site.store.folders(site.prefix);
  const names = folders.filter((name) => tableNumber(name) !== undefined && isWanted(name));
  return await mapConcurrent(names, CONCURRENT_REQUESTS, async (name) => {
    return { site, name, ...(await listTable(site.store, site.prefix, name, NOOP_LOGGER)) };
  });
}

/** Lists a day's tables again, and returns the day with only the files that it did not have. */
async function listOmittedFiles(
  day: Day,
  { objects }: IndexLocation,
  options: MaintenanceOptions,
): Promise<Day> {
  const known = new Set(day.tables.flatMap(indexKeys));
  const isNew = (key: string) => !known.has(key);
  // Older indexes also have tables of a week.
  const numbers = [day.number, Math.floor(day.number / 7)];
  const tables: ListedTable[] = [];
  for (const site of options.sites.filter((site) => site.objects === objects)) {
    for (const table of await listTables(site, (name) => numbers.includes(tableNumber(name)!))) {
      const own = new Map(Array.from(table.own, ([tenant, keys]) => [tenant, keys.filter(isNew)]));
      tables.push({ ...table, common: table.common.filter(isNew), own });
    }
  }
  return { ...day, tables };
}

function indexKeys({ common, own }: TableFiles): string[] {
  return [common, ...own.values()].flat();
}

function daysInTable(table: ListedTable, { schema }: MaintenanceOptions): number[] {
  const number = tableNumber(table.name)!;
  const days = tableDays(indexKeys(table)[0] ?? "", number);
  const known = tableNamed(schema, table.name);
  const first = known ? Math.floor(known.fromMs / DAY_MS) : number * days;
  const length = known ? partitionDay(known) - first + 1 : days;
  return Array.from({ length }, (_, i) => first + i);
}

function openFiles(
  day: Day,
  keys: (table: TableFiles) => readonly string[],
  options: MaintenanceOptions,
): Promise<IndexReader[]> {
  const files = day.tables.flatMap((table) =>
    keys(table).map((key) => ({ key, site: table.site })),
  );
  return mapConcurrent(files, CONCURRENT_REQUESTS, ({ key, site }) =>
    fetchIndex(key, { ...options, ...site }),
  );
}

async function* indexedChunks(
  { tenant, day }: { readonly tenant: Tenant; readonly day: number },
  { common, own }: Record<"common" | "own", readonly IndexReader[]>,
  options: MaintenanceOptions,
): AsyncGenerator<SourceChunk> {
  const pacer = new Pacer(options.clock, options.signal, "background");
  for (const reader of [...own, ...common]) {
    const matchers = own.includes(reader) ? [] : [tenantMatcher(tenant)];
    for (const series of reader.series(matchers, day * DAY_MS, (day + 1) * DAY_MS)) {
      const labels = withoutTenant(series.labels);
      for (const ref of series.chunks) {
        const chunk = { tenant, fingerprint: series.fingerprint, ref, labels };
        if (partitionDay(ref) === day) yield chunk;
      }
      await pacer.step();
    }
  }
}
