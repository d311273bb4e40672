/**
 * Renders the result of `lokits summary` as terminal text, Markdown, JSON lines or GitHub Actions
 * annotations. The output often goes to a CI log, so every format neutralises untrusted log text
 * that a CI runner would take for a command.
 */

import { stripPatternTimestamp } from "../../../core/analysis/logfile/line-layout.ts";
import type { PatternCount } from "../../../core/analysis/patterns/comparison.ts";
import type { TextLine } from "../../../core/analysis/summary/excerpt.ts";
import { findLocation, type SourceLocation } from "../../../core/analysis/summary/failed-tests.ts";
import type { Finding, JobReport } from "../../../core/analysis/summary/job.ts";
import type { Explanation } from "../../../core/analysis/summary/rank-causes.ts";
import { type Summary, stepName } from "../../../core/analysis/summary/summarizer.ts";
import { formatTime } from "../../../core/lib/go/time-layout.ts";
import type { Zone } from "../../../core/lib/go/zone.ts";
import { stripColours } from "../../../core/lib/log-format/unwrap.ts";
import { pluralize } from "../../../core/lib/text/pluralize.ts";
import { msToNs } from "../../../core/model/time.ts";
import type { FieldOutlier, SideCounts } from "../../../core/ports/analysis.ts";
import { escapeForTerminal } from "../../platform/terminal-escape.ts";
import { formatWorkflowCommand } from "../../terminal/github-annotation.ts";
import { selectEvidence } from "./select-evidence.ts";

export interface RenderOptions {
  /** The maximum number of rows in each list. */
  readonly top: number;
  readonly zone: Zone;
  /** List rows are truncated to this width; the line of the cause is not. */
  readonly width: number;
  /** If set, the lists of the text output are shortened so that it has at most this many rows. */
  readonly height?: number | undefined;
  readonly colour?: boolean;
}

/** Titles never contain log text, which is untrusted. It appears only in `rows`. */
interface ReportSection {
  readonly title: string;
  readonly rows: readonly string[];
  /** Only for lists: the number of items, including those that are not shown. */
  readonly total?: number;
}

/** The first rows hold the verdict and the cause, and are never shortened. */
const HEAD_ROWS = 15;
const NOTES_TITLE = "Notes";
const STATUS_TITLES = {
  failed: "Failed",
  errors: "Errors logged",
  clean: "No errors",
  unknown: "Not understood",
  empty: "Nothing to summarise",
};
const CHANGE_TITLES = { new: "New against the baseline", more: "More frequent", gone: "Gone" };
const LEVEL_TITLES = { error: "Errors", suspect: "Possible errors", warn: "Warnings" };
/** The checkout on GitHub's runners. An annotation needs a path relative to it. */
const WORKSPACE_PREFIX =
  /^(?:\.|(?:.*\/(?:runner\/work|_work|__w)|[A-Z]:\/a)\/[^/]+\/[^/]+|\/github\/workspace)\//;
