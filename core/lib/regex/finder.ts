/**
 * Finds all matches of a regex and their groups, in time linear in the text. The regex is compiled
 * to NFA instructions. First, a Sweep scans the text backwards with a DFA and records, for each
 * position, the live instructions: those from which a match can still be reached. They are
 * `liveSets[rows[position]]`, where a row is a state in the DFA's table. Then a Walk goes forwards
 * along the highest-priority live path, as a backtracking engine would, but never needs to
 * backtrack.
 *
 * If the DFA's table fills up, it is cleared and the sweep starts a new segment of the text. A
 * segment whose rows were cleared is swept again when the walk reaches it.
 */
import { Bug } from "../../model/errors.ts";
import type { Node } from "./ast.ts";
import { compileProgram, OP, type Program } from "./program.ts";
import { hasInstruction, type InstructionSet, ReverseDfa } from "./reverse-dfa.ts";

/**
 * A row buffer is kept for reuse if it covers at most this many text positions. Each takes four
 * bytes.
 */
const MAX_POOLED_POSITIONS = 1 << 16;

export class Finder {
  /** The program's entry instruction. */
  readonly start: number;
  readonly dfa: ReverseDfa;
  readonly walk: Walk;
  /** A row buffer for reuse by the next text. */
  #pooledRows: Int32Array | undefined = new Int32Array(256);

  /**
   * `groups` is the number of capture groups, counting the whole match. `room` is the capacity of
   * the DFA table.
   */
  constructor(node: Node, options: { pattern: string; groups: number; room?: number }) {
    const { pattern, groups, room } = options;
    const program = compileProgram(node, pattern, { captures: true });
    this.start = program.start;
    this.dfa = new ReverseDfa(program, pattern, room);
    this.walk = new Walk(program, groups);
  }

  /** Returns the leftmost match. */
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
    if (rows.length <= MAX_POOLED_POSITIONS) this.#pooledRows = rows;
  }
}

/** An inclusive range of the text whose states fitted in the DFA table together. */
interface Segment {
  readonly start: number;
  readonly end: number;
  /**
   * The live instructions at the segment's end, from which it is swept again after the table is
   * cleared.
   */
  readonly liveSet: InstructionSet;
  /** The generation of the DFA table in which the segment's rows are valid. */
  generation: number;
}

/**
 * The live instructions at each position of one text. Matches must be requested from left to right.
 */
export class Sweep implements SweptText {
  readonly text: string;
  readonly rows: Int32Array;
  readonly liveSets: readonly InstructionSet[];
  readonly #finder: Finder;
  /** Ordered from right to left. Most texts have one segment. */
  readonly #segments: Segment[] = [];

  constructor(finder: Finder, text: string) {
    this.text = text;
    this.rows = finder.acquireRows(text.length + 1);
    this.liveSets = finder.dfa.liveSets;
    this.#finder = finder;
    this.#sweep();
  }

  /** Returns the leftmost match at or after `from`, which must ascend between calls. */
  find(from: number): RegexMatch | undefined {
    const { text, rows, liveSets } = this;
    const { start, walk } = this.#finder;
    for (let position = from, last = -1; position <= text.length; position++) {
      if (position > last) last = this.enter(position);
      if (rows[position] !== 0 && hasInstruction(liveSets[rows[position]!]!, start))
        return walk.matchAt(position, this);
    }
    return undefined;
  }

  enter(position: number): number {
    while (position > this.#segments.at(-1)!.end) this.#segments.pop();
    const segment = this.#segments.at(-1)!;
    if (segment.generation !== this.#finder.dfa.generation) this.#sweepAgain(segment);
    return segment.end;
  }

  /** Releases the row buffer. Must be called after the last search. */
  close(): void {
    this.#finder.releaseRows(this.rows);
  }

  #sweep(): void {
    const { text, rows, liveSets } = this;
    const { dfa } = this.#finder;
    dfa.resetBudget();
    let row = dfa.rowAtEnd(text);
    for (let end = text.length; ; ) {
      const liveSet = liveSets[row]!;
      const generation = dfa.generation;
      const start = dfa.sweep(text, { from: end, row, until: 0 }, rows);
      this.#segments.push({ start, end, liveSet, generation });
      if (start === 0) return;
      // The table is full, so it is cleared and seeded with the current state.
      const last = liveSets[rows[start]!]!;
      dfa.clear();
      row = dfa.internState(last);
      end = start;
    }
  }

  #sweepAgain(segment: Segment): void {
    const { dfa } = this.#finder;
    const { start, end, liveSet } = segment;
    dfa.clear();
    const row = dfa.internState(liveSet);
    const reached = dfa.sweep(this.text, { from: end, row, until: start }, this.rows);
    if (reached !== start) throw new Bug(`${reached} reached instead of ${start}`);
    segment.generation = dfa.generation;
  }
}

