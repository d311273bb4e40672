/**
 * Tests the routes that count a log query's lines: per time step (`line_counts`), per field name
 * (`field_counts`) and per field value (`top_values`). Expected counts are computed from the
 * generated input. The server counts with metric queries or by scanning lines; both are covered.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { testServices } from "../../../fixtures/http/fakes.ts";
import * as cluster from "../../../fixtures/http/frontend.ts";
import { InMemoryServer, START, type TestLine } from "../../../fixtures/http/in-memory-server.ts";
import { ALL_STREAMS } from "../../model/matcher.ts";
import { resultSeries } from "../../model/result.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import type { CountSeries } from "../../ports/counts.ts";
import { parseQuerierResponse } from "../../query/frontend/parse-response.ts";
import { createHttpApp } from "./app.ts";

/** The trailing comment would hide any stage that the server appended on the same line. */
const PARSING_QUERY = `${ALL_STREAMS} | json | logfmt # both formats`;
/**
 * The generated input, one row per second. `format` selects how the row is written: 0 as JSON, 1 as
 * text with a logfmt field, and 2 as structured metadata.
 */
const ROWS = (
  await fc.sample(
    fc.record({
      format: fc.nat(2),
      user: fc.nat(30),
      level: fc.constantFrom("info", "warn", "error"),
    }),
    { seed: 1, numRuns: 150 },
  )
).map((row, second) => ({ ...row, second, user: `u${row.user}` }));

/**
 * Starts a server that holds `ROWS`, partly flushed. A low `maxQuerySeries` forces it to count by
 * scanning lines.
 */
async function startServerWithRows(maxQuerySeries: number): Promise<InMemoryServer> {
  const server = await new InMemoryServer({ limits: { maxQuerySeries } }).start();
  for (const { format, user, level, second } of ROWS) {
    // Each line also contains a misleading level word, which level detection must ignore.
    const lines: TestLine[] = [
      [second, JSON.stringify({ msg: "no debug", level, user })],
      [second, `${level.toUpperCase()} lost info of user=${user}`],
      [second, "debug text", { user, detected_level: level }],
    ];
    await server.push({ [`label${format}`]: "x" }, [lines[format]!]);
    if (second === 80) await server.flush();
  }
  return server;
}

function countOccurrences(keys: readonly string[]): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const key of keys) counts[key] = (counts[key] ?? 0) + 1;
  return counts;
}

for (const maxQuerySeries of [500, 2]) {
  test(`counts are exact at the bounds, with max_query_series ${maxQuerySeries}`, async () => {
    const server = await startServerWithRows(maxQuerySeries);
    // The ranges are in seconds. They are aligned with the 20-second steps, cut a step at both
    // ends, lie within one step, and contain one whole step.
    for (const [from, to] of [
      [0, 140],
      [7, 133],
      [21, 29],
      [15, 45],
    ] as const) {
      const rows = ROWS.slice(from, to);
      const getData = async (path: string, extraParams: Record<string, string> = {}) => {
        const time = (second: number) => String(START + BigInt(second * 1e9));
        const response = await server.get(path, {
          query: PARSING_QUERY,
          start: time(from),
          end: time(to),
          ...extraParams,
        });
        const text = await response.text();
        assert.equal(response.status, 200, text);
        return JSON.parse(text).data;
      };

      const { series, storedLevels } = await getData("line_counts", { by: "user", step: "20" });
      // START is a multiple of 1000 seconds, so the remainder is the step's offset from it.
      const linesPerUserLevelAndStep = (series as CountSeries[]).flatMap(
        ({ value, level, counts }) =>
          counts.map(([ms, lines]) => [`${value} ${level} ${(ms / 1000) % 1000}`, lines]),
      );
      assert.equal(storedLevels, false);
      assert.deepEqual(
        Object.fromEntries(linesPerUserLevelAndStep),
        countOccurrences(
          rows.map(({ user, level, second }) => `${user} ${level} ${second - (second % 20)}`),
        ),
      );

      const linesByUser = countOccurrences(rows.map(({ user }) => user));
      const top = await getData("top_values", { field: "user", limit: "3" });
      assert.deepEqual([top.lines, top.distinct], [rows.length, Object.keys(linesByUser).length]);
      const descendingCounts = Object.values(linesByUser).sort((a, b) => b - a);
      for (const [rank, expectedLines] of descendingCounts.slice(0, 3).entries()) {
        const { value, lines } = top.values[rank];
        assert.equal(lines, expectedLines);
        assert.equal(linesByUser[value], expectedLines);
      }

      const { fields, lines } = await getData("field_counts");
      assert.deepEqual(
        [lines, fields[0].name, fields[0].lines],
        [rows.length, "user", rows.length],
      );
      assert.equal(
        (await getData("top_values", { query: `${PARSING_QUERY}\n| first 4`, field: "user" }))
          .lines,
        4,
      );
    }
  });
}

