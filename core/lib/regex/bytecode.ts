/**
 * Compiles a regex for the WebAssembly kernel that finds its named groups, whose source is
 * core/lib/bytes/kernels/backtrack.as. The bytecode is the program of program.ts, in which a loop
 * over one set of characters has become a single instruction that the kernel runs with SIMD.
 *
 * An instruction has six words: its opcode, the offset of the next instruction, an operand, the
 * offset of a hint set, and two words of state. A set is a 16-byte table, in which bit h of byte l
 * stands for the ASCII code `16 * h + l`, followed by the count and bounds of its other ranges.
 */
import type { Node } from "./ast.ts";
import { getGroupNames } from "./parse.ts";
import { CONDITION, compileProgram, OP, type Program } from "./program.ts";
import { cleanRanges, MAX_RUNE, negateRanges, type Ranges } from "./ranges.ts";

/**
 * The hint of `greedy` has the characters with which the rest of the pattern can begin. It is 0 if
 * the loop never has to give any back. The hint of `lazy` has those that it can take without a try.
 */
const BYTECODE = { match: 0, byte: 1, rune: 2, split: 3, assert: 4, save: 5, greedy: 6, lazy: 7 };
const FAIL = 8;
const INSTRUCTION_WORDS = 6;
/** The bytes 1, 2, 4 … 128, and eight zeros. */
const HEADER = [0x08040201, 0x80402010 | 0, 0, 0];
const FIRST_NON_ASCII = 0x80;
const ANY: Ranges = [0, MAX_RUNE];
const MAX_INSTRUCTIONS = 2048;

export interface Bytecode {
  readonly bytes: Uint8Array;
  /** The offset of the first instruction. */
  readonly entry: number;
  /** The names of the groups, in the order in which the kernel reports them. */
  readonly names: readonly string[];
}

/** Returns undefined if the program is large, or if backtracking would give other groups than RE2. */
export function compileBytecode(node: Node, pattern: string): Bytecode | undefined {
  const program = compileProgram(node, pattern, { captures: true });
  if (program.hasEmptyLoop || program.opcodes.length > MAX_INSTRUCTIONS) return undefined;
  return new Assembler(program, getGroupNames(node)).assemble();
}

class Assembler {
  readonly #program: Program;
  readonly #groupNames: readonly string[];
  readonly #words: number[];
  readonly #setOffsets = new Map<string, number>();

  constructor(program: Program, groupNames: readonly string[]) {
    this.#program = program;
    this.#groupNames = groupNames;
    // One more instruction is the loop that searches for the start of the match.
    const size = INSTRUCTION_WORDS * (program.opcodes.length + 1);
    this.#words = [...HEADER, ...new Array<number>(size).fill(0)];
  }

