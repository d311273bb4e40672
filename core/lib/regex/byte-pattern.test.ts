/**
 * Tests `compileBytePattern`, which turns an RE2 pattern into a fast native RegExp over raw bytes.
 * That RegExp preselects lines, so it may find too many but must never miss a match.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../../sim/random.ts";
import { utf8 } from "../bytes/text.ts";
import { compileBytePattern } from "./byte-pattern.ts";
import { compileRegex } from "./regex.ts";

const latin1 = (bytes: Uint8Array) =>
  Array.from(bytes, (byte) => String.fromCharCode(byte)).join("");

/** Searches the joined text and returns the lines with a hit. */
function findCandidates(pattern: string, lines: readonly string[]): Set<string> {
  const compiled = compileBytePattern(pattern);
  if (compiled === undefined) return new Set(lines);
  const text = latin1(utf8(lines.join("\n")));
  const regex = new RegExp(compiled.source, "gm");
  const numbers = new Set<number>();
  // The newlines before the last character of a hit give its line number.
  while (regex.test(text)) numbers.add(text.slice(0, regex.lastIndex - 1).split("\n").length - 1);
  return new Set([...numbers].map((number) => lines[number]!));
}

test("a byte pattern finds each line that the pattern matches", () => {
  // The long s and the second "K", a Kelvin sign, are non-ASCII case variants of ASCII letters.
  const pieces = [
    "a",
    "K",
    "ſ",
    "é",
    "É",
    "x=1",
    " ",
    "50",
    "\r",
    "😀",
    "K",
    "-",
    "user",
    "Error",
    "\t",
  ];
  const random = new Random(11);
  const lines = Array.from({ length: 300 }, () =>
    Array.from({ length: random.int(0, 8) }, () => random.pick(pieces)).join(""),
  );
  for (const pattern of [
    "(?i)error.*x",
    "user.* 50",
    "(?i)k",
    "(?i)s",
    "(?i)é",
    "^a",
    "a$",
    "^(a|K).+50$",
    "[^a]50",
    "x=[0-9]+ ",
    "a.K",
    "a..K",
    "\\bK",
    "(é|😀)a",
    "[é-ü]",
    "\\D50",
    "é{2}",
    "(?s)a.K",
    "\\Bser",
  ]) {
    const regex = compileRegex(pattern);
    const candidates = findCandidates(pattern, lines);
    for (const line of lines)
      if (regex.test(line))
        assert.ok(candidates.has(line), `${pattern} in ${JSON.stringify(line)}`);
  }
});

test("nullable or expensive patterns have no byte pattern", () => {
  for (const pattern of ["a*", "", "(a*)*b", "(a|ab)*(b|ba)*c"])
    assert.equal(compileBytePattern(pattern), undefined, pattern);
  assert.ok(compileBytePattern("user=[0-9]+ .* 50[03]")!.maxLineBytes > 100);
});

test("a pattern with several ambiguous loops is reduced to a part with at most one", () => {
  assert.equal(compileBytePattern("a.*b.*timeout")?.source, "timeout");
  assert.equal(compileBytePattern(".*refused|panic")?.source, "refused|panic");
  // The part is `error.*timeout`, with the dot translated to a byte class.
  assert.match(compileBytePattern(".*error.*timeout.*x")!.source, /^error\[[^\]]+\]\*timeout$/);
});
