/**
 * Tests two headers by which Grafana changes how query limits apply. `X-Query-Tags` identifies its
 * Logs Drilldown app, which accepts partial results. `X-Loki-Query-Limits-Context` describes the
 * larger (parent) query that Grafana has split into several requests.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { InMemoryServer, START } from "../../../fixtures/http/in-memory-server.ts";
import type { Limits } from "../../model/limits.ts";

/** Starts a server with eight streams, `a0` to `a7`, of one 100-byte line each. */
async function setup(limits: Partial<Limits>): Promise<InMemoryServer> {
  const server = await new InMemoryServer({ limits }).start();
  for (let app = 0; app < 8; app++) await server.push({ app: `a${app}` }, [[1, "x".repeat(100)]]);
  return server;
}

const COUNT_PER_APP = { query: 'sum by (app) (count_over_time({app=~"a.+"}[1h]))', step: "600" };
const DRILLDOWN_HEADERS = { "X-Query-Tags": "Source=grafana-lokiexplore-app" };

interface ResponseBody {
  readonly warnings?: readonly string[];
  readonly data: { readonly result: readonly unknown[] };
}

test("Logs Drilldown gets at most 5,000 series under a higher limit", async () => {
  const server = await new InMemoryServer({ limits: { maxQuerySeries: 250_000 } }).start();
  await server.push(
    { app: "a" },
    Array.from({ length: 5001 }, (_, id) => [1, `id=${id}`]),
  );
  const params = { query: 'sum by (id) (count_over_time({app="a"} | logfmt [1h]))', step: "600" };
  const count = async (headers = {}) =>
    ((await (await server.get("query_range", params, headers)).json()) as ResponseBody).data.result
      .length;
  assert.deepEqual([await count(), await count(DRILLDOWN_HEADERS)], [5001, 5000]);
});

test("Logs Drilldown gets the first series and a warning where others get an error", async () => {
  const server = await setup({ maxQuerySeries: 5 });
  const instantParams = { ...COUNT_PER_APP, time: String(START + 60_000_000_000n) };
  for (const [path, params] of [
    ["query_range", COUNT_PER_APP],
    ["query", instantParams],
  ] as const) {
    const rejected = await server.get(path, params, { "X-Query-Tags": "Source=logvolhist" });
    assert.equal(rejected.status, 400);
    assert.match(await rejected.text(), /^maximum of series \(5\) reached for a single query/);
    const response = await server.get(path, params, DRILLDOWN_HEADERS);
    assert.equal(response.status, 200);
    const { warnings, data } = (await response.json()) as ResponseBody;
    assert.equal(data.result.length, 5);
    assert.deepEqual(warnings, [
      "maximum number of series (5) reached for a single query; returning partial results",
    ]);
  }
  const withinLimit = await (await setup({ maxQuerySeries: 8 })).get(
    "query_range",
    COUNT_PER_APP,
    DRILLDOWN_HEADERS,
  );
  assert.equal(((await withinLimit.json()) as ResponseBody).warnings, undefined);
});

test("limits apply to the parent query in X-Loki-Query-Limits-Context", async () => {
  const hourMs = 3_600_000;
  const startMs = Number(START / 1_000_000n);
  // Builds the header of a parent query from `hours` before START to one hour after it.
  const parentQueryHeader = (hours: number, expr = '{app=~"a.+"}') => {
    const [from, to] = [startMs - hours * hourMs, startMs + hourMs].map((ms) =>
      new Date(ms).toISOString(),
    );
    return { "X-Loki-Query-Limits-Context": JSON.stringify({ expr, from, to }) };
  };
  const send = async (server: InMemoryServer, headers: Record<string, string>) => {
    const response = await server.get("query_range", { query: '{app="a1"}' }, headers);
    return [response.status, response.status === 200 ? "" : await response.text()] as const;
  };
  const lengthLimited = await setup({ maxQueryLengthMs: 24 * hourMs });
  assert.deepEqual(await send(lengthLimited, parentQueryHeader(2)), [200, ""]);
  const [status, text] = await send(lengthLimited, parentQueryHeader(48));
  assert.equal(status, 400);
  assert.match(
    text,
    /^the query time range exceeds the limit \(query length: 49h0m0s, limit: 1d\)/,
  );
  // The limit allows one or two of the 100-byte streams, but not all eight.
  const bytesLimited = await setup({ maxQueryBytesRead: 500 });
  assert.deepEqual(await send(bytesLimited, {}), [200, ""]);
  assert.deepEqual(await send(bytesLimited, parentQueryHeader(0, '{app=~"a1|a2"}')), [200, ""]);
  assert.match(
    (await send(bytesLimited, parentQueryHeader(0)))[1],
    /^the query would read too many bytes/,
  );
});

test("an invalid limits context header is ignored", async () => {
  const server = await setup({ maxQueryLengthMs: 24 * 3_600_000 });
  for (const text of ["", "x", "[]", "null", '{"expr":""}', '{"expr":"{}","from":1,"to":"x"}']) {
    const headers = { "X-Loki-Query-Limits-Context": text };
    const response = await server.get("query_range", { query: '{app="a1"}' }, headers);
    assert.equal(response.status, 200, text);
  }
});
