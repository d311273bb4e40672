/**
 * Finds all matches and their groups in total time linear in the text. A backward sweep
 * (reverse-dfa.ts) records, for each position, the instructions that can still reach a match. A
 * forward walk (walk.ts) then takes the highest-priority live path, as a backtracking engine would,
 * but never backtracks. Text far ahead of a match is therefore scanned once, however many matches
 * precede it.
 */
import { Bug } from "../../model/errors.ts";
import type { Node } from "./ast.ts";
import type { RegexMatch } from "./match.ts";
import { compileProgram } from "./program.ts";
import { hasInstruction, type InstructionSet, ReverseDfa } from "./reverse-dfa.ts";
import { type SweptText, Walk } from "./walk.ts";

/** The largest buffer that is kept for reuse, in positions of four bytes. */
const POOLED_POSITIONS_MAX = 1 << 16;

export class Finder {
  readonly start: number;
  readonly dfa: ReverseDfa;
  readonly walk: Walk;
  /** A row buffer for reuse by the next text. */
  #pooledRows: Int32Array | undefined = new Int32Array(256);

  /** `groups` includes the whole match. `room` is the capacity of the DFA table. */
  constructor(node: Node, options: { pattern: string; groups: number; room?: number }) {
    const { pattern, groups, room } = options;
    const program = compileProgram(node, pattern, { captures: true });
    this.start = program.start;
    this.dfa = new ReverseDfa(program, pattern, room);
    this.walk = new Walk(program, groups);
  }

  /** The leftmost match. */
  first(text: string): RegexMatch | undefined {
    const sweep = new Sweep(this, text);
    const match = sweep.find(0);
    sweep.close();
    return match;
  }

  /** Prepares a text for several searches. */
  sweep(text: string): Sweep {
    return new Sweep(this, text);
  }

  acquireRows(positions: number): Int32Array {
    const pooled = this.#pooledRows;
    this.#pooledRows = undefined;
    return pooled !== undefined && pooled.length >= positions ? pooled : new Int32Array(positions);
  }

  releaseRows(rows: Int32Array): void {
    if (rows.length <= POOLED_POSITIONS_MAX) this.#pooledRows = rows;
  }
}

/** An inclusive range of the text whose states fitted in the DFA table together. */
interface Segment {
  readonly start: number;
  readonly end: number;
  /** The live instructions at its end, for sweeping again after the table is cleared. */
  readonly reach: InstructionSet;
  generation: number;
}

/**
 * The live instructions at each position of one text. Matches must be requested from left to right.
 */
export class Sweep implements SweptText {
  readonly text: string;
  readonly rows: Int32Array;
  readonly reaches: readonly InstructionSet[];
  readonly #finder: Finder;
  /** Ordered from right to left. Most texts have one segment. */
  readonly #segments: Segment[] = [];

  constructor(finder: Finder, text: string) {
    this.text = text;
    this.rows = finder.acquireRows(text.length + 1);
    this.reaches = finder.dfa.reaches;
    this.#finder = finder;
    this.#sweep();
  }

  /** Returns the leftmost match at or after `from`, which must ascend between calls. */
  find(from: number): RegexMatch | undefined {
    const { text, rows, reaches } = this;
    const { start, walk } = this.#finder;
    for (let at = from, last = -1; at <= text.length; at++) {
      if (at > last) last = this.enter(at);
      if (rows[at] !== 0 && hasInstruction(reaches[rows[at]!]!, start))
        return walk.matchAt(at, this);
    }
    return undefined;
  }

  enter(at: number): number {
    while (at > this.#segments.at(-1)!.end) this.#segments.pop();
    const segment = this.#segments.at(-1)!;
    if (segment.generation !== this.#finder.dfa.generation) this.#sweepAgain(segment);
    return segment.end;
  }

  /** Releases the row buffer. Must be called after the last search. */
  close(): void {
    this.#finder.releaseRows(this.rows);
  }

  #sweep(): void {
    const { text, rows, reaches } = this;
    const { dfa } = this.#finder;
    dfa.begin();
    let row = dfa.rowAtEnd(text);
    for (let end = text.length; ; ) {
      const reach = reaches[row]!;
      const generation = dfa.generation;
      const start = dfa.sweep(text, { from: end, row, until: 0 }, rows);
      this.#segments.push({ start, end, reach, generation });
      if (start === 0) return;
      // The table is full, so it is cleared and seeded with the current state.
      const last = reaches[rows[start]!]!;
      dfa.clear();
      row = dfa.internState(last);
      end = start;
    }
  }

  #sweepAgain(segment: Segment): void {
    const { dfa } = this.#finder;
    const { start, end, reach } = segment;
    dfa.clear();
    const row = dfa.internState(reach);
    const reached = dfa.sweep(this.text, { from: end, row, until: start }, this.rows);
    if (reached !== start) throw new Bug(`${reached} reached instead of ${start}`);
    segment.generation = dfa.generation;
  }
}
