/**
 * Tests which regexes are simplified to string comparisons. The query tests check the results of
 * those comparisons against re2js.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { BadRequest } from "../../model/errors.ts";
import { type Simplified, type SimplifyMode, simplifyRegex } from "./simplify.ts";

const createChecker = (mode: SimplifyMode) => (pattern: string, filter: string) =>
  assert.equal(simplifyRegex(pattern, mode).map(print).join(" or "), filter, pattern);

test("simplifyRegex() turns line filters into substring searches", () => {
  const assertLineFilter = createChecker("line");
  assertLineFilter("foo", "contains foo");
  assertLineFilter("(foo)", "contains foo");
  assertLineFilter("(?i)Foo", "contains foo in any case");
  assertLineFilter("foo.*", "contains foo");
  assertLineFilter(".*foo", "contains foo");
  assertLineFilter(".*foo.*", "contains foo");
  assertLineFilter("foo|bar", "contains foo or contains bar");
  assertLineFilter("foo|foobar", "contains foo or contains foobar");
  assertLineFilter("error|fail|timeout", "contains error or contains fail or contains timeout");
  assertLineFilter(".*", "contains ");
  assertLineFilter("foo|", "contains foo or contains ");
  assertLineFilter("(?i).*(warn|fail).*", "contains warn in any case or contains fail in any case");
  // The parser factors `bar|baz` into `ba[rz]`, and classes are not expanded.
  assertLineFilter("foo(bar|baz).*", "regex foo(bar|baz).*");
  assertLineFilter("foo(bar|quux).*", "contains foobar or contains fooquux");
  assertLineFilter("foo(b.*|quux)", "contains foob or contains fooquux");
  assertLineFilter("foo(ab(cd|ef)|x)", "contains fooabcd or contains fooabef or contains foox");
});

test("simplifyRegex() keeps other patterns as regexes", () => {
  const assertLineFilter = createChecker("line");
  const assertUnchanged = (pattern: string) => assertLineFilter(pattern, `regex ${pattern}`);
  assertUnchanged("^foo");
  assertUnchanged("foo$");
  assertUnchanged("fo+");
  assertUnchanged("a.c");
  assertUnchanged("foo.*bar");
  assertUnchanged("foo.+");
  assertUnchanged("(ab|cd)foo");
  assertUnchanged("[a-z]foo");
  assertUnchanged("ab{2}");
  assertUnchanged("abc(?i:def|xyz)");
  assertUnchanged("failed.*(card|expired)");
  assertUnchanged("(?i)é");
  assertUnchanged("(?s)ERROR.*Exception");
});

test("simplifyRegex() turns label filters into comparisons", () => {
  const assertLabelFilter = createChecker("label");
  assertLabelFilter("foo", "equals foo");
  assertLabelFilter("foo|bar", "equals foo or equals bar");
  assertLabelFilter("foo.*", "prefix foo");
  assertLabelFilter(".*foo.*", "infix foo");
  assertLabelFilter("err|error", "equals err or equals error");
  assertLabelFilter("foo|.*bar", "equals foo or suffix bar");
  assertLabelFilter("x|", "equals x or equals ");
  assertLabelFilter(".*", "infix ");
  for (const pattern of ["fo+", "^foo", "foo.", ".+foo", "foo.*bar", "4..", "foobar|foobaz"]) {
    assertLabelFilter(pattern, `regex ${pattern}`);
  }
});

test("simplifyRegex() anchors the regexes of labels only", () => {
  const matches = (mode: SimplifyMode, text: string) => {
    const filter = simplifyRegex("4..", mode)[0]!;
    return filter.kind === "regex" && filter.regex.test(text);
  };
  assert.equal(matches("label", "404"), true);
  assert.equal(matches("label", "x404"), false);
  assert.equal(matches("line", "x404"), true);
});

test("simplifyRegex() rejects invalid patterns with Go's messages", () => {
  const assertRejected = (mode: SimplifyMode, fragment: string) =>
    assert.throws(
      () => simplifyRegex("(", mode),
      new BadRequest(`error parsing regexp: missing closing ): \`${fragment}\``),
    );
  assertRejected("line", "(");
  assertRejected("label", "^(?:()$");
});

function print(filter: Simplified<SimplifyMode>): string {
  if (filter.kind === "regex") return `regex ${filter.regex.source}`;
  return `${filter.kind} ${filter.literal}${"fold" in filter && filter.fold ? " in any case" : ""}`;
}
