/**
 * Periods of a schema whose index lokits cannot read: those before a move to tsdb. Their tables and chunks stay as
 * they are. Whoever asks for their time is told that lines may be missing, as for a damaged object; a reader of such
 * an index takes the place of `unreadSource`.
 */
import type { Schema, SchemaPeriod } from "../../../model/schema.ts";
import { addWarning } from "../../../model/stats.ts";
import { nsToMs } from "../../../model/time.ts";
import type { LogSource, Select } from "../../../ports/log-source.ts";

export interface UnreadPeriod {
  /** Minus infinity for the first one: it holds for everything before it too. */
  readonly fromMs: number;
  /** First moment of the next period that can be read. */
  readonly endMs: number;
  /** Types of the index, such as `boltdb-shipper`. */
  readonly stores: readonly string[];
}

export function isRead({ store }: Pick<SchemaPeriod, "store">): boolean {
  return store === "tsdb" || store === "boltdb-shipper";
}

/** In the order of the schema; neighbours are one. */
export function unreadPeriods(schema: Schema): readonly UnreadPeriod[] {
  const found: UnreadPeriod[] = [];
  schema.forEach((period, index) => {
    if (isRead(period)) return;
    const fromMs = index === 0 ? Number.NEGATIVE_INFINITY : period.fromMs;
    const endMs = schema[index + 1]?.fromMs ?? Number.POSITIVE_INFINITY;
    const before = found.at(-1)?.endMs === period.fromMs ? found.pop() : undefined;
    const stores = new Set([...(before?.stores ?? []), period.store]);
    found.push({ fromMs: before?.fromMs ?? fromMs, endMs, stores: [...stores] });
  });
  return found;
}

/**
 * The schema that is written by. Lines that come late, for a period that is not read, go where the next one keeps its
 * own, into tables of another name: a Loki that opened an old table would stumble over a file of another kind. Releases
 * that did not read boltdb-shipper did the same for that, and what they wrote is still looked at.
 */
export function writtenSchema(schema: Schema): Schema {
  return schema.map((period, index) => {
    if (period.store === "tsdb") return period;
    const home =
      schema.slice(index).find(isTsdb) ?? schema.findLast(isTsdb) ?? schema.findLast(isRead);
    if (home === undefined) return period;
    const indexPrefix = `${home.indexPrefix}late_`;
    if (!isRead(period)) return { ...home, fromMs: period.fromMs, indexPrefix };
    return isTsdb(home) ? { ...period, late: { indexPrefix, home } } : period;
  });
}

function isTsdb({ store }: SchemaPeriod): boolean {
  return store === "tsdb";
}

/** `lines before 2024-01-01 cannot be read yet: their index is boltdb-shipper` */
export function describeUnread({ fromMs, endMs, stores }: UnreadPeriod): string {
  const first = Number.isFinite(fromMs) ? ` from ${dayOf(fromMs)} on` : "";
  const final = Number.isFinite(endMs) ? ` before ${dayOf(endMs)}` : "";
  return `lines${first}${final} cannot be read yet: their index is ${stores.join(", ")}`;
}

function dayOf(ms: number): string {
  return new Date(ms).toISOString().slice(0, 10);
}

/** An empty source that warns the queries which overlap such a period. */
export function unreadSource(periods: readonly UnreadPeriod[]): LogSource {
  const warn = async ({ from, through, stats }: Select) => {
    for (const period of periods) {
      if (nsToMs(from) < period.endMs && nsToMs(through) > period.fromMs) {
        addWarning(stats, describeUnread(period));
      }
    }
    return [];
  };
  return { streams: warn, labelNames: warn, labelValues: warn, series: warn, volume: warn };
}
