/**
 * Summarizes a log for `lokits summary`: whether something failed, the likely cause, the slowest CI
 * steps and the most frequent errors. It needs one pass and bounded memory.
 *
 * This file routes the lines, times the steps and counts patterns (line templates such as
 * `took <_>`). classify.ts determines what each line reports, job.ts whether a CI job failed, and
 * rank-causes.ts which line explains the failure.
 */

import { labelsKey, labelValue } from "../../lib/labels/labels.ts";
import {
  findServerError,
  isErrorLevel,
  leadingLevel,
  mayBeErrorWithoutWord,
  messageLevel,
} from "../../lib/log-format/message-level.ts";
import { type Unwrapped, unwrap } from "../../lib/log-format/unwrap.ts";
import { pluralize } from "../../lib/text/pluralize.ts";
import type { Labels } from "../../model/labels.ts";
import type { Outliers } from "../../ports/analysis.ts";
import { withStep } from "../logfile/line-labels.ts";
import { readableText, stripTimestamp } from "../logfile/line-layout.ts";
import {
  type PatternChange,
  PatternComparison,
  type PatternCount,
  type PatternLine,
} from "../patterns/comparison.ts";
import { nameJoinedTrace } from "../patterns/trace-name.ts";
import { type Classified, classify, classifyRecord, isRoutineJson, type Role } from "./classify.ts";
import { copyText } from "./excerpt.ts";
import { MAX_FAILED_TESTS } from "./failed-tests.ts";
import { type Finding, Job, type JobReport, type Verdict } from "./job.ts";
import type { Explanation } from "./rank-causes.ts";
import { StepTracker } from "./steps.ts";
import { Timeline, type TimelineCounts } from "./timeline.ts";

export interface SummaryLine {
  /** The name of the file or stream that the line came from. */
  readonly source: string;
  readonly line: string;
  /** What the program logged, if the line is a record of an export. */
  readonly message?: string;
  /** Set if the line is part of input that was not understood. */
  readonly isUnknownFormat?: boolean;
  readonly number?: number;
  readonly timeMs: number | undefined;
  /** The log level stored with the line, if any. */
  readonly level?: string | undefined;
  /** Set if the line continues a record, which another of its lines counts for. */
  readonly isPiece?: boolean;
  /** The text of the whole record, if it has several lines. */
  readonly record?: string;
}

export interface Summary {
  /** The caller adds them, if the lines come from a query. */
  readonly outliers?: Outliers | undefined;
  /**
   * `failed` means that a job failed. `errors` means errors or suspects, but no failed job.
   * `unknown` takes the place of `clean` if some input was not understood.
   */
  readonly status: "failed" | "errors" | "clean" | "empty" | "unknown";
  readonly verdict: Verdict;
  /** One for each file, stream or CI job; those that failed come first. */
  readonly jobs: readonly JobReport[];
  /** The evidence in the first failed job. */
  readonly explanation: Explanation | undefined;
  readonly lines: number;
  /** The lines that a search for `level=error` finds. */
  readonly errors: number;
  /** The other lines that suggest a failure. */
  readonly suspects: number;
  readonly warnings: number;
  readonly firstMs: number | undefined;
  readonly lastMs: number | undefined;
  readonly failingStep: string | undefined;
  /**
   * `cause` is the line that best explains the failure. `firstError` is set only if it is a
   * different line.
   */
  readonly cause: Finding | undefined;
  readonly firstError: Finding | undefined;
  readonly failedTest: string | undefined;
  /** The patterns of errors and warnings, the most frequent first. */
  readonly patterns: readonly PatternCount[];
  readonly changes: readonly PatternChange[] | undefined;
  readonly timeline: TimelineCounts | undefined;
  /** The CI steps, slowest first. */
  readonly steps: readonly { readonly name: string; readonly durationMs: number }[];
  readonly notes: readonly string[];
}

