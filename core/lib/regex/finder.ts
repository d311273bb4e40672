/**
 * Finds the matches of a regex and their groups, in time linear in the text.
 *
 * The regex is compiled to NFA instructions (program.ts). An instruction is "live" at a position if
 * a match can be completed from it there. A search has two passes:
 *
 * 1. `TextSearch` scans the text backwards, and records which instructions are live at each position.
 * 2. `MatchTracer` runs the program forwards. At each choice it takes the preferred branch if that is
 *    live, and otherwise the other one, so it never has to backtrack.
 *
 * For example, take `a*ab` and the text "aab". The loop's `a` is live at position 0, because "ab"
 * follows, but not at position 1. The forward pass therefore leaves the loop after one "a".
 *
 * The backward scan uses a DFA whose states are sets of live instructions (reverse-dfa.ts), so it
 * stores only a state number per position. If the DFA's table fills up, it is cleared and a new
 * segment of the text begins. Clearing invalidates the numbers of the other segments, so each of
 * those is scanned again when the forward pass reaches it.
 */
import { Bug } from "../../model/errors.ts";
import type { Node } from "./ast.ts";
import { compileProgram, OP, type Program } from "./program.ts";
import { hasInstruction, type InstructionSet, ReverseDfa } from "./reverse-dfa.ts";

/** A buffer of states is kept for reuse if it covers at most this many text positions. */
const MAX_POOLED_POSITIONS = 1 << 16;

/** The state of a position in the middle of a surrogate pair, where no match can start. */
const NO_STATE = 0;
const FIRST_SURROGATE = 0xd800;

interface FinderOptions {
  /** The text of the pattern, for error messages. */
  readonly pattern: string;
  /** The number of capture groups, including the whole match. */
  readonly groupCount: number;
  /** The maximum number of cells in the DFA's table. */
  readonly tableCapacity?: number;
}

/** Holds what all searches for one regex share. */
export class Finder {
  readonly entryInstruction: number;
  readonly dfa: ReverseDfa;
  readonly tracer: MatchTracer;
  #pooledStates: Int32Array | undefined = new Int32Array(256);

  constructor(node: Node, options: FinderOptions) {
    const program = compileProgram(node, options.pattern, { captures: true });
    this.entryInstruction = program.start;
    this.dfa = new ReverseDfa(program, options.pattern, options.tableCapacity);
    this.tracer = new MatchTracer(program, options.groupCount);
  }

  /** Returns the leftmost match. */
  findFirst(text: string): RegexMatch | undefined {
    const search = new TextSearch(this, text);
    const match = search.find(0);
    search.close();
    return match;
  }

  /** Prepares a text for several searches. */
  startSearch(text: string): TextSearch {
    return new TextSearch(this, text);
  }

  acquireStates(positions: number): Int32Array {
    const pooled = this.#pooledStates;
    this.#pooledStates = undefined;
    return pooled !== undefined && pooled.length >= positions ? pooled : new Int32Array(positions);
  }

  releaseStates(states: Int32Array): void {
    if (states.length <= MAX_POOLED_POSITIONS) this.#pooledStates = states;
  }
}

/** An inclusive range of the text whose states fitted in the DFA table together. */
interface Segment {
  readonly start: number;
  readonly end: number;
  /**
   * The live instructions at the segment's end, from which it is scanned again after the table is
   * cleared.
   */
  readonly liveSet: InstructionSet;
  /** The generation of the DFA table in which the segment's states are valid. */
  generation: number;
}

/**
 * The live instructions at each position of one text. Matches must be requested from left to right.
 */
export class TextSearch {
  readonly text: string;
  /** The DFA state at each position. Call `loadSegmentAt` before reading it. */
  readonly states: Int32Array;
  /** The live instructions of each DFA state. */
  readonly liveSets: readonly InstructionSet[];
  readonly #finder: Finder;
  /** The segments after the current one, from right to left. Most texts have none. */
  readonly #segments: Segment[] = [];
  #segment: Segment;

