/**
 * Ranks the possible causes of a failure in one section of a log: a CI step, a container or a
 * file. A candidate's score is the strength of its role, minus a penalty for its distance from the
 * end. If no candidate scores high enough, the section's last line is reported as the cause.
 */
import type { Labels } from "../../model/labels.ts";
import { isBoilerplate, isRecap, type Role } from "./classify.ts";
import { copyLine, Excerpt, type TextLine } from "./excerpt.ts";
import { type FailedTest, FailedTests } from "./failed-tests.ts";

export interface ClassifiedLine extends TextLine {
  readonly role: Role;
  readonly timeMs: number | undefined;
  /** Whether the baseline has the line too. */
  readonly isKnown: boolean;
}

export interface Explanation {
  readonly labels: Labels;
  readonly excerpt: Excerpt;
  readonly score: number;
  /** Further evidence, the best first. */
  readonly related: readonly TextLine[];
  /** The last informative lines. Empty if nothing says that the section ended in failure. */
  readonly ending: readonly TextLine[];
  readonly exit: TextLine | undefined;
  readonly firstFailure: TextLine | undefined;
  readonly failedTests: readonly FailedTest[];
}

/**
 * A run is a group of nearby lines with the same role. Its first line is shown, since later errors
 * are often consequences of the first.
 */
interface Candidate {
  line: TextLine;
  readonly excerpt: Excerpt | undefined;
  readonly isKnown: boolean;
  strength: number;
  last: TextLine;
}

const STRENGTHS: Partial<Record<Role, number>> = {
  cause: 100,
  failure: 88,
  exception: 70,
  error: 62,
  suspect: 58,
  verdict: 50,
};
/** The score of a failed step's last line, which other evidence has to beat. */
export const ENDING_SCORE = 56;
/** Subtracted each time that the distance to the end doubles. */
const DISTANCE_PENALTY = 6;
const DISTANCE_UNIT_LINES = 8;
const REPORT_DISTANCE_UNIT_LINES = 500;
/** The strength of an exception in the report of a failed test. */
const REPORTED_STRENGTH = 96;
/**
 * The strength of a build tool's final recap, and of an exception just before a failure. A passed
 * test demotes only candidates that are weaker than this.
 */
const INDIRECT_STRENGTH = 80;
/** The strength of evidence after which the work went on successfully. */
const TOLERATED_STRENGTH = 40;
const RELATED_SCORE_MIN = 20;
const RUNS_PER_ROLE = 3;
const NEAR_LINES = 25;
const ADJACENT_LINES = 3;
const CONTEXT_LINES = 3;
const ENDING_LINES = 12;
/** Lines that state a result and give no reason. */
const REPORTS: readonly Role[] = ["verdict", "passed", "success"];
/** If the CI system reports a timeout, that line is the cause. */
const TIMEOUT = /no output|exceeded the maximum|timed out|(?:took|ran) longer/i;

export class Section {
  readonly labels: Labels;
  /** The CI system's report that the step failed. Later lines are not evidence. */
  exit: TextLine | undefined;
  /** The first error that the baseline does not have, and the first line that only reads like one. */
  firstError: Excerpt | undefined;
  firstSuspect: Excerpt | undefined;
  /** The first run and the latest runs of each role. */
  readonly #candidates = new Map<Role, Candidate[]>();
  readonly #tests = new FailedTests();
  #recent: ClassifiedLine[] = [];
  #open: Excerpt[] = [];
  #position = 0;
  #passedPosition = 0;

  constructor(labels: Labels) {
    this.labels = labels;
  }

