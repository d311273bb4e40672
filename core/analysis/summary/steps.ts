/** Tracks which CI step each line belongs to, using the markers that CI systems print. */
import { stepsAfter } from "../logfile/line-labels.ts";
import { copyText } from "./excerpt.ts";

const TRAVIS_MARKER = /travis_(?:time|fold):(?:start|end):[\w.:=,-]*\r?/g;
const TRAVIS_EXIT_END =
  /^(?!.*(?:The command|ERROR:) ").*" (?:failed and )?exited with [1-9]\d*(?: during .{0,30})?\.$/;
const GITLAB_MARKER = /section_(?:start|end):\d{10}:[^\r]*\r?/g;
const BUILDKITE_GROUP = /^(?:~~~|---|\+\+\+) (?!FAIL|PASS|SKIP|[ab]?\/|[Ee]xpected|[Aa]ctual)(.+)/;

export class StepTracker {
  /** The open steps, innermost last. Each marker makes a new array, even if it repeats a name. */
  open: readonly string[] = [];
  isTravis = false;
  #expectsCommand = false;
  /** The duration that Travis CI reported in the latest line for the step that was open before it. */
  reportedMs: number | undefined;
  #expectsDuration = false;

  /** Advances past a line, and returns its unwrapped `message` as the CI system would show it. */
  read(line: string, message: string): string {
    this.reportedMs = undefined;
    if (message.charCodeAt(0) === 0x7b && message.endsWith("}")) return message;
    let text = message;
    const open = stepsAfter(this.open, line);
    if (open !== this.open) {
      this.open = open.map(copyText);
      text = text.replace(GITLAB_MARKER, "");
    }
    if (text.includes("travis_")) {
      const duration = this.#expectsDuration ? /,duration=(\d{1,18})/.exec(text) : null;
      if (duration !== null) {
        this.reportedMs = Math.floor(Number(duration[1]) / 1e6);
        this.#expectsDuration = false;
      }
      this.#expectsCommand ||= text.includes("travis_time:start:");
      this.isTravis ||= this.#expectsCommand;
      text = text.replace(TRAVIS_MARKER, "");
    }
    text = visibleText(text);
    if (this.#expectsCommand && text !== "") {
      this.#expectsCommand = false;
      this.#expectsDuration = text.startsWith("$ ");
      if (this.#expectsDuration) this.open = [copyText(text.slice(2))];
    } else if (line.startsWith("\x1b_bk;")) {
      const name = BUILDKITE_GROUP.exec(text)?.[1];
      if (name !== undefined) this.open = [copyText(name)];
    }
    // Travis CI quotes a failed command, which may span lines.
    if (this.isTravis && TRAVIS_EXIT_END.test(text)) return `The command "… ${text}`;
    return text;
  }
}

/** What a terminal would show: a carriage return starts the line anew. */
function visibleText(message: string): string {
  const text = message.trimEnd();
  return text.includes("\r") && !text.includes("\n")
    ? text.slice(text.lastIndexOf("\r") + 1)
    : text;
}
