/**
 * Condenses the results of all workloads into one table of ratios between lokits and each of the
 * other servers (peers).
 */

import { mean, median } from "../../harness/statistics.ts";
import { formatClusterSummary } from "./cluster-workload.ts";
import { type Column, formatMarkdown, type Rows } from "./report.ts";

export const WORKLOADS = [
  "live",
  "stored",
  "dense",
  "month",
  "wide",
  "shapes",
  "warm",
  "own",
  "searches",
  "refresh",
  "cluster",
  "production",
] as const;
export type WorkloadName = (typeof WORKLOADS)[number];
export type Results = Record<WorkloadName, Column[]>;

interface Figure {
  readonly title: string;
  /** Returns the text of a cell, or undefined if a value was not measured. */
  readonly compare: (ours: Column, theirs: Column) => string | undefined;
  /** The column that stands for lokits, if it is not the first. */
  readonly ourColumn?: string;
}

const COMPACTED = "lokits, compacted";

/** The families that search for an ID or count lines. */
const COUNTS_AND_IDS = /_id$|^id_|_count$|^(volume|drilldown_field|top_values|regexp_status)$/;

const FIGURES: Record<WorkloadName, readonly Figure[]> = {
  live: [
    { title: "first-time queries", compare: compareRow("all queries ms") },
    { title: "worst family", compare: compareWorstFamily },
    { title: "opening the dashboard", compare: compareRow("dashboard opening ms") },
    { title: "refreshing the dashboard", compare: compareRow("dashboard refresh ms") },
    { title: "a push during the dashboard, p50", compare: compareRow("push p50 ms") },
    { title: "a push during the dashboard, p99", compare: compareRow("push p99 ms") },
    { title: "pushes of 10 lines, CPU", compare: compareRow("CPU µs per push of 10 lines") },
    { title: "peak memory", compare: compareRow("peak MB") },
  ],
  stored: [
    { title: "first-time queries", compare: compareRow("all queries ms") },
    { title: "worst family", compare: compareWorstFamily },
    { title: "ingesting and indexing, CPU", compare: compareRow("CPU ms with shutdown") },
    { title: "bytes after compaction", compare: compareRow("stored MB"), ourColumn: COMPACTED },
    {
      title: "queries after compaction",
      compare: compareRow("all queries ms"),
      ourColumn: COMPACTED,
    },
  ],
  dense: [
    { title: "first-time queries", compare: compareRow("all queries ms") },
    { title: "worst family", compare: compareWorstFamily },
  ],
  month: [
    { title: "first-time queries", compare: compareRow("all queries ms"), ourColumn: COMPACTED },
    { title: "worst family", compare: compareWorstFamily, ourColumn: COMPACTED },
    { title: "peak memory", compare: compareRow("peak MB, reading"), ourColumn: COMPACTED },
  ],
  wide: [
    {
      title: "a count over many streams, CPU",
      compare: compareRow("streams: second count CPU ms"),
    },
    {
      title: "ingesting many tenants, CPU",
      compare: compareRow("tenants: ingest and flush CPU ms"),
    },
  ],
  shapes: ["recent, first", "stored, first", "recent, again", "stored, again"].map(compareGroup),
  warm: ["recent, warm", "stored, warm"].map(compareGroup),
  own: ["new", "warm"].flatMap((group) => [compareGroup(group), compareAllQueries(group)]),
  searches: ["recent, written", "stored, written"].map(compareGroup),
  refresh: ["first", "refreshed"].map(compareGroup),
  cluster: [
    { title: "one process, recent queries", compare: compareRow("recent: all queries ms") },
    { title: "one process, CPU to ingest", compare: compareRow("history: CPU ms") },
  ],
  production: [
    { title: "CPU to ingest", compare: compareRow("load: CPU s a GB") },
    { title: "opening the dashboard", compare: compareRow("dashboard opening ms") },
    { title: "refreshing the dashboard", compare: compareRow("dashboard refresh ms") },
    { title: "first-time queries, CPU", compare: compareRow("all queries CPU ms") },
    { title: "mean memory while loading", compare: compareRow("load: mean MB") },
    { title: "peak memory", compare: compareRow("peak MB") },
  ],
};

/** Pairs of row groups that compare lokits with itself. */
const OWN_RATIOS = [
  ["searches", "recent, typed", "recent, written"],
  ["searches", "stored, typed", "stored, written"],
  ["refresh", "refreshed", "first"],
] as const;

