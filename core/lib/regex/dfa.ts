/**
 * A lazy DFA that tests for a match in time linear in the text. A state is a set of program
 * instructions, and transitions on each rune class are computed on demand. The table is cleared
 * when it reaches its limit, which bounds memory.
 */
import { growArray } from "../bytes/copy.ts";
import { decodeRune, runeSize } from "../bytes/rune.ts";
import { BEFORE, classifyRune, conditionsAt, LOOK_AROUND, LOOK_AROUND_SETS } from "./assertions.ts";
import { CONDITION, OP, type Program } from "./program.ts";
import { type ClassSet, RuneClasses } from "./rune-classes.ts";
import { stringFromUnits } from "./state-key.ts";
import { StepBudget } from "./step-budget.ts";

/** Cells of the table and instructions of all states together: 4 MiB each. */
const CELLS_MAX = 1 << 20;
const MEMBERS_MAX = 1 << 20;

interface State {
  /** rune and assert instructions, ascending. */
  readonly members: Int32Array;
  readonly before: number;
}

export class Dfa {
  readonly #program: Program;
  readonly #anchored: boolean;
  readonly #budget: StepBudget;
  /** Whether the program has word or line assertions. */
  readonly #looksAround: boolean;
  readonly #classes: RuneClasses;
  /** The classes of each set of the program. */
  readonly #accepts: readonly ClassSet[];
  /**
   * The lookbehind context that each class creates. An extra last class represents the end of the
   * text.
   */
  readonly #contexts: Uint8Array;
  readonly #width: number;
  /** States are row offsets. Row 0 is unused, so that 0 marks a transition not yet computed. */
  readonly #dead: number;
  readonly #match: number;
  #next: Int32Array;
  #states: (State | undefined)[] = [];
  #offsets = new Map<string, number>();
  #members = 0;
  #start = 0;
  readonly #closure: Closure;

  /** `pattern` is what errors show. An anchored automaton looks at the start of the text only. */
  constructor(program: Program, options: { pattern: string; anchored: boolean }) {
    this.#looksAround = (program.conditions & LOOK_AROUND) !== 0;
    const sets = this.#looksAround ? [...program.sets, ...LOOK_AROUND_SETS] : program.sets;
    this.#program = program;
    this.#anchored = options.anchored;
    this.#budget = new StepBudget(options.pattern);
    this.#classes = new RuneClasses(sets, options.pattern);
    this.#accepts = this.#classes.toClassSets(program.sets, options.pattern);
    this.#width = this.#classes.count + 1;
    this.#dead = this.#width;
    this.#match = 2 * this.#width;
    this.#contexts = Uint8Array.from({ length: this.#width }, (_, id) => this.#getContext(id));
    this.#closure = new Closure(program);
    this.#next = new Int32Array(16 * this.#width);
    this.#reset();
  }

