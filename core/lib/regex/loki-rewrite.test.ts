/**
 * Tests the prediction of how Loki rewrites regex filters into substring tests, which can change
 * their meaning. All expected values come from Loki; `failed.*(card|expired)` was checked against
 * 2.9.1 and 3.7.6.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { findLokiDifference, type LokiRewrite, lokiRewrite } from "./loki-rewrite.ts";
import type { SimplifyMode } from "./simplify.ts";

/** The checker expects the printed rewrite, or `regex <pattern>` if there is none. */
const createChecker = (mode: SimplifyMode) => (pattern: string, filter: string) => {
  const rewrite = lokiRewrite(pattern, mode);
  assert.equal(rewrite ? print(rewrite) : `regex ${pattern}`, filter, pattern);
};

test("lokiRewrite() turns line filters into substring searches", () => {
  const assertLineRewrite = createChecker("line");
  assertLineRewrite("foo", "contains foo");
  assertLineRewrite("(foo)", "contains foo");
  assertLineRewrite("(?i)Foo", "contains foo in any case");
  assertLineRewrite("foo.*", "contains foo");
  assertLineRewrite(".*foo", "contains foo");
  assertLineRewrite(".*foo.*", "contains foo");
  assertLineRewrite("foo|bar", "contains foo or contains bar");
  assertLineRewrite("foo|foobar", "contains foo or contains foobar");
  assertLineRewrite("error|fail|timeout", "contains error or contains fail or contains timeout");
  assertLineRewrite(".*", "true");
  assertLineRewrite("", "true");
  assertLineRewrite(".+", "not empty");
  // The parser factors `bar|baz` into `ba[rz]`, and a class prevents the rewrite.
  assertLineRewrite("foo(bar|baz).*", "regex foo(bar|baz).*");
  assertLineRewrite("foo(bar|quux).*", "contains foobar or contains fooquux");
  assertLineRewrite("foo(b.*|quux)", "contains foob or contains fooquux");
  assertLineRewrite("foo(ab(cd|ef)|x)", "contains fooabcd or contains fooabef or contains foox");
});

test("lokiRewrite() drops branches that are always true", () => {
  const assertLineRewrite = createChecker("line");
  assertLineRewrite("foo|.*", "contains foo");
  assertLineRewrite("foo|", "contains foo");
  assertLineRewrite(".*|", "true");
  // The parser merges `a|b` into a class, which prevents the rewrite.
  assertLineRewrite("a|b|", "regex a|b|");
  assertLineRewrite("foo|.+", "contains foo or not empty");
});

test("lokiRewrite() drops a wildcard between a literal and alternatives", () => {
  createChecker("line")("failed.*(card|expired)", "contains failedcard or contains failedexpired");
});

test("lokiRewrite() does not rewrite other patterns", () => {
  const assertLineRewrite = createChecker("line");
  const assertUnchanged = (pattern: string) => assertLineRewrite(pattern, `regex ${pattern}`);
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
  assertUnchanged(".*foo.*.*");
  assertUnchanged("(?s)ERROR.*Exception");
});

test("lokiRewrite() simplifies counted repetitions as Go does", () => {
  const assertLineRewrite = createChecker("line");
  assertLineRewrite("(?:foo){1}", "contains foo");
  assertLineRewrite(".{0,}", "true");
  assertLineRewrite(".{1,}", "not empty");
  assertLineRewrite("(?:.*)*", "true");
  assertLineRewrite("x{0}", "true");
  assertLineRewrite("foo.{0,}", "contains foo");
});

test("lokiRewrite() turns label filters into comparisons", () => {
  const assertLabelRewrite = createChecker("label");
  assertLabelRewrite("foo", "equals foo");
  assertLabelRewrite("foo|bar", "equals foo or equals bar");
  assertLabelRewrite("foo.*", "contains foo");
  assertLabelRewrite(".*foo.*", "contains foo");
  // A shared prefix is factored out, and the resulting concatenation becomes a substring test.
  assertLabelRewrite("foo|foobar", "contains foo or contains foobar");
  assertLabelRewrite("err|error", "contains err or contains error");
  assertLabelRewrite("foo|.*bar", "equals foo or contains bar");
  assertLabelRewrite("x|", "equals x");
  assertLabelRewrite("x|.*", "equals x");
  assertLabelRewrite("(?i)ab1", "equals ab1 in any case");
  assertLabelRewrite("(?i)É", "equals é in any case");
  assertLabelRewrite(".*", "true");
  assertLabelRewrite("", "true");
  assertLabelRewrite(".+", "not empty");
  for (const pattern of ["fo+", "^foo", "foo.", ".+foo", "foo.*bar", "4..", "foobar|foobaz"]) {
    assertLabelRewrite(pattern, `regex ${pattern}`);
  }
});

test("findLokiDifference() gives a text on which Loki and RE2 disagree", () => {
  for (const [mode, patterns, text, matchesInLoki] of [
    ["line", ["GET.*(404|500)"], "GETx404", false],
    ["line", ["job (.*late|lost)"], "job xlate", false],
    ["line", ["404|.*"], "x", false],
    ["line", ["4\\d+", ".*"], "x", false],
    ["label", ["5.*"], "x5x", true],
    ["label", ["warn|warning"], "xwarn", true],
    ["label", ["prod|"], "", false],
    ["label", [""], "x", true],
    ["label", ["(?-s).*a.*"], "xax\n", true],
  ] as const)
    assert.deepEqual(findLokiDifference(patterns, mode), { kind: "example", text, matchesInLoki });
  for (const pattern of ["(?i)σφάλμα", "(?i)İstanbul"])
    assert.deepEqual(findLokiDifference([pattern], "line"), { kind: "folding" });
});

test("findLokiDifference() returns undefined when Loki agrees with RE2", () => {
  for (const pattern of ["", ".*", "a.*", "warn|warning", "(?i)disk", "(?i)ошибка", "a.*b"])
    assert.equal(findLokiDifference([pattern], "line"), undefined, pattern);
  for (const pattern of ["foo", "foo|bar", "(?i)Zürich", "5..", "(?s).*a.*", ".*a.*", ".+"])
    assert.equal(findLokiDifference([pattern], "label"), undefined, pattern);
});

function print(filter: LokiRewrite): string {
  switch (filter.kind) {
    case "contains":
    case "equals":
      return `${filter.kind} ${filter.literal}${filter.fold ? " in any case" : ""}`;
    case "or":
      return filter.filters.map(print).join(" or ");
    case "nonEmpty":
      return "not empty";
    case "true":
      return "true";
  }
}
