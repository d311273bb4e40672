/** Where a program can be without reading another rune: the ε-closure of some of its instructions. */
import { OP, type Program } from "./program.ts";

export class Closure {
  readonly #program: Program;
  /** By instruction, the last walk that has seen it: nothing is cleared between two. */
  readonly #seen: Uint32Array;
  #walk = 0;

  constructor(program: Program) {
    this.#program = program;
    this.#seen = new Uint32Array(program.ops.length);
  }

  /** Follows splits, and assertions whose condition holds. Gives the other instructions met, each once. */
  of(from: readonly number[], conditions: number): number[] {
    const { ops, args, outs } = this.#program;
    const [seen, walk] = [this.#seen, ++this.#walk];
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
