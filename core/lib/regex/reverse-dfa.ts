/**
 * Scans a text backwards to find, for each position, the live instructions of a compiled regex: the
 * NFA instructions from which the rest of the text can still lead to a match. A forward walk that
 * follows only live instructions never needs to backtrack (Frisch and Cardelli, "Greedy regular
 * expression matching").
 *
 * The scan is a lazily built DFA. Each state is a set of live instructions, and is identified by
 * its row in the transition table. A column combines a class and a context. The class is that of
 * the code point being consumed; code points that the pattern cannot tell apart share a class. The
 * context is the kind of character before it, which assertions such as `^` and `\b` need.
 */
import { growArray } from "../bytes/copy.ts";
import {
  CHAR_KIND,
  classifyRune,
  conditionsAt,
  LOOK_AROUND,
  LOOK_AROUND_SETS,
} from "./assertions.ts";
import { CONDITION, OP, type Program } from "./program.ts";
import { type ClassSet, RuneClasses } from "./rune-classes.ts";
import { stringFromUnits } from "./state-key.ts";
import { StepBudget } from "./step-budget.ts";

/** A bitset of instructions. */
export type InstructionSet = Uint32Array;

export function hasInstruction(liveSet: InstructionSet, instruction: number): boolean {
  return ((liveSet[instruction >> 5]! >>> (instruction & 31)) & 1) === 1;
}

/** The predecessors of instruction i are predecessors[starts[i], starts[i + 1]). */
interface Edges {
  readonly starts: Int32Array;
  readonly predecessors: Int32Array;
}

/** Builds the reverse edges of either the rune-consuming instructions or the others. */
function buildReverseEdges(
  { opcodes, args, successors }: Program,
  { consumesRune }: { consumesRune: boolean },
): Edges {
  const edges: [from: number, to: number][] = [];
  const starts = new Int32Array(opcodes.length + 1);
  for (let instruction = 0; instruction < opcodes.length; instruction++) {
    const op = opcodes[instruction]!;
    if (op === OP.match || op === OP.fail || (op === OP.rune) !== consumesRune) continue;
    edges.push([instruction, successors[instruction]!]);
    if (op === OP.split) edges.push([instruction, args[instruction]!]);
  }
  // Group the edges by their target, with a counting sort.
  for (const [, to] of edges) starts[to + 1]! += 1;
  for (let instruction = 0; instruction < opcodes.length; instruction++)
    starts[instruction + 1]! += starts[instruction]!;
  const nextSlots = starts.slice();
  const predecessors = new Int32Array(edges.length);
  for (const [instruction, to] of edges) predecessors[nextSlots[to]!++] = instruction;
  return { starts, predecessors };
}

/** Returns the members of a set that have a predecessor in `edges`. */
function listEdgeTargets(liveSet: InstructionSet, { starts }: Edges): Int32Array {
  const targets: number[] = [];
  for (let word = 0; word < liveSet.length; word++) {
    for (let bits = liveSet[word]!; bits !== 0; bits &= bits - 1) {
      const lowestBit = 31 - Math.clz32(bits & -bits);
      const instruction = 32 * word + lowestBit;
      if (starts[instruction]! < starts[instruction + 1]!) targets.push(instruction);
    }
  }
  return Int32Array.from(targets);
}

/** The limit on the table's cells, and on the 32-bit words of its states. Each amounts to 4 MiB. */
const DEFAULT_CAPACITY = 1 << 20;
/** This many states are kept regardless of size, since clearing more often would not help. */
const MIN_ROWS = 16;
const CHAR_KIND_COUNT = Object.keys(CHAR_KIND).length;

export class ReverseDfa {
  /** Incremented when the table is cleared, which invalidates all rows. */
  generation = 0;
  /** The live instructions of each row. Row 0 is empty. */
  readonly liveSets: InstructionSet[] = [new Uint32Array(0)];
  readonly #program: Program;
  readonly #budget: StepBudget;
  readonly #classes: RuneClasses;
  readonly #accepts: readonly ClassSet[];
  /** Predecessors that consume a rune, and those that do not. */
  readonly #runeEdges: Edges;
  readonly #epsilonEdges: Edges;
  /**
   * The number of contexts, and thus of columns per class: 4 (the CHAR_KIND values) with word or line
   * assertions, 2 if only the start of the text matters, and otherwise 1.
   */
  readonly #contextCount: number;
  /**
   * The context column for each preceding class. An extra last class represents the start of the
   * text.
   */
  readonly #contextByClass: Uint8Array;
  readonly #charKindByClass: Uint8Array;
  readonly #columns: number;
  readonly #capacity: number;
  /** The transition table. Row 0 is unused, so that 0 marks a transition not yet computed. */
  #transitions: Int32Array;
  /** For each row, the members that have a rune-consuming predecessor. */
  readonly #targets: Int32Array[] = [new Int32Array(0)];
  #rowsByKey = new Map<string, number>();
  #wordCount = 0;
  /** The end-of-text row for each context, or 0 if not yet computed. */
  readonly #endRows = new Int32Array(CHAR_KIND_COUNT);
  /** The last traversal that visited each instruction, so that nothing needs clearing. */
  readonly #seen: Uint32Array;
  #traversal = 0;

