/**
 * Tests the regex parser. The expected trees are those of Go's regexp/syntax, and the error
 * messages come from Loki.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { RE2JS } from "re2js";
import { BadRequest } from "../../model/errors.ts";
import type { Node } from "./ast.ts";
import { getGroupNames, parseRegex } from "./parse.ts";

/** Asserts the tree of a pattern, written as `kind{content}`. Class ranges are hexadecimal. */
const assertTree = (pattern: string, tree: string) =>
  assert.equal(printTree(parseRegex(pattern)), tree, pattern);

test("parseRegex() parses concatenation and repetition", () => {
  assertTree("abc", "literal{abc}");
  assertTree("ab*", "concat{literal{a}star{literal{b}}}");
  assertTree("(?:ab)*c", "concat{star{literal{ab}}literal{c}}");
  assertTree("a{2,3}?", "lazy-repeat{2,3 literal{a}}");
  assertTree("a{2,}", "repeat{2,-1 literal{a}}");
  assertTree("a{,2}", "literal{a{,2}}");
  assertTree("(?U)a+b+?", "concat{lazy-plus{literal{a}}plus{literal{b}}}");
  assertTree("^a$", "concat{beginText{}literal{a}endText{}}");
  assertTree("(?m)^a$", "concat{beginLine{}literal{a}endLine{}}");
  assertTree(
    "\\Aa\\z\\b\\B",
    "concat{beginText{}literal{a}endText{}wordBoundary{}noWordBoundary{}}",
  );
  assertTree("a.c", "concat{literal{a}anyNotNewline{}literal{c}}");
  assertTree("(?s)a.c", "concat{literal{a}any{}literal{c}}");
  assertTree("\\Qa.b\\E+", "concat{literal{a.}plus{literal{b}}}");
  assertTree("(?i:a)b", "concat{literalAnyCase{A}literal{b}}");
  assertTree("(?P<m>a)(b)", "concat{capture{m:literal{a}}capture{literal{b}}}");
  assertTree("", "empty{}");
});

test("parseRegex() factors alternatives", () => {
  assertTree("foo|foobar", "concat{literal{foo}alternate{empty{}literal{bar}}}");
  assertTree("err|error", "concat{literal{err}alternate{empty{}literal{or}}}");
  assertTree("a|b", "class{61-62}");
  assertTree("a|b|", "alternate{class{61-62}empty{}}");
  assertTree("abc|abd", "concat{literal{ab}class{63-64}}");
  assertTree("foobar|foobaz", "concat{literal{fooba}class{72 7a}}");
  assertTree("abc|x|abd", "alternate{literal{abc}literal{x}literal{abd}}");
  assertTree("[ab]c|[ab]d", "concat{class{61-62}class{63-64}}");
  assertTree("a.b|a.c", "concat{literal{a}concat{anyNotNewline{}class{62-63}}}");
  assertTree(
    ".*b|.*c",
    "alternate{concat{star{anyNotNewline{}}literal{b}}concat{star{anyNotNewline{}}literal{c}}}",
  );
  assertTree("||", "empty{}");
  assertTree("foo||", "alternate{literal{foo}empty{}}");
  assertTree(".|a", "anyNotNewline{}");
  assertTree(".|\\n", "any{}");
  assertTree("a|a", "literal{a}");
});

test("parseRegex() reads classes", () => {
  assertTree("[a-c]", "class{61-63}");
  assertTree("[^a-c]", "class{0-60 64-10ffff}");
  assertTree("[]a-]", "class{2d 5d 61}");
  assertTree("[a]", "literal{a}");
  assertTree("[Aa]", "literalAnyCase{A}");
  assertTree("[\\d.]", "class{2e 30-39}");
  assertTree("\\D", "class{0-2f 3a-10ffff}");
  assertTree("\\s", "class{9-a c-d 20}");
  assertTree("[[:^digit:]]", "class{0-2f 3a-10ffff}");
  assertTree("[[:word:]-]", "class{2d 30-39 41-5a 5f 61-7a}");
  assertTree("\\pZ", "class{20 a0 1680 2000-200a 2028-2029 202f 205f 3000}");
  assertTree("\\p{^Z}", printTree(parseRegex("\\PZ")));
  // U+212A is the Kelvin sign, a case variant of `k`.
  assertTree("(?i)[k-l]", "class{4b-4c 6b-6c 212a}");
  assertTree("(?i)k", "literalAnyCase{K}");
  assertTree("(?i)σ", "literalAnyCase{Σ}");
  assertTree("\\x41\\x{263a}\\101\\07\\n\\.\\_", "literal{A☺A\u0007\n._}");
});