  constructor(finder: Finder, text: string) {
    this.text = text;
    this.states = finder.acquireStates(text.length + 1);
    this.liveSets = finder.dfa.liveSets;
    this.#finder = finder;
    this.#scanBackwards();
    this.#segment = this.#segments.pop()!;
  }

  /** Returns the leftmost match at or after `from`, which must ascend between calls. */
  find(from: number): RegexMatch | undefined {
    const bounds = this.findBounds(from);
    return bounds && { start: bounds[0]!, end: bounds[1]!, groups: sliceGroups(this.text, bounds) };
  }

  /** Like `find`, but returns the offsets of the groups, in an array that the next search reuses. */
  findBounds(from: number): Int32Array | undefined {
    const { text, states, liveSets } = this;
    const { entryInstruction, tracer } = this.#finder;
    let segmentEnd = -1;
    for (let position = from; position <= text.length; position++) {
      if (position > segmentEnd) segmentEnd = this.loadSegmentAt(position);
      const state = states[position]!;
      const startsMatch = state !== NO_STATE && hasInstruction(liveSets[state]!, entryInstruction);
      if (startsMatch) return tracer.matchAt(position, this, segmentEnd);
    }
    return undefined;
  }

  /** Makes the states of the segment around a position valid, and returns the segment's end. */
  loadSegmentAt(position: number): number {
    // Positions only ascend, so the segments to the left are no longer needed.
    while (position > this.#segment.end) this.#segment = this.#segments.pop()!;
    const segment = this.#segment;
    if (segment.generation !== this.#finder.dfa.generation) this.#rescan(segment);
    return segment.end;
  }

  /** Offers the buffer of states for reuse. No search may follow. */
  close(): void {
    this.#finder.releaseStates(this.states);
  }

  #scanBackwards(): void {
    const { text, states, liveSets } = this;
    const { dfa } = this.#finder;
    dfa.resetBudget();
    let state = dfa.getEndState(text);
    for (let end = text.length; ;) {
      const liveSet = liveSets[state]!;
      const generation = dfa.generation;
      const start = dfa.scanBackwards(text, { from: end, row: state, until: 0 }, states);
      this.#segments.push({ start, end, liveSet, generation });
      if (start === 0) return;
      // The table is full, so it is cleared and seeded with the current state.
      const liveSetAtStart = liveSets[states[start]!]!;
      dfa.clear();
      state = dfa.internState(liveSetAtStart);
      end = start;
    }
  }

  #rescan(segment: Segment): void {
    const { dfa } = this.#finder;
    const { start, end, liveSet } = segment;
    dfa.clear();
    const state = dfa.internState(liveSet);
    const reached = dfa.scanBackwards(
      this.text,
      { from: end, row: state, until: start },
      this.states,
    );
    if (reached !== start)
      throw new Bug(`rescanning a segment stopped at ${reached} instead of ${start}`);
    segment.generation = dfa.generation;
  }
}

/** Follows the highest-priority path from a match's start to find its end and its groups. */
class MatchTracer {
  readonly #program: Program;
  /** The start and end offsets of each group, or -1. Group 0 is the whole match. */
  readonly #bounds: Int32Array;
  /** The last traversal that visited each instruction, so that nothing needs clearing. */
  readonly #lastTraversal: Uint32Array;
  #traversal = 0;
  /**
   * The instructions that are still to be tried. An entry of `~slot`, which is negative, instead undoes
   * a `save`: the entry below it is the previous value of `#bounds[slot]`.
   */
  readonly #stack: number[] = [];

  constructor(program: Program, groupCount: number) {
    this.#program = program;
    this.#bounds = new Int32Array(2 * groupCount);
    this.#lastTraversal = new Uint32Array(program.opcodes.length);
  }

