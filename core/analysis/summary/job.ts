/**
 * Decides for `lokits summary` whether a CI job passed or failed, and which step is to blame. A
 * plain log file or a container also counts as a job.
 *
 * A failed step fails the job, unless the CI system says that it passed, as in `Job succeeded`.
 * The steps that follow prove nothing, since they may run after any failure. Without a status line
 * of the CI system, a build tool's final message decides, and otherwise the result is a guess.
 * Lines arrive tagged with what they report (`Role` in classify.ts). Each step's lines go to a
 * `CauseRanker`, which picks the line that best explains a failure of that step.
 */
import { labelValue } from "../../lib/labels/labels.ts";
import type { Labels } from "../../model/labels.ts";
import { copyLine, Excerpt, type TextLine } from "./excerpt.ts";
import {
  CauseRanker,
  type ClassifiedLine,
  ENDING_SCORE,
  type Explanation,
  INDIRECT_STRENGTH,
  isCancellation,
  isEarlier,
  SUSPECT_STRENGTH,
} from "./rank-causes.ts";

export interface Verdict {
  readonly result: "failed" | "passed" | "unknown";
  /** Where the result comes from: the CI system, a build or test tool, or neither. */
  readonly basis: "ci" | "tool" | "guess";
}

/** An error with the lines around it, and the file or stream that it was found in. */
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
  /**
   * The steps that failed after the first failed step. The real cause may be among them, because a
   * CI job can be configured to tolerate a step's failure.
   */
  readonly laterFailures: readonly Explanation[];
  /** The steps that failed in a job that says that it passed. */
  readonly toleratedFailures: readonly Explanation[];
  /** How many steps ran after the one that is blamed, without those that only clean up. */
  readonly laterStepCount: number;
  /** Whether the job failed only because it was cancelled. */
  readonly isCancelled: boolean;
  readonly firstError: Finding | undefined;
  /** The first line that suggests a failure, although its level is not error. */
  readonly firstSuspect: Finding | undefined;
  readonly lastException: TextLine | undefined;
}

const OPEN_BRACE = 0x7b;
const MAX_FAILED_STEPS = 3;
/** A tool's success message counts only within this many lines of the end. */
const TOOL_CLOSING_LINES = 10;
/** The same limit for a CI system, which may still list the processes that it terminates. */
const CI_CLOSING_LINES = 200;
/** Steps that also run after a failure. */
const CLEANUP_STEP =
  /after_script|clean ?up|^clean\w*$|upload|archive|^(?:complete|finalize) job$|\bpost\b/i;
/** Some actions annotate everything that a tool writes to stderr. */
const ERROR_ANNOTATION = /^##\[error\](?!\W*(?:$|notice|warn|deprecat|npm (?:warn|notice)))/i;
/** Matches status lines of the whole job, which must not be blamed on the current step. */
const JOB_EXIT =
  /Done\. Your build|^Your build has been|^(?:[\d:]{8} )?Finished: |^ERROR: Job failed/;
/**
 * Matches the headings of RSpec's and PHPUnit's result lists. Skipped tests are numbered like
 * failures, so only the heading tells them apart.
 */
const LIST_HEADING =
  /^(?:Pending:|Failures:|Finished in |OK, but|FAILURES!|There (?:was|were) \d+ [a-z ]+:$)/;

const NEW_STEP = {
  isScript: false,
  isContainer: false,
  isSkipped: false,
  hasAnnotation: false,
  isPastHeader: false,
  isInPostActions: false,
};

