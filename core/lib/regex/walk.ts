/** Follows the highest-priority path from a match's start to find its end and its groups. */
import { Bug } from "../../model/errors.ts";
import type { RegexMatch } from "./match.ts";
import { OP, type Program } from "./program.ts";
import { hasInstruction, type InstructionSet } from "./reverse-dfa.ts";

/** The live instructions at each position of a text. */
export interface SweptText {
  readonly text: string;
  /** The DFA row of each position, and the instructions of each row. */
  readonly rows: Int32Array;
  readonly reaches: readonly InstructionSet[];
  /**
   * Must be called before reading a position's row. Returns the last position whose row is valid.
   */
  enter(at: number): number;
}

export class Walk {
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

  /** A match must exist at `start`. */
  matchAt(start: number, swept: SweptText): RegexMatch {
    const { text, rows, reaches } = swept;
    const { ops, args, outs, hasEmptyLoop } = this.#program;
    const bounds = this.#bounds;
    bounds.fill(-1);
    let at = start;
    let last = swept.enter(at);
    let reach = reaches[rows[at]!]!;
    let pc = this.#program.start;
    if (hasEmptyLoop) pc = this.#followEpsilon(pc, at, reach);
    for (;;) {
      const op = ops[pc];
      if (op === OP.match) break;
      if (op === OP.split) {
        pc = hasInstruction(reach, outs[pc]!) ? outs[pc]! : args[pc]!;
        continue;
      }
      if (op === OP.save) bounds[args[pc]!] = at;
      pc = outs[pc]!;
      if (op !== OP.rune) continue;
      at += text.charCodeAt(at) >= 0xd800 && text.codePointAt(at)! > 0xffff ? 2 : 1;
      if (at > last) last = swept.enter(at);
      reach = reaches[rows[at]!]!;
      if (hasEmptyLoop) pc = this.#followEpsilon(pc, at, reach);
    }
    bounds[0] = start;
    bounds[1] = at;
    return { start, end: at, groups: sliceGroups(text, bounds) };
  }

  /**
   * Finds the next consuming or match instruction, recording groups on the way. It is needed when a
   * loop can match empty: revisiting an instruction at the same position is a dead end.
   */
  #followEpsilon(start: number, at: number, reach: InstructionSet): number {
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
      if (this.#seen[pc] === this.#mark || !hasInstruction(reach, pc)) continue;
      this.#seen[pc] = this.#mark;
      switch (ops[pc]) {
        case OP.split:
          stack.push(args[pc]!, outs[pc]!);
          break;
        case OP.save:
          stack.push(bounds[args[pc]!]!, ~args[pc]!, outs[pc]!);
          bounds[args[pc]!] = at;
          break;
        case OP.assert:
          stack.push(outs[pc]!);
          break;
        default:
          return pc;
      }
    }
    throw new Bug(`no way on at ${at}`);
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
