/**
 * Decides whether a job passed or failed, and which step caused the failure. A plain file or a
 * container also counts as a job. The decision rests on a closing line: the final status that a CI
 * system or build tool prints, such as `Job succeeded`.
 */
import { labelValue } from "../../lib/labels/labels.ts";
import type { Labels } from "../../model/labels.ts";
import { copyLine, type Excerpt, type TextLine } from "./excerpt.ts";
import { type ClassifiedLine, ENDING_SCORE, type Explanation, Section } from "./section.ts";

export interface Verdict {
  readonly result: "failed" | "passed" | "unknown";
  /** Where the result comes from: the CI system, a build or test tool, or neither. */
  readonly basis: "ci" | "tool" | "guess";
}

export interface Finding {
  readonly source: string;
  readonly labels: Labels;
  readonly excerpt: Excerpt;
}

export interface JobReport extends Verdict {
  readonly source: string;
  /** The job's name, if the source has several. Otherwise empty. */
  readonly job: string;
  readonly errors: number;
  /** Present only if the job failed. */
  readonly explanation: Explanation | undefined;
  /** The steps that failed after the first. One of them is the cause if the first was allowed to fail. */
  readonly laterFailures: readonly Explanation[];
  readonly firstError: Finding | undefined;
  readonly firstSuspect: Finding | undefined;
  readonly lastException: TextLine | undefined;
}

const FAILED_STEPS_MAX = 3;
/** A tool's success message counts only within this many lines of the end. */
const CLOSING_LINES = 10;
/** The same limit for a CI system, which may still list the processes that it terminates. */
const CI_CLOSING_LINES = 200;
/** Steps that also run after a failure. */
const CLEANUP = /after_script|clean ?up|^clean\w*$|upload|archive|\bpost\b/i;
/** These end a whole job, and say nothing about the step that happens to be open. */
const JOB_EXIT =
  /Done\. Your build|^Your build has been|^(?:[\d:]{8} )?Finished: |^ERROR: Job failed/;
/** RSpec and PHPUnit number their skipped tests just as they do their failures. */
const LIST_HEADING =
  /^(?:Pending:|Failures:|Finished in |OK, but|FAILURES!|There (?:was|were) \d+ [a-z ]+:$)/;

export class Job {
  errors = 0;
  readonly #source: string;
  #section: Section;
  /** What is known of the current step. */
  #step = { isScript: false, isSkipped: false, hasAnnotation: false };
  readonly #failedSteps: Explanation[] = [];
  #annotatedStep: Explanation | undefined;
  #lastStep: Explanation | undefined;
  #bestStep: Explanation | undefined;
  #firstError: Finding | undefined;
  #firstSuspect: Finding | undefined;
  #lastException: TextLine | undefined;
  #exit: TextLine | undefined;
  #closing: "job-passed" | "job-ended" | undefined;
  #isListingSkipped = false;
  #linesSinceClosing = 0;
  #hasToolFailed = false;
  #hasEvidence = false;
  #linesSinceSuccess = Number.POSITIVE_INFINITY;

  constructor(source: string, labels: Labels) {
    this.#source = source;
    this.#section = new Section(labels);
  }

  get labels(): Labels {
    return this.#section.labels;
  }

  startStep(labels: Labels): void {
    this.#endStep();
    this.#section = new Section(labels);
    this.#step = { isScript: false, isSkipped: false, hasAnnotation: false };
  }

