/** Which patterns take a fast path. Their results are compared with re2js in the tests of queries. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { BadRequest } from "../model/errors.ts";
import { type Simplified, type SimplifyMode, simplifyRegex } from "./simplify.ts";

const given = (mode: SimplifyMode) => (pattern: string, filter: string) =>
  assert.equal(simplifyRegex(pattern, mode).map(print).join(" or "), filter, pattern);

test("simplifyRegex() makes searches of line filters", () => {
  const line = given("line");
  line("foo", "contains foo");
  line("(foo)", "contains foo");
  line("(?i)Foo", "contains foo in any case");
  line("foo.*", "contains foo");
  line(".*foo", "contains foo");
  line(".*foo.*", "contains foo");
  line("foo|bar", "contains foo or contains bar");
  line("foo|foobar", "contains foo or contains foobar");
  line("error|fail|timeout", "contains error or contains fail or contains timeout");
  line(".*", "contains ");
  line("foo|", "contains foo or contains ");
  line("(?i).*(warn|fail).*", "contains warn in any case or contains fail in any case");
  line("foo(bar|baz).*", "regex foo(bar|baz).*");
  line("foo(bar|quux).*", "contains foobar or contains fooquux");
  line("foo(b.*|quux)", "contains foob or contains fooquux");
  line("foo(ab(cd|ef)|x)", "contains fooabcd or contains fooabef or contains foox");
});

test("simplifyRegex() leaves the rest to the engine", () => {
  const line = given("line");
  const kept = (pattern: string) => line(pattern, `regex ${pattern}`);
  kept("^foo");
  kept("foo$");
  kept("fo+");
  kept("a.c");
  kept("foo.*bar");
  kept("foo.+");
  kept("(ab|cd)foo");
  kept("[a-z]foo");
  kept("ab{2}");
  kept("abc(?i:def|xyz)");
  kept("failed.*(card|expired)");
  kept("(?i)é");
  kept("(?s)ERROR.*Exception");
});

test("simplifyRegex() makes comparisons of label filters", () => {
  const label = given("label");
  label("foo", "equals foo");
  label("foo|bar", "equals foo or equals bar");
  label("foo.*", "prefix foo");
  label(".*foo.*", "infix foo");
  label("err|error", "equals err or equals error");
  label("foo|.*bar", "equals foo or suffix bar");
  label("x|", "equals x or equals ");
  label(".*", "infix ");
  for (const pattern of ["fo+", "^foo", "foo.", ".+foo", "foo.*bar", "4..", "foobar|foobaz"]) {
    label(pattern, `regex ${pattern}`);
  }
});

test("simplifyRegex() anchors the regexes of labels only", () => {
  const test = (mode: SimplifyMode, text: string) => {
    const filter = simplifyRegex("4..", mode)[0]!;
    return filter.kind === "regex" && filter.regex.test(text);
  };
  assert.equal(test("label", "404"), true);
  assert.equal(test("label", "x404"), false);
  assert.equal(test("line", "x404"), true);
});

test("simplifyRegex() refuses in Go's words", () => {
  const refused = (mode: SimplifyMode, fragment: string) =>
    assert.throws(
      () => simplifyRegex("(", mode),
      new BadRequest(`error parsing regexp: missing closing ): \`${fragment}\``),
    );
  refused("line", "(");
  refused("label", "^(?:()$");
});

function print(filter: Simplified<SimplifyMode>): string {
  if (filter.kind === "regex") return `regex ${filter.regex.source}`;
  return `${filter.kind} ${filter.literal}${"fold" in filter && filter.fold ? " in any case" : ""}`;
}
