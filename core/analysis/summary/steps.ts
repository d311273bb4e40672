/**
 * Tracks which CI step each log line belongs to, using the markers that CI systems print. This file
 * reads those of Buildkite and Travis CI, and leaves GitHub, GitLab, Azure and Jenkins to
 * `stepsAfter` in line-labels.ts.
 *
 * In Buildkite, a group heading starts a step. In Travis CI, a step is the `$ command` after a
 * `travis_time:start` marker, and the end marker carries its duration.
 */
import { stepsAfter } from "../logfile/line-labels.ts";
import { copyText } from "./excerpt.ts";

const OPEN_BRACE = 0x7b;
const BUILDKITE_LINE_PREFIX = "\x1b_bk;";
const TRAVIS_MARKER = /travis_(?:time|fold):(?:start|end):[\w.:=,-]*\r?/g;
/** Matches `" exited with 1.` at the end of a line that lacks the opening words of that report. */
const TRAVIS_EXIT_END =
  /^(?!.*(?:The command|ERROR:) ").*" (?:failed and )?exited with [1-9]\d*(?: during .{0,30})?\.$/;
const TRAVIS_QUOTE_END = /" (?:exited with|failed)/;
const GITLAB_MARKER = /section_(?:start|end):\d{10}:[^\r]*\r?/g;
/** Captures a group's name, but skips the similar lines of Go tests and diffs. */
const BUILDKITE_GROUP = /^(?:~~~|---|\+\+\+) (?!FAIL|PASS|SKIP|[ab]?\/|[Ee]xpected|[Aa]ctual)(.+)/;

export class StepTracker {
  /**
   * The open steps, innermost last. Every marker replaces the array, so callers can detect a new
   * step by identity.
   */
  open: readonly string[] = [];
  isTravis = false;
  #expectsCommand = false;
  /** The duration of the step that just ended, if the last line read had a Travis CI end marker. */
  endedStepDurationMs: number | undefined;
  #expectsDuration = false;
  /** After a command, Travis CI quotes it with its line breaks in `The command "…" exited with 1`. */
  #report: "expected" | "quoting" | undefined;

  /**
   * Updates the open steps from a raw `line`. `message` is the same line without prefixes and
   * colours. Returns that message as the CI system would display it.
   */
  read(line: string, message: string): string {
    this.endedStepDurationMs = undefined;
    const isJson = message.charCodeAt(0) === OPEN_BRACE && message.endsWith("}");
    if (isJson) return message;
    let text = message;
    const open = stepsAfter(this.open, line);
    if (open !== this.open) {
      this.open = open.map(copyText);
      text = text.replace(GITLAB_MARKER, "");
    }
    if (text.includes("travis_")) {
      this.#readTravisMarkers(text);
      text = text.replace(TRAVIS_MARKER, "");
    }
    text = visibleText(text);
    if (this.#expectsCommand && text !== "") {
      this.#expectsCommand = false;
      this.#expectsDuration = text.startsWith("$ ");
      if (this.#expectsDuration) this.open = [copyText(text.slice(2))];
    } else if (line.startsWith(BUILDKITE_LINE_PREFIX)) {
      const name = BUILDKITE_GROUP.exec(text)?.[1];
      if (name !== undefined) this.open = [copyText(name)];
    }
    if (this.#report !== undefined && text !== "") {
      const isReport = this.#report === "quoting" || text.startsWith('The command "');
      this.#report = isReport && !TRAVIS_QUOTE_END.test(text) ? "quoting" : undefined;
      if (this.#report === "quoting") return "";
    }
    // This is the last line of a multi-line `The command "…" exited with 1`. Restore the opening
    // words so that it is recognised as an exit status.
    if (this.isTravis && TRAVIS_EXIT_END.test(text)) return `The command "… ${text}`;
    return text;
  }

  #readTravisMarkers(text: string): void {
    const durationNs = this.#expectsDuration ? /,duration=(\d{1,18})/.exec(text)?.[1] : undefined;
    if (durationNs !== undefined) {
      this.endedStepDurationMs = Math.floor(Number(durationNs) / 1e6);
      this.#expectsDuration = false;
    }
    if (text.includes("travis_time:start:")) this.#report = undefined;
    else if (text.includes("travis_time:end:")) this.#report = "expected";
    this.#expectsCommand ||= text.includes("travis_time:start:");
    this.isTravis ||= this.#expectsCommand;
  }
}

/** Returns the text that a terminal would show: a carriage return overwrites what precedes it. */
function visibleText(message: string): string {
  const text = message.trimEnd();
  return text.includes("\r") && !text.includes("\n")
    ? text.slice(text.lastIndexOf("\r") + 1)
    : text;
}
