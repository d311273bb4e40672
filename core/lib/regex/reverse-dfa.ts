/**
 * Scans a text backwards and finds, for each position, the instructions that can still reach a
 * match. Like dfa.ts it is a lazy DFA over instruction sets. A forward walk then never needs to
 * backtrack (Frisch and Cardelli, "Greedy regular expression matching").
 */
import { growArray } from "../bytes/copy.ts";
import { BEFORE, classifyRune, conditionsAt, LOOK_AROUND, LOOK_AROUND_SETS } from "./assertions.ts";
import { CONDITION, OP, type Program } from "./program.ts";
import { type ClassSet, RuneClasses } from "./rune-classes.ts";
import { stringFromUnits } from "./state-key.ts";
import { StepBudget } from "./step-budget.ts";

/** A bitset of instructions. */
export type InstructionSet = Uint32Array;

export function hasInstruction(reach: InstructionSet, pc: number): boolean {
  return ((reach[pc >> 5]! >>> (pc & 31)) & 1) === 1;
}

/** The predecessors of instruction i are from[first[i], first[i + 1]). */
interface Edges {
  readonly first: Int32Array;
  readonly from: Int32Array;
}

/** Builds the reverse edges of either the rune-consuming instructions or the others. */
function edgesInto({ ops, args, outs }: Program, reading: boolean): Edges {
  const edges: [from: number, to: number][] = [];
  const first = new Int32Array(ops.length + 1);
  for (let pc = 0; pc < ops.length; pc++) {
    const op = ops[pc]!;
    if (op === OP.match || op === OP.fail || (op === OP.rune) !== reading) continue;
    edges.push([pc, outs[pc]!]);
    if (op === OP.split) edges.push([pc, args[pc]!]);
  }
  for (const [, to] of edges) first[to + 1]! += 1;
  for (let pc = 0; pc < ops.length; pc++) first[pc + 1]! += first[pc]!;
  const free = first.slice();
  const from = new Int32Array(edges.length);
  for (const [pc, to] of edges) from[free[to]!++] = pc;
  return { first, from };
}

/** Returns the members of a set that have a predecessor in `edges`. */
function targetsIn(reach: InstructionSet, { first }: Edges): Int32Array {
  const targets: number[] = [];
  for (let word = 0; word < reach.length; word++) {
    for (let bits = reach[word]!; bits !== 0; bits &= bits - 1) {
      const pc = 32 * word + 31 - Math.clz32(bits & -bits);
      if (first[pc]! < first[pc + 1]!) targets.push(pc);
    }
  }
  return Int32Array.from(targets);
}

/** Cells of the table, and words that its states take: 4 MiB each. */
const DEFAULT_CAPACITY = 1 << 20;
/** This many states are kept regardless of size, since clearing more often would not help. */
const ROWS_MIN = 16;

export class ReverseDfa {
  /** Incremented when the table is cleared, which invalidates all rows. */
  generation = 0;
  /** The live instructions of each row. Row 0 is empty. */
  readonly reaches: InstructionSet[] = [new Uint32Array(0)];
  readonly #program: Program;
  readonly #budget: StepBudget;
  readonly #classes: RuneClasses;
  readonly #accepts: readonly ClassSet[];
  /** Predecessors that consume a rune, and those that do not. */
  readonly #runeEdges: Edges;
  readonly #epsilonEdges: Edges;
  /** Columns per class: one for each lookbehind context that the pattern distinguishes. */
  readonly #kinds: number;
  /**
   * The context column for each preceding class. An extra last class represents the start of the
   * text.
   */
  readonly #kindByClass: Uint8Array;
  readonly #afters: Uint8Array;
  readonly #width: number;
  readonly #capacity: number;
  /** The transition table. Row 0 is unused, so that 0 marks a transition not yet computed. */
  #next: Int32Array;
  /** For each row, the members that have a rune-consuming predecessor. */
  readonly #targets: Int32Array[] = [new Int32Array(0)];
  #rows = new Map<string, number>();
  #words = 0;
  /** The end-of-text row for each context, or 0 if not yet computed. */
  readonly #ends = new Int32Array(4);
  readonly #seen: Uint32Array;
  #walk = 0;

