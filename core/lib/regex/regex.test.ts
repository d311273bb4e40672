/**
 * Tests the RE2 regex engine. Its matches and groups on random patterns must equal those of the
 * re2js library, which is itself tested against Go's regexp. Hand-written cases cover anchoring,
 * invalid UTF-8, and patterns that make other engines slow.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { RE2JS } from "re2js";
import { BadRequest } from "../../model/errors.ts";
import { compileRegex } from "./regex.ts";

const ENCODER = new TextEncoder();

/** Atoms that overlap in many ways: repetitions, classes, assertions and irregular case folding. */
const ATOMS = [
  ..."ab1. ",
  ..."[ab] [^a] \\w \\W \\d \\s \\b \\B ^ $ (?m:^) (?m:$) \\A \\z é k (?i:k) (?i:é) (?i:[a-é]) \\pL [^é] [^😀] (?s:.) 😀 \\n ab ba".split(
    " ",
  ),
];
const pattern = fc.letrec<{ node: string }>((tie) => ({
  node: fc.oneof(
    { maxDepth: 4, withCrossShrink: true },
    fc.constantFrom(...ATOMS),
    fc.array(tie("node"), { minLength: 1, maxLength: 3 }).map((parts) => parts.join("")),
    fc.array(tie("node"), { minLength: 2, maxLength: 3 }).map((parts) => `(?:${parts.join("|")})`),
    fc
      .tuple(
        tie("node"),
        fc.constantFrom("*", "+", "?", "*?", "+?", "{2}", "{1,3}", "{0,2}?", "{2,}"),
      )
      .map(([part, times]) => `(?:${part})${times}`),
    tie("node").map((part) => `(${part})`),
    tie("node").map((part) => `${part}|`),
  ),
})).node;
const text = fc
  .array(
    fc.constantFrom(
      "a",
      "b",
      "1",
      " ",
      "\n",
      "é",
      "É",
      "k",
      "K",
      "\u212a",
      "😀",
      ".",
      "_",
      "ab",
      "\ufffd",
    ),
    {
      maxLength: 12,
    },
  )
  .map((parts) => parts.join(""));

test("test(), testBytes() and literals agree with re2js", async () => {
  const property = fc.property(pattern, fc.array(text, { maxLength: 6 }), (source, texts) => {
    const oracle = RE2JS.compile(source);
    const regex = compileRegex(source);
    const anchored = compileRegex(source, { anchored: true });
    for (const input of [...texts, ""]) {
      // The padding lies outside the range given to `testBytes`, and must not affect the result.
      const bytes = ENCODER.encode(`a${input}b`);
      const found = oracle.matcher(input).find();
      const where = `${source} in ${JSON.stringify(input)}`;
      assert.equal(regex.test(input), found, where);
      assert.equal(regex.testBytes(bytes, 1, bytes.length - 1), found, where);
      assert.equal(anchored.test(input), RE2JS.compile(`^(?:${source})$`).test(input), where);
      const containsLiteral = regex.literals.some((literal) =>
        input.includes(new TextDecoder().decode(literal)),
      );
      assert.ok(!found || regex.literals.length === 0 || containsLiteral, where);
    }
  });
  await fc.assert(property, { seed: 11, numRuns: 500 });
});

test("exec() gives the leftmost match and its groups as re2js does", async () => {
  const property = fc.property(pattern, text, (source, input) => {
    const match = RE2JS.compile(source).exec(input);
    const expected = match === null ? undefined : [...match];
    const found = compileRegex(source).exec(input);
    assert.deepEqual(found && [...found], expected, `${source} in ${input}`);
  });
  await fc.assert(property, { seed: 12, numRuns: 1000 });
});

test("exec() returns undefined for a group that did not participate", () => {
  const regex = compileRegex("(?P<m>\\w+) (?P<n>\\d+)?(?P<p>x)?");
  assert.deepEqual([...regex.exec("foo ")!], ["foo ", "foo", undefined, undefined]);
  assert.deepEqual(regex.groupNames, ["", "m", "n", "p"]);
  assert.equal(regex.exec("foo"), undefined);
});

test("findAll() finds the same matches as Go's FindAll", () => {
  const check = (source: string, input: string, ...found: string[]) => {
    const matches = compileRegex(source).findAll(input);
    assert.deepEqual(
      matches.map(({ start, end }) => `${start}-${end}`),
      found,
      `${source} in ${input}`,
    );
  };
  check("a", "aba", "0-1", "2-3");
  check("x*", "axb", "0-0", "1-2", "3-3");
  check("(?:x*)*", "axb", "0-0", "1-2", "3-3"); // This pattern cannot use the native RegExp.
  check("", "é😀", "0-0", "1-1", "3-3");
  check("^", "aa", "0-0");
  check("\\b", "ab c", "0-0", "2-2", "3-3", "4-4");
  check("a|ab", "abab", "0-1", "2-3");
  check("x", "a");
  // A leading `.*?` restarts after each match.
  check(".*?=", "a=1,b=2", "0-2", "2-6");
  check(".*?", "ab", "0-0", "1-1", "2-2");
  check(".*=", "a=1,b=2", "0-6");
});

