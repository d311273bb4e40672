/** Renders a summary as terminal text, Markdown or JSON lines. */

import { stripColours } from "../../../core/analysis/logfile/unwrap.ts";
import type { PatternCount } from "../../../core/analysis/patterns/comparison.ts";
import type { TextLine } from "../../../core/analysis/summary/excerpt.ts";
import type { Finding, Summary } from "../../../core/analysis/summary/summarizer.ts";
import { formatTime } from "../../../core/lib/go/time-layout.ts";
import type { Zone } from "../../../core/lib/go/zone.ts";
import { msToNs } from "../../../core/model/time.ts";
import { escapeForTerminal } from "../../platform/terminal-escape.ts";
import { pluralize } from "../../terminal/pluralize.ts";

export interface RenderOptions {
  /** The maximum number of rows in each list. */
  readonly top: number;
  readonly zone: Zone;
  /** List rows are truncated to this width; the line of the cause is not. */
  readonly width: number;
  readonly colour?: boolean;
}

/** Titles never contain log text, which is untrusted. It appears only in `rows`. */
interface ReportSection {
  readonly title: string;
  readonly rows: readonly string[];
}

const STATUS = {
  failed: "Failed",
  errors: "Errors logged",
  clean: "No errors",
  empty: "Nothing to summarise",
};
const CHANGES = { new: "New against the baseline", more: "More frequent", gone: "Gone" };
const LEVELS = { error: "Errors", warn: "Warnings" };
const BARS = " ▁▂▃▄▅▆▇█";

