/**
 * Finds the groups of simple patterns directly in UTF-8 bytes, without decoding the text. Most
 * patterns that extract labels are simple, for example `status=(\d+)` and `^(\S+) "([^"]*)"`.
 *
 * A pattern is simple if it is a sequence of steps, each of which repeats one set of characters, and
 * if no step of variable length can take a character that may follow it. Each step then takes as
 * much as it can, and never has to give anything back.
 */
import { getChildren, isOneChar, type Node } from "./ast.ts";
import { getCharRanges } from "./factor.ts";

interface Step {
  /** REJECT, ACCEPT or NEEDS_DECODING for each byte. */
  readonly actions: Uint8Array;
  readonly min: number;
  readonly max: number;
}

const REJECT = 0;
const ACCEPT = 1;
const NEEDS_DECODING = 2;
const FIRST_NON_ASCII = 0x80;
const UNBOUNDED = 2 ** 30;
const MAX_STEPS = 256;
/** Failed attempts may read the text this many times over, which keeps the time linear. */
const MAX_PASSES = 4;

/** "undecided" means that the caller must use the general matcher for this text. */
export type SequenceResult = "match" | "no match" | "undecided";

/** A pattern as a list of steps. */
interface Sequence {
  readonly steps: Step[];
  /** By group number: the first step of the group, and the step after its last. */
  readonly groupStarts: number[];
  readonly groupEnds: number[];
  isAnchoredAtStart: boolean;
  isAnchoredAtEnd: boolean;
}

export class SequenceMatcher {
  readonly #sequence: Sequence;
  /** Where each step began in the last attempt. The last element is where the attempt ended. */
  readonly #offsets: Int32Array;

  /** Returns undefined unless the pattern is simple. */
  static tryCreate(node: Node): SequenceMatcher | undefined {
    const sequence: Sequence = {
      steps: [],
      groupStarts: [],
      groupEnds: [],
      isAnchoredAtStart: false,
      isAnchoredAtEnd: false,
    };
    if (!appendNode(sequence, node) || sequence.steps.length === 0) return undefined;
    return mayBacktrack(sequence.steps) ? undefined : new SequenceMatcher(sequence);
  }

  private constructor(sequence: Sequence) {
    this.#sequence = sequence;
    this.#offsets = new Int32Array(sequence.steps.length + 1);
  }

  /** Searches text[start, end) for the leftmost match. */
  find(text: Uint8Array, start: number, end: number): SequenceResult {
    const { steps, isAnchoredAtStart } = this.#sequence;
    if (isAnchoredAtStart) return this.#matchAt(text, start, end);
    const { actions, min } = steps[0]!;
    let budget = MAX_PASSES * (end - start);
    for (let offset = start; offset <= end; offset++) {
      if (min > 0) while (offset < end && actions[text[offset]!] === REJECT) offset++;
      const result = this.#matchAt(text, offset, end);
      if (result !== "no match") return result;
      budget -= this.#offsets[steps.length]! - offset;
      if (budget < 0) return "undecided";
    }
    return "no match";
  }

  /** Returns the offset at which a group of the last match begins. Groups count from 1. */
  groupStart(group: number): number {
    return this.#offsets[this.#sequence.groupStarts[group]!]!;
  }

  groupEnd(group: number): number {
    return this.#offsets[this.#sequence.groupEnds[group]!]!;
  }

  #matchAt(text: Uint8Array, start: number, end: number): SequenceResult {
    const { steps, isAnchoredAtEnd } = this.#sequence;
    const offsets = this.#offsets;
    let offset = start;
    let matched = 0;
    for (; matched < steps.length; matched++) {
      const { actions, min, max } = steps[matched]!;
      const limit = offset + Math.min(max, end - offset);
      offsets[matched] = offset;
      while (offset < limit && actions[text[offset]!] === ACCEPT) offset++;
      if (offset < limit && actions[text[offset]!] === NEEDS_DECODING) return "undecided";
      if (offset - offsets[matched]! < min) break;
    }
    offsets[steps.length] = offset;
    return matched === steps.length && (!isAnchoredAtEnd || offset === end) ? "match" : "no match";
  }
}

/** Returns false if the node cannot be written as steps. */
function appendNode(sequence: Sequence, node: Node): boolean {
  switch (node.kind) {
    case "concat":
      return getChildren(node).every((child) => appendNode(sequence, child));
    case "capture":
      sequence.groupStarts[node.index] = sequence.steps.length;
      if (!appendNode(sequence, node.sub)) return false;
      sequence.groupEnds[node.index] = sequence.steps.length;
      return true;
    case "beginText":
      sequence.isAnchoredAtStart = true;
      return sequence.steps.length === 0;
    case "endText":
      sequence.isAnchoredAtEnd = true;
      return true;
    case "literal":
      return node.runes.every((rune) => appendStep(sequence, { ...node, runes: [rune] }, 1, 1));
    case "quest":
      return node.greedy && appendStep(sequence, node.sub, 0, 1);
    case "star":
      return node.greedy && appendStep(sequence, node.sub, 0, UNBOUNDED);
    case "plus":
      return node.greedy && appendStep(sequence, node.sub, 1, UNBOUNDED);
    case "repeat":
      return (
        node.greedy && appendStep(sequence, node.sub, node.min, node.max < 0 ? UNBOUNDED : node.max)
      );
    default:
      return appendStep(sequence, node, 1, 1);
  }
}

function appendStep(sequence: Sequence, node: Node, min: number, max: number): boolean {
  if (!isOneChar(node) || sequence.isAnchoredAtEnd || sequence.steps.length === MAX_STEPS)
    return false;
  const ranges = getCharRanges(node);
  const actions = new Uint8Array(256);
  for (let index = 0; index < ranges.length; index += 2) {
    const last = ranges[index + 1]!;
    actions.fill(ACCEPT, ranges[index], Math.min(last + 1, FIRST_NON_ASCII));
    if (last >= FIRST_NON_ASCII) actions.fill(NEEDS_DECODING, FIRST_NON_ASCII);
  }
  sequence.steps.push({ actions, min, max });
  return true;
}

/** Whether a step of variable length accepts a character with which the later steps can begin. */
function mayBacktrack(steps: readonly Step[]): boolean {
  const mayFollow = new Uint8Array(FIRST_NON_ASCII);
  for (const { actions, min, max } of steps.toReversed()) {
    for (let byte = 0; byte < FIRST_NON_ASCII; byte++) {
      if (min < max && actions[byte] === ACCEPT && mayFollow[byte] === ACCEPT) return true;
      // An optional step adds to the characters that may follow, and any other replaces them.
      if (min > 0 || actions[byte] === ACCEPT) mayFollow[byte] = actions[byte]!;
    }
  }
  return false;
}