test("anchoring wraps the pattern text, as in Loki", () => {
  const matches = (source: string, input: string) =>
    compileRegex(source, { anchored: true }).test(input);
  assert.equal(matches("a|b", "a"), true);
  assert.equal(matches("a|b", "ab"), false);
  assert.equal(matches("a.c", "a\nc"), false);
  assert.equal(matches("(?m)a", "a\nb"), false);
  assert.equal(matches("pod-[01]|db|", "pod-1"), true);
  assert.equal(matches("pod-[01]|db|", "pod-2"), false);
  assert.equal(matches("pod-[01]|db|", ""), true);
  assert.equal(matches("a)|(?:b", "ax"), true); // The pattern breaks out of the anchoring group.
  assert.throws(
    () => compileRegex("(", { anchored: true }),
    new BadRequest("error parsing regexp: missing closing ): `^(?:()$`"),
  );
});

test("testBytes() treats an invalid byte as U+FFFD", () => {
  const check = (source: string, bytes: number[], found: boolean) =>
    assert.equal(
      compileRegex(source).testBytes(Uint8Array.from(bytes), 0, bytes.length),
      found,
      source,
    );
  check("^.$", [0xff], true);
  check("^..$", [0xc3, 0x28], true);
  check("^\\x{fffd}{3}$", [0xe2, 0x82, 0xe2], true);
  check("^é$", [0xc3, 0xa9], true);
  // These bytes encode a surrogate, which is invalid, so each counts as one character.
  check("^.$", [0xed, 0xa0, 0x80], false);
  check("^...$", [0xed, 0xa0, 0x80], true);
  check("^.$", [0xf0, 0x9f, 0x98, 0x80], true);
  // These bytes encode a value above U+10FFFF.
  check("^....$", [0xf4, 0x90, 0x80, 0x80], true);
  check("a", [0xff, 0x61], true);
});

test("a regex exposes the literals that its matches must contain", () => {
  const check = (source: string, ...literals: string[]) => {
    const found = compileRegex(source).literals.map((literal) => new TextDecoder().decode(literal));
    assert.deepEqual(found, literals, source);
  };
  check("level=(warn|error)", "level=");
  check("error|timeout|fail.*x", "error", "timeout", "fail");
  check("(?i)error");
  check("(?i)error: 42", ": 42");
  check("a*");
  check("(abc)+x?", "abc");
  check("[ab]cd|e", "cd", "e");
  assert.deepEqual(compileRegex("a.*bcd").requiredLiteral, ENCODER.encode("bcd"));
  assert.equal(compileRegex("x|y.z").requiredLiteral, undefined);
});

/** Patterns that take quadratic, cubic or exponential time in backtracking engines. */
const PATHOLOGICAL: readonly (readonly [pattern: string, text: (size: number) => string])[] = [
  ["(a*)*b", (size) => "a".repeat(size)],
  ["(a|aa)+$", (size) => `${"a".repeat(size)}b`],
  ["(.*a){12}b", (size) => "a".repeat(size)],
  ["(x+x+)+y", (size) => "x".repeat(size)],
  ["\\w+@", (size) => "a".repeat(size)],
  ["user=\\S+ addr", (size) => "user=".repeat(size / 5)],
  ["(?:a?){50}a{50}z", (size) => "a".repeat(size)],
  ["(a|b)*a(a|b){14}c", (size) => "abbab".repeat(size / 5)],
  ["^(\\S+ )*$", (size) => `${"a ".repeat(size / 2)}!`],
  ["(?i)(é+É+)+x", (size) => "é".repeat(size)],
  ["^(\\S+) (\\S+) (\\S+)$", (size) => "a ".repeat(size / 2)],
  ["^(?:[^,]*,)*x", (size) => "ab,".repeat(size / 3)],
  ["level=(\\w+) end", (size) => "level=a ".repeat(size / 8)],
];

test("pathological patterns finish on a long text", () => {
  // Quadratic time would take many minutes, so no timing is needed.
  for (const [source, make] of PATHOLOGICAL) {
    const regex = compileRegex(source);
    const input = make(300_000);
    assert.equal(regex.exec(input) !== undefined, regex.test(input), source);
  }
});

test("memory stays bounded when DFA states keep growing", () => {
  // The DFA must remember the last 21 characters, which allows about two million states.
  const regex = compileRegex("(a|b)*a(a|b){20}c");
  // A linear congruential generator produces a repeatable random text of "a" and "b".
  let bits = 1;
  let input = "";
  for (let index = 0; index < 50_000; index++) {
    bits = (bits * 1103515245 + 12345) % 2147483648;
    input += bits & 65536 ? "a" : "b";
  }
  assert.equal(regex.test(input), false);
  assert.equal(regex.test(`${input}a${input.slice(0, 20)}c`), true);
});

test("a pattern too large for its automaton is rejected", () => {
  // This needs 250,000 instructions, and the limit is 200,000.
  const source = "(?:\\pL{1000})".repeat(250);
  assert.throws(
    () => compileRegex(source),
    /^BadRequest: error parsing regexp: expression too large/,
  );
});