export function renderText(summary: Summary, options: RenderOptions): string[] {
  const paint = (code: number, text: string) =>
    options.colour ? `\x1b[${code}m${text}\x1b[0m` : text;
  return buildSections(summary, options).flatMap(({ title, rows }, index) => [
    ...(index === 0 ? [] : [""]),
    paint(1, title),
    // A CI runner obeys `##[…]` anywhere in a line. It obeys `::…` at the start, where no row has log text.
    ...rows
      .map((row) => row.replace(/#{2,}(?=[\w#]*\[)/g, ""))
      .map((row) => (row.startsWith(">") ? paint(31, row) : row)),
  ]);
}

export function renderMarkdown(summary: Summary, options: RenderOptions): string[] {
  return buildSections(summary, options).flatMap(({ title, rows }, index) => {
    const longest = (rows.join("\n").match(/`+/g) ?? []).reduce(
      (max, { length }) => Math.max(max, length),
      2,
    );
    const fence = "`".repeat(longest + 1);
    return [
      `${index === 0 ? "##" : "###"} ${title}`,
      ...(rows.length === 0 ? [] : [`${fence}text`, ...rows, fence]),
      "",
    ];
  });
}

export function renderJsonLines(summary: Summary, { top }: RenderOptions): string[] {
  const { status, lines, errors, warnings, failingStep, failedTest, timeline } = summary;
  const iso = (ms: number | undefined) =>
    ms === undefined ? undefined : new Date(ms).toISOString();
  const finding = (type: string, found: Finding | undefined) => {
    if (found === undefined) return [];
    const { line, before, after, timeMs } = found.excerpt;
    return [
      {
        type,
        source: found.source,
        labels: Object.fromEntries(found.labels),
        time: iso(timeMs),
        ...line,
        before,
        after,
      },
    ];
  };
  const list = (type: string, name: string, rows: readonly object[]) => [
    ...rows.slice(0, top).map((row) => ({ type, ...row })),
    ...(rows.length > top ? [{ type: "omitted", list: name, count: rows.length - top }] : []),
  ];
  const withIsoTimes = ({ firstMs, lastMs, ...rest }: PatternCount) => ({
    ...rest,
    first: iso(firstMs),
    last: iso(lastMs),
  });
  return [
    {
      type: "summary",
      status,
      lines,
      errors,
      warnings,
      first: iso(summary.firstMs),
      last: iso(summary.lastMs),
      failingStep,
      failedTest,
    },
    ...finding("cause", summary.cause),
    ...finding("first_error", summary.firstError),
    ...Object.keys(CHANGES).flatMap((name) =>
      list(
        "change",
        name,
        (summary.changes ?? []).filter(({ change }) => change === name).map(withIsoTimes),
      ),
    ),
    ...Object.keys(LEVELS).flatMap((name) =>
      list(
        "pattern",
        name,
        summary.patterns.filter(({ level }) => level === name).map(withIsoTimes),
      ),
    ),
    ...(timeline === undefined ? [] : [{ type: "timeline", ...timeline }]),
    ...list("step", "steps", summary.steps),
    ...summary.notes.map((text) => ({ type: "note", text })),
  ].map((record) => JSON.stringify(record));
}

function buildSections(summary: Summary, { top, zone, width }: RenderOptions): ReportSection[] {
  const { firstMs, lastMs = 0, changes, timeline } = summary;
  const format = (ms: number, layout: string) => formatTime(msToNs(ms), layout, zone);
  const layout = lastMs - (firstMs ?? 0) < 86_400_000 ? "15:04:05" : "01-02 15:04";
  const truncate = (row: string) =>
    row.length > width ? `${row.slice(0, width - 1).toWellFormed()}…` : row;
  const list = <T>(
    title: string,
    items: readonly T[],
    row: (item: T) => string,
  ): ReportSection => ({
    title: items.length > top ? `${title} (${top} of ${items.length})` : title,
    rows: items.slice(0, top).map((item) => truncate(row(item))),
  });
  const text = ({ count, baselineCount, pattern, example }: PatternCount) =>
    (count || baselineCount) === 1 ? example : pattern;
  const times = (pattern: PatternCount) =>
    pattern.firstMs === undefined
      ? ""
      : `${format(pattern.firstMs, layout)} – ${format(pattern.lastMs!, layout)}  `;
  const span =
    firstMs === undefined || firstMs === lastMs
      ? ""
      : `, ${formatDuration(lastMs - firstMs)} from ${format(firstMs, "2006-01-02T15:04:05Z07:00")}`;
  const counts = `${pluralize(summary.errors, "error")}, ${pluralize(summary.warnings, "warning")} in ${pluralize(summary.lines, "line")}`;
  const all: ReportSection[] = [
    { title: `${STATUS[summary.status]}: ${counts}${span}`, rows: formatCause(summary, truncate) },
    {
      title: "Baseline",
      rows: changes?.length === 0 ? ["  nothing is new, gone or far more frequent"] : [],
    },
    ...Object.entries(CHANGES).map(([name, title]) =>
      list(
        title,
        (changes ?? []).filter(({ change }) => change === name),
        (item) => `${`${item.baselineCount} → ${item.count}`.padStart(12)}  ${text(item)}`,
      ),
    ),
    ...Object.entries(LEVELS).map(([name, title]) =>
      list(
        title,
        summary.patterns.filter(({ level }) => level === name),
        (item) => `${String(item.count).padStart(6)}×  ${times(item)}${text(item)}`,
      ),
    ),
    ...(timeline === undefined
      ? []
      : [
          {
            title: `Timeline from ${format(timeline.startMs, layout)}, ${formatDuration(timeline.stepMs)} per column`,
            rows: (["lines", "warnings", "errors"] as const).flatMap((name) =>
              sparkline(name, timeline[name]),
            ),
          },
        ]),
    list(
      "Slowest steps",
      summary.steps,
      ({ name, durationMs }) => `${formatDuration(durationMs).padStart(7)}  ${name}`,
    ),
    { title: "Notes", rows: summary.notes.map((note) => `  - ${note}`) },
  ];
  return all
    .filter(({ rows }, index) => index === 0 || rows.length > 0)
    .map(({ title, rows }) => ({
      title,
      rows: rows.map((row) =>
        escapeForTerminal(stripColours(row).replaceAll("\n", " ")).replaceAll("\x1b", "^["),
      ),
    }));
}

function formatCause(
  { status, cause, firstError, failingStep, failedTest }: Summary,
  truncate: (row: string) => string,
): string[] {
  if (cause === undefined) return [];
  const { before, line, after } = cause.excerpt;
  const digits = Math.max(...[line, ...after].map(({ number }) => String(number ?? "").length));
  const row = (mark: string, { text, number }: TextLine) =>
    `${mark} ${String(number ?? "").padStart(digits)} | ${text}`;
  return [
    ...(failingStep === undefined ? [] : [truncate(`Failing step: ${failingStep}`)]),
    ...(failedTest === undefined ? [] : [truncate(`First failure: ${failedTest}`)]),
    `${status === "failed" ? "Likely cause" : "First error"}: ${formatLocation(cause)}`,
    ...before.map((contextLine) => truncate(row(" ", contextLine))),
    row(">", line),
    ...after.map((contextLine) => truncate(row(" ", contextLine))),
    ...(firstError === undefined
      ? []
      : [truncate(`First error: ${formatLocation(firstError)}: ${firstError.excerpt.line.text}`)]),
  ];
}

function formatLocation({ source, labels, excerpt: { line } }: Finding): string {
  const origin = labels
    .filter(([name]) => name !== "step" && name !== "job")
    .map(([name, value]) => ` ${name}=${value}`);
  return `${source}${line.number === undefined ? "" : `:${line.number}`}${origin.join("")}`;
}

function sparkline(name: string, counts: readonly number[]): string[] {
  const max = Math.max(...counts);
  return max === 0
    ? []
    : [
        `  ${name.padEnd(8)} ${counts.map((count) => BARS[Math.ceil((8 * count) / max)]).join("")} ≤${max}`,
      ];
}

function formatDuration(ms: number): string {
  if (ms < 60_000) return ms < 1000 ? `${ms}ms` : `${Math.floor(ms / 100) / 10}s`;
  const amounts = [
    ms / 86_400_000,
    (ms / 3_600_000) % 24,
    (ms / 60_000) % 60,
    (ms / 1000) % 60,
  ].map(Math.floor);
  const first = amounts.findIndex((amount) => amount > 0);
  return amounts
    .map((amount, unit) => (amount > 0 && unit <= first + 1 ? `${amount}${"dhms"[unit]}` : ""))
    .join("");
}