interface Source {
  readonly name: string;
  readonly tracker: StepTracker;
  /** The job of the previous line, and the labels and open steps that selected it. */
  last: { readonly job: Job; readonly key: string; readonly steps: readonly string[] } | undefined;
  step: StepSpan | undefined;
  position: number;
}

interface StepSpan {
  firstMs: number;
  lastMs: number;
  readonly name: string;
}

const MAX_SOURCES = 500;
const DETACH_INTERVAL_BATCHES = 16;
const MAX_EXCEPTION_LENGTH = 200;
const MAX_STEPS = 5000;
const MAX_BASELINE_DIAGNOSTICS = 10_000;
/** The name shared by all sources and jobs beyond `MAX_SOURCES`. */
const OVERFLOW = "other sources";
const LEVELS = ["error", "suspect", "warn", "other"];
const SUSPECT_ROLES: ReadonlySet<Role> = new Set([
  "cause",
  "failure",
  "exception",
  "error",
  "suspect",
  "verdict",
  "exit",
]);

/**
 * Takes the lines of one or more sources. A source is a file or stream, and may contain several
 * jobs. Lines that also occur in the optional baseline, the log of a good run, are not treated as
 * evidence of failure.
 */
export class Summarizer {
  readonly #patterns = new PatternComparison({
    getMaxPatterns: (level) => (level === "other" ? 4000 : 500),
  });
  readonly #timeline = new Timeline();
  readonly #jobs = new Map<string, { readonly job: Job; readonly source: Source }>();
  readonly #sources = new Map<string, Source>();
  readonly #steps = new Map<string, StepSpan>();
  /**
   * The baseline's diagnostics, compared by text because patterns would equate the failures of
   * different tests.
   */
  readonly #baselineDiagnostics = new Set<string>();
  readonly #counts = { lines: 0, errors: 0, suspects: 0, warnings: 0 };
  /** The one job that may still refer to the buffers of earlier batches. */
  #attachedJob: Job | undefined;
  #batches = 0;
  #hasBaseline = false;
  #hasUnknownFormat = false;

  /** The whole baseline must be added before the first call to `add`. */
  addBaseline(lines: Iterable<SummaryLine>): void {
    const tracker = new StepTracker();
    for (const entry of lines) {
      this.#hasBaseline = true;
      const message = entry.message ?? unwrap(entry.line).message;
      const { role, text, level } = classifyLine(entry, message, tracker.read(entry.line, message));
      if (text === "") continue;
      this.#patterns.add("baseline", toPatternLine(entry, text, level));
      if (isDiagnostic(role) && this.#baselineDiagnostics.size < MAX_BASELINE_DIAGNOSTICS)
        this.#baselineDiagnostics.add(diagnosticKey(text));
    }
  }

  add(lines: Iterable<SummaryLine>): void {
    const touched = new Set<Job>();
    let source: Source | undefined;
    let previous: Job | undefined;
    for (const line of lines) {
      if (source?.name !== line.source) {
        source = this.#getOrCreateSource(line.source);
        this.#hasUnknownFormat ||= line.isUnknownFormat === true;
      }
      const job = this.#addRoutineLine(source, line) ?? this.#addLine(source, line);
      if (job !== previous) touched.add(job);
      previous = job;
    }
    // Jobs retain substrings of the read buffer, and `detach` copies them so that the buffer can be
    // freed. The job still being read is detached only periodically, since the next batch replaces
    // most of its lines.
    if (this.#attachedJob !== undefined) touched.add(this.#attachedJob);
    this.#attachedJob = ++this.#batches % DETACH_INTERVAL_BATCHES === 0 ? undefined : previous;
    for (const job of touched) {
      if (job === this.#attachedJob) job.trim();
      else job.detach();
    }
  }

  /** `scale` is the size of the log relative to its baseline. */
  finish(scale = 1): Summary {
    const reports = Array.from(this.#jobs.values(), ({ job, source }) =>
      job.finish(source.tracker.isTravis),
    );
    const jobs = mergeContainers(reports).sort(compareJobs);
    const worst = jobs[0];
    const explanation = worst?.explanation;
    const first = earliest(reports.map(({ firstError }) => firstError));
    const cause =
      explanation === undefined
        ? (first ?? earliest(reports.map(({ firstSuspect }) => firstSuspect)))
        : { source: worst!.source, labels: explanation.labels, excerpt: explanation.excerpt };
    const failure = explanation?.firstFailure;
    const isShown = [cause?.excerpt.line.text, failure?.text].includes(first?.excerpt.line.text);
    return {
      ...this.#counts,
      status: this.#getStatus(worst),
      verdict: { result: worst?.result ?? "unknown", basis: worst?.basis ?? "guess" },
      jobs,
      explanation,
      firstMs: this.#timeline.firstMs,
      lastMs: this.#timeline.lastMs,
      failingStep: explanation && stepName(explanation.labels),
      cause,
      firstError: isShown ? undefined : first,
      failedTest:
        failure === cause?.excerpt.line ? undefined : failure?.text.trim().replace(/ +/g, " "),
      patterns: this.#patterns
        .patterns()
        .filter(({ level, count }) => level !== "other" && count > 0),
      changes: this.#hasBaseline
        ? this.#patterns
            .changes(scale)
            .sort((a, b) => LEVELS.indexOf(a.level) - LEVELS.indexOf(b.level))
        : undefined,
      timeline: this.#timeline.counts(),
      steps: [...this.#steps.values()]
        .map(({ name, firstMs, lastMs }) => ({ name, durationMs: lastMs - firstMs }))
        .filter(({ durationMs }) => durationMs > 0)
        .sort((a, b) => b.durationMs - a.durationMs),
      notes: [...describeLaterSteps(worst), ...this.#describeReachedLimits(explanation)],
    };
  }

  #getStatus(worstJob: JobReport | undefined): Summary["status"] {
    if (this.#counts.lines === 0) return "empty";
    if (worstJob?.result === "failed") return "failed";
    if (this.#counts.errors + this.#counts.suspects > 0) return "errors";
    return this.#hasUnknownFormat ? "unknown" : "clean";
  }

  #describeReachedLimits(explanation: Explanation | undefined): string[] {
    const { ungrouped } = this.#patterns;
    const notes: string[] = [];
    if (ungrouped.current > 0)
      notes.push(`${ungrouped.current} lines are in no pattern: the pattern limit was reached`);
    if (ungrouped.baseline > 0)
      notes.push(
        `${ungrouped.baseline} lines of the baseline are in no pattern, so some "new" ones may not be new`,
      );
    if (this.#jobs.has(OVERFLOW) || this.#sources.has(OVERFLOW))
      notes.push(`jobs and sources after the first ${MAX_SOURCES} were read as one`);
    if (this.#steps.size >= MAX_STEPS) notes.push(`only the first ${MAX_STEPS} steps were timed`);
    if ((explanation?.failedTests.length ?? 0) >= MAX_FAILED_TESTS)
      notes.push(`only the first ${MAX_FAILED_TESTS} failed tests of a step were kept`);
    return notes;
  }

  /** The fast path of `#addLine`. Returns undefined if it does not apply. */
  #addRoutineLine(
    source: Source,
    { line, message, number, timeMs, level }: SummaryLine,
  ): Job | undefined {
    // It applies to routine JSON without a baseline, outside CI steps, after a line without prefix
    // labels.
    if (
      this.#hasBaseline ||
      message !== undefined ||
      (level !== undefined && isErrorLevel(level)) ||
      source.last?.key !== "" ||
      source.step !== undefined ||
      !isRoutineJson(line)
    )
      return undefined;
    const { job } = source.last;
    this.#counts.lines++;
    if (timeMs !== undefined) this.#timeline.add(timeMs, "other");
    job.addRoutine({
      text: line,
      number,
      position: ++source.position,
      role: "other",
      timeMs,
      isInBaseline: false,
      isError: false,
    });
    return job;
  }

  #addLine(source: Source, entry: SummaryLine): Job {
    const { line, number, timeMs } = entry;
    const unwrapped = unwrap(line);
    const message = entry.message ?? unwrapped.message;
    const continuation = readContinuation(source, unwrapped);
    const visible = source.tracker.read(line, continuation ?? message);
    const { isTravis, endedStepDurationMs } = source.tracker;
    // Travis CI reports only a duration, so the step is recorded as running from 0 to that
    // duration.
    if (endedStepDurationMs !== undefined) {
      extendStep(source.step, 0);
      extendStep(source.step, endedStepDurationMs);
    }
    // Travis CI adds no timestamps, so any in its logs are only dates that a program printed.
    const stepTimeMs = isTravis ? undefined : timeMs;
    const job =
      continuation === undefined
        ? this.#selectJob(source, unwrapped, stepTimeMs)
        : source.last!.job;
    const { role, text, level, isEcho } = classifyLine(entry, message, visible);
    this.#counts.lines++;
    if (level === "suspect") this.#counts.suspects++;
    if (level === "warn") this.#counts.warnings++;
    if (level === "error") {
      this.#counts.errors++;
      job.errors++;
    }
    if (timeMs !== undefined) this.#timeline.add(timeMs, level);
    extendStep(source.step, stepTimeMs);
    if (text === "") return job;
    // Routine lines need patterns only for the comparison with a baseline.
    const isCounted = (level !== "other" && !isEcho) || this.#hasBaseline;
    let isInBaseline =
      isCounted && this.#patterns.add("current", toPatternLine(entry, text, level)) > 0;
    // A full set of diagnostics may be incomplete, in which case the match by pattern stands.
    if (
      this.#hasBaseline &&
      isDiagnostic(role) &&
      this.#baselineDiagnostics.size < MAX_BASELINE_DIAGNOSTICS
    )
      isInBaseline = this.#baselineDiagnostics.has(diagnosticKey(text));
    // Keep the other fields of a structured error, since they identify what was affected.
    let shown = level === "error" && text !== visible ? `${text}\n  ${visible}` : text;
    const container = source.step === undefined ? "" : labelValue(unwrapped.labels, "container");
    if (container !== "") shown = `${container} | ${shown}`;
    const isError = level === "error" && !isEcho;
    job.add({
      text: shown,
      number,
      position: ++source.position,
      role,
      timeMs,
      isInBaseline,
      isError,
    });
    return job;
  }

  #getOrCreateSource(name: string): Source {
    let source = this.#sources.get(name);
    if (source !== undefined) return source;
    if (this.#sources.size >= MAX_SOURCES && name !== OVERFLOW)
      return this.#getOrCreateSource(OVERFLOW);
    source = { name, tracker: new StepTracker(), last: undefined, step: undefined, position: 0 };
    this.#sources.set(name, source);
    return source;
  }

  /** Returns the job that a line belongs to. If the line begins a new step, starts that step. */
  #selectJob(source: Source, line: Unwrapped, timeMs: number | undefined): Job {
    const { last, tracker } = source;
    const key = line.labels.length === 0 ? "" : labelsKey(line.labels);
    if (last?.key === key && last.steps === tracker.open) return last.job;
    const jobName = labelValue(line.labels, "job");
    const isSameJob = last !== undefined && jobName === labelValue(last.job.labels, "job");
    // A new job does not inherit the previous job's open steps.
    if (!isSameJob && jobName !== "" && last?.steps === tracker.open) tracker.open = [];
    const all = withStep(line, tracker.open).labels;
    const step = stepName(all);
    // Each container is treated as a separate job, unless its output is part of a CI step.
    const labels =
      step === undefined ? all : all.filter(([name]) => name === "job" || name === "step");
    const job = this.#getOrCreateJob(source, labels);
    // A marker starts a new step even under the same name, unless the line's prefix names the step.
    const hasMarker =
      last !== undefined && last.steps !== tracker.open && labelValue(line.labels, "step") === "";
    if (hasMarker || step !== stepName(job.labels)) job.startStep(copyLabels(labels));
    // A step lasts until the next step of the same job begins, even if it prints nothing in
    // between.
    if (isSameJob) extendStep(source.step, timeMs);
    source.step =
      step === undefined ? undefined : this.#getOrCreateStepSpan(source, stepName(job.labels)!);
    source.last = { job, key, steps: tracker.open };
    return job;
  }

  #getOrCreateJob(source: Source, labels: Labels): Job {
    let key = `${source.name}\n${labelsKey(labels.filter(([name]) => name !== "step"))}`;
    if (this.#jobs.size >= MAX_SOURCES && !this.#jobs.has(key)) key = OVERFLOW;
    let job = this.#jobs.get(key)?.job;
    if (job === undefined) {
      job = key === OVERFLOW ? new Job(OVERFLOW, []) : new Job(source.name, copyLabels(labels));
      this.#jobs.set(key, { job, source });
    }
    return job;
  }

  #getOrCreateStepSpan(source: Source, name: string): StepSpan | undefined {
    const key = `${source.name}\n${name}`;
    if (!this.#steps.has(key) && this.#steps.size < MAX_STEPS)
      this.#steps.set(key, {
        name,
        firstMs: Number.POSITIVE_INFINITY,
        lastMs: Number.NEGATIVE_INFINITY,
      });
    return this.#steps.get(key);
  }
}

/**
 * `gh run view --log` prints the further lines of an annotation with the job and step, but without
 * the time by which its prefix is recognised. Returns the text of such a line.
 */
function readContinuation({ last }: Source, { labels, message }: Unwrapped): string | undefined {
  if (last === undefined || last.key === "" || labels.length > 0) return undefined;
  const job = labelValue(last.job.labels, "job");
  if (job === "" || !message.startsWith(`${job}\t`)) return undefined;
  const stepEnd = message.indexOf("\t", job.length + 1);
  const text = stepEnd < 0 ? "" : message.slice(stepEnd + 1);
  // The first line of a step has a time, behind a byte order mark that may have been misdecoded.
  return /^\S{1,6}\d{4}-\d\d-\d\dT/.test(text) ? undefined : text;
}

function extendStep(step: StepSpan | undefined, timeMs: number | undefined): void {
  if (step === undefined || timeMs === undefined) return;
  step.firstMs = Math.min(step.firstMs, timeMs);
  step.lastMs = Math.max(step.lastMs, timeMs);
}

function copyLabels(labels: Labels): Labels {
  return labels.map(([name, value]) => [name, copyText(value)]);
}

/**
 * Merges the per-container reports of each job. The CI system's verdict wins, or else the worst
 * one.
 */
function mergeContainers(reports: readonly JobReport[]): JobReport[] {
  const merged = new Map<string, JobReport>();
  const isCi = ({ basis }: JobReport) => Number(basis === "ci");
  for (const report of [...reports].sort((a, b) => isCi(b) - isCi(a) || compareJobs(a, b))) {
    const key = `${report.source}\n${report.job}`;
    const main = merged.get(key);
    merged.set(key, main === undefined ? report : { ...main, errors: main.errors + report.errors });
  }
  return [...merged.values()];
}

/**
 * Sorts the worst job first. Real failures precede cancelled jobs, and ties go to the earlier
 * failure.
 */
function compareJobs(a: JobReport, b: JobReport): number {
  return (
    rankJob(a) - rankJob(b) ||
    compareTimes(a.explanation?.excerpt.timeMs, b.explanation?.excerpt.timeMs)
  );
}

const JOB_RANKS = { failedInCi: 0, failed: 1, cancelled: 2, hasErrors: 3, passed: 4, unknown: 5 };

function rankJob({ result, basis, errors, explanation, isCancelled }: JobReport): number {
  if (result === "passed") return JOB_RANKS.passed;
  if (result === "unknown") return errors > 0 ? JOB_RANKS.hasErrors : JOB_RANKS.unknown;
  if (isCancelled || /cancel|ABORTED/.test(explanation?.exit?.text ?? ""))
    return JOB_RANKS.cancelled;
  return basis === "ci" ? JOB_RANKS.failedInCi : JOB_RANKS.failed;
}

function earliest(findings: readonly (Finding | undefined)[]): Finding | undefined {
  return findings
    .filter((found) => found !== undefined)
    .sort((a, b) => compareTimes(a.excerpt.timeMs, b.excerpt.timeMs))[0];
}

function compareTimes(aMs: number | undefined, bMs: number | undefined): number {
  return aMs === undefined || bMs === undefined ? 0 : aMs - bMs;
}

function describeLaterSteps(job: JobReport | undefined): string[] {
  return job?.laterStepCount
    ? [`${pluralize(job.laterStepCount, "later step")} ran after the failing step`]
    : [];
}

/**
 * Returns a line's role, and the one of `LEVELS` under which it is counted. Its log level alone
 * makes it an error, so that a summary and a gate agree. The script that GitHub Actions echoes in
 * cyan has no role, because its error messages may never have been printed.
 */
function classifyLine(entry: SummaryLine, message: string, visible: string) {
  const { line, level: stored = "" } = entry;
  const isRecord = entry.message !== undefined;
  const isEcho = line.length !== visible.length && /Z (?:\x1b|\^\[)\[36;1m/.test(line);
  const isWhole = !isRecord && visible === message;
  const leading = isWhole ? leadingLevel(message) : undefined;
  const { role, text, lacksLevelWord }: Classified = isEcho
    ? { role: "other", text: visible }
    : isRecord
      ? classifyRecord(visible, stored)
      : classify(visible, stored, leading);
  const isHarmless = isWhole && lacksLevelWord && !mayBeErrorWithoutWord(message);
  const isError = isErrorLevel(
    isRecord || isHarmless ? stored : stored || (leading ?? messageLevel(message)),
  );
  let level = role === "warning" ? "warn" : "other";
  if (entry.isPiece) level = "other";
  else if (isError) level = "error";
  else if (SUSPECT_ROLES.has(role)) level = "suspect";
  // An error without a message is shown as its whole record.
  return { role, text: isError && isRecord && text === "" ? line : text, level, isEcho };
}

export function stepName(labels: Labels): string | undefined {
  const job = labelValue(labels, "job");
  const step = labelValue(labels, "step");
  if (step === "") return undefined;
  return job === "" ? step : `${job} / ${step}`;
}

function isDiagnostic(role: Role): boolean {
  return role === "cause" || role === "failure";
}

/**
 * Returns a key for comparing diagnostics across runs, with line numbers, durations and addresses
 * masked.
 */
function diagnosticKey(text: string): string {
  return copyText(patternText(text).replace(/\b(?:\d\w*|[\da-f]{7,}\b)/g, "0"));
}

/** A pattern masks what follows the first line and all numbers, so the cause is kept beside it. */
function toPatternLine(entry: SummaryLine, text: string, level: string): PatternLine {
  const line = patternText(text);
  const detail = level === "other" ? undefined : findDetail(entry.record ?? entry.line, line);
  return { line, level, timeMs: entry.timeMs, detail };
}

function findDetail(record: string, firstLine: string): PatternLine["detail"] {
  const trace = nameJoinedTrace(record);
  if (trace !== undefined) {
    const exception = firstLine.includes(trace.exception.trim()) ? "" : trace.exception.trim();
    const text = [exception.slice(0, MAX_EXCEPTION_LENGTH), trace.frame].filter(Boolean);
    return { key: trace.key, text: text.join(" at ") };
  }
  const status = findServerError(record);
  return status === undefined ? undefined : { key: status, text: `status ${status}` };
}

function patternText(text: string): string {
  const readable = readableText(text);
  const newline = readable.indexOf("\n");
  // With the timestamp, day and month names would split one pattern into many.
  return stripTimestamp(newline < 0 ? readable : readable.slice(0, newline)).trim();
}
