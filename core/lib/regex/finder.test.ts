/**
 * Tests the linear-time match finder. Its matches and groups for random patterns must equal those
 * of re2js, even when a tiny DFA table forces it to process the text in segments. Its run time must
 * grow linearly with the text.
 */
import assert from "node:assert/strict";
import { cpuUsage } from "node:process";
import { test } from "node:test";
import * as fc from "fast-check";
import { RE2JS } from "re2js";
import { rounds } from "../../../fixtures/rounds.ts";
import { LimitExceeded } from "../../model/errors.ts";
import type { RegexMatch } from "./finder.ts";
import { Finder, type TextSearch } from "./finder.ts";
import { getGroupNames, parseRegex } from "./parse.ts";
import { compileRegex } from "./regex.ts";

/** Atoms that overlap in many ways, including loops that can match the empty string. */
const ATOMS =
  "a b . [ab] [^a] \\b \\B ^ $ (?m:^) (?m:$) é 😀 (a|b|) (a*) (a|ab)(c|bcd) (?:a|(b))* |".split(
    " ",
  );
const patternArbitrary = fc.letrec<{ node: string }>((tie) => ({
  node: fc.oneof(
    { maxDepth: 4, withCrossShrink: true },
    fc.constantFrom(...ATOMS),
    fc.array(tie("node"), { minLength: 2, maxLength: 3 }).map((parts) => parts.join("")),
    fc.array(tie("node"), { minLength: 2, maxLength: 3 }).map((parts) => `(${parts.join("|")})`),
    fc
      .tuple(tie("node"), fc.constantFrom(..."* + ? *? +? ?? {2} {0,2} {1,3}? {2,}".split(" ")))
      .map(([part, times]) => `(${part})${times}`),
  ),
})).node;
const text = fc
  .array(fc.constantFrom("a", "b", "ab", "abcd", "c", "1", " ", "\n", "é", "😀"), {
    maxLength: 12,
  })
  .map((parts) => parts.join(""));

/** A small DFA table splits the text into segments. */
function createFinder(source: string, tableCapacity?: number): Finder {
  const node = parseRegex(source);
  const groupCount = getGroupNames(node).length;
  return new Finder(node, {
    pattern: source,
    groupCount,
    ...(tableCapacity === undefined ? {} : { tableCapacity }),
  });
}

/** Yields all successive matches in the text. */
function* findAll(search: TextSearch): Generator<RegexMatch> {
  for (let from = 0; from <= search.text.length;) {
    const match = search.find(from);
    if (match === undefined) return;
    yield match;
    from = nextSearchOffset(search.text, from, match);
  }
}

function findWithRe2(source: string, input: string): RegexMatch[] {
  const matcher = RE2JS.compile(source).matcher(input);
  const matches: RegexMatch[] = [];
  for (let from = 0; from <= input.length && matcher.find(from);) {
    const groups = Array.from({ length: matcher.groupCount() + 1 }, (_, group) => {
      return matcher.group(group) ?? undefined;
    });
    const start = matcher.start();
    const end = matcher.end();
    matches.push({ start, end, groups });
    from = nextSearchOffset(input, from, { end });
  }
  return matches;
}

/**
 * Returns where the next search starts: at the end of the match, or one character later if that
 * makes no progress.
 */
function nextSearchOffset(input: string, from: number, { end }: { end: number }): number {
  return end > from ? end : from + (input.codePointAt(from)! > 0xffff ? 2 : 1);
}

test("find() gives all matches and groups that re2js gives", async () => {
  const property = fc.property(
    patternArbitrary,
    fc.array(text, { maxLength: 4 }),
    (source, texts) => {
      const finder = createFinder(source);
      for (const input of [...texts, ""]) {
        const found = [...findAll(finder.startSearch(input))];
        assert.deepEqual(
          found,
          findWithRe2(source, input),
          `${source} in ${JSON.stringify(input)}`,
        );
      }
    },
  );
  await fc.assert(property, { seed: 21, numRuns: rounds(3000) });
});

