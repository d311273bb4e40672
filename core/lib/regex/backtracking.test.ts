/**
 * Tests the estimate of a regex's backtracking cost: a naive backtracking matcher counts its steps
 * on worst-case input, and must stay within the estimated bound.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { getChildren, type Node } from "./ast.ts";
import { estimateBacktrackingCost } from "./backtracking.ts";
import { getCharRanges } from "./factor.ts";
import { parseRegex } from "./parse.ts";
import { hasRune } from "./ranges.ts";

const ATOMS = "a b [ab] [^a] . x \\b ^ $ ab ba".split(" ");
const patternArbitrary = fc.letrec<{ node: string }>((tie) => ({
  node: fc.oneof(
    { maxDepth: 4, withCrossShrink: true },
    fc.constantFrom(...ATOMS),
    fc.array(tie("node"), { minLength: 2, maxLength: 4 }).map((parts) => parts.join("")),
    fc.array(tie("node"), { minLength: 2, maxLength: 3 }).map((parts) => `(${parts.join("|")})`),
    fc
      .tuple(tie("node"), fc.constantFrom("*", "+", "?", "*?", "+?", "{2}", "{1,3}", "{0,4}?"))
      .map(([part, times]) => `(?:${part})${times}`),
  ),
})).node;
const textArbitrary = fc.oneof(
  fc.nat(30).map((count) => "a".repeat(count)),
  fc.nat(15).map((count) => "ab".repeat(count)),
  fc.string({ unit: fc.constantFrom("a", "b", "x"), maxLength: 30 }),
);

test("estimateBacktrackingCost() bounds the steps from one start position", async () => {
  let bounded = 0;
  const property = fc.property(
    patternArbitrary,
    fc.array(textArbitrary, { maxLength: 4 }),
    (source, texts) => {
      const node = parseRegex(source);
      const cost = estimateBacktrackingCost(node);
      if (cost === undefined) return;
      bounded += 1;
      for (const input of texts) {
        // The match is made to fail, so that every path is explored.
        const steps = countSteps(node, `${input}!`);
        // The length grows by one for the "!" and by one for the position at the end of the text.
        const bound: number = weightedSize(node) * cost.factor * (input.length + 2) ** cost.degree;
        assert.ok(steps <= bound, `${source} on ${input}: ${steps} steps, at most ${bound}`);
      }
    },
  );
  await fc.assert(property, { seed: 41, numRuns: 3000 });
  assert.ok(bounded > 500, `${bounded} patterns had a bound`);
});

/**
 * Returns the pattern's size, the constant factor of the step bound. Each node counts twice, for
 * entering it and for backtracking. A counted repetition has at most four copies in these patterns.
 */
function weightedSize(node: Node): number {
  let weight = 1;
  if (node.kind === "literal") weight = node.runes.length;
  if (node.kind === "repeat") weight = 4;
  return 2 * weight + getChildren(node).reduce((sum, part) => sum + weightedSize(part), 0) * weight;
}

/**
 * Counts the steps of a naive backtracking match at offset 0. The continuation `matchRest` matches the
 * rest of the pattern. The final one always fails, so that every path is tried.
 */
function countSteps(node: Node, input: string): number {
  let steps = 0;
  const match = (part: Node, offset: number, matchRest: (offset: number) => boolean): boolean => {
    steps += 1;
    switch (part.kind) {
      case "literal": {
        const literal = String.fromCodePoint(...part.runes);
        return input.startsWith(literal, offset) && matchRest(offset + literal.length);
      }
      case "class":
      case "any":
      case "anyNotNewline":
        return hasRune(getCharRanges(part), input.charCodeAt(offset)) && matchRest(offset + 1);
      case "capture":
        return match(part.sub, offset, matchRest);
      case "concat": {
        const matchFrom = (index: number, position: number): boolean =>
          index === part.subs.length
            ? matchRest(position)
            : match(part.subs[index]!, position, (next) => matchFrom(index + 1, next));
        return matchFrom(0, offset);
      }
      case "alternate":
        return part.subs.some((sub) => match(sub, offset, matchRest));
      case "star":
        return loop(part, offset, { min: 0, max: -1 }, matchRest);
      case "plus":
        return loop(part, offset, { min: 1, max: -1 }, matchRest);
      case "quest":
        return loop(part, offset, { min: 0, max: 1 }, matchRest);
      case "repeat":
        return loop(part, offset, part, matchRest);
      case "beginText":
        return offset === 0 && matchRest(offset);
      case "endText":
        return offset === input.length && matchRest(offset);
      default:
        return matchRest(offset); // Whether there is a word boundary does not matter here.
    }
  };
  const loop = (
    part: Extract<Node, { sub: Node; greedy: boolean }>,
    offset: number,
    { min, max }: { min: number; max: number },
    matchRest: (offset: number) => boolean,
  ): boolean => {
    steps += 1;
    const bounds = { min: Math.max(min - 1, 0), max: max < 0 ? -1 : max - 1 };
    const iterate = () =>
      max !== 0 &&
      match(
        part.sub,
        offset,
        // An optional iteration must consume input, or the loop would never end.
        (next) => (next > offset || min > 0) && loop(part, next, bounds, matchRest),
      );
    if (min > 0) return iterate();
    return part.greedy ? iterate() || matchRest(offset) : matchRest(offset) || iterate();
  };
  match(node, 0, () => false);
  return steps;
}

test("an optional part that can match the empty text has no bound, however it is written", () => {
  for (const source of ["(a*?)?", "(a*?){0,1}", "(|a){0,1}"])
    assert.equal(estimateBacktrackingCost(parseRegex(source)), undefined, source);
});