/** Formats the figures that were measured. `peers` are column names. */
export function formatSummary(results: Partial<Results>, peers: readonly string[]): string {
  const body: string[][] = [];
  for (const workload of WORKLOADS) {
    const findColumn = (name: string) => results[workload]?.find((column) => column.name === name);
    for (const { title, compare, ourColumn = "lokits" } of FIGURES[workload]) {
      const ours = findColumn(ourColumn);
      const cells = peers.map(findColumn).map((theirs) => ours && theirs && compare(ours, theirs));
      if (cells.some((cell) => cell !== undefined))
        body.push([`${workload}: ${title}`, ...cells.map((cell) => cell ?? "–")]);
    }
  }
  const parts = body.length > 0 ? [formatMarkdown(["lokits divided by", ...peers], body)] : [];
  const storedRows = results.stored?.[0]?.rows ?? {};
  const countsRatio = divide(storedRows["field_counts ms"], storedRows["line_counts ms"]);
  if (countsRatio !== undefined)
    parts.push(`stored: field_counts divided by line_counts: ${countsRatio.toFixed(2)}`);
  const outliersRatio = divide(storedRows["outliers ms"], storedRows["field_counts ms"]);
  if (outliersRatio !== undefined)
    parts.push(`stored: outliers divided by field_counts: ${outliersRatio.toFixed(2)}`);
  parts.push(...summarizeRequests(results.month ?? []));
  for (const [workload, group, base] of OWN_RATIOS) {
    const rows = results[workload]?.[0]?.rows ?? {};
    const ratios = summarizeRatios(getGroup(rows, group), getGroup(rows, base));
    if (ratios !== undefined) parts.push(`${workload}: ${group} divided by ${base}: ${ratios}`);
  }
  if (results.cluster) parts.push(formatClusterSummary(results.cluster));
  return parts.join("\n\n");
}

/** Describes the requests to a cold bucket, and what the disk cache leaves of them. */
function summarizeRequests(columns: readonly Column[]): string[] {
  const position = columns.findIndex(({ name }) => name === `${COMPACTED}, S3`);
  if (position < 0) return [];
  const [cold, restarted] = columns.slice(position, position + 2).map(({ rows }) => rows);
  const format = (family: string) => cold![`${family} requests`]?.toFixed(0) ?? "–";
  const ratios = Object.keys(cold!)
    .filter((title) => title.endsWith(" requests") && COUNTS_AND_IDS.test(title.split(" ")[0]!))
    .map((title) => restarted![title]! / cold![title]!);
  const ratio = ratios.length > 0 ? Math.exp(mean(ratios.map(Math.log))).toFixed(2) : "–";
  return [
    `month: requests to a cold bucket: ${format("all queries")}; newest lines: ${format("newest")}`,
    `month: requests of counts and IDs after a restart, divided by cold: ${ratio}`,
  ];
}

function compareRow(row: string): Figure["compare"] {
  return (ours, theirs) => divide(ours.rows[row], theirs.rows[row])?.toFixed(2);
}

function compareGroup(group: string): Figure {
  return {
    title: `${group}, CPU`,
    compare: (ours, theirs) =>
      summarizeRatios(getGroup(ours.rows, group), getGroup(theirs.rows, group)),
  };
}

function compareAllQueries(group: string): Figure {
  return {
    title: `${group}, CPU of all queries`,
    compare(ours, theirs) {
      const theirMs = getGroup(theirs.rows, group);
      const ratios = Array.from(
        getGroup(ours.rows, group),
        ([family, ms]) => ms / theirMs.get(family)!,
      );
      const slower = ratios.filter((ratio) => ratio > 1).length;
      return `geometric mean ${Math.exp(mean(ratios.map(Math.log))).toFixed(2)}, slower on ${slower} of ${ratios.length}`;
    },
  };
}

/** Returns the values of the rows that are titled `GROUP: FAMILY CPU ms`, by family. */
function getGroup(rows: Rows, group: string): Map<string, number> {
  const entries = Object.entries(rows).filter(([title]) => title.startsWith(`${group}: `));
  return new Map(entries.map(([title, ms]) => [title.split(" ").at(-3)!, ms]));
}

function summarizeRatios(ours: Map<string, number>, theirs: Map<string, number>) {
  const ratios = [...ours]
    .map(([family, ms]) => ({ family, ratio: divide(ms, theirs.get(family)) ?? 0 }))
    .sort((a, b) => b.ratio - a.ratio);
  const [worst] = ratios;
  const middle = worst && median(ratios.map(({ ratio }) => ratio)).toFixed(2);
  return worst && `median ${middle}, worst ${worst.ratio.toFixed(2)} (${worst.family})`;
}

function compareWorstFamily(ours: Column, theirs: Column): string | undefined {
  const families = new Set(ours.answers.map(({ query }) => query.family));
  const ratios = [...families].map((family) => ({
    family,
    ratio: divide(ours.rows[`${family} ms`], theirs.rows[`${family} ms`]) ?? 0,
  }));
  const [worst] = ratios.sort((a, b) => b.ratio - a.ratio);
  return worst && `${worst.ratio.toFixed(2)} (${worst.family})`;
}

function divide(dividend: number | undefined, divisor: number | undefined): number | undefined {
  return dividend !== undefined && divisor ? dividend / divisor : undefined;
}
