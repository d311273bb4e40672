/**
 * Tests `SequenceMatcher`, the fast path that finds the groups of simple patterns such as
 * `status=(\d+)` in undecoded bytes. It must agree with the general regex, or report "undecided".
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../../sim/random.ts";
import { fromUtf8, utf8 } from "../bytes/text.ts";
import { parseRegex } from "./parse.ts";
import { compileRegex } from "./regex.ts";
import { SequenceMatcher, type SequenceResult } from "./sequence-matcher.ts";

const CHARACTERS = [
  "a",
  "b",
  " ",
  "é",
  "(?i:k)",
  ".",
  "\\d",
  "\\w",
  "\\S",
  "[^a]",
  "[ab]",
  "(?s:.)",
];
const REPEATS = ["", "", "", "*", "+", "?", "{2}", "{1,2}", "{2,}", "{0}", "+?"];
const OTHER_PARTS = ["^", "$", "\\b", "(?m:$)", "(?:ab|1)", "(a)?", "(b)+", "()"];
const ASCII_TEXT = [..."aabb  1kK\n"];
/** The last one is the Kelvin sign, which equals "k" if case is ignored. */
const OTHER_TEXT = ["é", "😀", "\u212a"];

function generatePattern(random: Random): string {
  const parts = Array.from({ length: random.int(1, 4) }, () => {
    if (random.chance(0.15)) return random.pick(OTHER_PARTS);
    if (random.chance(0.25)) return `(${generatePattern(random)})`;
    return random.pick(CHARACTERS) + random.pick(REPEATS);
  });
  return parts.join("");
}

test("a simple pattern has the same groups as with the general regex", () => {
  const random = new Random(1);
  const counts = { match: 0, "no match": 0, undecided: 0 };
  const generateCharacter = () => random.pick(random.chance(0.05) ? OTHER_TEXT : ASCII_TEXT);
  for (let round = 0; round < 1500; round++) {
    const pattern = `(${generatePattern(random)})`;
    const matcher = SequenceMatcher.tryCreate(parseRegex(pattern));
    if (matcher === undefined) continue;
    const regex = compileRegex(pattern);
    for (let sample = 0; sample < 20; sample++) {
      const text = Array.from({ length: random.int(0, 10) }, generateCharacter).join("");
      // The surrounding letters catch reads outside the range.
      const bytes = utf8(`a${text}a`);
      const result: SequenceResult = matcher.find(bytes, 1, bytes.length - 1);
      counts[result]++;
      if (result === "undecided") continue;
      const readGroup = (_name: string, group: number): string =>
        fromUtf8(bytes, matcher.groupStart(group + 1), matcher.groupEnd(group + 1));
      const groups: string[] | undefined =
        result === "match" ? regex.groupNames.slice(1).map(readGroup) : undefined;
      assert.deepEqual(groups, regex.exec(text)?.slice(1), JSON.stringify({ pattern, text }));
    }
  }
  assert.ok(
    Object.values(counts).every((count) => count > 500),
    JSON.stringify(counts),
  );
});

test("the matcher gives up on a text that would take quadratic time", () => {
  const text = utf8("a".repeat(100_000));
  const matcher = SequenceMatcher.tryCreate(parseRegex("(a+)b"))!;
  assert.equal(matcher.find(text, 0, text.length), "undecided");
});