  add(line: ClassifiedLine): void {
    if (this.exit !== undefined) return;
    const { role } = line;
    if (role === "exit") {
      this.exit = copyLine(line);
      return;
    }
    this.#position = line.position;
    this.#tests.add(line.text, role, this.#recent[this.#recent.length - 1]?.text);
    if (role === "passed" || role === "success") this.#tolerate(role);
    if (this.#open.length > 0) {
      for (const excerpt of this.#open) excerpt.append(line);
      this.#open = this.#open.filter(({ isComplete }) => !isComplete);
    }
    if (role !== "other" && role in STRENGTHS) this.#record(line);
    this.#recent.push(line);
  }

  /** Drops the lines that can no longer be shown. */
  trim(): void {
    const kept = new Set([...this.#ending(), ...this.#recent.slice(-CONTEXT_LINES)]);
    this.#recent = [...kept].sort((a, b) => a.position - b.position);
  }

  /** Keeps copies of the lines that may be shown, releasing the buffers that they are substrings of. */
  detach(): void {
    this.trim();
    this.#recent = this.#recent.map((line) => ({ ...line, text: copyLine(line).text }));
    for (const runs of this.#candidates.values())
      for (const run of runs) {
        run.line = run.excerpt?.line ?? copyLine(run.line);
        run.last = copyLine(run.last);
      }
  }

  /** `hasFailed` means that the section is known to end in failure, so that its last lines matter. */
  explain(hasFailed: boolean): Explanation | undefined {
    this.detach();
    const ending = hasFailed || this.#candidates.has("verdict") ? this.#ending() : [];
    const ranked = [...this.#candidates.values()]
      .flat()
      .map((run) => ({ ...run, score: this.#score(run, ending.at(-1)?.position) }))
      .sort((a, b) => b.score - a.score || a.line.position - b.line.position);
    const best = ranked[0];
    const last =
      ending.findLast(({ role, isKnown }) => !isKnown && !REPORTS.includes(role)) ??
      ending.at(-1) ??
      this.exit;
    const hasTimedOut = TIMEOUT.test(this.exit?.text ?? "");
    const isBest =
      !hasTimedOut && best !== undefined && (last === undefined || best.score > ENDING_SCORE);
    const line = hasTimedOut ? this.exit : isBest ? best.line : last;
    if (line === undefined) return undefined;
    const related = [
      ...ranked.filter(({ score }) => score > ENDING_SCORE).map((run) => run.line),
      ...ranked.filter(({ score }) => score > INDIRECT_STRENGTH).map((run) => run.last),
      ...ranked.filter(({ score }) => score >= RELATED_SCORE_MIN).map((run) => run.line),
    ];
    return {
      labels: this.labels,
      excerpt: (isBest ? best.excerpt : undefined) ?? this.#recentExcerpt(line),
      score: isBest ? best.score : ENDING_SCORE,
      related: [...new Map(related.map((other) => [other.text, other])).values()].filter(
        ({ text }) => text !== line.text,
      ),
      ending,
      exit: this.exit,
      firstFailure: this.#candidates.get("failure")?.[0]?.line,
      failedTests: this.#tests.tests,
    };
  }

  #score({ strength, last, isKnown }: Candidate, end: number | undefined): number {
    if (isKnown) return 0;
    if (end === undefined) return strength;
    const distance = Math.max(0, end - last.position);
    // Compilers and test runners carry on after a failure, so the first of their reports wins unless it is far away.
    const doublings =
      strength > INDIRECT_STRENGTH
        ? Math.floor(Math.log2(1 + distance / REPORT_DISTANCE_UNIT_LINES))
        : Math.log2(1 + distance / DISTANCE_UNIT_LINES) / (strength === INDIRECT_STRENGTH ? 2 : 1);
    return strength - DISTANCE_PENALTY * doublings;
  }

  #ending(): ClassifiedLine[] {
    const lines: ClassifiedLine[] = [];
    for (let index = this.#recent.length - 1; index >= 0 && lines.length < ENDING_LINES; index--) {
      const line = this.#recent[index]!;
      if (!lines.some(({ text }) => text === line.text) && !isBoilerplate(line.text))
        lines.push(line);
    }
    return lines.reverse();
  }

  #recentExcerpt(line: TextLine): Excerpt {
    const index = this.#recent.findIndex(({ position }) => position === line.position);
    if (index < 0) return new Excerpt([], line, undefined);
    const before = this.#recent.slice(0, index).slice(-CONTEXT_LINES);
    const excerpt = new Excerpt(before, line, this.#recent[index]!.timeMs);
    for (const next of this.#recent.slice(index + 1)) excerpt.append(next);
    return excerpt;
  }

  /** Demotes earlier errors after a passed test, and also diagnostics after a tool's success. */
  #tolerate(by: "passed" | "success"): void {
    this.#open = [];
    this.#passedPosition = this.#position;
    const excusesAll =
      by === "success" && !this.#candidates.has("verdict") && this.#tests.tests.length === 0;
    for (const runs of this.#candidates.values())
      for (const run of runs)
        if (excusesAll || run.strength < INDIRECT_STRENGTH) run.strength = TOLERATED_STRENGTH;
  }

  /**
   * Returns the latest run of a role, if it ended at most `lines` ago and no test has passed
   * since.
   */
  #nearby(role: Role, lines: number): Candidate | undefined {
    const run = this.#candidates.get(role)?.at(-1);
    const start = Math.max(this.#passedPosition, this.#position - lines);
    return run !== undefined && run.last.position >= start ? run : undefined;
  }

  #record(line: ClassifiedLine): void {
    const { role, isKnown, position } = line;
    let excerpt: Excerpt | undefined;
    const first = role === "suspect" ? "firstSuspect" : "firstError";
    if (!isKnown && this[first] === undefined) {
      excerpt = this.#startExcerpt(line);
      this[first] = excerpt;
    }
    if (role === "failure" || role === "verdict") {
      const exception = this.#nearby("exception", NEAR_LINES);
      if (
        exception !== undefined &&
        (role === "failure" || position - exception.last.position <= ENDING_LINES)
      )
        exception.strength = Math.max(exception.strength, INDIRECT_STRENGTH);
    }
    const isStrong = role === "cause" || role === "failure";
    const run = this.#nearby(role, isStrong ? NEAR_LINES : ADJACENT_LINES);
    if (run !== undefined && run.isKnown === isKnown) {
      run.last = line;
      return;
    }
    const runs = this.#candidates.get(role) ?? [];
    if (
      (isKnown && runs.length > 0) ||
      (!isStrong && role !== "verdict" && isBoilerplate(line.text))
    )
      return;
    if (runs[0]?.isKnown) runs.shift();
    // Logged errors are frequent, and are the cause only among the last lines, which are kept anyway.
    if (isStrong || role === "exception") excerpt ??= this.#startExcerpt(line);
    const report = role === "exception" ? this.#nearby("failure", NEAR_LINES) : undefined;
    let strength = report?.strength === STRENGTHS.failure ? REPORTED_STRENGTH : STRENGTHS[role]!;
    if (strength > INDIRECT_STRENGTH && isRecap(line.text)) strength = INDIRECT_STRENGTH;
    runs.push({ line, excerpt, isKnown, strength, last: line });
    if (runs.length > RUNS_PER_ROLE) runs.splice(runs[0]!.strength < runs[1]!.strength ? 0 : 1, 1);
    this.#candidates.set(role, runs);
  }

  #startExcerpt(line: ClassifiedLine): Excerpt {
    const before = this.#recent
      .slice(-CONTEXT_LINES)
      .filter(({ position }) => position > this.#passedPosition);
    const excerpt = new Excerpt(before, line, line.timeMs);
    this.#open.push(excerpt);
    return excerpt;
  }
}