  /** Tests the UTF-8 in text[start, end). An invalid byte counts as U+FFFD. */
  testBytes(text: Uint8Array, start: number, end: number): boolean {
    const ascii = this.#classes.ascii;
    const match = this.#match;
    let next = this.#next;
    let state = this.#start;
    if (state <= match) return state === match;
    this.#budget.reset();
    for (let at = start; at < end; ) {
      const byte = text[at]!;
      let id: number;
      if (byte < 0x80) {
        id = ascii[byte]!;
        at += 1;
      } else {
        const size = runeSize(text, at, end);
        id = this.#classes.classify(size === 0 ? 0xfffd : decodeRune(text, at, size));
        at += Math.max(1, size);
      }
      let target = next[state + id]!;
      if (target <= match) {
        if (target === 0) {
          target = this.#step(state, id);
          next = this.#next;
        }
        if (target === match) return true;
        if (target === this.#dead) return false;
      }
      state = target;
    }
    return this.#matchesAtEnd(state);
  }

  /** Whether the pattern matches in the text. */
  test(text: string): boolean {
    const ascii = this.#classes.ascii;
    const match = this.#match;
    let next = this.#next;
    let state = this.#start;
    if (state <= match) return state === match;
    this.#budget.reset();
    for (let at = 0; at < text.length; ) {
      const unit = text.charCodeAt(at);
      let id: number;
      if (unit < 0x80) {
        id = ascii[unit]!;
        at += 1;
      } else {
        const rune = text.codePointAt(at)!;
        id = this.#classes.classify(rune);
        at += rune > 0xffff ? 2 : 1;
      }
      let target = next[state + id]!;
      if (target <= match) {
        if (target === 0) {
          target = this.#step(state, id);
          next = this.#next;
        }
        if (target === match) return true;
        if (target === this.#dead) return false;
      }
      state = target;
    }
    return this.#matchesAtEnd(state);
  }

  #matchesAtEnd(state: number): boolean {
    const target = this.#next[state + this.#width - 1]!;
    return (target === 0 ? this.#step(state, this.#width - 1) : target) === this.#match;
  }

  /** Computes and caches the transition of a state on a class. */
  #step(offset: number, id: number): number {
    const state = this.#states[offset / this.#width]!;
    this.#budget.spend(state.members.length);
    const isEnd = id === this.#width - 1;
    const conditions = conditionsAt(state.before, this.#contexts[id]!, isEnd);
    const outs = this.#getSuccessors(state, id, conditions);
    let target: number;
    if (outs === undefined) target = this.#match;
    else if (isEnd) target = this.#dead;
    else {
      if (!this.#anchored) outs.push(this.#program.start);
      target = this.#intern(this.#close(outs, this.#contexts[id]!));
    }
    // Interning may have cleared the table, and this row with it.
    if (this.#states[offset / this.#width] === state) this.#next[offset + id] = target;
    return target;
  }

  /** Returns a state's successors on a class, or undefined if it matches before consuming it. */
  #getSuccessors(state: State, id: number, conditions: number): number[] | undefined {
    const { ops, args, outs } = this.#program;
    const targets: number[] = [];
    const asserts: number[] = [];
    const isEnd = id === this.#width - 1;
    const { members } = state;
    for (let index = 0; index < members.length; index++) {
      const member = members[index]!;
      if (ops[member] === OP.assert) asserts.push(member);
      else if (!isEnd && this.#accepts[args[member]!]!.has(id)) targets.push(outs[member]!);
    }
    for (const pc of this.#closure.compute(asserts, conditions)) {
      if (ops[pc] === OP.match) return undefined;
      if (ops[pc] !== OP.rune || isEnd) continue;
      if (this.#accepts[args[pc]!]!.has(id)) targets.push(outs[pc]!);
    }
    return targets;
  }

  /** Returns the ε-closure as a state, or undefined if it contains the match. */
  #close(from: readonly number[], before: number): State | undefined {
    const { ops, args, conditions } = this.#program;
    const members: number[] = [];
    for (const pc of this.#closure.compute(from, 0)) {
      if (ops[pc] === OP.match) return undefined;
      // A begin-of-text assertion cannot hold later.
      const isPast =
        ops[pc] === OP.assert && args[pc] === CONDITION.beginText && before !== BEFORE.begin;
      if (!isPast) members.push(pc);
    }
    this.#budget.spend(members.length);
    const needsContext = conditions !== 0 && members.some((pc) => ops[pc] === OP.assert);
    return {
      members: Int32Array.from(members).sort(),
      before: needsContext ? before : BEFORE.other,
    };
  }

  #intern(state: State | undefined): number {
    if (state === undefined) return this.#match;
    if (state.members.length === 0) return this.#dead;
    const key = stateKey(state);
    const existing = this.#offsets.get(key);
    if (existing !== undefined) return existing;
    const isFull = this.#states.length * this.#width >= CELLS_MAX || this.#members >= MEMBERS_MAX;
    if (isFull && this.#states.length > FIRST_ROWS) this.#reset();
    const row = this.#states.push(state) - 1;
    this.#members += state.members.length;
    const offset = row * this.#width;
    if (offset + this.#width > this.#next.length) this.#next = growArray(this.#next);
    this.#offsets.set(key, offset);
    return offset;
  }

  #reset(): void {
    this.#states = new Array(FIRST_ROWS).fill(undefined);
    this.#offsets = new Map();
    this.#members = 0;
    this.#next.fill(0);
    this.#start = this.#intern(this.#close([this.#program.start], BEFORE.begin));
  }

  #getContext(id: number): number {
    if (id === this.#classes.count || !this.#looksAround) return BEFORE.other;
    return classifyRune(this.#classes.sample(id));
  }
}

function stateKey({ members, before }: State): string {
  return String.fromCharCode(before) + stringFromUnits(new Uint16Array(members.buffer));
}

/** Rows 0 to 2: no state, the dead state, the match. */
const FIRST_ROWS = 3;

// The ε-closure is the set of instructions reachable without consuming a rune.

class Closure {
  readonly #program: Program;
  /** The last traversal that visited each instruction, so that nothing needs clearing. */
  readonly #seen: Uint32Array;
  #walk = 0;

  constructor(program: Program) {
    this.#program = program;
    this.#seen = new Uint32Array(program.ops.length);
  }

  /** Follows splits, and assertions whose condition holds. Gives the other instructions met, each once. */
  compute(from: readonly number[], conditions: number): number[] {
    const { ops, args, outs } = this.#program;
    const seen = this.#seen;
    const walk = ++this.#walk;
    const found: number[] = [];
    const stack = [...from];
    for (let pc = stack.pop(); pc !== undefined; pc = stack.pop()) {
      if (seen[pc] === walk) continue;
      seen[pc] = walk;
      const op = ops[pc];
      if (op === OP.split) stack.push(args[pc]!, outs[pc]!);
      else if (op === OP.assert && (args[pc]! & conditions) !== 0) stack.push(outs[pc]!);
      else if (op !== OP.fail) found.push(pc);
    }
    return found;
  }
}
