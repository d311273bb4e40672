/** Tests label hashing, formatting and matching against values from Loki. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fingerprint, streamToken } from "./fingerprint.ts";
import { compareLabels, createLabels, labelsEqual, printLabels } from "./labels.ts";
import { compileMatcher, matchesAll } from "./matcher.ts";

test("fingerprint() gives Loki's numbers and leaves __name__ out", () => {
  const check = (labels: Record<string, string>, expected: string) =>
    assert.equal(fingerprint(createLabels(labels)).toString(16).padStart(16, "0"), expected);
  check({}, "ef46db3751d8e999");
  check({ foo: "bar" }, "090eb45def17f924");
  check({ c: "d", a: "b" }, "00a40c5c7f46cf47");
  check({ __name__: "logs", foo: "bar" }, "090eb45def17f924");
  check({ app: "a", env: 'pröd<&>"\\' }, "c3a8d9abf646ef12");
});

test("streamToken() gives the ring tokens of Loki", () => {
  assert.equal(streamToken("fake", '{foo="bar"}'), 1716197110);
  assert.equal(streamToken("", ""), 2166136261);
});

test("printLabels() sorts, quotes and drops empty values", () => {
  assert.equal(printLabels(createLabels({ b: 'x"\n', a: "é", c: "" })), '{a="é", b="x\\"\\n"}');
  assert.equal(printLabels([]), "{}");
});

test("compareLabels() compares pair by pair", () => {
  assert.ok(compareLabels(createLabels({ a: "1" }), createLabels({ a: "1", b: "1" })) < 0);
  assert.ok(compareLabels(createLabels({ a: "2" }), createLabels({ a: "1", b: "1" })) > 0);
  assert.ok(labelsEqual(createLabels({ a: "1" }), createLabels([["a", "1"]])));
});

test("matchers are anchored and see a missing label as empty", () => {
  const labels = createLabels({ app: "shop", pod: "shop-1" });
  const check = (name: string, op: "=" | "!=" | "=~" | "!~", value: string, expected: boolean) =>
    assert.equal(
      matchesAll([compileMatcher({ name, op, value })], labels),
      expected,
      `${name}${op}${value}`,
    );
  check("app", "=", "shop", true);
  check("app", "=~", "sho", false);
  check("pod", "=~", "shop-.", true);
  check("nope", "=", "", true);
  check("nope", "!=", "x", true);
  check("nope", "=~", ".+", false);
});

test("a matcher's dot matches a newline, unless the pattern turns that off", () => {
  const matches = (value: string) =>
    compileMatcher({ name: "sql", op: "=~", value }).test("select 1\nfrom t");
  for (const pattern of [".*", ".+", "select.*", "(?i).*FROM.*", ".*1.f.*"])
    assert.ok(matches(pattern), pattern);
  for (const pattern of ["select 1", "from.*", "(?-s).*", "[^\\n]*"])
    assert.ok(!matches(pattern), pattern);
});
