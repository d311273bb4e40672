/** `lokits outliers`: prints the field values and messages that set a time range apart. */

import type { ArgsDef } from "citty";
import { systemClock } from "../../adapters/runtime/bun/clock.ts";
import { stripPatternTimestamp } from "../../core/analysis/logfile/line-layout.ts";
import { formatTime } from "../../core/lib/go/time-layout.ts";
import type { Zone } from "../../core/lib/go/zone.ts";
import { createLabels, printLabels } from "../../core/lib/labels/labels.ts";
import { pluralize } from "../../core/lib/text/pluralize.ts";
import { msToNs, NS_PER_SECOND } from "../../core/model/time.ts";
import type { AnalyzedRange, Outliers, SideCounts } from "../../core/ports/analysis.ts";
import { CLIENT_ARGS, GLOBAL_ARGS } from "../client/client-flags.ts";
import { parseSearchInput, translateForRemote } from "../query/search-syntax.ts";
import { type Flags, UsageError } from "../terminal/flags.ts";
import { print, REPORT_OUTPUT_ARG } from "../terminal/output.ts";
import { formatTextTable } from "../terminal/text-table.ts";
import { parseTime, parseTimeRangeFlags } from "../terminal/time-flags.ts";
import { resolveTimezone } from "../terminal/timezone.ts";
import { defineApiCommand, openApi } from "./logcli/loki-api.ts";
import {
  parseRemoteLocation,
  STORE_ARGS,
  STRICT_ARG,
  TIME_RANGE_ARGS,
} from "./query/query-flags.ts";

const args: ArgsDef = {
  query: {
    type: "positional",
    description: "Search or log query; all lines by default",
    required: false,
  },
  ...TIME_RANGE_ARGS,
  since: { type: "string", description: "Look back from --to", valueHint: "DURATION" },
  "baseline-from": {
    type: "string",
    valueHint: "TIME",
    description: "Start of the time to compare with; by default four times the range, at least 1h",
  },
  "baseline-to": {
    type: "string",
    valueHint: "TIME",
    description: "End of that time; by default the start of the range",
  },
  output: REPORT_OUTPUT_ARG,
  strict: STRICT_ARG,
  ...STORE_ARGS,
  ...CLIENT_ARGS,
  timezone: GLOBAL_ARGS["timezone"]!,
  quiet: GLOBAL_ARGS["quiet"]!,
};

export const command = defineApiCommand({
  description: `Show what is different in a time range

Examples:
  lokits outliers --since 15m
  lokits outliers app=shop --from 14:05 --to 14:20
  lokits outliers '{app="shop"}' --since 1h --baseline-from yesterday`,
  args,
  run: showOutliers,
});

const HOUR_NS = 3600n * NS_PER_SECOND;

async function showOutliers(flags: Flags): Promise<number> {
  const zone = resolveTimezone(flags);
  const now = systemClock.now();
  const { start, end = now } = parseTimeRangeFlags(flags, now);
  if (start === undefined) throw new UsageError("a time range is required: add --since or --from");
  const parseBound = (name: string) => {
    const text = flags.text(name);
    return text === undefined ? text : parseTime(name, text, { zone, now, prefersPast: true });
  };
  const length = 4n * (end - start) > HOUR_NS ? 4n * (end - start) : HOUR_NS;
  const baselineEnd = parseBound("baseline-to") ?? start;
  const baseline = { start: parseBound("baseline-from") ?? baselineEnd - length, end: baselineEnd };
  if (baseline.end <= baseline.start) throw new UsageError("the baseline ends before it starts");

  const api = await openApi(flags);
  const query = await translateForRemote(
    parseSearchInput(flags.positionals[0] ?? ""),
    parseRemoteLocation(flags),
    { window: { start: baseline.start < start ? baseline.start : start, end } },
  );
  const params = {
    query,
    start: `${start}`,
    end: `${end}`,
    baseline_start: `${baseline.start}`,
    baseline_end: `${baseline.end}`,
  };
  const { data } = (await api.get("/loki/api/v1/outliers", params)) as { data: Outliers };
  await print(
    flags.text("output") === "jsonl"
      ? renderJsonLines(data)
      : renderText(data, { range: { start, end }, baseline, zone }),
  );
  return api.finish();
}

function renderJsonLines({ fields, patterns, ...totals }: Outliers): string[] {
  return [
    { type: "totals", ...totals },
    ...fields.map((field) => ({ type: "field", ...field })),
    ...patterns.map((pattern) => ({ type: "pattern", ...pattern })),
  ].map((record) => JSON.stringify(record));
}

function renderText(
  outliers: Outliers,
  { range, baseline, zone }: { range: AnalyzedRange; baseline: AnalyzedRange; zone: Zone },
): string[] {
  const formatNs = (time: bigint) => formatTime(time, "2006-01-02 15:04:05", zone);
  const describe = (lines: number, { start, end }: AnalyzedRange) =>
    `${formatNs(start)} to ${formatNs(end)}, ${pluralize(lines, "line")}`;
  const formatShares = (counts: SideCounts, totals: SideCounts) =>
    (["lines", "baselineLines"] as const).map(
      (side) => `${((100 * counts[side]) / Math.max(1, totals[side])).toFixed(1)}%`,
    );
  const formatSection = (titles: string[], rows: string[][]) =>
    rows.length === 0 ? [] : ["", ...formatTextTable(titles, rows)];
  const sections = [
    ...formatSection(
      [" Here", " Baseline", "Field value"],
      outliers.fields.map((field) => [
        ...formatShares(field, outliers),
        [field, ...field.correlated]
          .map(({ name, value }) => `${name}=${JSON.stringify(value)}`)
          .join(" "),
      ]),
    ),
    ...formatSection(
      [" Here", " Baseline", "Message"],
      outliers.patterns
        .filter(({ onset }) => onset === undefined)
        .map((row) => [
          ...formatShares(row, outliers.sample),
          stripPatternTimestamp(row.pattern) + (row.frame ? ` at ${row.frame}` : ""),
        ]),
    ),
    ...formatSection(
      ["First seen", " Lines", "Message"],
      outliers.patterns.flatMap(({ onset, pattern }) =>
        onset === undefined
          ? []
          : [
              [
                formatNs(msToNs(onset.timeMs)),
                `${onset.lines}`,
                `${stripPatternTimestamp(pattern)} ${printLabels(createLabels(onset.stream))}`,
              ],
            ],
      ),
    ),
  ];
  const verdict =
    outliers.lines === 0 || outliers.baselineLines === 0
      ? "There are no lines to compare on one side. Choose other times or another query."
      : "No field value or message stands out.";
  return [
    `Here:      ${describe(outliers.lines, range)}`,
    `Baseline:  ${describe(outliers.baselineLines, baseline)}`,
    ...(sections.length > 0 ? sections : ["", verdict]),
  ];
}
