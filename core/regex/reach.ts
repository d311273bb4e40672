/** Sets of a program's instructions, and its edges turned round, for whoever walks it backwards. */
import { OP, type Program } from "./program.ts";

/** A set of instructions, a bit each. */
export type Reach = Uint32Array;

/** Whether the set has the instruction. */
export function holds(reach: Reach, pc: number): boolean {
  return ((reach[pc >> 5]! >>> (pc & 31)) & 1) === 1;
}

/** What goes on to instruction i: from[first[i]] up to from[first[i + 1]], that one left out. */
export interface Edges {
  readonly first: Int32Array;
  readonly from: Int32Array;
}

/** The instructions that read a rune, or those that do not, by what they go on to. */
export function edgesInto({ ops, args, outs }: Program, reading: boolean): Edges {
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

/** Those of a set that one of the edges goes on to. */
export function targetsIn(reach: Reach, { first }: Edges): Int32Array {
  const targets: number[] = [];
  for (let word = 0; word < reach.length; word++) {
    for (let bits = reach[word]!; bits !== 0; bits &= bits - 1) {
      const pc = 32 * word + 31 - Math.clz32(bits & -bits);
      if (first[pc]! < first[pc + 1]!) targets.push(pc);
    }
  }
  return Int32Array.from(targets);
}