/** Matches a path that is followed by a line number, and captures its last three parts. */
const LONG_PATH = /(?<!\S)(?:[^\s/\\]*[/\\]){4,}?[^\s/\\]+((?:[/\\][^\s/\\]+){3}[:(]\[?\d)/;
const ANSI_BOLD = 1;
const ANSI_RED = 31;
const DAY_MS = 86_400_000;
const BARS = " ▁▂▃▄▅▆▇█";

export function renderText(summary: Summary, options: RenderOptions): string[] {
  const paint = (code: number, text: string) =>
    options.colour ? `\x1b[${code}m${text}\x1b[0m` : text;
  const sections = fitHeight(buildSections(summary, options), options.height);
  return sections.flatMap((section, index) => [
    ...(index === 0 ? [] : [""]),
    paint(ANSI_BOLD, formatTitle(section)),
    ...section.rows.map((row) => (row.startsWith(">") ? paint(ANSI_RED, row) : row)),
  ]);
}

/** Shortens the longest lists first. If one row each is still too much, omits the last sections. */
function fitHeight(
  all: readonly ReportSection[],
  height = Number.POSITIVE_INFINITY,
): ReportSection[] {
  const sections = all.map((section) => ({ ...section, rows: [...section.rows] }));
  // Sections that start below the head rows may be shortened or omitted, except for the notes.
  const optional = sections.filter(
    ({ title }, index) => title !== NOTES_TITLE && countRows(all.slice(0, index)) + 1 >= HEAD_ROWS,
  );
  const omitted: string[] = [];
  // Any explicit --top turns the height limit off, and 5 is its default value.
  const footer = () =>
    omitted.length === 0 ? [] : [{ title: `Use --top 5 to see: ${omitted.join("; ")}`, rows: [] }];
  while (countRows([...sections, ...footer()]) > height && optional.length > 0) {
    const longest = optional
      .filter(({ total, rows }) => total !== undefined && rows.length > 1)
      .sort((a, b) => a.rows.length - b.rows.length)
      .at(-1);
    if (longest !== undefined) longest.rows.pop();
    else {
      const last = optional.pop()!;
      sections.splice(sections.indexOf(last), 1);
      omitted.unshift(last.title);
    }
  }
  return [...sections, ...footer()];
}

/** Includes the titles and the blank rows between sections. */
function countRows(sections: readonly ReportSection[]): number {
  // Starting at -1 accounts for the first section, which has no blank row before it.
  return sections.reduce((sum, { rows }) => sum + rows.length + 2, -1);
}

function formatTitle({ title, rows, total = 0 }: ReportSection): string {
  return total > rows.length ? `${title} (${rows.length} of ${total})` : title;
}

/**
 * Disables CI commands such as `##[error]`, which runners execute anywhere in a line. Commands
 * such as `::error::` count only at the start of a line, and no row starts with log text.
 */
function removeCommands(row: string): string {
  return row.replace(/#{2,}(?=[\w#]*\[)/g, "");
}

function escapeRow(row: string): string {
  const line = stripColours(row).replaceAll("\n", " ");
  return removeCommands(escapeForTerminal(line).replaceAll("\x1b", "^["));
}

/**
 * Renders an annotation for each failed job's cause and each failed test, followed by the text
 * report.
 */
export function renderGithub(summary: Summary, options: RenderOptions): string[] {
  const annotate = (title: string, location: SourceLocation | undefined, rows: string[]) => {
    const file = location?.file.replaceAll("\\", "/").replace(WORKSPACE_PREFIX, "");
    const properties = { file, line: location?.line, title: escapeRow(title) };
    return formatWorkflowCommand("error", properties, rows.map(escapeRow).join("\n"));
  };
  const causes = summary.jobs.flatMap(({ source, explanation }) => {
    if (explanation === undefined) return [];
    const { line, after } = explanation.excerpt;
    return annotate(
      `Likely cause in ${stepName(explanation.labels) ?? source}`,
      [line, ...after].map(({ text }) => findLocation(text)).find(Boolean),
      formatLines(selectEvidence(explanation, options.top), line, (row) => row),
    );
  });
  const tests = listFailedTests(summary).map(({ name, location }) =>
    annotate("Failed test", location, [`Failed: ${name}`]),
  );
  return [
    ...causes.slice(0, options.top),
    ...tests.slice(0, options.top),
    ...renderText(summary, options),
  ];
}

function listFailedTests({ jobs }: Summary) {
  return jobs.flatMap(({ source, job, explanation }) =>
    (explanation?.failedTests ?? []).map((test) => ({ source, job: job || undefined, ...test })),
  );
}

/** A rare message, such as that of a migration, is often the cause of the frequent ones. */
function listOnsets({ outliers }: Summary) {
  return (outliers?.patterns ?? []).flatMap(({ onset, pattern }) =>
    onset === undefined ? [] : [{ pattern: stripPatternTimestamp(pattern), ...onset }],
  );
}

export function renderMarkdown(summary: Summary, options: RenderOptions): string[] {
  return buildSections(summary, options).flatMap((section, index) => {
    const { rows } = section;
    // The fence needs at least three backticks, and more than any run in the log text.
    const longest = (rows.join("\n").match(/`+/g) ?? []).reduce(
      (max, { length }) => Math.max(max, length),
      2,
    );
    const fence = "`".repeat(longest + 1);
    return [
      `${index === 0 ? "##" : "###"} ${formatTitle(section)}`,
      ...(rows.length === 0 ? [] : [`${fence}text`, ...rows, fence]),
      "",
    ];
  });
}

export function renderJsonLines(summary: Summary, { top }: RenderOptions): string[] {
  const { status, lines, errors, warnings, failingStep, failedTest, timeline, explanation } =
    summary;
  const toIsoTime = (ms: number | undefined) =>
    ms === undefined ? undefined : new Date(ms).toISOString();
  const toLineRecord = ({ text, number }: TextLine) => ({ text, number });
  const toFindingRecords = (type: string, found: Finding | undefined) => {
    if (found === undefined) return [];
    const { line, before, after, timeMs } = found.excerpt;
    return [
      {
        type,
        source: found.source,
        labels: Object.fromEntries(found.labels),
        time: toIsoTime(timeMs),
        ...toLineRecord(line),
        before: before.map(toLineRecord),
        after: after.map(toLineRecord),
      },
    ];
  };
  const list = (type: string, name: string, rows: readonly object[]) => [
    ...rows.slice(0, top).map((row) => ({ type, ...row })),
    ...(rows.length > top ? [{ type: "omitted", list: name, count: rows.length - top }] : []),
  ];
  const withIsoTimes = ({ firstMs, lastMs, ...rest }: PatternCount) => ({
    ...rest,
    first: toIsoTime(firstMs),
    last: toIsoTime(lastMs),
  });
  return [
    {
      type: "summary",
      status,
      lines,
      errors,
      warnings,
      suspects: summary.suspects,
      first: toIsoTime(summary.firstMs),
      last: toIsoTime(summary.lastMs),
      failingStep,
      failedTest,
      verdict: summary.verdict.result,
      basis: summary.verdict.basis,
      cancelled: summary.jobs[0]?.isCancelled || undefined,
    },
    ...toFindingRecords("cause", summary.cause),
    ...toFindingRecords("first_error", summary.firstError),
    ...list("related", "related", explanation?.related.map(toLineRecord) ?? []),
    ...(explanation?.ending.length
      ? [
          {
            type: "ending",
            lines: explanation.ending.map(toLineRecord),
            exit: explanation.exit?.text,
          },
        ]
      : []),
    ...list(
      "failed_test",
      "failed_tests",
      listFailedTests(summary).map(({ location, ...test }) => ({ ...test, ...location })),
    ),
    ...list(
      "tolerated_failure",
      "tolerated_failures",
      summary.jobs.flatMap(({ source, toleratedFailures }) =>
        toleratedFailures.map(({ labels, excerpt }) => ({
          source,
          step: stepName(labels),
          ...toLineRecord(excerpt.line),
        })),
      ),
    ),
    ...(summary.jobs.length > 1 ? summary.jobs : []).map((job) => ({
      type: "log",
      source: job.source,
      job: job.job || undefined,
      verdict: job.result,
      basis: job.basis,
      errors: job.errors,
      failingStep: job.explanation && stepName(job.explanation.labels),
      cause: job.explanation && toLineRecord(job.explanation.excerpt.line),
    })),
    ...list("outlier", "outliers", summary.outliers?.fields ?? []),
    ...list(
      "onset",
      "onsets",
      listOnsets(summary).map(({ timeMs, ...onset }) => ({ ...onset, first: toIsoTime(timeMs) })),
    ),
    ...Object.keys(CHANGE_TITLES).flatMap((name) =>
      list(
        "change",
        name,
        (summary.changes ?? []).filter(({ change }) => change === name).map(withIsoTimes),
      ),
    ),
    ...Object.keys(LEVEL_TITLES).flatMap((name) =>
      list(
        "pattern",
        name,
        summary.patterns.filter(({ level }) => level === name).map(withIsoTimes),
      ),
    ),
    ...(timeline === undefined ? [] : [{ type: "timeline", ...timeline }]),
    ...list("step", "steps", summary.steps),
    ...summary.notes.map((text) => ({ type: "note", text })),
  ].map(formatRecord);
}

/** Escaping `##` hides commands from a CI runner, while a JSON parser still gets the same text. */
function formatRecord(record: object): string {
  return JSON.stringify(record).replace(/(?<=#)#/g, "\\u0023");
}

/**
 * Builds the titled sections of the text and Markdown reports: first the verdict and likely cause,
 * then lists of failed tests, error patterns and so on.
 */
function buildSections(summary: Summary, { top, zone, width }: RenderOptions): ReportSection[] {
  const { firstMs = 0, lastMs = 0, changes, timeline, jobs } = summary;
  const timeLayout = lastMs - firstMs < DAY_MS ? "15:04:05" : "01-02 15:04";
  const formatMs = (ms: number) => formatTime(msToNs(ms), timeLayout, zone);
  const truncate = (fullRow: string) => {
    const row = fullRow.length > width ? fullRow.replace(LONG_PATH, "…$1") : fullRow;
    return row.length > width ? `${row.slice(0, width - 1).toWellFormed()}…` : row;
  };

  const sections: ReportSection[] = [
    { title: formatHeadline(summary, zone), rows: formatCause(summary, top, truncate) },
  ];
  const addSection = (section: ReportSection) => {
    if (section.rows.length > 0) sections.push(section);
  };
  const addList = <T>(title: string, items: readonly T[], formatRow: (item: T) => string) => {
    const rows = items.slice(0, top).map((item) => truncate(formatRow(item)));
    addSection({ title, rows, total: items.length });
  };

  if (jobs.length > 1 && jobs.some(({ result }) => result !== "unknown")) {
    const failedJobs = jobs.filter(({ result }) => result === "failed");
    addList(`Logs, ${failedJobs.length} failed`, jobs, formatJob);
  }
  const failedTests = listFailedTests(summary).map(({ name, location }) =>
    location === undefined ? name : `${name}  ${location.file}:${location.line}`,
  );
  addList("Failed tests", [...new Set(failedTests)], (test) => `  - ${test}`);
  addList("Later failed steps", jobs[0]?.laterFailures ?? [], formatFailedStep);
  addList(
    "Failed steps that did not stop the job",
    jobs.flatMap(({ toleratedFailures }) => toleratedFailures),
    formatFailedStep,
  );

  const outliers = summary.outliers?.fields ?? [];
  addList("Field values that differ: here, elsewhere", outliers, (outlier) =>
    formatOutlierRow(outlier, summary.outliers!),
  );
  addList(
    "First seen near the start",
    listOnsets(summary),
    ({ lines, timeMs, pattern }) =>
      `${String(lines).padStart(6)}×  ${formatMs(timeMs)}  ${pattern}`,
  );
  if (changes?.length === 0 && outliers.length === 0)
    addSection({ title: "Baseline", rows: ["  nothing is new, gone or far more frequent"] });
  for (const [kind, title] of Object.entries(CHANGE_TITLES)) {
    const changesOfKind = (changes ?? []).filter(({ change }) => change === kind);
    addList(title, changesOfKind, formatChangeRow);
  }
  const patterns = listPatternsNotQuoted(summary, top);
  for (const [level, title] of Object.entries(LEVEL_TITLES)) {
    const patternsOfLevel = patterns.filter((pattern) => pattern.level === level);
    addList(title, patternsOfLevel, (pattern) => formatPatternRow(pattern, formatMs));
  }

  if (timeline !== undefined) {
    addSection({
      title: `Timeline from ${formatMs(timeline.startMs)}, ${formatDuration(timeline.stepMs)} per column`,
      rows: [
        ...formatSparkline("lines", timeline.lines),
        ...formatSparkline("warnings", timeline.warnings),
        ...formatSparkline("errors", timeline.errors),
      ],
    });
  }
  addList(
    "Slowest steps",
    summary.steps,
    ({ name, durationMs }) => `${formatDuration(durationMs).padStart(7)}  ${name}`,
  );
  addSection({ title: NOTES_TITLE, rows: summary.notes.map((note) => `  - ${note}`) });
  return sections.map((section) => ({ ...section, rows: section.rows.map(escapeRow) }));
}

function formatFailedStep({ labels, excerpt }: Explanation): string {
  return `  - ${stepName(labels)}: ${excerpt.line.text.trim()}`;
}

function formatHeadline(summary: Summary, zone: Zone): string {
  const { verdict, errors, warnings, lines, firstMs, lastMs = 0 } = summary;
  let status = verdict.result === "passed" ? "Passed" : STATUS_TITLES[summary.status];
  if (status === STATUS_TITLES.errors && errors === 0) status = LEVEL_TITLES.suspect;
  if (summary.jobs[0]?.isCancelled) status = "Cancelled";
  let headline = `${status}: ${pluralize(errors, "error")}, ${pluralize(warnings, "warning")} in ${pluralize(lines, "line")}`;
  if (firstMs !== undefined && firstMs !== lastMs) {
    const start = formatTime(msToNs(firstMs), "2006-01-02T15:04:05Z07:00", zone);
    headline += `, ${formatDuration(lastMs - firstMs)} from ${start}`;
  }
  // A verdict is a guess if the log has no closing line, such as `Job succeeded`. Say so only for
  // failures and CI jobs, because an ordinary service log neither passes nor fails.
  const isGuess =
    verdict.basis === "guess" && (verdict.result === "failed" || summary.steps.length > 0);
  return isGuess ? `${headline} (a guess: no closing line)` : headline;
}

/** Leaves out the patterns whose only line is already quoted with the cause. */
function listPatternsNotQuoted({ explanation, patterns }: Summary, top: number): PatternCount[] {
  const evidence = explanation === undefined ? [] : selectEvidence(explanation, top);
  const quoted = evidence.map(({ text }) => text.trim());
  return patterns.filter(({ count, example }) => count > 1 || !quoted.includes(example));
}

function formatChangeRow(pattern: PatternCount): string {
  const counts = `${pattern.baselineCount} → ${pattern.count}`;
  return `${counts.padStart(12)}  ${getPatternOrOnlyLine(pattern)}`;
}

function formatPatternRow(pattern: PatternCount, formatMs: (ms: number) => string): string {
  const { count, firstMs, lastMs } = pattern;
  const timeRange = firstMs === undefined ? "" : `${formatMs(firstMs)} – ${formatMs(lastMs!)}  `;
  return `${String(count).padStart(6)}×  ${timeRange}${getPatternOrOnlyLine(pattern)}`;
}

function getPatternOrOnlyLine(row: PatternCount): string {
  const { count, baselineCount, pattern, example, detail } = row;
  // A pattern that is gone has a count of 0, so its baseline count is used.
  const text = (count || baselineCount) === 1 ? example : pattern;
  // The detail comes first, because a long row is cut at its end.
  return detail ? `${detail}: ${text}` : text;
}

function formatJob({ source, job, result, basis, errors, explanation }: JobReport): string {
  const markedResult = basis === "guess" ? `${result}?` : result;
  const verdict = result === "unknown" ? pluralize(errors, "error") : markedResult;
  const cause = explanation === undefined ? "" : `: ${explanation.excerpt.line.text.trim()}`;
  return `  ${verdict.padEnd(8)}  ${job || source}${cause}`;
}

function formatCause(
  { status, verdict, cause, explanation, firstError, failingStep, jobs, errors }: Summary,
  top: number,
  truncate: (row: string) => string,
): string[] {
  if (cause === undefined || verdict.result === "passed") return [];
  const { before, line, after } = cause.excerpt;
  const lines =
    explanation === undefined ? [...before, line, ...after] : selectEvidence(explanation, top);
  const isShown = (candidate: TextLine) => lines.some(({ text }) => text === candidate.text);
  const hasFailed = status === "failed";

  const rows: string[] = [];
  if (failingStep !== undefined) rows.push(truncate(`Failing step: ${failingStep}`));
  const first = errors > 0 ? "First error" : "First possible error";
  rows.push(`${hasFailed ? "Likely cause" : first}: ${formatLocation(cause)}`);
  rows.push(...formatLines(lines, line, truncate));
  const exception = jobs.find(({ source }) => source === cause.source)?.lastException;
  if (!hasFailed && exception !== undefined && !isShown(exception))
    rows.push(truncate(`Last exception: ${exception.text.trim()}`));
  // If the CI system gave the verdict, the job continued past the first error, so it is omitted.
  if (firstError !== undefined && verdict.basis !== "ci" && !isShown(firstError.excerpt.line)) {
    const { text } = firstError.excerpt.line;
    rows.push(truncate(`First error: ${formatLocation(firstError)}: ${text}`));
  }
  return rows;
}

/**
 * Formats numbered log lines as `12 | text`, and marks the cause with `>`. A `:` replaces the `|`
 * after omitted lines.
 */
function formatLines(
  lines: readonly TextLine[],
  cause: TextLine,
  truncate: (row: string) => string,
): string[] {
  const digits = Math.max(...lines.map(({ number }) => String(number ?? "").length));
  return lines.map((line, index) => {
    const hasGap = index > 0 && line.position > lines[index - 1]!.position + 1;
    const row = `${String(line.number ?? "").padStart(digits)} ${hasGap ? ":" : "|"} ${line.text}`;
    return line === cause ? `> ${row}` : truncate(`  ${row}`);
  });
}

function formatLocation({ source, labels, excerpt: { line } }: Finding): string {
  const origin = labels
    .filter(([name]) => name !== "step" && name !== "job")
    .map(([name, value]) => ` ${name}=${value}`);
  return `${source}${line.number === undefined ? "" : `:${line.number}`}${origin.join("")}`;
}

function formatSparkline(name: string, counts: readonly number[]): string[] {
  const max = Math.max(...counts);
  if (max === 0) return [];
  const tallestBar = BARS.length - 1;
  const bars = counts.map((count) => BARS[Math.ceil((tallestBar * count) / max)]);
  return [`  ${name.padEnd(8)} ${bars.join("")} ≤${max}`];
}

/** Shows at most two adjacent units, as in `250ms`, `1.5s` and `2h5m`. */
function formatDuration(ms: number): string {
  if (ms < 1000) return `${ms}ms`;
  if (ms < 60_000) return `${Math.floor(ms / 100) / 10}s`;
  const components = [
    { unit: "d", amount: Math.floor(ms / DAY_MS) },
    { unit: "h", amount: Math.floor(ms / 3_600_000) % 24 },
    { unit: "m", amount: Math.floor(ms / 60_000) % 60 },
    { unit: "s", amount: Math.floor(ms / 1000) % 60 },
  ];
  const largest = components.findIndex(({ amount }) => amount > 0);
  return components
    .slice(largest, largest + 2)
    .filter(({ amount }) => amount > 0)
    .map(({ amount, unit }) => `${amount}${unit}`)
    .join("");
}

function formatOutlierRow(outlier: FieldOutlier, totals: SideCounts): string {
  const formatShare = (side: keyof SideCounts) =>
    `${((100 * outlier[side]) / totals[side]).toFixed(2)}%`.padStart(9);
  const values = [outlier, ...outlier.correlated].map(
    ({ name, value }) => `${name}=${JSON.stringify(value)}`,
  );
  const { errorShares } = outlier;
  if (errorShares) values.push(`(in ${Math.round(100 * errorShares.lines)}% of the failures)`);
  return `${formatShare("lines")}${formatShare("baselineLines")}  ${values.join(" ")}`;
}
