/**
 * Picks the line that best explains a failure in one section of a log (a CI step, a container or a
 * file), for `lokits summary`.
 *
 * Error lines are scored by their kind (`Role` in classify.ts): a compiler diagnostic beats a
 * failed test, which beats a logged error. A line loses points if it is far from the end or a
 * success follows it. It scores zero if it also occurs in the baseline, the log of a good run. If
 * no line scores high enough, the section's last informative line is reported.
 */
import type { Labels } from "../../model/labels.ts";
import {
  isAfterword,
  isBareHeading,
  isBoilerplate,
  isPassing,
  isRecap,
  isRelayedFailure,
  isRunnerFailure,
  isStackFrame,
  isVerdictWithReason,
  locatesDiagnostic,
  type Role,
} from "./classify.ts";
import { copyLine, Excerpt, type TextLine } from "./excerpt.ts";
import { type FailedTest, FailedTests } from "./failed-tests.ts";

export interface ClassifiedLine extends TextLine {
  readonly role: Role;
  readonly timeMs: number | undefined;
  /** Whether its log level is error or worse. */
  readonly isError: boolean;
  /** Whether the baseline has the line too. */
  readonly isInBaseline: boolean;
}

/** The most likely cause of a failure, with the lines that support it. */
export interface Explanation {
  readonly labels: Labels;
  /** The cause and the lines around it. */
  readonly excerpt: Excerpt;
  readonly score: number;
  /** Further evidence, the best first. */
  readonly related: readonly TextLine[];
  /** The last informative lines. Empty if nothing says that the section ended in failure. */
  readonly ending: readonly TextLine[];
  /** The CI system's report that the step failed. */
  readonly exit: TextLine | undefined;
  /** The line that names the first failed test. */
  readonly firstFailure: TextLine | undefined;
  readonly failedTests: readonly FailedTest[];
}

/**
 * A group of nearby lines with the same role, from `line` to `last`. The first is shown, since
 * later errors are often its consequences.
 */
interface Candidate {
  line: TextLine;
  readonly excerpt: Excerpt | undefined;
  readonly isInBaseline: boolean;
  strength: number;
  last: TextLine;
  /** The number of stack frames and other details in the section before `last`. */
  framesBefore: number;
}

/** The strength of a line whose wording alone suggests an error. */
export const SUSPECT_STRENGTH = 60;
/** The score of each role before any penalty. */
const STRENGTHS: Partial<Record<Role, number>> = {
  cause: 100,
  failure: 88,
  exception: 70,
  error: 66,
  suspect: SUSPECT_STRENGTH,
  verdict: 50,
};
/** The score of a failed step's last line, which other evidence has to beat. */
export const ENDING_SCORE = 56;
/** A candidate loses this many points each time its distance from the section's end doubles. */
const DISTANCE_PENALTY = 6;
const DISTANCE_UNIT_LINES = 8;
const REPORT_DISTANCE_UNIT_LINES = 500;
/** The strength of an exception in the report of a failed test. */
const TEST_EXCEPTION_STRENGTH = 96;
/**
 * The strength of a build tool's final recap, and of an exception just before a failure. A passed
 * test demotes only candidates that are weaker than this.
 */
