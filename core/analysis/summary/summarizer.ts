/** Condenses a log to what went wrong, in one pass and in bounded memory. */
import { labelsKey, labelValue } from "../../lib/labels/labels.ts";
import type { Labels } from "../../model/labels.ts";
import { stepsAfter, withStep } from "../logfile/line-labels.ts";
import { unwrap } from "../logfile/unwrap.ts";
import {
  type PatternChange,
  PatternComparison,
  type PatternCount,
} from "../patterns/comparison.ts";
import { type Classified, classify, type Role, readableText } from "./classify.ts";
import { copyText, type Excerpt } from "./excerpt.ts";
import { Section } from "./section.ts";
import { Timeline, type TimelineCounts } from "./timeline.ts";

export interface SummaryLine {
  /** Its file or stream. */
  readonly source: string;
  readonly line: string;
  readonly number?: number;
  readonly timeMs: number | undefined;
  /** The level that it was stored with. */
  readonly level?: string | undefined;
}

export interface Finding {
  readonly source: string;
  readonly labels: Labels;
  readonly excerpt: Excerpt;
}

export interface Summary {
  /** `failed` needs a failed test, a diagnostic, a crash or a verdict; logged errors alone are `errors`. */
  readonly status: "failed" | "errors" | "clean" | "empty";
  readonly lines: number;
  readonly errors: number;
  readonly warnings: number;
  readonly firstMs: number | undefined;
  readonly lastMs: number | undefined;
  readonly failingStep: string | undefined;
  /** The line that explains the failure best, and the first error if that is another one. */
  readonly cause: Finding | undefined;
  readonly firstError: Finding | undefined;
  readonly failedTest: string | undefined;
  /** The patterns of errors and warnings, the most frequent first. */
  readonly patterns: readonly PatternCount[];
  readonly changes: readonly PatternChange[] | undefined;
  readonly timeline: TimelineCounts | undefined;
  /** The slowest first. */
  readonly steps: readonly { readonly name: string; readonly durationMs: number }[];
  readonly notes: readonly string[];
}

const SECTIONS_MAX = 500;
const OVERFLOW = "other sources";
const LEVELS = ["error", "warn", "other"];
const FAILED: readonly Role[] = ["cause", "failure", "verdict", "exit"];
/** Steps that also run after a failure. */
const CLEANUP = /after_script|clean|upload|archive|\bpost\b/i;
/** The names of days and months would make each day's lines a pattern of their own. */
const LEADING_TIME =
  /^\[?(?:\d{4}[-/]\d\d[-/]\d\d[T ]|(?:[A-Z][a-z]{2} +){1,2}\d\d? )\d\d:\d\d:\d\d[\d.,:+Z-]*(?: \d{4}\b)?\]? +/;