  /** `capacity` limits both the table's cells and the words of its states. */
  constructor(program: Program, pattern: string, capacity = DEFAULT_CAPACITY) {
    const looksAround = (program.conditions & LOOK_AROUND) !== 0;
    const sets = looksAround ? [...program.sets, ...LOOK_AROUND_SETS] : program.sets;
    this.#program = program;
    this.#capacity = capacity;
    this.#budget = new StepBudget(pattern);
    this.#classes = new RuneClasses(sets, pattern);
    this.#accepts = this.#classes.toClassSets(program.sets, pattern);
    this.#runeEdges = edgesInto(program, true);
    this.#epsilonEdges = edgesInto(program, false);
    const { count } = this.#classes;
    const hasBeginAssertion = (program.conditions & CONDITION.beginText) !== 0;
    this.#kinds = looksAround ? 4 : hasBeginAssertion ? 2 : 1;
    this.#afters = Uint8Array.from({ length: count }, (_, id) =>
      looksAround ? classifyRune(this.#classes.sample(id)) : BEFORE.other,
    );
    this.#kindByClass = Uint8Array.from({ length: count + 1 }, (_, id) =>
      id === count ? 0 : looksAround ? this.#afters[id]! : this.#kinds - 1,
    );
    this.#width = count * this.#kinds;
    this.#seen = new Uint32Array(program.ops.length);
    this.#next = new Int32Array(16 * this.#width);
  }

  /** To be called before each text. */
  begin(): void {
    this.#budget.reset();
  }

  /** The row at the end of a text. */
  rowAtEnd(text: string): number {
    const kind = this.#kindByClass[this.#classBefore(text, text.length)]!;
    const existing = this.#ends[kind]!;
    if (existing !== 0) return existing;
    const conditions = conditionsAt(this.#getContext(kind), BEFORE.other, true);
    const row = this.internState(this.#closure([], conditions));
    this.#ends[kind] = row;
    return row;
  }

  /** The row of a set. */
  internState(reach: InstructionSet): number {
    const key = stringFromUnits(new Uint16Array(reach.buffer));
    const existing = this.#rows.get(key);
    if (existing !== undefined) return existing;
    const targets = targetsIn(reach, this.#runeEdges);
    const row = this.reaches.push(reach) - 1;
    this.#targets.push(targets);
    this.#words += targets.length + 2 * reach.length;
    if ((row + 1) * this.#width > this.#next.length) this.#next = growArray(this.#next);
    this.#rows.set(key, row);
    return row;
  }

  clear(): void {
    this.generation += 1;
    this.reaches.length = 1;
    this.#targets.length = 1;
    this.#rows = new Map();
    this.#words = 0;
    this.#next.fill(0);
    this.#ends.fill(0);
  }

  /**
   * Scans left from a position and records each position's row in `rows` (0 inside a surrogate
   * pair). Returns the position reached: `until`, or short of it if the table fills.
   */
  sweep(
    text: string,
    { from, row: first, until }: { from: number; row: number; until: number },
    rows: Int32Array,
  ): number {
    const { ascii } = this.#classes;
    const kindByClass = this.#kindByClass;
    const kinds = this.#kinds;
    const width = this.#width;
    let next = this.#next;
    let row = first;
    rows[from] = row;
    let id = this.#classBefore(text, from);
    let start = from - unitsBefore(text, from);
    for (let at = from; at > until; ) {
      let startBefore = start - 1;
      let idBefore: number;
      const unit = start > 0 ? text.charCodeAt(startBefore) : 0x80;
      if (unit < 0x80) idBefore = ascii[unit]!;
      else {
        idBefore = this.#classBefore(text, start);
        startBefore = start - unitsBefore(text, start);
      }
      const kind = kindByClass[idBefore]!;
      let target = next[row * width + id * kinds + kind]!;
      if (target === 0) {
        if (this.#isFull) return at;
        target = this.#computeTransition(row, id, kind);
        next = this.#next;
      }
      if (start < at - 1) rows[at - 1] = 0;
      rows[start] = target;
      row = target;
      at = start;
      id = idBefore;
      start = startBefore;
    }
    return until;
  }

  get #isFull(): boolean {
    const rows = this.reaches.length;
    return rows > ROWS_MIN && Math.max(rows * this.#width, this.#words) >= this.#capacity;
  }

  /**
   * Computes and caches the transition for a state, the preceding class and that class's context.
   */
  #computeTransition(row: number, id: number, kind: number): number {
    const { args } = this.#program;
    const { first, from } = this.#runeEdges;
    const conditions = conditionsAt(this.#getContext(kind), this.#afters[id]!, false);
    const found: number[] = [];
    const targets = this.#targets[row]!;
    for (let index = 0; index < targets.length; index++) {
      const target = targets[index]!;
      for (let edge = first[target]!; edge < first[target + 1]!; edge++) {
        const pc = from[edge]!;
        if (this.#accepts[args[pc]!]!.has(id)) found.push(pc);
      }
    }
    this.#budget.spend(targets.length);
    const made = this.internState(this.#closure(found, conditions));
    this.#next[row * this.#width + id * this.#kinds + kind] = made;
    return made;
  }

  /**
   * Returns the reverse ε-closure of the match and the given instructions, under the conditions.
   */
  #closure(readers: readonly number[], conditions: number): InstructionSet {
    const { ops, args } = this.#program;
    const { first, from } = this.#epsilonEdges;
    const reach = new Uint32Array((ops.length >> 5) + 1);
    this.#walk += 1;
    const stack = [MATCH];
    for (const pc of readers) stack.push(pc);
    let steps = 0;
    for (let pc = stack.pop(); pc !== undefined; pc = stack.pop()) {
      steps += 1;
      if (this.#seen[pc] === this.#walk) continue;
      this.#seen[pc] = this.#walk;
      reach[pc >> 5]! |= 1 << (pc & 31);
      for (let edge = first[pc]!; edge < first[pc + 1]!; edge++) {
        const predecessor = from[edge]!;
        if (ops[predecessor] !== OP.assert || (args[predecessor]! & conditions) !== 0)
          stack.push(predecessor);
      }
    }
    this.#budget.spend(steps + reach.length);
    return reach;
  }

  /** The class of the rune before a position, or the extra class at the start. */
  #classBefore(text: string, at: number): number {
    if (at === 0) return this.#classes.count;
    const unit = text.charCodeAt(at - 1);
    if (unit < 0x80) return this.#classes.ascii[unit]!;
    if (unitsBefore(text, at) === 2) return this.#classes.classify(text.codePointAt(at - 2)!);
    // A lone surrogate represents an invalid byte.
    return this.#classes.classify((unit & 0xf800) === 0xd800 ? 0xfffd : unit);
  }

  #getContext(kind: number): number {
    return this.#kinds === 4 || kind === 0 ? kind : BEFORE.other;
  }
}

/** The UTF-16 length of the character before a position. */
function unitsBefore(text: string, at: number): number {
  if ((text.charCodeAt(at - 1) & 0xfc00) !== 0xdc00 || at < 2) return 1;
  return (text.charCodeAt(at - 2) & 0xfc00) === 0xd800 ? 2 : 1;
}

/** The compiler emits the match instruction first. */
const MATCH = 0;
