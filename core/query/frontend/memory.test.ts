/** Tests that a frontend keeps the responses of queriers and of slow clients within its budget. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { testServices } from "../../../fixtures/http/fakes.ts";
import {
  createTestFrontend,
  END,
  queryResult,
  rangeRequest,
  START,
  signal,
  TENANTS,
} from "../../../fixtures/http/frontend.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { createHttpApp } from "../../server/routes/app.ts";
import { resultEntries } from "./merge.ts";
import type { Queriers } from "./queriers.ts";

const MB = 1 << 20;
const QUERY = '{app="x"} |= "x"';
const LONG_LINE = "x".repeat(MB / 4);

/** Responds to every time split with one long line at its start. */
const LONG_LINE_QUERIERS: Queriers = {
  async sendRequest(_tenant, { url }) {
    const start = new URL(url!, "http://querier").searchParams.get("start");
    const result = [{ stream: { app: "x" }, values: [[start, LONG_LINE]] }];
    const body = utf8(JSON.stringify({ data: { resultType: "streams", result } }));
    return { code: 200, headers: [], body };
  },
};

/** Creates a frontend whose queries get 8 MB of its budget, and are divided into about thirty splits. */
function setUp(queriers = LONG_LINE_QUERIERS) {
  return createTestFrontend({
    splitMs: 60_000,
    wrapQueriers: () => queriers,
    budgetBytes: 10 * MB,
  });
}

test("a query succeeds if its result fits, although all its splits together do not", async () => {
  const { frontend, pool } = setUp();
  const result = await queryResult(frontend, rangeRequest(QUERY, { limit: 12 }));
  assert.equal(resultEntries(result).length, 12);
  assert.equal(pool.usedBytes, 0);
});

test("a result that does not fit is rejected with the name of the limit", async () => {
  const { frontend, pool } = setUp();
  await assert.rejects(queryResult(frontend, rangeRequest(QUERY)), /the frontend's memory limit/);
  assert.equal(pool.usedBytes, 0);
});

test("label, series, count, explain and pattern responses that do not fit are rejected with the name of the limit", async () => {
  const body = utf8(JSON.stringify({ data: [], padding: "x".repeat(3 * MB) }));
  const queriers = { sendRequest: async () => ({ code: 200, headers: [], body }) };
  const { frontend, pool, patterns } = setUp(queriers);
  const request = { start: START, end: END, matchers: [], groups: [], query: QUERY };
  const calls = [
    () => patterns.patterns(TENANTS[0]!, { matchers: [], startMs: 0, endMs: 1, stepMs: 1 }),
    () => frontend.explain(TENANTS, rangeRequest(QUERY), { analyze: false, signal }),
    () => frontend.labelNames(TENANTS, request, signal),
    () => frontend.labelValues(TENANTS, "app", request, signal),
    () => frontend.series(TENANTS, request, signal),
    () =>
      frontend.count(TENANTS, { ...request, kind: "field_counts" }, { signal, warn: assert.fail }),
  ];
  for (const call of calls) await assert.rejects(call, /the frontend's memory limit/);
  assert.equal(pool.usedBytes, 0);
});

/** Returns queriers that have memory for so many requests at once, and reject the others. */
function createCrowdedQueriers(capacity: number): Queriers {
  const text = "too many outstanding requests: no memory became free within querier.memory_wait";
  const headers = [{ key: "Retry-After", values: ["10"] }];
  let running = 0;
  return {
    async sendRequest(...request) {
      if (running >= capacity) return { code: 429, headers, body: utf8(text) };
      running++;
      await new Promise((resolve) => setTimeout(resolve));
      running--;
      return await LONG_LINE_QUERIERS.sendRequest(...request);
    },
  };
}

test("the parts of a query take turns if they compete for a querier's memory", async () => {
  const wrapQueriers = () => createCrowdedQueriers(1);
  const { frontend } = createTestFrontend({ splitMs: 60_000, wrapQueriers });
  const result = await queryResult(frontend, rangeRequest(QUERY, { limit: 12 }));
  assert.equal(resultEntries(result).length, 12);
});

test("a query gets the querier's 429 if none of its parts finds memory", async () => {
  const { frontend } = setUp(createCrowdedQueriers(0));
  await assert.rejects(queryResult(frontend, rangeRequest(QUERY)), { status: 429, retryAfter: 10 });
});

for (const ending of ["reads it", "cancels it", "disconnects"]) {
  test(`a response is charged until its client ${ending}`, async () => {
    const { frontend, pool } = setUp();
    const app = createHttpApp(testServices({ query: frontend, responseMemory: pool }));
    const params = new URLSearchParams({
      query: QUERY,
      start: `${START}`,
      end: `${END}`,
      limit: "8",
    });
    const connection = new AbortController();
    const init = { headers: { "X-Scope-OrgID": "fake" }, signal: connection.signal };
    const response = await app.request(`/loki/api/v1/query_range?${params}`, init);
    assert.ok(pool.usedBytes > 8 * LONG_LINE.length);
    if (ending === "reads it") await response.json();
    else if (ending === "cancels it") await response.body!.cancel();
    else connection.abort();
    await new Promise((resolve) => setTimeout(resolve));
    assert.equal(pool.usedBytes, 0);
  });
}
