/** Tests the parser for label sets such as `{app="x"}`, and the cache of its results. */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { LabelCache } from "../../ingest/codec/label-cache.ts";
import { BadRequest } from "../../model/errors.ts";
import { createLabels, printLabels } from "./labels.ts";
import { parseLabels, parsePushedLabels } from "./parse-labels.ts";

test("parseLabels() sorts names, reads escapes and drops empty values", () => {
  const check = (text: string, expected: [string, string][]) =>
    assert.deepEqual(parseLabels(text), expected, text);
  check('{app="x"}', [["app", "x"]]);
  check('{b="2",a="1"}', [
    ["a", "1"],
    ["b", "2"],
  ]);
  check('{b="2", a="1"}', [
    ["a", "1"],
    ["b", "2"],
  ]);
  check(" { b = \"2\" , a = '1', } ", [
    ["a", "1"],
    ["b", "2"],
  ]);
  check("{a=`x\\n`}", [["a", "x\\n"]]);
  check('{a="q\\"\\n\\x41\\u00e9\\U0001f600\\101"}', [["a", 'q"\nAé😀A']]);
  check('{a="",b="y"}', [["b", "y"]]);
  check('{a="{b=\\"c\\"}, d=\'e\'"}', [["a", "{b=\"c\"}, d='e'"]]);
  check('{a="x, b=y"}', [["a", "x, b=y"]]);
  check("{}", []);
  check("", []);
  check('{a="1",a="2"}', [
    ["a", "1"],
    ["a", "2"],
  ]);
});

test("parsePushedLabels() rejects with Prometheus' error texts and positions", () => {
  const check = (text: string, expected: string) =>
    assert.throws(
      () => parsePushedLabels(text),
      (error) =>
        error instanceof BadRequest && error.message === `couldn't parse labels: ${expected}`,
      text,
    );
  // The first three were recorded from Loki 2.9.1, fixtures/push/README.md.
  check('{1app="x"}', "1:2: parse error: unexpected character inside braces: '1'");
  check('{app-name="x"}', "1:5: parse error: unexpected character inside braces: '-'");
  check("{app=", "1:6: parse error: unexpected end of input inside braces");
  check("{", "1:2: parse error: unexpected end of input inside braces");
  check('{a="x"', "1:7: parse error: unexpected end of input inside braces");
  check('{="x"}', '1:2: parse error: unexpected "=" in label set, expected identifier or "}"');
  check('{a"x"}', '1:3: parse error: unexpected string "\\"x\\"" in label set, expected "="');
  check('{a!="x"}', '1:3: parse error: unexpected <op:!=> in label set, expected "="');
  check('{a=~"x"}', '1:3: parse error: unexpected <op:=~> in label set, expected "="');
  check("{a=x}", '1:4: parse error: unexpected identifier "x" in label set, expected string');
  check(
    '{a="x" b="y"}',
    '1:8: parse error: unexpected identifier "b" in label set, expected "," or "}"',
  );
  check('{,a="x"}', '1:2: parse error: unexpected "," in label set, expected identifier or "}"');
  check('{a="x}', "1:4: parse error: unterminated quoted string");
  check('{\na="\\q"}', "2:3: parse error: unknown escape sequence U+0071 'q'");
  check('{é="x"}', "1:2: parse error: unexpected character inside braces: 'é'");
  // Columns count bytes, and `é` has two.
  check('{a="é", -="x"}', "1:10: parse error: unexpected character inside braces: '-'");
  check('app{a="x"}', '1:1: parse error: unexpected identifier "app"');
  check('{a="x"} b', '1:9: parse error: unexpected identifier "b"');
  check('{__name__="x"}', "1:2: parse error: label name __name__ is taken");
});

test("parseLabels() reads what printLabels() writes", async () => {
  const anyName = fc.stringMatching(/^[a-zA-Z_][a-zA-Z0-9_]{0,8}$/);
  const name = fc.oneof(anyName, fc.constant("__name__"));
  const anyUnit = fc.string({ unit: "binary", minLength: 1, maxLength: 1 });
  const value = fc.string({ unit: fc.oneof(anyUnit, fc.constant("\ufffd")), maxLength: 12 });
  await fc.assert(
    fc.property(fc.dictionary(name, value), (object) => {
      const labels = createLabels(object);
      assert.deepEqual(parseLabels(printLabels(labels)), labels);
    }),
    { seed: 1 },
  );
});

test("LabelCache reuses parsed labels and evicts at its capacity", () => {
  const cache = new LabelCache(2000);
  const first = cache.get('{b="2",a="1"}');
  assert.equal(first.text, '{a="1", b="2"}');
  assert.equal(cache.get('{b="2",a="1"}'), first);
  // Nine more entries exceed the capacity and evict the first.
  for (let index = 0; index < 9; index++) cache.get(`{c="${index}"}`);
  assert.notEqual(cache.get('{b="2",a="1"}'), first);
});

test("a full LabelCache looks for its oldest entries only once in many insertions", () => {
  const cache = new LabelCache(1 << 20);
  const { keys } = Map.prototype;
  let searches = 0;
  Map.prototype.keys = function () {
    searches++;
    return keys.call(this);
  };
  try {
    for (let index = 0; index < 10_000; index++) cache.get(`{pod="${index}"}`);
  } finally {
    Map.prototype.keys = keys;
  }
  assert.ok(searches > 0 && searches < 100, `${searches} searches`);
});

test("LabelCache evicts the labels that were not used for a whole period", () => {
  const cache = new LabelCache();
  const active = cache.get('{pod="active"}');
  const ended = cache.get('{pod="ended"}');
  // Each call of `evictUnused` ends a period. Only one pod is used in the second period.
  cache.evictUnused();
  cache.get('{pod="active"}');
  cache.evictUnused();
  assert.equal(cache.get('{pod="active"}'), active);
  assert.notEqual(cache.get('{pod="ended"}'), ended);
});