/** Call `add` with each line and `startStep` between steps, then `finish` for the report. */
export class Job {
  errors = 0;
  readonly #source: string;
  #stepCauses: CauseRanker;
  /**
   * Facts about the current step. On GitHub Actions, `isScript` means that it runs a shell script
   * rather than an action, and `hasAnnotation` that it printed `##[error]`.
   */
  #step = { ...NEW_STEP };
  readonly #failedSteps: Explanation[] = [];
  #laterStepCount = 0;
  /** Set within Jenkins's `parallel`, whose branches share the log, until one of them fails. */
  #parallel: { best?: Explanation | undefined } | undefined;
  /** The first GitHub Actions step that failed with `##[error]` but no exit code. */
  #failedActionStep: Explanation | undefined;
  /** An action that runs in a container fails without any line of the runner. */
  #failedContainerStep: Explanation | undefined;
  /** The last named step that was neither skipped nor a cleanup step. */
  #lastStep: Explanation | undefined;
  #highestScoringStep: Explanation | undefined;
  #firstError: Finding | undefined;
  #firstSuspect: Finding | undefined;
  #lastException: TextLine | undefined;
  #exitLine: TextLine | undefined;
  #lastExitLine: TextLine | undefined;
  /** The role of the CI system's final status line, unless errors have followed it. */
  #closingRole: "job-passed" | "job-ended" | undefined;
  #isListingSkipped = false;
  #hasPipelineEnded = false;
  #linesSinceClosing = 0;
  #hasToolFailed = false;
  #hasFailureEvidence = false;
  #linesSinceSuccess = Number.POSITIVE_INFINITY;

  constructor(source: string, labels: Labels) {
    this.#source = source;
    this.#stepCauses = new CauseRanker(labels);
  }

  get labels(): Labels {
    return this.#stepCauses.labels;
  }

  startStep(labels: Labels): void {
    this.#endStep();
    this.#stepCauses = new CauseRanker(labels);
    this.#step = { ...NEW_STEP };
  }