/**
 * Sends the same request to a query frontend and directly to its querier, and returns the `data` of
 * both responses.
 */
function queryFrontendAndQuerier(path: string, params: Record<string, string>) {
  const limits = { maxEntriesLimitPerQuery: 20 };
  // The frontend splits queries into five-minute intervals.
  const { frontend, querier } = cluster.createTestFrontend({ splitMs: 5 * 60_000, limits });
  const bounds = { start: `${cluster.START + 7_000_000_000n}`, end: `${cluster.END}` };
  const url = `/loki/api/v1/${path}?${new URLSearchParams({ ...bounds, ...params })}`;
  return Promise.all(
    [frontend, querier].map(async (query) => {
      const app = createHttpApp(testServices({ query }));
      const response = await app.request(url, { headers: { "X-Scope-OrgID": SINGLE_TENANT } });
      const text = await response.text();
      assert.equal(response.status, 200, text);
      return JSON.parse(text).data;
    }),
  );
}

for (const lastStage of ["", "| distinct level", "| sort by level", "| first 30", "| last 3"]) {
  test(`a query frontend and its querier return the same counts for | logfmt ${lastStage}`, async () => {
    const query = `${ALL_STREAMS} |= "token" | logfmt ${lastStage}`;
    for (const path of ["top_values", "line_counts", "field_counts"]) {
      const params = { query, field: "level", by: "app", step: "120" };
      const [viaFrontend, viaQuerier] = await queryFrontendAndQuerier(path, params);
      assert.ok((viaQuerier.lines ?? viaQuerier.series.length) > 0);
      assert.deepEqual(viaFrontend, viaQuerier);
    }
  });
}

test("max_query_range does not apply to the count routes", async () => {
  const server = await new InMemoryServer({ limits: { maxQueryRangeMs: 60_000 } }).start();
  await server.push({ app: "x" }, [[1, "a"]]);
  const response = await server.get("top_values", { query: ALL_STREAMS, field: "app" });
  assert.match(await response.text(), /"lines":1,/);
});

test("the volume of all streams includes streams that lack a label named in the selector", async () => {
  const server = await new InMemoryServer({ limits: { volumeEnabled: true } }).start();
  await server.push({ app: "x", env: "a" }, [[1, "x".repeat(2048)]]);
  await server.push({ app: "y" }, [[1, "y".repeat(4096)]]);
  for (const path of ["index/volume", "index/volume_range"]) {
    const total = async (query: string) => {
      const response = await server.get(path, { query, step: "600" });
      const series = resultSeries(parseQuerierResponse(JSON.parse(await response.text())).result);
      return series.flatMap(({ values }) => [...values]).reduce((a, b) => a + b, 0);
    };
    const expected = await total('{app=~".+"}');
    assert.ok(expected > 0);
    assert.equal(await total(ALL_STREAMS), expected);
    assert.equal(await total('{__all__=~".*", env!="b"}'), expected);
  }
});

test("bad parameters are rejected", async () => {
  const server = await new InMemoryServer().start();
  for (const bad of [
    { field: "" },
    { field: "a) or (b" },
    { limit: "10001" },
    { query: "vector(1)" },
    { query: '{app=~".*"}' },
  ]) {
    const response = await server.get("top_values", { query: ALL_STREAMS, field: "a", ...bad });
    assert.equal(response.status, 400, await response.text());
  }
});

test("line_counts keeps its steps when splitting is off and the lookback cuts the range", async () => {
  const limits = { splitQueriesByIntervalMs: 0, maxQueryLookbackMs: 47_000 };
  const server = await new InMemoryServer({ limits }).start();
  await server.push(
    { app: "x" },
    Array.from({ length: 100 }, (_, index): TestLine => [index - 100, "INFO line"]),
  );
  const range = { start: String(START - 100_000_000_000n), end: String(START), step: "20" };
  const response = await server.get("line_counts", { query: '{app="x"}', ...range });
  const series: CountSeries[] = JSON.parse(await response.text()).data.series;
  // The 47-second lookback leaves two whole steps and the last 7 seconds of the step before them.
  assert.deepEqual(
    series[0]!.counts.map(([, lines]) => lines),
    [7, 20, 20],
  );
});

test("a query frontend and its querier return the same analyses", async () => {
  const baseline = { baseline_start: `${cluster.START}`, baseline_end: `${cluster.END}` };
  for (const [path, params] of [
    ["outliers", { query: `${ALL_STREAMS} |= "token"` }],
    ["cost", { query: ALL_STREAMS }],
    ["outliers", { query: ALL_STREAMS, ...baseline }],
  ] as const) {
    const [viaFrontend, viaQuerier] = await queryFrontendAndQuerier(path, params);
    assert.ok(viaQuerier.lines > 0);
    assert.deepEqual(viaFrontend, viaQuerier);
  }
});
