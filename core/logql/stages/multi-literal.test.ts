/**
 * Tests `anyOf`, which runs a line filter with many alternatives, such as `|= "a" or "b" or …`, in
 * one pass over the line instead of one pass for each.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes/text.ts";
import { Random } from "../../sim/random.ts";
import {
  ContainsIgnoreCasePredicate,
  ContainsPredicate,
  type LinePredicate,
} from "./line-predicates.ts";
import { anyOf } from "./multi-literal.ts";

const contains = (text: string) => new ContainsPredicate(utf8(text));

/** Tests a line surrounded by unrelated bytes. */
function passes(test: LinePredicate, line: string, padding = "ab"): boolean {
  const text = utf8(padding + line + padding);
  return test.test(text, padding.length, text.length - padding.length);
}

test("a multi-string search matches exactly when one of its strings does", () => {
  const seenOutcomes = new Set<boolean>();
  for (let seed = 1; seed <= 400; seed++) {
    const random = new Random(seed);
    const word = (letters: string, size: number) =>
      Array.from({ length: size }, () => letters[random.int(0, letters.length)]).join("");
    const shortest = random.int(1, 7);
    const words = (letters: string, count: number) =>
      Array.from({ length: count }, () => word(letters, shortest + random.int(0, 4)));
    const caseSensitive = words("abBé\0", random.int(0, 60));
    const caseInsensitive = words("abc", random.int(1, 5));
    const combined = anyOf([
      ...caseSensitive.map(contains),
      ...caseInsensitive.map((text) => new ContainsIgnoreCasePredicate(text)),
    ]);
    for (let round = 0; round < 20; round++) {
      const line = word("abcABé\0", random.int(0, 30));
      const expected =
        caseSensitive.some((text) => line.includes(text)) ||
        caseInsensitive.some((text) => line.toLowerCase().includes(text));
      assert.equal(passes(combined, line), expected, `seed ${seed}: ${line}`);
      seenOutcomes.add(expected);
    }
  }
  // Both matching and non-matching lines were generated.
  assert.equal(seenOutcomes.size, 2);
});

test("strings are tried individually only after many long partial matches", () => {
  let tries = 0;
  class CountingPredicate extends ContainsPredicate {
    override test(text: Uint8Array, start: number, end: number): boolean {
      tries++;
      return super.test(text, start, end);
    }
  }
  const texts = Array.from({ length: 100 }, (_, number) => `${"a".repeat(500)}${number}!`);
  const combined = anyOf(texts.map((text) => new CountingPredicate(utf8(text))));
  assert.deepEqual(
    [passes(combined, `x ${texts[42]} y`), passes(combined, "aaaa 7!"), tries],
    [true, false, 0],
  );
  // Thousands of positions match the first 500 bytes, which triggers the fallback. It tries all 100
  // strings, because only the last one matches.
  assert.ok(passes(combined, `${"a".repeat(5000)}99!`));
  assert.equal(tries, 100);
});
