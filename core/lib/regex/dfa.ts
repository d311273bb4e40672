/**
 * A lazily built DFA that tests whether a regex matches, in time linear in the text. Its input is a
 * program of NFA instructions (program.ts). A DFA state is a set of those instructions, called its
 * members. Runes (code points) that the pattern cannot tell apart form a class.
 *
 * The transition table has a row per state and a column per class, plus one column for the end of
 * the text. A state is identified by the offset of its row, so a step is `transitions[state +
 * classId]`. Transitions are computed on first use, and the table is cleared when it is full, which
 * bounds memory.
 */
import { growArray } from "../bytes/copy.ts";
import { decodeRune, runeSize } from "../bytes/rune.ts";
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

/**
 * Limits on the transition table's cells and on the instructions in all states. Each amounts to 4
 * MiB.
 */
const MAX_CELLS = 1 << 20;
const MAX_MEMBERS = 1 << 20;

/**
 * The first three rows are reserved for NOT_COMPUTED, the dead state and the match state, in that
 * order. One comparison with the match state therefore detects all three.
 */
const RESERVED_ROWS = 3;
const NOT_COMPUTED = 0;

interface State {
  /** The state's rune and assert instructions, in ascending order. */
  readonly members: Int32Array;
  /** The kind of the preceding character, as a CHAR_KIND value. */
  readonly before: number;
}

export class Dfa {
  readonly #program: Program;
  readonly #anchored: boolean;
  readonly #budget: StepBudget;
  /** Whether the program has word or line assertions. */
  readonly #looksAround: boolean;
  readonly #classes: RuneClasses;
  /** For each rune set of the program, the rune classes that it accepts. */
  readonly #accepts: readonly ClassSet[];
  /**
   * The CHAR_KIND value of each class: newline, word character or other. An extra last class
   * represents the end of the text.
   */
  readonly #charKinds: Uint8Array;
  readonly #columns: number;
  /** The row offsets of the two final states: no match is possible, and a match was found. */
  readonly #deadState: number;
  readonly #matchState: number;
  #transitions: Int32Array;
  #states: (State | undefined)[] = [];
  #offsetsByKey = new Map<string, number>();
  #memberCount = 0;
  #startState = 0;
  readonly #closure: Closure;

