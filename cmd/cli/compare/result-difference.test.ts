/** Tests which differences between results count. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseQuery } from "../../../core/logql/syntax/parse.ts";
import type { QueryResult, ResultEntry } from "../../../core/model/result.ts";
import { Random } from "../../../core/sim/random.ts";
import { findDifference } from "./result-difference.ts";

test("ties at the limit are equal, and any line missing before it is named", () => {
  for (let seed = 1; seed <= 200; seed++) {
    const random = new Random(seed);
    const lines = Array.from({ length: 40 }, (_, index) => ({
      time: BigInt(random.int(0, 15)),
      line: `line ${index}`,
    }));
    const limit = 15 + random.int(0, 40);
    const select = (all: readonly ResultEntry[]) =>
      all
        .map((entry) => ({ entry, rank: Number(entry.time) * 100 + random.int(0, 100) }))
        .sort((a, b) => b.rank - a.rank)
        .slice(0, limit)
        .map(({ entry }) => entry);
    const wrap = (entries: ResultEntry[]): QueryResult => ({
      kind: "streams",
      streams: [{ labels: [], entries }],
    });
    const compare = (a: ResultEntry[], b: ResultEntry[]) =>
      findDifference(wrap(a), wrap(b), { expr: undefined, limit });
    const complete = select(lines);
    assert.equal(compare(complete, select(lines)), undefined);
    const certain = complete.filter(({ time }) => time !== complete[limit - 1]?.time);
    const removed = certain[random.int(0, certain.length)]!;
    const incomplete = select(lines.filter((line) => line !== removed));
    assert.equal(compare(complete, incomplete)?.reference, removed.line);
    assert.equal(compare(incomplete, complete)?.candidate, removed.line);
  }
});

test("samples may differ by rounding, and by ties for the last place of topk", () => {
  type Values = Record<string, number>;
  const wrap = (values: Values): QueryResult => ({
    kind: "vector",
    samples: Object.entries(values).map(([app, value]) => ({
      labels: [["app", app]],
      timeMs: 0,
      value,
    })),
  });
  const rate = 'rate({a="b"}[1m])';
  const cases: [string, Values, Values, isEqual: boolean][] = [
    [rate, { a: 0.1 + 0.2, b: Number.NaN }, { b: Number.NaN, a: 0.3 }, true],
    [rate, { a: 1e8 }, { a: 1e8 + 1 }, false],
    [rate, { a: Infinity }, { a: 1 }, false],
    [rate, { a: 2, b: 1 }, { a: 2, c: 1 }, false],
    [`sort(topk(2, ${rate}))`, { a: 2, b: 1 }, { a: 2, c: 1 }, true],
    [`topk(2, ${rate})`, { a: 2, b: 1 }, { c: 2, b: 1 }, false],
    [`bottomk(2, ${rate})`, { a: 2, b: 1 }, { c: 2, b: 1 }, true],
    [`topk(3, ${rate})`, { a: 2, b: 1 }, { a: 2, c: 1 }, false],
  ];
  for (const [query, left, right, isEqual] of cases) {
    const difference = findDifference(wrap(left), wrap(right), {
      expr: parseQuery(query),
      limit: 1,
    });
    assert.equal(difference === undefined, isEqual, JSON.stringify([query, left, right]));
  }
});
