/**
 * Handles schema periods whose index type lokits cannot read. Their tables and chunks are left
 * unchanged, and queries that overlap them get a warning that lines may be missing.
 */
import type { Schema, SchemaPeriod } from "../../../model/schema.ts";
import { addWarning } from "../../../model/stats.ts";
import { nsToMs } from "../../../model/time.ts";
import type { LogSource, Select } from "../../../ports/log-source.ts";

export interface UnsupportedPeriod {
  /** -Infinity for the schema's first period, which also covers all earlier times. */
  readonly fromMs: number;
  /** The exclusive end: the start of the next supported period, or Infinity. */
  readonly endMs: number;
  /** The index types, such as `aws-dynamo`. */
  readonly stores: readonly string[];
}

export function isSupportedIndex({ store }: Pick<SchemaPeriod, "store">): boolean {
  return store === "tsdb" || store === "boltdb-shipper";
}

/** Returns the periods in schema order, merging adjacent ones. */
export function findUnsupportedPeriods(schema: Schema): readonly UnsupportedPeriod[] {
  const found: UnsupportedPeriod[] = [];
  schema.forEach((period, index) => {
    if (isSupportedIndex(period)) return;
    const fromMs = index === 0 ? Number.NEGATIVE_INFINITY : period.fromMs;
    const endMs = schema[index + 1]?.fromMs ?? Number.POSITIVE_INFINITY;
    // If the last entry ends where this period starts, remove it so that the two are merged.
    const before = found.at(-1)?.endMs === period.fromMs ? found.pop() : undefined;
    const stores = new Set([...(before?.stores ?? []), period.store]);
    found.push({ fromMs: before?.fromMs ?? fromMs, endMs, stores: [...stores] });
  });
  return found;
}

/**
 * Returns the schema used for writes. A line may arrive late, with a timestamp in an unsupported
 * period. It then goes to the next TSDB period's store, in separate `late_` tables, because Loki
 * would fail on a TSDB file in an old table.
 *
 * A store may have such tables for boltdb-shipper periods too. Such a period gets a `late` field so
 * that those tables are still read; `late.home` is the period whose store holds them.
 */
export function schemaForWrites(schema: Schema): Schema {
  return schema.map((period, index) => {
    if (period.store === "tsdb") return period;
    const hostPeriod =
      schema.slice(index).find(isTsdb) ??
      schema.findLast(isTsdb) ??
      schema.findLast(isSupportedIndex);
    if (hostPeriod === undefined) return period;
    const indexPrefix = `${hostPeriod.indexPrefix}late_`;
    if (!isSupportedIndex(period)) return { ...hostPeriod, fromMs: period.fromMs, indexPrefix };
    return isTsdb(hostPeriod) ? { ...period, late: { indexPrefix, home: hostPeriod } } : period;
  });
}

function isTsdb({ store }: SchemaPeriod): boolean {
  return store === "tsdb";
}

/** Example: `lines before 2024-01-01 cannot be read yet: their index is aws-dynamo`. */
export function describeUnsupportedPeriod({ fromMs, endMs, stores }: UnsupportedPeriod): string {
  const first = Number.isFinite(fromMs) ? ` from ${formatDate(fromMs)} on` : "";
  const final = Number.isFinite(endMs) ? ` before ${formatDate(endMs)}` : "";
  return `lines${first}${final} cannot be read yet: their index is ${stores.join(", ")}`;
}

function formatDate(ms: number): string {
  return new Date(ms).toISOString().slice(0, 10);
}

/** An empty source that warns the queries which overlap such a period. */
export function createUnsupportedSource(periods: readonly UnsupportedPeriod[]): LogSource {
  const warn = async ({ from, through, stats }: Select) => {
    for (const period of periods) {
      if (nsToMs(from) < period.endMs && nsToMs(through) > period.fromMs) {
        addWarning(stats, describeUnsupportedPeriod(period));
      }
    }
    return [];
  };
  return { streams: warn, labelNames: warn, labelValues: warn, series: warn, volume: warn };
}