export const INDIRECT_STRENGTH = 80;
/** The strength of a candidate once a later test has passed or a tool has reported success. */
const DEMOTED_STRENGTH = 40;
/** The strength of an exception that the program caught. */
const HANDLED_STRENGTH = 30;
const MIN_RELATED_SCORE = 20;
const MAX_CANDIDATES_PER_ROLE = 3;
const NEAR_LINES = 25;
const COMMAND_LINES = 100;
const ADJACENT_LINES = 3;
const CONTEXT_LINES = 3;
const ENDING_LINES = 12;
const SPACE = 0x20;
const USAGE = /^[Uu]sage(?::| of )/;
const USAGE_HEADING = /^[A-Za-z ]{1,30}:$/;
/** If the CI system reports a timeout or a lost runner, that line is the cause. */
const TIMEOUT =
  /^(?!.*The command ").*(?:no output|exceeded the maximum|timed out|(?:took|ran) longer|shutdown signal)/i;
const CANCELLATION = /^(?!.*The command ").*(?:cancel|ABORTED|was interrupted)/;

/** Whether the CI system's report says that somebody or something stopped the job on purpose. */
export function isCancellation(exit: TextLine | undefined): boolean {
  return exit !== undefined && CANCELLATION.test(exit.text) && !TIMEOUT.test(exit.text);
}

/** Whether a line precedes the first one so far. Without times, the order of the lines decides. */
export function isEarlier(
  { timeMs }: { timeMs: number | undefined },
  first: Excerpt | undefined,
): boolean {
  return first === undefined || (timeMs !== undefined && timeMs < (first.timeMs ?? timeMs));
}

/** Call `add` with each line of the section, then `explain`. */
export class CauseRanker {
  readonly labels: Labels;
  /** The CI system's report that the step failed. Later lines are not evidence. */
  exit: TextLine | undefined;
  /** The earliest error that the baseline does not have. */
  firstError: Excerpt | undefined;
  /** Likewise, the first line that suggests a failure, although its level is not error. */
  firstSuspect: Excerpt | undefined;
  /** The candidates of each role: the latest ones, and the strongest earlier one. */
  readonly #candidates = new Map<Role, Candidate[]>();
  readonly #tests = new FailedTests();
  #recentLines: ClassifiedLine[] = [];
  #incompleteExcerpts: Excerpt[] = [];
  #position = 0;
  #frames = 0;
  /** What the indented lines that follow belong to. */
  #block: "error" | "usage" | undefined;
  #lastSuccessPosition = 0;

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
    const isIndented = line.text.charCodeAt(0) <= SPACE;
    const isDetail = this.#continuesBlock(line, isIndented);
    if (isDetail || (isIndented && isStackFrame(line.text))) this.#frames++;
    if (isIndented) this.#promoteLocatedLine(line);
    this.#tests.add(line.text, role, this.#recentLines[this.#recentLines.length - 1]?.text);
    if (role === "passed" || role === "success") this.#demoteCandidates(role);
    if (this.#incompleteExcerpts.length > 0) {
      for (const excerpt of this.#incompleteExcerpts) excerpt.append(line);
      this.#incompleteExcerpts = this.#incompleteExcerpts.filter(({ isComplete }) => !isComplete);
    }
    const isCandidate = role !== "other" && role in STRENGTHS;
    const excerpt = isCandidate || line.isError ? this.#recordFirst(line) : undefined;
    if (isCandidate) this.#recordCandidate(line, excerpt);
    if (!isDetail || this.#block !== "usage") this.#recentLines.push(line);
  }

  /** A faster `add` for a JSON line without a role. */
  addRoutine(line: ClassifiedLine): void {
    if (this.exit !== undefined) return;
    if (this.#incompleteExcerpts.length > 0 || this.#tests.tests.length > 0) {
      this.add(line);
      return;
    }
    this.#block = undefined;
    this.#position = line.position;
    this.#recentLines.push(line);
  }

  /** Forgets the lines so far, which were not output. */
  discardEvidence(): void {
    this.#candidates.clear();
    this.#recentLines = [];
  }

  /** Demotes the latest exception, because the program caught it. */
  markHandled(): void {
    for (const role of ["cause", "exception"] as const) {
      const candidate = this.#findNearbyCandidate(role, ADJACENT_LINES);
      if (candidate !== undefined) candidate.strength = HANDLED_STRENGTH;
    }
  }

  /** Drops the lines that can no longer be shown. */
  trim(): void {
    const kept = new Set([
      ...this.#getLastInformativeLines(),
      ...this.#recentLines.slice(-CONTEXT_LINES),
    ]);
    const reason = this.#recentLines.findLast(mayGiveReason);
    if (reason !== undefined) kept.add(reason);
    this.#recentLines = [...kept].sort((a, b) => a.position - b.position);
  }

  /** Copies the lines that may be shown, so that the read buffers can be freed. */
  detach(): void {
    this.trim();
    this.#recentLines = this.#recentLines.map((line) => ({ ...line, text: copyLine(line).text }));
    for (const candidates of this.#candidates.values())
      for (const candidate of candidates) {
        candidate.line = candidate.excerpt?.line ?? copyLine(candidate.line);
        candidate.last = copyLine(candidate.last);
      }
  }

  /**
   * Returns the most likely cause with its supporting lines, if any. `hasFailed` means that the
   * section is known to end in failure, so its last lines count as evidence too.
   */
  explain({ hasFailed }: { hasFailed: boolean }): Explanation | undefined {
    this.detach();
    const ending =
      hasFailed || this.#candidates.has("verdict") ? this.#getLastInformativeLines() : [];
    const reason = ending.length > 0 ? this.#recentLines.findLast(mayGiveReason) : undefined;
    const ranked = this.#rank((reason ?? ending.at(-1))?.position);
    const best = ranked[0];
    const notPassing = ending.filter((line) => !isPassing(line));
    const last =
      reason ??
      notPassing.findLast(({ role, isInBaseline }) => !isInBaseline && role !== "verdict") ??
      notPassing.at(-1) ??
      this.exit;
    const exitText = this.exit?.text ?? "";
    const exitGivesReason = TIMEOUT.test(exitText) || isRunnerFailure(exitText);
    const usesBestCandidate =
      !exitGivesReason && best !== undefined && (last === undefined || best.score > ENDING_SCORE);
    const fallbackLine = exitGivesReason ? this.exit : last;
    const line = usesBestCandidate ? best.line : fallbackLine;
    if (line === undefined) return undefined;

    const excerpt = (usesBestCandidate ? best.excerpt : undefined) ?? this.#recentExcerpt(line);
    return {
      labels: this.labels,
      excerpt: skipHeadings(excerpt),
      score: usesBestCandidate ? best.score : ENDING_SCORE,
      related: listEvidence(ranked).filter(({ text }) => text !== line.text),
      ending,
      exit: this.exit,
      firstFailure: this.#candidates.get("failure")?.[0]?.line,
      failedTests: this.#tests.tests,
    };
  }

  /** Whether the line is a detail of the error above it, or a part of a program's usage text. */
  #continuesBlock({ role, text }: ClassifiedLine, isIndented: boolean): boolean {
    if (role !== "other")
      this.#block = role === "exception" || role === "error" ? "error" : undefined;
    else if (isIndented || (this.#block === "usage" && USAGE_HEADING.test(text)))
      return this.#block !== undefined;
    else this.#block = USAGE.test(text) ? "usage" : undefined;
    return false;
  }

  /** Some diagnostics can be told from other text only by the location on their next line. */
  #promoteLocatedLine({ text, position }: ClassifiedLine): void {
    const previous = this.#recentLines.at(-1);
    if (previous?.position !== position - 1 || !locatesDiagnostic(text, previous.text)) return;
    // The line must not be part of its own context.
    this.#recentLines.pop();
    this.#recordCandidate({ ...previous, role: "cause" }, undefined);
    this.#recentLines.push(previous);
  }

  #rank(end: number | undefined): (Candidate & { score: number })[] {
    const ranked = [...this.#candidates.values()]
      .flat()
      .map((candidate) => ({ ...candidate, score: this.#score(candidate, end) }))
      .sort((a, b) => b.score - a.score || a.line.position - b.line.position);
    const [best] = ranked;
    if (best === undefined || givesReason(best)) return ranked;
    // The best report only says that something failed, so it vouches for the best one that says why.
    const reason = ranked.find(
      (other) =>
        other.strength >= STRENGTHS.error! && other.score > DEMOTED_STRENGTH && givesReason(other),
    );
    if (reason === undefined) return ranked;
    return [{ ...reason, score: best.score }, ...ranked.filter((other) => other !== reason)];
  }

  #score(
    { strength, last, isInBaseline, framesBefore }: Candidate,
    end: number | undefined,
  ): number {
    if (isInBaseline) return 0;
    if (end === undefined) return strength;
    // A long stack trace or list of details does not make its error any older.
    const distance = Math.max(0, end - last.position - (this.#frames - framesBefore));
    // Compilers and test runners continue after a failure, so their reports are often far from the
    // end. Their penalty grows in coarse steps, so that nearby reports tie and the first one wins.
    if (strength > INDIRECT_STRENGTH) {
      const wholeDoublings = Math.floor(Math.log2(1 + distance / REPORT_DISTANCE_UNIT_LINES));
      return strength - DISTANCE_PENALTY * wholeDoublings;
    }
    const penalty = DISTANCE_PENALTY * Math.log2(1 + distance / DISTANCE_UNIT_LINES);
    return strength - (strength === INDIRECT_STRENGTH ? penalty / 2 : penalty);
  }

  #getLastInformativeLines(): ClassifiedLine[] {
    const lines: ClassifiedLine[] = [];
    for (
      let index = this.#recentLines.length - 1;
      index >= 0 && lines.length < ENDING_LINES;
      index--
    ) {
      const line = this.#recentLines[index]!;
      if (!lines.some(({ text }) => text === line.text) && !isBoilerplate(line.text))
        lines.push(line);
    }
    return lines.reverse();
  }

  #recentExcerpt(line: TextLine): Excerpt {
    const index = this.#recentLines.findIndex(({ position }) => position === line.position);
    if (index < 0) return new Excerpt([], line, undefined);
    const before = this.#recentLines.slice(0, index).slice(-CONTEXT_LINES);
    const excerpt = new Excerpt(before, line, this.#recentLines[index]!.timeMs);
    for (const next of this.#recentLines.slice(index + 1)) excerpt.append(next);
    return excerpt;
  }

  /** Demotes earlier errors after a passed test, and also diagnostics after a tool's success. */
  #demoteCandidates(by: "passed" | "success"): void {
    this.#incompleteExcerpts = [];
    this.#lastSuccessPosition = this.#position;
    const demotesAll =
      by === "success" && !this.#candidates.has("verdict") && this.#tests.tests.length === 0;
    for (const candidates of this.#candidates.values())
      for (const candidate of candidates)
        if (demotesAll || candidate.strength < INDIRECT_STRENGTH)
          candidate.strength = DEMOTED_STRENGTH;
  }

  /**
   * Returns the latest candidate of a role, if it ended at most `lines` ago and no test has passed
   * since.
   */
  #findNearbyCandidate(role: Role, lines: number): Candidate | undefined {
    const candidate = this.#candidates.get(role)?.at(-1);
    if (candidate?.strength === HANDLED_STRENGTH) return undefined;
    const start = Math.max(this.#lastSuccessPosition, this.#position - lines);
    return candidate !== undefined && candidate.last.position >= start ? candidate : undefined;
  }

  #recordFirst(line: ClassifiedLine): Excerpt | undefined {
    // Python names the exception below the frames.
    if (line.text === "Traceback (most recent call last):") return undefined;
    const first = line.isError ? "firstError" : "firstSuspect";
    if (line.isInBaseline || !isEarlier(line, this[first])) return undefined;
    this[first] = this.#startExcerpt(line);
    return this[first];
  }

  #recordCandidate(line: ClassifiedLine, excerpt: Excerpt | undefined): void {
    const { role, isInBaseline } = line;
    if (role === "failure" || role === "verdict") this.#promotePrecedingException(line);
    // The fields of a structured error follow its message, and say more than a task runner does.
    const mayRelay = role !== "verdict" && role !== "cause" && !line.text.includes("\n");
    if (mayRelay && isRelayedFailure(line.text)) return;
    const isStrong = role === "cause" || role === "failure";
    const candidate = this.#findNearbyCandidate(role, isStrong ? NEAR_LINES : ADJACENT_LINES);
    // A build tool may name the failed action before it prints the compiler's diagnostic.
    const followsRecap =
      role === "cause" && candidate?.strength === INDIRECT_STRENGTH && !isRecap(line.text);
    if (candidate !== undefined && candidate.isInBaseline === isInBaseline && !followsRecap) {
      candidate.last = line;
      candidate.framesBefore = this.#frames;
      return;
    }
    const candidates = this.#candidates.get(role) ?? [];
    // A line that the baseline has is only a last resort, and gives way to any new line of its
    // role.
    if (isInBaseline && candidates.length > 0) return;
    if (!isStrong && role !== "verdict" && isBoilerplate(line.text)) return;
    if (candidates[0]?.isInBaseline) candidates.shift();
    // Weaker roles get no excerpt here. They are frequent and can win only near the end, where the
    // recent lines supply the context.
    if (isStrong || role === "exception") excerpt ??= this.#startExcerpt(line);
    candidates.push({
      line,
      excerpt,
      isInBaseline,
      strength: this.#getInitialStrength(line),
      last: line,
      framesBefore: this.#frames,
    });
    if (candidates.length > MAX_CANDIDATES_PER_ROLE) {
      const weakerOfOldestTwo = candidates[0]!.strength < candidates[1]!.strength ? 0 : 1;
      candidates.splice(weakerOfOldestTwo, 1);
    }
    this.#candidates.set(role, candidates);
  }

  /** An exception shortly before a failed test or a tool's verdict is probably its reason. */
  #promotePrecedingException({ role, position, text }: ClassifiedLine): void {
    // Docker reports on a whole command, which may have printed much after its exception.
    const isDocker = text.includes("did not complete successfully");
    const exception = this.#findNearbyCandidate("exception", isDocker ? COMMAND_LINES : NEAR_LINES);
    if (exception === undefined) return;
    if (isDocker || role === "failure" || position - exception.last.position <= ENDING_LINES)
      exception.strength = Math.max(exception.strength, INDIRECT_STRENGTH);
  }

  #getInitialStrength({ role, text }: ClassifiedLine): number {
    // Gradle names the task here, and gives the reason elsewhere.
    if (text.startsWith("> Task ")) return STRENGTHS.verdict!;
    if (role === "verdict" && isVerdictWithReason(text)) return INDIRECT_STRENGTH;
    // The strength check excludes a failure that was demoted or is only a recap.
    const isInFailedTest =
      role === "exception" &&
      this.#findNearbyCandidate("failure", NEAR_LINES)?.strength === STRENGTHS.failure;
    const strength = isInFailedTest ? TEST_EXCEPTION_STRENGTH : STRENGTHS[role]!;
    return strength > INDIRECT_STRENGTH && isRecap(text) ? INDIRECT_STRENGTH : strength;
  }

  #startExcerpt(line: ClassifiedLine): Excerpt {
    const before = this.#recentLines
      .slice(-CONTEXT_LINES)
      .filter(({ position }) => position > this.#lastSuccessPosition);
    const excerpt = new Excerpt(before, line, line.timeMs);
    this.#incompleteExcerpts.push(excerpt);
    return excerpt;
  }
}

function givesReason({ excerpt, line }: Candidate): boolean {
  return !isRelayedFailure((excerpt ? skipHeadings(excerpt).line : line).text);
}

function skipHeadings(excerpt: Excerpt): Excerpt {
  const { line, after } = excerpt;
  // Advice on stdout may land in the middle of a report on stderr.
  const index = after.findIndex(({ text }) => !isBoilerplate(text));
  const next = after[index]?.text;
  if (next === undefined || isPassing({ role: "other", text: next })) return excerpt;
  const isInReport = [...excerpt.before, line].some(({ text }) => text === "* What went wrong:");
  if (isInReport && after.slice(0, index).some(({ text }) => text === "* Try:")) return excerpt;
  const isHeading =
    isBareHeading(line.text) || (isInReport && getChainDepth(next) > getChainDepth(line.text));
  return isHeading ? skipHeadings(excerpt.advance(index)) : excerpt;
}

/** Gradle prints each cause below its effect, after a `>` that is indented further. */
function getChainDepth(text: string): number {
  return /^ *> (?!Task )/.exec(text)?.[0].length ?? 0;
}

function mayGiveReason(line: ClassifiedLine): boolean {
  const { role, text, isInBaseline } = line;
  if (isInBaseline || role === "verdict") return false;
  if (text.startsWith('{"')) return true;
  if (isPassing(line) || text.startsWith("> Task ")) return false;
  if (isBoilerplate(text) || isRelayedFailure(text)) return false;
  return role in STRENGTHS || !isAfterword(text);
}

/** Returns the distinct lines of the ranked candidates, the most convincing first. */
function listEvidence(ranked: readonly (Candidate & { score: number })[]): TextLine[] {
  const convincing = ranked.filter(({ score }) => score > ENDING_SCORE);
  const direct = ranked.filter(({ score }) => score > INDIRECT_STRENGTH);
  const plausible = ranked.filter(({ score }) => score >= MIN_RELATED_SCORE);
  const lines = [
    ...convincing.map(({ line }) => line),
    ...direct.map(({ last }) => last),
    ...plausible.map(({ line }) => line),
  ];
  const linesByText = new Map(lines.map((line) => [line.text, line]));
  return [...linesByText.values()];
}