  assemble(): Bytecode {
    const { opcodes, start } = this.#program;
    const search = opcodes.length;
    for (let pc = 0; pc < search; pc++) this.#write(pc, this.#translate(pc));
    this.#write(search, this.#createLoop("lazy", ANY, start));
    return {
      bytes: new Uint8Array(Int32Array.from(this.#words).buffer),
      entry: this.#getOffset(this.#isAnchored(start) ? start : search),
      names: this.#groupNames.filter((name) => name !== ""),
    };
  }

  #write(pc: number, words: readonly number[]): void {
    this.#words.splice(HEADER.length + INSTRUCTION_WORDS * pc, words.length, ...words);
  }

  #translate(pc: number): number[] {
    const { opcodes, args, successors, sets } = this.#program;
    const arg = args[pc]!;
    const successor = successors[pc]!;
    const next = this.#getOffset(successor);
    const loopsBack = (other: number) => opcodes[other] === OP.rune && successors[other] === pc;
    switch (opcodes[pc]) {
      case OP.match:
        return [BYTECODE.match];
      case OP.rune: {
        const [low, high, other] = sets[arg]!;
        const isByte = low === high && low! < FIRST_NON_ASCII && other === undefined;
        return isByte
          ? [BYTECODE.byte, next, low!]
          : [BYTECODE.rune, next, this.#addSet(sets[arg]!)];
      }
      case OP.split:
        if (loopsBack(successor)) return this.#createLoop("greedy", sets[args[successor]!]!, arg);
        if (loopsBack(arg)) return this.#createLoop("lazy", sets[args[arg]!]!, successor);
        return [BYTECODE.split, next, this.#getOffset(arg)];
      case OP.assert:
        return [BYTECODE.assert, next, arg];
      case OP.save: {
        const earlier = this.#groupNames.slice(0, arg >> 1).filter((name) => name !== "");
        return [BYTECODE.save, next, 2 * earlier.length + (arg & 1)];
      }
      default:
        return [FAIL];
    }
  }

  #createLoop(kind: "greedy" | "lazy", members: Ranges, successor: number): number[] {
    const follows = this.#findFirstCharacters(successor);
    const others = negateRanges(cleanRanges(members));
    const hint = kind === "lazy" ? negateRanges(cleanRanges([...others, ...follows])) : follows;
    const isPossessive =
      kind === "greedy" &&
      negateRanges(cleanRanges([...others, ...negateRanges(follows)])).length === 0;
    return [
      BYTECODE[kind],
      this.#getOffset(successor),
      this.#addSet(members),
      isPossessive ? 0 : this.#addSet(hint),
    ];
  }

  /** Returns the characters before which a match of the program from `start` on can begin. */
  #findFirstCharacters(start: number): Ranges {
    const { opcodes, args, successors, sets } = this.#program;
    const found: Ranges[] = [];
    const reached = new Set([start]);
    for (const pc of reached) {
      const opcode = opcodes[pc];
      if (opcode === OP.match) return ANY;
      if (opcode === OP.rune) found.push(sets[args[pc]!]!);
      if (opcode === OP.split) reached.add(args[pc]!);
      const isAtEnd = opcode === OP.assert && args[pc] === CONDITION.endText;
      if (opcode !== OP.rune && opcode !== OP.fail && !isAtEnd) reached.add(successors[pc]!);
    }
    return cleanRanges([...new Set(found)].flat());
  }

  #isAnchored(pc: number): boolean {
    const { opcodes, args, successors } = this.#program;
    if (opcodes[pc] === OP.save) return this.#isAnchored(successors[pc]!);
    return opcodes[pc] === OP.assert && args[pc] === CONDITION.beginText;
  }

  /** Jumps lead past the instructions that save the bounds of an unnamed group. */
  #getOffset(target: number): number {
    const { opcodes, args, successors } = this.#program;
    let pc = target;
    while (opcodes[pc] === OP.save && this.#groupNames[args[pc]! >> 1] === "") pc = successors[pc]!;
    return 4 * (HEADER.length + INSTRUCTION_WORDS * pc);
  }

  #addSet(unsorted: Ranges): number {
    const ranges = cleanRanges(unsorted);
    const key = ranges.join();
    if (!this.#setOffsets.has(key)) {
      this.#setOffsets.set(key, 4 * this.#words.length);
      for (const word of encodeSet(ranges)) this.#words.push(word);
    }
    return this.#setOffsets.get(key)!;
  }
}

function encodeSet(ranges: Ranges): number[] {
  const table = new Uint8Array(16);
  const others: Ranges = [];
  for (let index = 0; index < ranges.length; index += 2) {
    const [low, high] = [ranges[index]!, ranges[index + 1]!];
    for (let rune = low; rune <= high && rune < FIRST_NON_ASCII; rune++)
      table[rune & 15]! |= 1 << (rune >> 4);
    if (high >= FIRST_NON_ASCII) others.push(Math.max(low, FIRST_NON_ASCII), high);
  }
  return [...new Int32Array(table.buffer), others.length / 2, ...others];
}
