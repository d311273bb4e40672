/** Tests how a team's selectors are added to its rules. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseSelector } from "../../logql/syntax/parse.ts";
import { readPostedGroup } from "./parse.ts";
import { restrictGroup } from "./restrict.ts";

function restrict(expr: string, selectors: readonly string[], labels = {}): string {
  const { groups } = readPostedGroup(
    JSON.stringify({ name: "g", labels, rules: [{ alert: "A", expr }] }),
    { isStrict: true },
  );
  return restrictGroup(
    groups[0]!,
    selectors.map((text) => parseSelector(text)),
  ).rules[0]!.expr;
}

test("each selector gets the missing matchers, and the rest of the text stays", () => {
  const write = (added: string) =>
    `rate({a="é😀}"${added}} |= \`{b="c"}\` [1m]) / rate({ns="x"}[1m]) # {d="e"}\n or rate({__all__=~".*" # }\n${added}}[1m])`;
  assert.equal(restrict(write(""), ['{ns="x"}']), write(', ns="x"'));
});

test("a rule must choose among several selectors, and cannot run queries in templates", () => {
  const selectors = ['{ns="x"}', '{ns="y", secret!="1"}'];
  assert.equal(restrict('rate({ns="y"}[1m])', selectors), 'rate({ns="y", secret!="1"}[1m])');
  for (const selector of ['{a="b"}', '{ns="z"}'])
    assert.throws(
      () => restrict(`rate(${selector}[1m])`, selectors),
      /within one of your selectors/,
    );
  assert.throws(
    () => restrict("vector(1)", selectors, { l: '{{ query "vector(1)" }}' }),
    /word query/,
  );
});