  add(line: ClassifiedLine): void {
    const { role, text } = line;
    this.#linesSinceSuccess++;
    this.#linesSinceClosing++;
    const isJson = text.charCodeAt(0) === OPEN_BRACE;
    if (!isJson) {
      this.#step.isScript ||= text.startsWith("shell: ");
      if (text.startsWith("##[")) this.#readRunnerLine(text);
      else if (text.startsWith("During handling of the above")) this.#stepCauses.markHandled();
      else if (text === "[Pipeline] parallel") this.#parallel = {};
      else if (text === "[Pipeline] // parallel") this.#parallel = undefined;
      else if (text.startsWith("Failed in branch ")) this.#failBranch(line);
      else if (text === "[Pipeline] End of Pipeline") this.#endPipeline();
      else if (text === "Post stage") this.#step.isInPostActions = true;
      if (role === "other" && this.#step.isInPostActions) return;
      // The success of one branch says nothing about the errors of another.
      if (role === "success" && this.#parallel !== undefined) return;
      if (LIST_HEADING.test(text))
        // Text in parentheses is ignored, because RSpec's `Pending:` heading mentions failures
        // there.
        this.#isListingSkipped = !/fail|error|^Finished|^OK/i.test(text.replace(/\(.*/, ""));
      // Jenkins lists the stages after a failure too.
      this.#step.isSkipped ||= text.startsWith('Stage "') && text.includes(" skipped due to");
    }
    if (this.#isListingSkipped && role === "failure" && /^\s*\d+\) /.test(text)) return;
    if (role === "exception" && !line.isInBaseline) this.#lastException = copyLine(line);
    if (role !== "other") this.#updateVerdict(line);
    if (role !== "exit" || !JOB_EXIT.test(text)) this.#stepCauses.add(line);
  }

  /** A faster `add` for a line that cannot affect the verdict. */
  addRoutine(line: ClassifiedLine): void {
    this.#linesSinceSuccess++;
    this.#linesSinceClosing++;
    this.#stepCauses.addRoutine(line);
  }

  /** Drops buffered lines that can no longer appear in the report. */
  trim(): void {
    this.#stepCauses.trim();
  }

  /** Copies the retained lines, so that the read buffers can be freed. */
  detach(): void {
    this.#stepCauses.detach();
  }

  /**
   * Ends the job and returns its report. Pass true if a log without a closing line means failure,
   * as on Travis CI, where the log just stops when a command fails under `set -e`.
   */
  finish(requiresClosingLine: boolean): JobReport {
    this.#endStep();
    const verdict = this.#decideVerdict(requiresClosingLine);
    const failure =
      verdict.result === "failed" ? this.#explainFailure(requiresClosingLine) : undefined;
    // A diagnostic or a failed test is still the cause if the job was cancelled afterwards.
    const cancellation =
      (failure?.score ?? 0) <= INDIRECT_STRENGTH && verdict.result === "failed"
        ? [failure?.exit, this.#failedSteps.length === 0 ? this.#lastExitLine : undefined].find(
            isCancellation,
          )
        : undefined;
    return {
      ...verdict,
      isCancelled: cancellation !== undefined,
      toleratedFailures: verdict.result === "passed" ? this.#failedSteps : [],
      laterStepCount: failure === undefined ? 0 : this.#laterStepCount,
      source: this.#source,
      job: labelValue(this.labels, "job"),
      errors: this.errors,
      explanation:
        failure && cancellation
          ? {
              ...failure,
              score: ENDING_SCORE,
              excerpt: new Excerpt([], cancellation, failure.excerpt.timeMs),
            }
          : failure,
      laterFailures: verdict.result === "failed" ? this.#failedSteps.slice(1) : [],
      firstError: this.#firstError,
      firstSuspect: this.#firstSuspect,
      lastException: this.#lastException,
    };
  }

  #readRunnerLine(text: string): void {
    const step = this.#step;
    step.hasAnnotation ||= ERROR_ANNOTATION.test(text);
    step.isContainer ||= /^##\[command\]\S*docker run --name /.test(text);
    if (text !== "##[endgroup]" || step.isPastHeader) return;
    step.isPastHeader = true;
    // The first group of a step repeats its script and environment.
    if (step.isScript) this.#stepCauses.discardEvidence();
  }

  /** Jenkins prints the error that ended a pipeline after all of its stages. */
  #endPipeline(): void {
    // A pipeline without stages has all of its output in this section.
    if (this.#lastStep === undefined) return;
    this.startStep(this.labels);
    this.#hasPipelineEnded = true;
  }

  /** The stage markers of parallel branches interleave, so only this line names the failed one. */
  #failBranch(line: TextLine): void {
    const best = this.#rankParallelStep();
    this.#parallel = undefined;
    if (best === undefined || this.#failedSteps.length >= MAX_FAILED_STEPS) return;
    const exit = copyLine(line);
    const labels: Labels = [["step", exit.text.slice("Failed in branch ".length)]];
    this.#failedSteps.push({ ...best, labels, exit });
  }

  /** Returns the best evidence since `parallel` began, including that of the current step. */
  #rankParallelStep(): Explanation | undefined {
    if (this.#parallel === undefined) return undefined;
    const current = this.#stepCauses.explain({ hasFailed: true });
    if ((current?.score ?? 0) >= (this.#parallel.best?.score ?? 0)) this.#parallel.best = current;
    return this.#parallel.best;
  }

  #updateVerdict(line: ClassifiedLine): void {
    const { role } = line;
    if (role === "job-passed" || role === "job-ended") {
      this.#closingRole = role;
      this.#linesSinceClosing = 0;
    } else if (role === "success") this.#linesSinceSuccess = 0;
    else if (role !== "passed" && role !== "warning")
      this.#linesSinceSuccess = Number.POSITIVE_INFINITY;
    if (role === "error") this.#closingRole = undefined;
    if (role !== "exit" && role !== "verdict" && role !== "cause" && role !== "failure") return;
    // A failure after a closing line shows that the job had not ended.
    this.#closingRole = undefined;
    this.#hasFailureEvidence = true;
    if (role === "verdict") this.#hasToolFailed = true;
    if (role !== "exit") return;
    this.#lastExitLine = copyLine(line);
    this.#exitLine ??= this.#lastExitLine;
  }

  #decideVerdict(requiresClosingLine: boolean): Verdict {
    const closing = this.#linesSinceClosing <= CI_CLOSING_LINES ? this.#closingRole : undefined;
    if (closing === "job-passed") return { result: "passed", basis: "ci" };
    if ((this.#exitLine ?? this.#failedActionStep) !== undefined)
      return { result: "failed", basis: "ci" };
    if (this.#failedContainerStep !== undefined) return { result: "failed", basis: "guess" };
    if (closing === "job-ended") return { result: "passed", basis: "ci" };
    if (this.#hasToolFailed) return { result: "failed", basis: "tool" };
    if (this.#linesSinceSuccess <= TOOL_CLOSING_LINES) return { result: "passed", basis: "tool" };
    return {
      result: this.#hasFailureEvidence || requiresClosingLine ? "failed" : "unknown",
      basis: "guess",
    };
  }

  #explainFailure(endsAtFailure: boolean): Explanation | undefined {
    const [first, ...later] = this.#failedSteps;
    if (first !== undefined)
      return {
        ...first,
        related: [...later.map(({ excerpt }) => excerpt.line), ...first.related],
        failedTests: this.#failedSteps.flatMap(({ failedTests }) => failedTests),
      };
    const action = this.#failedActionStep ?? this.#failedContainerStep;
    if (action !== undefined) return action;
    if (this.#exitLine === undefined && !endsAtFailure) return this.#highestScoringStep;
    // GitLab and Jenkins report failure only at the end, so blame the last step. If that step shows
    // no cause, prefer a step in which a test or tool failed, because Jenkins can continue after it.
    this.#stepCauses.exit ??= this.#exitLine;
    const ending = this.#stepCauses.explain({ hasFailed: true });
    const last = (endsAtFailure ? undefined : this.#lastStep) ?? ending;
    const endsWithError = this.#hasPipelineEnded && (ending?.score ?? 0) > SUSPECT_STRENGTH;
    if (endsWithError && last!.score <= INDIRECT_STRENGTH)
      return { ...ending!, labels: last!.labels, exit: this.#exitLine };
    const hasReason = last !== undefined && last.score > ENDING_SCORE;
    const other = this.#highestScoringStep;
    const blamed = !hasReason && (other?.failedTests.length || other?.ending.length) ? other : last;
    return blamed && { ...blamed, exit: this.#exitLine };
  }

  #endStep(): void {
    this.#rankParallelStep();
    const stepCauses = this.#stepCauses;
    const { labels, exit, firstError, firstSuspect } = stepCauses;
    const source = this.#source;
    if (firstError && isEarlier(firstError, this.#firstError?.excerpt))
      this.#firstError = { source, labels, excerpt: firstError };
    this.#firstSuspect ??= firstSuspect && { source, labels, excerpt: firstSuspect };
    const name = labelValue(labels, "step");
    const isWork = name !== "" && !this.#step.isSkipped && !CLEANUP_STEP.test(name);
    if (isWork && (this.#failedSteps[0] ?? this.#failedActionStep)) this.#laterStepCount++;
    // A log that was cut may lack the start of its failed step.
    if (exit !== undefined && (name !== "" || exit.text.startsWith("##[error]"))) {
      if (this.#failedSteps.length === 0) this.#laterStepCount = 0;
      if (this.#failedSteps.length < MAX_FAILED_STEPS)
        this.#failedSteps.push(stepCauses.explain({ hasFailed: true })!);
      return;
    }
    // On GitHub Actions, a failed action prints only `##[error]`. A failed script also prints an
    // exit code, which was handled above.
    if (this.#step.hasAnnotation && !this.#step.isScript)
      this.#failedActionStep ??= stepCauses.explain({ hasFailed: true });
    if (isWork) this.#lastStep = stepCauses.explain({ hasFailed: true }) ?? this.#lastStep;
    const evidence = stepCauses.explain({ hasFailed: false });
    if (this.#step.isContainer && (evidence?.score ?? 0) > INDIRECT_STRENGTH)
      this.#failedContainerStep ??= evidence;
    if (evidence !== undefined && evidence.score >= (this.#highestScoringStep?.score ?? 0))
      this.#highestScoringStep = evidence;
  }
}
