/** The lines of one step, container or file, and the evidence of a failure among them. */
import type { Labels } from "../../model/labels.ts";
import type { Role } from "./classify.ts";
import { copyLine, Excerpt, type TextLine } from "./excerpt.ts";

/** From the best explanation to the weakest. */
const EXPLANATIONS: readonly Role[] = ["cause", "failure", "error", "suspect", "verdict", "exit"];
const RECENT_MAX = 8;
const CONTEXT_LINES = 3;
/** An exception explains a failure that is reported within so many lines. */
const NEAR_LINES = 25;

export class Section {
  readonly source: string;
  readonly labels: Labels;
  /** The first line of each role. */
  readonly evidence = new Map<Role, Excerpt>();
  firstMs: number | undefined;
  lastMs: number | undefined;
  #recent: TextLine[] = [];
  #open: Excerpt[] = [];
  #exception: { readonly excerpt: Excerpt; readonly at: number } | undefined;
  #lines = 0;

  constructor(source: string, labels: Labels) {
    this.source = source;
    this.labels = labels;
  }

  /** Lower is better; infinite without any evidence. */
  get rank(): number {
    const rank = EXPLANATIONS.findIndex((role) => this.evidence.has(role));
    return rank < 0 ? Number.POSITIVE_INFINITY : rank;
  }

  /** The best evidence, or the section's last lines if there is none. */
  get explanation(): Excerpt | undefined {
    const last = this.#recent.at(-1);
    return (
      this.evidence.get(EXPLANATIONS[this.rank] ?? "other") ??
      (last && new Excerpt(this.#recent.slice(0, -1), last, this.lastMs))
    );
  }

  /** Jenkins lists the stages after a failure too. */
  get isSkipped(): boolean {
    return this.#recent.some(({ text }) => /^Stage .* skipped due to/.test(text));
  }

  extendTo(timeMs: number): void {
    this.firstMs = Math.min(this.firstMs ?? timeMs, timeMs);
    this.lastMs = Math.max(this.lastMs ?? timeMs, timeMs);
  }

  add(line: TextLine, role: Role, timeMs: number | undefined): void {
    this.#lines++;
    if (role === "passed") {
      // What came before a passing test says nothing about a later failure.
      this.#exception = undefined;
      this.#recent = [];
      for (const excerpt of this.#open) excerpt.end();
    }
    if (this.#open.length > 0) {
      for (const excerpt of this.#open) excerpt.append(line);
      this.#open = this.#open.filter(({ isComplete }) => !isComplete);
    }
    if (role === "passed") return;
    if (role !== "other" && role !== "warning") this.#record(line, role, timeMs);
    if (this.#recent.push(line) > RECENT_MAX) this.#recent.shift();
  }

  /** Copies the recent lines, releasing the buffers that they are substrings of. */
  detach(): void {
    this.#recent = this.#recent.map(copyLine);
  }

  #record(line: TextLine, role: Role, timeMs: number | undefined): void {
    const { evidence } = this;
    const keep = (as: Role, excerpt?: Excerpt) => {
      if (!evidence.has(as)) evidence.set(as, excerpt ?? this.#startExcerpt(line, role, timeMs));
    };
    const nearbyException =
      this.#exception !== undefined && this.#lines - this.#exception.at <= NEAR_LINES
        ? this.#exception.excerpt
        : undefined;
    if (role !== "exception") {
      if (
        nearbyException !== undefined &&
        (role === "failure" || role === "verdict" || role === "exit")
      )
        keep("cause", nearbyException);
      keep(role);
      return;
    }
    if (evidence.has("cause")) return;
    // Exceptions in a row are one report.
    const excerpt =
      nearbyException !== undefined && this.#lines - this.#exception!.at <= 2
        ? nearbyException
        : this.#startExcerpt(line, role, timeMs);
    this.#exception = { excerpt, at: this.#lines };
    keep(evidence.has("failure") ? "cause" : "error", excerpt);
  }

  #startExcerpt(line: TextLine, role: Role, timeMs: number | undefined): Excerpt {
    // The reason precedes a verdict, and in verbose output also the line of a failed Go test.
    const looksBack =
      role === "verdict" ||
      role === "exit" ||
      (line.text.includes("--- FAIL") && this.#recent.at(-1)?.text.startsWith("    "));
    const excerpt = new Excerpt(
      looksBack ? this.#recent : this.#recent.slice(-CONTEXT_LINES),
      line,
      timeMs,
    );
    this.#open.push(excerpt);
    return excerpt;
  }
}
