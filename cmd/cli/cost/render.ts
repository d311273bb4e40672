/** Formats the output of `lokits cost`. */
import { projectDaily } from "../../../core/analysis/cost/projection.ts";
import type { CostItem, CostReport, QueryCost } from "../../../core/ports/analysis.ts";
import { formatTextTable } from "../../terminal/text-table.ts";
import { abbreviate } from "../../ui/text/escape.ts";
import { formatBytes, formatCount, formatPercent, pluralize } from "../../ui/text/format-number.ts";
import { formatPattern } from "../../ui/text/format-pattern.ts";
import { formatDuration } from "../../ui/text/format-time.ts";

const MAX_TEXT_CHARS = 160;

export function renderJsonLines(
  { streams, patterns, labels, ...totals }: CostReport,
  queries: readonly QueryCost[],
): string[] {
  const total = [{ ...totals, bytesPerDay: projectDaily(totals.bytes, totals.coveredMs) }];
  const lists = { total, pattern: patterns, stream: streams, label: labels, query: queries };
  return Object.entries(lists).flatMap(([type, rows]) =>
    rows.map((row) => JSON.stringify({ type, ...row })),
  );
}

export function renderText(
  report: CostReport,
  queries: readonly QueryCost[],
  showsStages: boolean,
): string[] {
  const { bytes, lines, streamCount, coveredMs, streams, patterns, labels } = report;
  const queryTable = formatSection(
    [" TIME", " RUNS", " READ", "RECENT QUERY"],
    queries.map(({ totalMs, runs, bytes, query, actor }) => [
      formatDuration(totalMs),
      formatCount(runs),
      bytes > 0 ? formatBytes(bytes) : "-",
      shorten(actor ? `${actor}: ${query}` : query),
    ]),
  );
  if (lines === 0)
    return ["There are no lines in this time range (--since, --from, --to).", ...queryTable];
  const daily = projectDaily(bytes, coveredMs);

  function formatItems(
    title: string,
    items: readonly (CostItem & { pattern?: string })[],
  ): string[] {
    const rows = items.map(({ selector, pattern = "", drop, ...item }) => [
      formatPercent(item.bytes / bytes),
      formatBytes(item.bytes),
      formatBytes(projectDaily(drop.bytes, coveredMs) ?? drop.bytes) +
        (drop.errorBytes > 0 ? "!" : " "),
      shorten(`${selector} ${formatPattern(pattern)}`),
    ]);
    const otherBytes = bytes - items.reduce((sum, item) => sum + item.bytes, 0);
    // Estimates are rounded down.
    if (otherBytes > items.length)
      rows.push([formatPercent(otherBytes / bytes), formatBytes(otherBytes), "", "all others"]);
    const [header, ...body] = formatTextTable(
      [" SHARE", " SIZE", daily === undefined ? " SAVING" : " SAVING/DAY", title],
      rows,
    );
    return [
      "",
      header!,
      ...body.flatMap((row, index) =>
        showsStages && items[index] ? [row, items[index].drop.stage, ""] : [row],
      ),
    ];
  }

  return [
    `${formatBytes(bytes)} in ${pluralize(lines, "line")} and ${pluralize(streamCount, "stream")} over ${formatDuration(coveredMs)}${daily === undefined ? "" : `, or ${formatBytes(daily)} a day`}`,
    ...formatItems("PATTERN (SAMPLED)", patterns),
    ...formatItems("STREAM", streams),
    ...formatSection(
      [" VALUES", " STREAMS WITHOUT", "LABEL"],
      labels.map(({ names, values, streamsWithout }) => [
        formatCount(values),
        formatCount(streamsWithout),
        shorten(names.join(", ")),
      ]),
    ),
    ...queryTable,
    "",
    "Sizes are before compression. A saving is that of the row's drop stage",
    "(--stages), and ! means that the stage would drop errors too.",
  ];
}

function formatSection(titles: readonly string[], rows: readonly (readonly string[])[]): string[] {
  return rows.length === 0 ? [] : ["", ...formatTextTable(titles, rows)];
}

function shorten(text: string): string {
  return abbreviate(text.replace(/\s+/g, " "), MAX_TEXT_CHARS);
}