/** The live instructions at each position of a text. */
interface SweptText {
  readonly text: string;
  /** The DFA row of each position, and the instructions of each row. */
  readonly rows: Int32Array;
  readonly liveSets: readonly InstructionSet[];
  /**
   * Must be called before reading a position's row. Returns the last position whose row is valid.
   */
  enter(position: number): number;
}

/** Follows the highest-priority path from a match's start to find its end and its groups. */
class Walk {
  readonly #program: Program;
  /** The start and end offsets of each group, or -1. Group 0 is the whole match. */
  readonly #bounds: Int32Array;
  /** Marks the instructions visited at the current position. */
  readonly #seen: Uint32Array;
  #mark = 0;
  /** Instructions to try. A negative entry restores a group bound from the value below it. */
  readonly #stack: number[] = [];

  /** `groups` counts the whole match. */
  constructor(program: Program, groups: number) {
    this.#program = program;
    this.#bounds = new Int32Array(2 * groups);
    this.#seen = new Uint32Array(program.ops.length);
  }

  /** The group bounds of the last match, valid until the next search. */
  get bounds(): Int32Array {
    return this.#bounds;
  }

  /** Returns the match that begins at `start`, where one must exist. */
  matchAt(start: number, swept: SweptText): RegexMatch {
    const { text, rows, liveSets } = swept;
    const { ops, args, outs, hasEmptyLoop } = this.#program;
    const bounds = this.#bounds;
    bounds.fill(-1);
    let position = start;
    let last = swept.enter(position);
    let liveSet = liveSets[rows[position]!]!;
    let pc = this.#program.start;
    if (hasEmptyLoop) pc = this.#followEpsilon(pc, position, liveSet);
    for (;;) {
      const op = ops[pc];
      if (op === OP.match) break;
      if (op === OP.split) {
        pc = hasInstruction(liveSet, outs[pc]!) ? outs[pc]! : args[pc]!;
        continue;
      }
      if (op === OP.save) bounds[args[pc]!] = position;
      pc = outs[pc]!;
      if (op !== OP.rune) continue;
      position +=
        text.charCodeAt(position) >= 0xd800 && text.codePointAt(position)! > 0xffff ? 2 : 1;
      if (position > last) last = swept.enter(position);
      liveSet = liveSets[rows[position]!]!;
      if (hasEmptyLoop) pc = this.#followEpsilon(pc, position, liveSet);
    }
    bounds[0] = start;
    bounds[1] = position;
    return { start, end: position, groups: sliceGroups(text, bounds) };
  }

  /**
   * Finds the next consuming or match instruction, recording groups on the way. It is needed when a
   * loop can match empty: revisiting an instruction at the same position is a dead end.
   */
  #followEpsilon(start: number, position: number, liveSet: InstructionSet): number {
    const { ops, args, outs } = this.#program;
    const stack = this.#stack;
    const bounds = this.#bounds;
    this.#mark += 1;
    stack.length = 0;
    stack.push(start);
    for (let pc = stack.pop(); pc !== undefined; pc = stack.pop()) {
      if (pc < 0) {
        bounds[~pc] = stack.pop()!;
        continue;
      }
      if (this.#seen[pc] === this.#mark || !hasInstruction(liveSet, pc)) continue;
      this.#seen[pc] = this.#mark;
      switch (ops[pc]) {
        case OP.split:
          stack.push(args[pc]!, outs[pc]!);
          break;
        case OP.save:
          stack.push(bounds[args[pc]!]!, ~args[pc]!, outs[pc]!);
          bounds[args[pc]!] = position;
          break;
        case OP.assert:
          stack.push(outs[pc]!);
          break;
        default:
          return pc;
      }
    }
    throw new Bug(`no transition at ${position}`);
  }
}

function sliceGroups(text: string, bounds: Int32Array): (string | undefined)[] {
  const groups: (string | undefined)[] = [];
  for (let index = 0; index < bounds.length; index += 2) {
    const start = bounds[index]!;
    const end = bounds[index + 1]!;
    groups.push(start < 0 || end < 0 ? undefined : text.slice(start, end));
  }
  return groups;
}

/** A match's offsets in the text and its capture groups. */
export interface RegexMatch {
  readonly start: number;
  readonly end: number;
  /** Index 0 is the whole match. A group that did not participate is undefined. */
  readonly groups: readonly (string | undefined)[];
}