  /** `capacity` limits both the table's cells and the words of its states. */
  constructor(program: Program, pattern: string, capacity = DEFAULT_CAPACITY) {
    const looksAround = (program.conditions & LOOK_AROUND) !== 0;
    const sets = looksAround ? [...program.sets, ...LOOK_AROUND_SETS] : program.sets;
    this.#program = program;
    this.#capacity = capacity;
    this.#budget = new StepBudget(pattern);
    this.#classes = new RuneClasses(sets, pattern);
    this.#accepts = this.#classes.toClassSets(program.sets, pattern);
    this.#runeEdges = buildReverseEdges(program, { consumesRune: true });
    this.#epsilonEdges = buildReverseEdges(program, { consumesRune: false });
    const { count } = this.#classes;
    const hasBeginAssertion = (program.conditions & CONDITION.beginText) !== 0;
    if (looksAround) this.#contextCount = CHAR_KIND_COUNT;
    else this.#contextCount = hasBeginAssertion ? 2 : 1;
    this.#charKindByClass = Uint8Array.from({ length: count }, (_, classId) =>
      looksAround ? classifyRune(this.#classes.sample(classId)) : CHAR_KIND.other,
    );
    this.#contextByClass = Uint8Array.from({ length: count + 1 }, (_, classId) => {
      if (classId === count) return CHAR_KIND.begin;
      // Without word or line assertions, all characters share the last context.
      return looksAround ? this.#charKindByClass[classId]! : this.#contextCount - 1;
    });
    this.#columns = count * this.#contextCount;
    this.#seen = new Uint32Array(program.opcodes.length);
    this.#transitions = new Int32Array(16 * this.#columns);
  }

  /** Resets the step budget. Call it before each text. */
  resetBudget(): void {
    this.#budget.reset();
  }

  /** Returns the table row of the state at the end of the text, where a backward scan starts. */
  getEndState(text: string): number {
    const context = this.#contextByClass[this.#classBefore(text, text.length)]!;
    const existing = this.#endRows[context]!;
    if (existing !== 0) return existing;
    const conditions = conditionsAt(this.#contextToCharKind(context), CHAR_KIND.other, true);
    const row = this.internState(this.#computeClosure([], conditions));
    this.#endRows[context] = row;
    return row;
  }

  /** Returns the table row for a set of instructions, adding one if the set is new. */
  internState(liveSet: InstructionSet): number {
    const key = stringFromUnits(new Uint16Array(liveSet.buffer));
    const existing = this.#rowsByKey.get(key);
    if (existing !== undefined) return existing;
    const targets = listEdgeTargets(liveSet, this.#runeEdges);
    const row = this.liveSets.push(liveSet) - 1;
    this.#targets.push(targets);
    // The set is stored twice: as a bitset and as its key.
    this.#wordCount += targets.length + 2 * liveSet.length;
    if ((row + 1) * this.#columns > this.#transitions.length)
      this.#transitions = growArray(this.#transitions);
    this.#rowsByKey.set(key, row);
    return row;
  }

  clear(): void {
    this.generation += 1;
    this.liveSets.length = 1;
    this.#targets.length = 1;
    this.#rowsByKey = new Map();
    this.#wordCount = 0;
    this.#transitions.fill(0);
    this.#endRows.fill(0);
  }

  /**
   * Scans backwards from position `from`, whose state is `row`, down to `until` inclusive. Records
   * each position's row in `rows`, or 0 inside a surrogate pair. Returns the last position
   * recorded, which is above `until` if the table filled up.
   */
  scanBackwards(
    text: string,
    { from, row: firstRow, until }: { from: number; row: number; until: number },
    rows: Int32Array,
  ): number {
    const { ascii } = this.#classes;
    const contextByClass = this.#contextByClass;
    const contextCount = this.#contextCount;
    const columns = this.#columns;
    let transitions = this.#transitions;
    let row = firstRow;
    rows[from] = row;
    let classId = this.#classBefore(text, from);
    // Each step consumes the character text[start, position), whose class is `classId`. The
    // character before it begins at `startBefore` and supplies the context.
    let start = from - unitsBefore(text, from);
    for (let position = from; position > until;) {
      let startBefore = start - 1;
      let previousClassId: number;
      // At the start of the text, the dummy value 0x80 selects the slow path, which handles that
      // case.
      const unit = start > 0 ? text.charCodeAt(startBefore) : 0x80;
      if (unit < 0x80) previousClassId = ascii[unit]!;
      else {
        previousClassId = this.#classBefore(text, start);
        startBefore = start - unitsBefore(text, start);
      }
      const context = contextByClass[previousClassId]!;
      let target = transitions[row * columns + classId * contextCount + context]!;
      if (target === 0) {
        if (this.#isFull) return position;
        target = this.#computeTransition(row, classId, context);
        transitions = this.#transitions;
      }
      const isSurrogatePair = start < position - 1;
      if (isSurrogatePair) rows[position - 1] = 0;
      rows[start] = target;
      row = target;
      position = start;
      classId = previousClassId;
      start = startBefore;
    }
    return until;
  }

  get #isFull(): boolean {
    const rows = this.liveSets.length;
    return rows > MIN_ROWS && Math.max(rows * this.#columns, this.#wordCount) >= this.#capacity;
  }

  /**
   * Computes and caches the transition for a state, the preceding class and that class's context.
   */
  #computeTransition(row: number, classId: number, context: number): number {
    const { args } = this.#program;
    const { starts, predecessors } = this.#runeEdges;
    const conditions = conditionsAt(
      this.#contextToCharKind(context),
      this.#charKindByClass[classId]!,
      false,
    );
    const found: number[] = [];
    const targets = this.#targets[row]!;
    for (let index = 0; index < targets.length; index++) {
      const target = targets[index]!;
      for (let edge = starts[target]!; edge < starts[target + 1]!; edge++) {
        const instruction = predecessors[edge]!;
        if (this.#accepts[args[instruction]!]!.has(classId)) found.push(instruction);
      }
    }
    this.#budget.spend(targets.length);
    const newRow = this.internState(this.#computeClosure(found, conditions));
    this.#transitions[row * this.#columns + classId * this.#contextCount + context] = newRow;
    return newRow;
  }

  /**
   * Returns the reverse ε-closure of the match and the given instructions, under the conditions.
   */
  #computeClosure(runeInstructions: readonly number[], conditions: number): InstructionSet {
    const { opcodes, args } = this.#program;
    const { starts, predecessors } = this.#epsilonEdges;
    const liveSet = new Uint32Array((opcodes.length >> 5) + 1);
    this.#traversal += 1;
    const stack = [MATCH_INSTRUCTION];
    for (const instruction of runeInstructions) stack.push(instruction);
    let steps = 0;
    for (let instruction = stack.pop(); instruction !== undefined; instruction = stack.pop()) {
      steps += 1;
      if (this.#seen[instruction] === this.#traversal) continue;
      this.#seen[instruction] = this.#traversal;
      liveSet[instruction >> 5]! |= 1 << (instruction & 31);
      for (let edge = starts[instruction]!; edge < starts[instruction + 1]!; edge++) {
        const predecessor = predecessors[edge]!;
        if (opcodes[predecessor] !== OP.assert || (args[predecessor]! & conditions) !== 0)
          stack.push(predecessor);
      }
    }
    this.#budget.spend(steps + liveSet.length);
    return liveSet;
  }

  /** The class of the rune before a position, or the extra class at the start. */
  #classBefore(text: string, position: number): number {
    if (position === 0) return this.#classes.count;
    const unit = text.charCodeAt(position - 1);
    if (unit < 0x80) return this.#classes.ascii[unit]!;
    if (unitsBefore(text, position) === 2)
      return this.#classes.classify(text.codePointAt(position - 2)!);
    // A lone surrogate represents an invalid byte.
    return this.#classes.classify((unit & 0xf800) === 0xd800 ? 0xfffd : unit);
  }

  #contextToCharKind(context: number): number {
    return this.#contextCount === CHAR_KIND_COUNT || context === CHAR_KIND.begin
      ? context
      : CHAR_KIND.other;
  }
}

/** The UTF-16 length of the character before a position. */
function unitsBefore(text: string, position: number): number {
  // A pair is a high surrogate (0xd800 to 0xdbff) followed by a low one (0xdc00 to 0xdfff).
  if ((text.charCodeAt(position - 1) & 0xfc00) !== 0xdc00 || position < 2) return 1;
  return (text.charCodeAt(position - 2) & 0xfc00) === 0xd800 ? 2 : 1;
}

/** The compiler emits the match instruction first. */
const MATCH_INSTRUCTION = 0;
