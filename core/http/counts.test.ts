/** The counting API against counts of the generated input, by metric queries and by scanning. */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import * as cluster from "../../fixtures/http/frontend.ts";
import { Served, START, type TestLine } from "../../fixtures/http/served.ts";
import { ALL_STREAMS } from "../model/matcher.ts";
import { type CountSeries, LineCounter } from "./line-counter.ts";

const PARSED = `${ALL_STREAMS} | json | logfmt # both formats`;
const ROWS = fc
  .sample(
    fc.record({
      format: fc.nat(2),
      user: fc.nat(30),
      level: fc.constantFrom("info", "warn", "error"),
    }),
    { seed: 1, numRuns: 150 },
  )
  .map((row, second) => ({ ...row, second, user: `u${row.user}` }));

async function serve(maxQuerySeries: number): Promise<Served> {
  const served = await new Served({ limits: { maxQuerySeries } }).start();
  for (const { format, user, level, second } of ROWS) {
    const lines: TestLine[] = [
      [second, JSON.stringify({ msg: "no debug", level, user })],
      [second, `${level.toUpperCase()} lost info of user=${user}`],
      [second, "debug text", { user, detected_level: level }],
    ];
    await served.push({ [`label${format}`]: "x" }, [lines[format]!]);
    if (second === 80) await served.flush();
  }
  return served;
}

function tally(keys: readonly string[]): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const key of keys) counts[key] = (counts[key] ?? 0) + 1;
  return counts;
}

for (const maxQuerySeries of [500, 2]) {
  test(`counts are exact at the bounds, with max_query_series ${maxQuerySeries}`, async () => {
    const served = await serve(maxQuerySeries);
    for (const [from, to] of [
      [0, 140],
      [7, 133],
      [21, 29],
      [15, 45],
    ] as const) {
      const rows = ROWS.slice(from, to);
      const get = async (path: string, more: Record<string, string> = {}) => {
        const time = (second: number) => String(START + BigInt(second * 1e9));
        const response = await served.get(path, {
          query: PARSED,
          start: time(from),
          end: time(to),
          ...more,
        });
        const text = await response.text();
        assert.equal(response.status, 200, text);
        return JSON.parse(text).data;
      };

      const { series, storedLevels } = await get("line_counts", { by: "user", step: "20" });
      const cells = (series as CountSeries[]).flatMap(({ value, level, counts }) =>
        counts.map(([ms, lines]) => [`${value} ${level} ${(ms / 1000) % 1000}`, lines]),
      );
      assert.equal(storedLevels, false);
      assert.deepEqual(
        Object.fromEntries(cells),
        tally(rows.map(({ user, level, second }) => `${user} ${level} ${second - (second % 20)}`)),
      );

      const users = tally(rows.map(({ user }) => user));
      const top = await get("top_values", { field: "user", limit: "3" });
      assert.deepEqual([top.lines, top.distinct], [rows.length, Object.keys(users).length]);
      for (const [rank, lines] of Object.values(users)
        .sort((a, b) => b - a)
        .slice(0, 3)
        .entries())
        assert.deepEqual([top.values[rank].lines, users[top.values[rank].value]], [lines, lines]);

      const { fields, lines } = await get("field_counts");
      assert.deepEqual(
        [lines, fields[0].name, fields[0].lines],
        [rows.length, "user", rows.length],
      );
      assert.equal(
        (await get("top_values", { query: `${PARSED}\n| first 4`, field: "user" })).lines,
        4,
      );
    }
  });
}

test("a query frontend gives the querier's counts", async () => {
  const { frontend, querier } = cluster.given(5 * 60_000);
  const request = {
    query: `${ALL_STREAMS} |= "token" | logfmt`,
    start: cluster.START + 7_000_000_000n,
    end: cluster.END,
  };
  const [split, whole] = await Promise.all(
    [frontend, querier].map(async (service) => {
      const counter = new LineCounter(request, {
        service,
        tenants: cluster.TENANTS,
        signal: cluster.signal,
        warn: assert.fail,
      });
      return {
        top: await counter.topValues("level", 9),
        steps: await counter.overTime("app", 120_000),
        fields: await counter.fields(),
      };
    }),
  );
  assert.ok(whole!.top.lines > 0);
  assert.deepEqual(split, whole);
});

test("bad parameters are refused", async () => {
  const served = await new Served().start();
  for (const bad of [
    { field: "" },
    { field: "a) or (b" },
    { limit: "10001" },
    { query: "vector(1)" },
    { query: '{app=~".*"}' },
  ]) {
    const response = await served.get("top_values", { query: ALL_STREAMS, field: "a", ...bad });
    assert.equal(response.status, 400, await response.text());
  }
});