  /** Returns the group bounds of the match that begins at `start`, where one must exist. */
  matchAt(start: number, search: TextSearch, loadedEnd: number): Int32Array {
    const { text, states, liveSets } = search;
    const { opcodes, args, successors, hasEmptyLoop } = this.#program;
    const bounds = this.#bounds;
    // A call of `fill` costs more than tracing a short match.
    for (let slot = 2; slot < bounds.length; slot++) bounds[slot] = -1;
    let position = start;
    let segmentEnd = loadedEnd;
    let liveSet = liveSets[states[position]!]!;
    let instruction = this.#program.start;
    if (hasEmptyLoop) instruction = this.#advanceWithoutConsuming(instruction, position, liveSet);
    for (;;) {
      const opcode = opcodes[instruction];
      if (opcode === OP.match) break;
      if (opcode === OP.split) {
        const preferred = successors[instruction]!;
        instruction = hasInstruction(liveSet, preferred) ? preferred : args[instruction]!;
        continue;
      }
      if (opcode === OP.save) bounds[args[instruction]!] = position;
      instruction = successors[instruction]!;
      if (opcode !== OP.rune) continue;
      const isSurrogatePair =
        text.charCodeAt(position) >= FIRST_SURROGATE && text.codePointAt(position)! > 0xffff;
      position += isSurrogatePair ? 2 : 1;
      if (position > segmentEnd) segmentEnd = search.loadSegmentAt(position);
      liveSet = liveSets[states[position]!]!;
      if (hasEmptyLoop) instruction = this.#advanceWithoutConsuming(instruction, position, liveSet);
    }
    bounds[0] = start;
    bounds[1] = position;
    return bounds;
  }

  /**
   * Finds the next consuming or match instruction, recording groups on the way. It is needed when a
   * loop can match empty: revisiting an instruction at the same position is a dead end.
   */
  #advanceWithoutConsuming(start: number, position: number, liveSet: InstructionSet): number {
    const { opcodes, args, successors } = this.#program;
    const stack = this.#stack;
    const bounds = this.#bounds;
    this.#traversal += 1;
    stack.length = 0;
    stack.push(start);
    for (let instruction = stack.pop(); instruction !== undefined; instruction = stack.pop()) {
      if (instruction < 0) {
        bounds[~instruction] = stack.pop()!;
        continue;
      }
      if (
        this.#lastTraversal[instruction] === this.#traversal ||
        !hasInstruction(liveSet, instruction)
      )
        continue;
      this.#lastTraversal[instruction] = this.#traversal;
      switch (opcodes[instruction]) {
        case OP.split:
          // The preferred branch is pushed last, so that it is tried first.
          stack.push(args[instruction]!, successors[instruction]!);
          break;
        case OP.save: {
          const slot = args[instruction]!;
          stack.push(bounds[slot]!, ~slot, successors[instruction]!);
          bounds[slot] = position;
          break;
        }
        case OP.assert:
          // The assertion is live, so it is already known to hold here.
          stack.push(successors[instruction]!);
          break;
        default:
          return instruction;
      }
    }
    throw new Bug(`no transition at ${position}`);
  }
}

function sliceGroups(text: string, bounds: Int32Array): (string | undefined)[] {
  const groups: (string | undefined)[] = [];
  for (let index = 0; 2 * index < bounds.length; index++)
    groups.push(sliceGroup(text, bounds, index));
  return groups;
}

export function sliceGroup(text: string, bounds: Int32Array, index: number): string | undefined {
  const start = bounds[2 * index]!;
  const end = bounds[2 * index + 1]!;
  return start < 0 || end < 0 ? undefined : text.slice(start, end);
}

/** A match's offsets in the text and its capture groups. */
export interface RegexMatch {
  readonly start: number;
  readonly end: number;
  /** Index 0 is the whole match. A group that did not participate is undefined. */
  readonly groups: readonly (string | undefined)[];
}