  /** `pattern` is used in error messages. An anchored DFA matches only at the start of the text. */
  constructor(program: Program, options: { pattern: string; anchored: boolean }) {
    this.#looksAround = (program.conditions & LOOK_AROUND) !== 0;
    const sets = this.#looksAround ? [...program.sets, ...LOOK_AROUND_SETS] : program.sets;
    this.#program = program;
    this.#anchored = options.anchored;
    this.#budget = new StepBudget(options.pattern);
    this.#classes = new RuneClasses(sets, options.pattern);
    this.#accepts = this.#classes.toClassSets(program.sets, options.pattern);
    this.#columns = this.#classes.count + 1;
    this.#deadState = this.#columns;
    this.#matchState = 2 * this.#columns;
    this.#charKinds = Uint8Array.from({ length: this.#columns }, (_, classId) =>
      this.#getCharKind(classId),
    );
    this.#closure = new Closure(program);
    this.#transitions = new Int32Array(16 * this.#columns);
    this.#reset();
  }

  /** Tests the UTF-8 in text[start, end). An invalid byte counts as U+FFFD. */
  testBytes(text: Uint8Array, start: number, end: number): boolean {
    const ascii = this.#classes.ascii;
    const matchState = this.#matchState;
    let transitions = this.#transitions;
    let state = this.#startState;
    if (state <= matchState) return state === matchState;
    this.#budget.reset();
    for (let position = start; position < end;) {
      const byte = text[position]!;
      let classId: number;
      if (byte < 0x80) {
        classId = ascii[byte]!;
        position += 1;
      } else {
        const size = runeSize(text, position, end);
        classId = this.#classes.classify(size === 0 ? 0xfffd : decodeRune(text, position, size));
        position += Math.max(1, size);
      }
      let target = transitions[state + classId]!;
      if (target <= matchState) {
        if (target === NOT_COMPUTED) {
          target = this.#computeTransition(state, classId);
          // The call may have replaced the table with a larger one.
          transitions = this.#transitions;
        }
        if (target === matchState) return true;
        if (target === this.#deadState) return false;
      }
      state = target;
    }
    return this.#matchesAtEnd(state);
  }

  /** Whether the pattern matches in the text. */
  test(text: string): boolean {
    const ascii = this.#classes.ascii;
    const matchState = this.#matchState;
    let transitions = this.#transitions;
    let state = this.#startState;
    if (state <= matchState) return state === matchState;
    this.#budget.reset();
    for (let position = 0; position < text.length;) {
      const unit = text.charCodeAt(position);
      let classId: number;
      if (unit < 0x80) {
        classId = ascii[unit]!;
        position += 1;
      } else {
        const rune = text.codePointAt(position)!;
        classId = this.#classes.classify(rune);
        position += rune > 0xffff ? 2 : 1;
      }
      let target = transitions[state + classId]!;
      if (target <= matchState) {
        if (target === NOT_COMPUTED) {
          target = this.#computeTransition(state, classId);
          // The call may have replaced the table with a larger one.
          transitions = this.#transitions;
        }
        if (target === matchState) return true;
        if (target === this.#deadState) return false;
      }
      state = target;
    }
    return this.#matchesAtEnd(state);
  }

  #matchesAtEnd(state: number): boolean {
    const endOfText = this.#columns - 1;
    let target = this.#transitions[state + endOfText]!;
    if (target === NOT_COMPUTED) target = this.#computeTransition(state, endOfText);
    return target === this.#matchState;
  }

  /** Computes and caches the transition of a state on a class. */
  #computeTransition(offset: number, classId: number): number {
    const state = this.#states[offset / this.#columns]!;
    this.#budget.spend(state.members.length);
    const isEnd = classId === this.#columns - 1;
    const conditions = conditionsAt(state.before, this.#charKinds[classId]!, isEnd);
    const nextInstructions = this.#getSuccessors(state, classId, conditions);
    let target: number;
    if (nextInstructions === undefined) target = this.#matchState;
    else if (isEnd) target = this.#deadState;
    else {
      // An unanchored match may also begin at the next position.
      if (!this.#anchored) nextInstructions.push(this.#program.start);
      target = this.#intern(this.#buildState(nextInstructions, this.#charKinds[classId]!));
    }
    // Interning may have cleared the table, and this row with it.
    if (this.#states[offset / this.#columns] === state)
      this.#transitions[offset + classId] = target;
    return target;
  }

  /** Returns a state's successors on a class, or undefined if it matches before consuming it. */
  #getSuccessors(state: State, classId: number, conditions: number): number[] | undefined {
    const { opcodes, args, successors } = this.#program;
    const targets: number[] = [];
    const asserts: number[] = [];
    const isEnd = classId === this.#columns - 1;
    const { members } = state;
    for (let index = 0; index < members.length; index++) {
      const member = members[index]!;
      if (opcodes[member] === OP.assert) asserts.push(member);
      else if (!isEnd && this.#accepts[args[member]!]!.has(classId))
        targets.push(successors[member]!);
    }
    for (const instruction of this.#closure.compute(asserts, conditions)) {
      if (opcodes[instruction] === OP.match) return undefined;
      if (opcodes[instruction] !== OP.rune || isEnd) continue;
      if (this.#accepts[args[instruction]!]!.has(classId)) targets.push(successors[instruction]!);
    }
    return targets;
  }

  /** Returns the ε-closure as a state, or undefined if it contains the match. */
  #buildState(from: readonly number[], before: number): State | undefined {
    const { opcodes, args, conditions } = this.#program;
    const members: number[] = [];
    // No conditions are passed, so assertions stay in the state until the next character is known.
    for (const instruction of this.#closure.compute(from, 0)) {
      if (opcodes[instruction] === OP.match) return undefined;
      // Drop a begin-of-text assertion after the first character, since it can no longer hold.
      const isPast =
        opcodes[instruction] === OP.assert &&
        args[instruction] === CONDITION.beginText &&
        before !== CHAR_KIND.begin;
      if (!isPast) members.push(instruction);
    }
    this.#budget.spend(members.length);
    // Only assertions depend on the preceding character. Ignoring it otherwise avoids duplicate
    // states.
    const needsContext =
      conditions !== 0 && members.some((instruction) => opcodes[instruction] === OP.assert);
    return {
      members: Int32Array.from(members).sort(),
      before: needsContext ? before : CHAR_KIND.other,
    };
  }

  /**
   * Returns the state's row offset, adding a row if it is new. Undefined stands for the match
   * state.
   */
  #intern(state: State | undefined): number {
    if (state === undefined) return this.#matchState;
    if (state.members.length === 0) return this.#deadState;
    const key = stateKey(state);
    const existing = this.#offsetsByKey.get(key);
    if (existing !== undefined) return existing;
    const isFull =
      this.#states.length * this.#columns >= MAX_CELLS || this.#memberCount >= MAX_MEMBERS;
    if (isFull && this.#states.length > RESERVED_ROWS) this.#reset();
    const row = this.#states.push(state) - 1;
    this.#memberCount += state.members.length;
    const offset = row * this.#columns;
    if (offset + this.#columns > this.#transitions.length)
      this.#transitions = growArray(this.#transitions);
    this.#offsetsByKey.set(key, offset);
    return offset;
  }

  #reset(): void {
    this.#states = new Array(RESERVED_ROWS).fill(undefined);
    this.#offsetsByKey = new Map();
    this.#memberCount = 0;
    this.#transitions.fill(0);
    this.#startState = this.#intern(this.#buildState([this.#program.start], CHAR_KIND.begin));
  }

  #getCharKind(classId: number): number {
    if (classId === this.#classes.count || !this.#looksAround) return CHAR_KIND.other;
    return classifyRune(this.#classes.sample(classId));
  }
}

function stateKey({ members, before }: State): string {
  return String.fromCharCode(before) + stringFromUnits(new Uint16Array(members.buffer));
}

/** Computes ε-closures: the instructions that are reachable without consuming a rune. */
class Closure {
  readonly #program: Program;
  /** The last traversal that visited each instruction, so that nothing needs clearing. */
  readonly #seen: Uint32Array;
  #traversal = 0;

  constructor(program: Program) {
    this.#program = program;
    this.#seen = new Uint32Array(program.opcodes.length);
  }

  /**
   * Follows splits and satisfied assertions, and returns the other instructions that it reaches,
   * each once.
   */
  compute(from: readonly number[], conditions: number): number[] {
    const { opcodes, args, successors } = this.#program;
    const seen = this.#seen;
    const traversal = ++this.#traversal;
    const found: number[] = [];
    const stack = [...from];
    for (let instruction = stack.pop(); instruction !== undefined; instruction = stack.pop()) {
      if (seen[instruction] === traversal) continue;
      seen[instruction] = traversal;
      const op = opcodes[instruction];
      if (op === OP.split) stack.push(args[instruction]!, successors[instruction]!);
      else if (op === OP.assert && (args[instruction]! & conditions) !== 0)
        stack.push(successors[instruction]!);
      else if (op !== OP.fail) found.push(instruction);
    }
    return found;
  }
}