test("find() is independent of table capacity and of interleaved searches", async () => {
  const long = fc.array(text, { minLength: 20, maxLength: 60 }).map((parts) => parts.join(""));
  const property = fc.property(patternArbitrary, long, long, (source, left, right) => {
    const defaultTable = createFinder(source);
    const smallTable = createFinder(source, 1);
    const iterators = [smallTable.startSearch(left), smallTable.startSearch(right)].map(findAll);
    const found: RegexMatch[][] = [[], []];
    // Take one match from each search in turn, until both are exhausted.
    for (let hasMore = true; hasMore;) {
      hasMore = false;
      for (const [side, matches] of iterators.entries()) {
        const { value, done } = matches.next();
        if (done) continue;
        found[side]!.push(value);
        hasMore = true;
      }
    }
    assert.deepEqual(found[0], [...findAll(defaultTable.startSearch(left))], source);
    assert.deepEqual(found[1], [...findAll(defaultTable.startSearch(right))], source);
  });
  await fc.assert(property, { seed: 22, numRuns: rounds(400) });
});

/** Returns a repeatable text of "a" and "b" from a linear congruential generator. */
function randomAsAndBs(length: number): string {
  let bits = 1;
  let letters = "";
  for (let index = 0; index < length; index++) {
    bits = (bits * 1103515245 + 12345) % 2147483648;
    letters += (bits >> 16) & 1 ? "a" : "b";
  }
  return letters;
}

test("a text with too many states is processed in segments", () => {
  const input = randomAsAndBs(20_000);
  // The DFA must track a window of about 40 characters, so random text keeps creating new states.
  const source = "a[ab]{40}(b)|b";
  const smallTable = [...findAll(createFinder(source, 1 << 12).startSearch(input))];
  assert.deepEqual(smallTable, [...findAll(createFinder(source).startSearch(input))]);
  assert.ok(smallTable.length > 300);
});

/** Patterns that scan far beyond each match. In quadratic time each would take hours. */
const LOOKING_AHEAD: readonly (readonly [pattern: string, text: (size: number) => string])[] = [
  ["(x+)+y|x", (size) => "x".repeat(size)],
  ["x*y|x", (size) => "x".repeat(size)],
  ["(?s)a.*b|a|c", (size) => "ac".repeat(size / 2)],
  ["(a*)*|b", (size) => "ab".repeat(size / 2)],
  ["\\S+@|\\S", (size) => "q".repeat(size)],
  ["(?:a[^!]*!)?a", (size) => "a".repeat(size)],
  ["x*?(?:x*z)?", (size) => "x".repeat(size)],
];

test("scan() takes linear time for patterns that scan far ahead", () => {
  for (const [source, make] of LOOKING_AHEAD) {
    const regex = compileRegex(source);
    const work = (size: number) => {
      const input = make(size);
      return () => {
        let count = 0;
        for (const match = regex.scan(input); match.next();) count += 1;
        assert.ok(count >= size / 2, source);
      };
    };
    const small = work(20_000);
    const large = work(160_000);
    let smallMs = Number.POSITIVE_INFINITY;
    let largeMs = Number.POSITIVE_INFINITY;
    // The large text is 2^3 times as long. Allow 2.5^3 times the time; quadratic work would take 64
    // times. Repeat the measurement to rule out noise.
    for (let round = 0; round < 40 && !(round >= 2 && largeMs <= 2.5 ** 3 * smallMs); round++) {
      smallMs = Math.min(smallMs, measureCpuMs(small));
      largeMs = Math.min(largeMs, measureCpuMs(large));
    }
    assert.ok(largeMs <= 2.5 ** 3 * smallMs, `${source}: ${smallMs} ms, then ${largeMs} ms`);
  }
});

/** Uses CPU time, because on a shared machine long work is preempted more often than short work. */
function measureCpuMs(work: () => void): number {
  const start = cpuUsage();
  work();
  const { user, system } = cpuUsage(start);
  return (user + system) / 1000;
}

test("a pattern that creates a state per character exceeds regex_steps", () => {
  const input = randomAsAndBs(200_000);
  const isLimit = (error: unknown) =>
    error instanceof LimitExceeded &&
    error.limit === "regex_steps" &&
    /10000000/.test(error.message);
  // The finder's DFA reads the text backwards, whereas the DFA of `test` reads it forwards.
  const reverse = createFinder("a[ab]{900}(b)");
  assert.throws(() => reverse.findFirst(input), isLimit);
  const forward = compileRegex("[ab]*a[ab]{900}c");
  assert.throws(() => forward.test(input), isLimit);
  // The budget is reset for the next text.
  assert.equal(forward.test("ab"), false);
  assert.equal(reverse.findFirst("ab"), undefined);
});
