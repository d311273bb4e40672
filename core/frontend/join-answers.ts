/** Answers of pieces of a query as the answer of the whole. */
import { compareText } from "../bytes/text.ts";
import { fingerprint } from "../labels/fingerprint.ts";
import { printLabels } from "../labels/labels.ts";
import type { Labels } from "../model/labels.ts";
import type {
  MatrixResult,
  QueryResult,
  ResultEntry,
  ResultStream,
  StreamsResult,
} from "../model/result.ts";
import { addStats, newScanStats } from "../model/stats.ts";
import type { Direction, QueryAnswer, QueryStats } from "../ports/query-service.ts";
import { isOverSeries } from "../query/operators/vector/result.ts";
import { spansPieces } from "../query/plan/time-splits.ts";

interface LinesAsked {
  readonly start: bigint;
  readonly end: bigint;
  readonly direction: Direction;
  readonly limit: number;
  readonly splitMs: number;
}

/** Lines of pieces of time or of shards, up to the limit. */
export function joinLines(results: readonly QueryResult[], asked: LinesAsked): StreamsResult {
  const all: Line[] = [];
  for (const result of results) {
    if (result.kind !== "streams") continue;
    for (const stream of result.streams) {
      const key = printLabels(stream.labels);
      const known = { key, stream };
      for (const entry of stream.entries) all.push({ time: entry.time, from: known, entry });
    }
  }
  const sign = asked.direction === "forward" ? 1 : -1;
  all.sort((a, b) => {
    if (a.time !== b.time) return a.time < b.time ? -sign : sign;
    if (a.from === b.from) return 0;
    const [one, other] = [originOf(a.from), originOf(b.from)];
    return one === other ? 0 : one < other ? -1 : 1;
  });
  const lines = all.slice(0, asked.limit);
  const streams = new Map<string, { labels: Labels; entries: ResultEntry[] }>();
  for (const { from, entry } of lines) {
    const { key, stream } = from;
    const known = streams.get(key);
    if (known === undefined) streams.set(key, { labels: stream.labels, entries: [entry] });
    else known.entries.push(entry);
  }
  const reached = all.length >= asked.limit ? lines.at(-1)?.time : undefined;
  const descending = asked.direction === "backward" && spansPieces(asked, asked.splitMs, reached);
  const sorted = [...streams].sort(([a], [b]) =>
    descending ? compareText(b, a) : compareText(a, b),
  );
  return { kind: "streams", streams: sorted.map(([, stream]) => stream) };
}

interface Line {
  readonly time: bigint;
  readonly from: Known;
  readonly entry: ResultEntry;
}

interface Known {
  readonly key: string;
  readonly stream: ResultStream;
  origin?: bigint;
}

/** The fingerprint of the stream that was pushed: by it lines of one moment are ordered, in both directions. */
function originOf(from: Known): bigint {
  if (from.origin === undefined) {
    const { labels, entries } = from.stream;
    const { metadata = [], parsed = [] } = entries[0]!;
    const added = new Set([...metadata, ...parsed].map(([name]) => name));
    from.origin = fingerprint(labels.filter(([name]) => !added.has(name)));
  }
  return from.origin;
}

/** Series of pieces that follow each other in time. */
export function joinSteps(results: readonly QueryResult[]): MatrixResult {
  const all = new Map<string, { labels: Labels; times: number[]; values: number[] }>();
  for (const result of results) {
    if (result.kind !== "matrix") continue;
    for (const { labels, times, values } of result.series) {
      const key = printLabels(labels);
      let series = all.get(key);
      if (series === undefined) all.set(key, (series = { labels, times: [], values: [] }));
      for (const time of times) series.times.push(time);
      for (const value of values) series.values.push(value);
    }
  }
  const sorted = [...all].sort(([a], [b]) => compareText(a, b));
  return { kind: "matrix", series: sorted.map(([, series]) => series) };
}

interface SeriesAsked {
  /** `max_query_series`, 0 for any number. */
  readonly allowed: number;
  readonly partialSeries?: boolean;
  readonly stats: QueryStats;
}

/** Each piece may have as many series as a query, and all together not more. */
export function withinSeries(
  result: MatrixResult,
  { allowed, partialSeries = false, stats }: SeriesAsked,
): MatrixResult {
  const { series } = result;
  return isOverSeries(series.length, allowed, { partialSeries, stats: stats.scan })
    ? { ...result, series: series.slice(0, allowed) }
    : result;
}

/** What the pieces took, as if it were one; `execMs` is the time of the whole. */
export function joinStats(answers: readonly QueryAnswer[], execMs: number): QueryStats {
  const scan = newScanStats();
  let [queueMs, subqueries, shards] = [0, 0, 0];
  for (const { stats } of answers) {
    addStats(scan, stats.scan);
    queueMs += stats.queueMs;
    subqueries += stats.subqueries;
    shards += stats.shards;
  }
  return { ...{ scan, execMs, queueMs, subqueries, shards }, splits: answers.length };
}