test("parseRegex() rejects invalid patterns with Go's messages", () => {
  const assertRejected = (pattern: string, message: string) =>
    assert.throws(
      () => parseRegex(pattern),
      new BadRequest(`error parsing regexp: ${message}`),
      pattern,
    );
  assertRejected("(", "missing closing ): `(`");
  assertRejected("^(?:()$", "missing closing ): `^(?:()$`");
  assertRejected("a)b", "unexpected ): `a)b`");
  assertRejected("[a", "missing closing ]: `[a`");
  assertRejected("x[]", "missing closing ]: `[]`");
  assertRejected("*", "missing argument to repetition operator: `*`");
  assertRejected("a|+", "missing argument to repetition operator: `+`");
  assertRejected("(?i)*?", "missing argument to repetition operator: `*?`");
  assertRejected("a**", "invalid nested repetition operator: `**`");
  assertRejected("a*+?", "invalid nested repetition operator: `*+?`");
  assertRejected("a{1001}", "invalid repeat count: `{1001}`");
  assertRejected("a{3,2}", "invalid repeat count: `{3,2}`");
  // Nested counts multiply, and 1,100 exceeds the limit of 1,000.
  assertRejected("((a{100}){11})", "invalid repeat count: `{11}`");
  assertRejected("\\8", "invalid escape sequence: `\\8`");
  assertRejected("\\C", "invalid escape sequence: `\\C`");
  assertRejected("\\x{}", "invalid escape sequence: `\\x{}`");
  assertRejected("\\x{110000}", "invalid escape sequence: `\\x{110000`");
  assertRejected("\\x4", "invalid escape sequence: `\\x4`");
  assertRejected("\\é", "invalid escape sequence: `\\é`");
  assertRejected("[z-a]", "invalid character class range: `z-a`");
  assertRejected("[a-\\d]", "invalid escape sequence: `\\d`");
  assertRejected("[[:foo:]]", "invalid character class range: `[:foo:]`");
  assertRejected("\\p{Foo}", "invalid character class range: `\\p{Foo}`");
  assertRejected("\\pX", "invalid character class range: `\\pX`");
  assertRejected("\\p{Greek", "invalid character class range: `\\p{Greek`");
  assertRejected("(?=a)", "invalid or unsupported Perl syntax: `(?=`");
  assertRejected("(?i-)a", "invalid or unsupported Perl syntax: `(?i-)`");
  assertRejected("(?P=n)", "invalid or unsupported Perl syntax: `(?P`");
  assertRejected("(?P<n", "invalid named capture: `(?P<n`");
  assertRejected("(?P<a b>x)", "invalid named capture: `(?P<a b>`");
  assertRejected("a\\", "trailing backslash at end of expression: ``");
  const deep = `${"(".repeat(1001)}${")".repeat(1001)}`;
  assertRejected(deep, `expression nests too deeply: \`${deep}\``);
});

test("parseRegex() accepts and rejects like re2js, with the same messages", async () => {
  const pieces = [
    ..."a b ( ) (?: (?i) (?P<n> (?<m> (?s: (?i-s: (?- | * + ? {2} {2,} {1,3} { } [ ] [^ -".split(
      " ",
    ),
    ..."\\d \\W \\pL \\p{Greek} \\P{^Lu} [:alpha:] [:foo:] [[:digit:] \\x41 \\x{41} \\x{".split(
      " ",
    ),
    ..."\\1 \\01 \\8 \\Q \\E \\b \\z \\C ^ $ . é 😀 \\n \\ 0 1001 {1001} \\_ \\- (?m) (?U) (?z)".split(
      " ",
    ),
  ];
  const source = fc.array(fc.constantFrom(...pieces), { maxLength: 7 }).map((all) => all.join(""));
  const getOutcome = (parse: () => unknown) => {
    try {
      parse();
      return "ok";
    } catch (error) {
      return (error as Error).message;
    }
  };
  const property = fc.property(source, (pattern) => {
    const expected = getOutcome(() => RE2JS.compile(pattern));
    // Unlike re2js, Go allows duplicate group names, and quotes an empty fragment for a trailing
    // backslash.
    fc.pre(!expected.includes("duplicate capture"));
    const goMessage = expected.replace(/(trailing backslash .*)/, "$1: ``");
    assert.equal(
      getOutcome(() => parseRegex(pattern)),
      goMessage,
      pattern,
    );
  });
  await fc.assert(property, { seed: 71, numRuns: 5000 });
});

test("getGroupNames() returns the names by index", () => {
  const names = getGroupNames(parseRegex("(?P<m>\\w+)(x(?<n>\\d)?)"));
  assert.deepEqual(names, ["", "m", "", "n"]);
});

function printTree(node: Node): string {
  switch (node.kind) {
    case "literal":
      return `literal${node.fold ? "AnyCase" : ""}{${String.fromCodePoint(...node.runes)}}`;
    case "class":
      return `class{${printRanges(node.ranges)}}`;
    case "star":
    case "plus":
    case "quest":
      return `${node.greedy ? "" : "lazy-"}${node.kind}{${printTree(node.sub)}}`;
    case "capture":
      return `capture{${node.name === undefined ? "" : `${node.name}:`}${printTree(node.sub)}}`;
    case "repeat":
      return `${node.greedy ? "" : "lazy-"}repeat{${node.min},${node.max} ${printTree(node.sub)}}`;
    case "concat":
      return `concat{${node.subs.map(printTree).join("")}}`;
    case "alternate":
      return `alternate{${node.subs.map(printTree).join("")}}`;
    default:
      return `${node.kind}{}`;
  }
}

function printRanges(ranges: readonly number[]): string {
  const texts: string[] = [];
  for (let index = 0; index < ranges.length; index += 2) {
    const low = ranges[index]!;
    const high = ranges[index + 1]!;
    texts.push(low === high ? low.toString(16) : `${low.toString(16)}-${high.toString(16)}`);
  }
  return texts.join(" ");
}