export class Summarizer {
  readonly #patterns = new PatternComparison({
    patternsMax: (level) => (level === "other" ? 4000 : 500),
  });
  readonly #timeline = new Timeline();
  readonly #sections = new Map<string, Section>();
  readonly #sources = new Map<string, { steps: readonly string[]; section?: Section }>();
  readonly #counts = { lines: 0, errors: 0, warnings: 0 };
  #firstError: Finding | undefined;
  #hasBaseline = false;
  #hasFailed = false;

  /** The whole baseline must be added before the first call to `add`. */
  addBaseline(lines: Iterable<SummaryLine>): void {
    for (const { line, level = "" } of lines) {
      this.#hasBaseline = true;
      const { role, text } = classifyLine(line, visibleText(unwrap(line).message), level);
      if (text !== "")
        this.#patterns.add("baseline", { line: patternText(text), level: levelFor(role) });
    }
  }

  add(lines: Iterable<SummaryLine>): void {
    const touched = new Set<Section>();
    for (const line of lines) touched.add(this.#addLine(line));
    for (const section of touched) section.detach();
  }

  /** `scale` is the size of the log relative to its baseline. */
  finish(scale = 1): Summary {
    const { lines, errors } = this.#counts;
    const section = this.#findFailingSection();
    const excerpt = section?.explanation;
    const cause = section && excerpt && { source: section.source, labels: section.labels, excerpt };
    const failure = section?.evidence.get("failure");
    const first = this.#firstError;
    const { ungrouped } = this.#patterns;
    return {
      ...this.#counts,
      status: lines === 0 ? "empty" : this.#hasFailed ? "failed" : errors > 0 ? "errors" : "clean",
      firstMs: this.#timeline.firstMs,
      lastMs: this.#timeline.lastMs,
      failingStep: this.#hasFailed && section !== undefined ? stepName(section) : undefined,
      cause,
      firstError: first?.excerpt === excerpt || first?.excerpt === failure ? undefined : first,
      failedTest: failure === excerpt ? undefined : failure?.line.text.trim().replace(/ +/g, " "),
      patterns: this.#patterns
        .patterns()
        .filter(({ level, count }) => level !== "other" && count > 0),
      changes: this.#hasBaseline
        ? this.#patterns
            .changes(scale)
            .sort((a, b) => LEVELS.indexOf(a.level) - LEVELS.indexOf(b.level))
        : undefined,
      timeline: this.#timeline.counts(),
      steps: [...this.#sections.values()]
        .flatMap((step) => {
          const name = stepName(step);
          const durationMs = (step.lastMs ?? 0) - (step.firstMs ?? 0);
          return name === undefined || durationMs === 0 ? [] : [{ name, durationMs }];
        })
        .sort((a, b) => b.durationMs - a.durationMs),
      notes: [
        ungrouped.current > 0 &&
          `${ungrouped.current} lines are in no pattern: the pattern limit was reached`,
        ungrouped.baseline > 0 &&
          `${ungrouped.baseline} lines of the baseline are in no pattern, so some "new" ones may not be new`,
        this.#sections.has(OVERFLOW) &&
          `steps and sources after the first ${SECTIONS_MAX} were read as one`,
      ].filter((note) => note !== false),
    };
  }

  #addLine({ source, line, number, timeMs, level: stored = "" }: SummaryLine): Section {
    const key = this.#sources.size < SECTIONS_MAX || this.#sources.has(source) ? source : OVERFLOW;
    let state = this.#sources.get(key);
    if (state === undefined) this.#sources.set(key, (state = { steps: [] }));
    const steps = stepsAfter(state.steps, line);
    const isNextStep = steps !== state.steps;
    if (isNextStep) state.steps = steps.map(copyText);
    const { message, labels } = withStep(unwrap(line), steps);
    const section = this.#section(source, labels);
    const visible = visibleText(message);
    const { role, text } = classifyLine(line, visible, stored);
    const level = levelFor(role);
    this.#counts.lines++;
    if (level === "error") this.#counts.errors++;
    if (level === "warn") this.#counts.warnings++;
    if (timeMs !== undefined) {
      this.#timeline.add(timeMs, level);
      section.extendTo(timeMs);
      // A step lasts until the next of its job begins, even if it prints nothing.
      const previous = state.section;
      if (
        previous !== undefined &&
        previous !== section &&
        labelValue(previous.labels, "job") === labelValue(labels, "job")
      )
        previous.extendTo(timeMs);
    }
    state.section = section;
    if (text === "") return section;
    const isCounted = level !== "other" || this.#hasBaseline;
    const inBaseline =
      isCounted && this.#patterns.add("current", { line: patternText(text), level, timeMs }) > 0;
    const isFailure = level === "error" && FAILED.includes(role);
    this.#hasFailed ||= isFailure;
    // Keep the other fields of a structured error, since they identify what was affected.
    const shown = level === "error" && text !== visible ? `${text}\n  ${visible}` : text;
    // An error that the baseline has too explains nothing.
    section.add(
      { text: shown, number },
      inBaseline && level === "error" && !isFailure ? "other" : role,
      timeMs,
    );
    if (level === "error" && role !== "suspect") this.#recordFirstError(section, role);
    return section;
  }

  #recordFirstError({ source, labels, evidence }: Section, role: Role): void {
    const excerpt = evidence.get(role === "exception" ? "error" : role);
    const earliest = this.#firstError?.excerpt;
    if (excerpt !== undefined && (earliest === undefined || compareByTime(excerpt, earliest) < 0))
      this.#firstError = { source, labels, excerpt };
  }

  #section(source: string, labels: Labels): Section {
    const key = labels.length === 0 ? source : `${source}\n${labelsKey(labels)}`;
    let section = this.#sections.get(key);
    if (section !== undefined) return section;
    if (this.#sections.size >= SECTIONS_MAX && key !== OVERFLOW) return this.#section(OVERFLOW, []);
    section = new Section(
      source,
      labels.map(([name, value]) => [name, copyText(value)]),
    );
    this.#sections.set(key, section);
    return section;
  }

  /** The step that the CI system blames; else the section with the best evidence, and of those the earliest. */
  #findFailingSection(): Section | undefined {
    const all = [...this.#sections.values()];
    const ranked = all
      .filter(({ rank }) => Number.isFinite(rank))
      .sort((a, b) => a.rank - b.rank || compareByTime(a.explanation!, b.explanation!));
    const exited = ranked.filter(({ evidence }) => evidence.has("exit"));
    const blamed = exited.find((section) => stepName(section) !== undefined);
    if (blamed !== undefined || exited.length === 0) return blamed ?? ranked[0];
    // GitLab and Jenkins report the failure after the last step.
    const steps = all.filter(
      (section) =>
        section.source === exited[0]!.source &&
        !section.isSkipped &&
        !CLEANUP.test(stepName(section) ?? "post"),
    );
    return (
      ranked.find(
        (section) => steps.includes(section) && FAILED.some((role) => section.evidence.has(role)),
      ) ??
      steps.at(-1) ??
      exited[0]
    );
  }
}

/** GitHub Actions echoes the script of a step in this colour, with the error messages that it could print. */
function classifyLine(line: string, visible: string, storedLevel: string): Classified {
  return line.includes("Z \x1b[36;1m")
    ? { role: "other", text: visible }
    : classify(visible, storedLevel);
}

function compareByTime(a: Excerpt, b: Excerpt): number {
  return a.timeMs === undefined || b.timeMs === undefined ? 0 : a.timeMs - b.timeMs;
}

function stepName({ labels }: Section): string | undefined {
  const job = labelValue(labels, "job");
  const step = labelValue(labels, "step");
  return step === "" ? undefined : job === "" ? step : `${job} / ${step}`;
}

function levelFor(role: Role): string {
  return role === "warning" ? "warn" : role === "other" || role === "passed" ? "other" : "error";
}

/** What a terminal would show: a carriage return starts the line anew. */
function visibleText(message: string): string {
  if (message.includes("\n")) return message.trimEnd();
  const text = message.startsWith("section_") ? message : message.trimEnd();
  return text.includes("\r") ? text.slice(text.lastIndexOf("\r") + 1) : text;
}

function patternText(text: string): string {
  return readableText(text).split("\n", 1)[0]!.replace(LEADING_TIME, "").trim();
}