  add(line: ClassifiedLine): void {
    const { role, text } = line;
    this.#linesSinceSuccess++;
    this.#linesSinceClosing++;
    if (text.charCodeAt(0) !== 0x7b) {
      this.#step.isScript ||= text.startsWith("shell: ");
      this.#step.hasAnnotation ||= text.startsWith("##[error]");
      if (LIST_HEADING.test(text))
        this.#isListingSkipped = !/fail|error|^Finished|^OK/i.test(text.replace(/\(.*/, ""));
      // Jenkins lists the stages after a failure too.
      this.#step.isSkipped ||= text.startsWith('Stage "') && text.includes(" skipped due to");
    }
    if (this.#isListingSkipped && role === "failure" && /^\s*\d+\) /.test(text)) return;
    if (role === "exception" && !line.isKnown) this.#lastException = copyLine(line);
    if (role !== "other") this.#updateVerdict(line);
    if (role !== "exit" || !JOB_EXIT.test(text)) this.#section.add(line);
  }

  /** A faster `add` for a line that cannot affect the verdict. */
  addRoutine(line: ClassifiedLine): void {
    this.#linesSinceSuccess++;
    this.#linesSinceClosing++;
    this.#section.add(line);
  }

  trim(): void {
    this.#section.trim();
  }

  detach(): void {
    this.#section.detach();
  }

  /** `needsClosing` is for Travis CI, whose log just stops if a command fails under `set -e`. */
  finish(needsClosing: boolean): JobReport {
    this.#endStep();
    const verdict = this.#verdict(needsClosing);
    return {
      ...verdict,
      source: this.#source,
      job: labelValue(this.labels, "job"),
      errors: this.errors,
      explanation: verdict.result === "failed" ? this.#explain(needsClosing) : undefined,
      laterFailures: verdict.result === "failed" ? this.#failedSteps.slice(1) : [],
      firstError: this.#firstError,
      firstSuspect: this.#firstSuspect,
      lastException: this.#lastException,
    };
  }

  #updateVerdict(line: ClassifiedLine): void {
    const { role } = line;
    if (role === "job-passed" || role === "job-ended") {
      this.#closing = role;
      this.#linesSinceClosing = 0;
    } else if (role === "success") this.#linesSinceSuccess = 0;
    else if (role !== "passed" && role !== "warning")
      this.#linesSinceSuccess = Number.POSITIVE_INFINITY;
    if (role === "error") this.#closing = undefined;
    if (role !== "exit" && role !== "verdict" && role !== "cause" && role !== "failure") return;
    // A failure after a closing line shows that the job had not ended.
    this.#closing = undefined;
    this.#hasEvidence = true;
    if (role === "verdict") this.#hasToolFailed = true;
    if (role === "exit") this.#exit ??= copyLine(line);
  }

  #verdict(needsClosing: boolean): Verdict {
    const closing = this.#linesSinceClosing <= CI_CLOSING_LINES ? this.#closing : undefined;
    if (closing === "job-passed") return { result: "passed", basis: "ci" };
    if ((this.#exit ?? this.#annotatedStep) !== undefined) return { result: "failed", basis: "ci" };
    if (closing === "job-ended") return { result: "passed", basis: "ci" };
    if (this.#hasToolFailed) return { result: "failed", basis: "tool" };
    if (this.#linesSinceSuccess <= CLOSING_LINES) return { result: "passed", basis: "tool" };
    return { result: this.#hasEvidence || needsClosing ? "failed" : "unknown", basis: "guess" };
  }

  #explain(endsAtFailure: boolean): Explanation | undefined {
    const [first, ...later] = this.#failedSteps;
    if (first !== undefined)
      return {
        ...first,
        related: [...later.map(({ excerpt }) => excerpt.line), ...first.related],
        failedTests: this.#failedSteps.flatMap(({ failedTests }) => failedTests),
      };
    if (this.#annotatedStep !== undefined) return this.#annotatedStep;
    if (this.#exit === undefined && !endsAtFailure) return this.#bestStep;
    // GitLab and Jenkins report the failure after the last step. Jenkins can go on after failed tests.
    this.#section.exit ??= this.#exit;
    const last = (endsAtFailure ? undefined : this.#lastStep) ?? this.#section.explain(true);
    const hasReason = last !== undefined && last.score > ENDING_SCORE;
    const blamed = !hasReason && this.#bestStep?.failedTests.length ? this.#bestStep : last;
    return blamed && { ...blamed, exit: this.#exit };
  }

  #endStep(): void {
    const section = this.#section;
    const { labels, exit, firstError, firstSuspect } = section;
    const source = this.#source;
    this.#firstError ??= firstError && { source, labels, excerpt: firstError };
    this.#firstSuspect ??= firstSuspect && { source, labels, excerpt: firstSuspect };
    const name = labelValue(labels, "step");
    if (exit !== undefined && name !== "") {
      if (this.#failedSteps.length < FAILED_STEPS_MAX)
        this.#failedSteps.push(section.explain(true)!);
      return;
    }
    // A failed action prints only an annotation. A failed script always gets an exit code as well.
    if (this.#step.hasAnnotation && !this.#step.isScript)
      this.#annotatedStep ??= section.explain(true);
    if (name !== "" && !this.#step.isSkipped && !CLEANUP.test(name))
      this.#lastStep = section.explain(true) ?? this.#lastStep;
    const evidence = section.explain(false);
    if (evidence !== undefined && evidence.score >= (this.#bestStep?.score ?? 0))
      this.#bestStep = evidence;
  }
}
