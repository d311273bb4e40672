/**
 * Tests, over HTTP, the limits that restrict what a tenant may query: how far back in time (the
 * lookback), which queries are blocked, how long one may run, and how many live tails may be open.
 * It also tests how the limits of several tenants combine.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { testQuery, testServices } from "../../../fixtures/http/fakes.ts";
import { InMemoryServer, START } from "../../../fixtures/http/in-memory-server.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import type { Limits } from "../../model/limits.ts";
import { hashQueryText } from "../../query/engine/limits/admission.ts";
import { Querier } from "../../query/engine/querier.ts";
import { SimClock, settle } from "../../sim/clock.ts";
import type { Services } from "../http/services.ts";
import { createHttpApp } from "./app.ts";

const SECOND = 1_000_000_000n;
const http = { authEnabled: true, multiTenantQueries: true };
type PerTenant = Record<string, Partial<Limits>>;

const timestampAt = (second: number) => String(START + BigInt(second) * SECOND);

/**
 * Pushes ten lines per tenant, ten seconds apart and each in its own stream, then advances the
 * clock to 100 s.
 */
async function setup(limits: Partial<Limits>, tenants: PerTenant = {}): Promise<InMemoryServer> {
  const server = await new InMemoryServer({ limits, tenants, http }).start();
  for (const tenant of ["a", "b"]) {
    for (let line = 0; line < 10; line++) {
      await server.push({ app: `a${line}`, all: "yes" }, [[line * 10, `line ${line}`]], tenant);
    }
  }
  await server.clock.advance(100_000);
  return server;
}

const LOG_QUERY_PARAMS = { query: '{all="yes"}', end: timestampAt(100), direction: "forward" };

interface LookbackCase {
  readonly name: string;
  readonly path: string;
  readonly params: Readonly<Record<string, string>>;
  /** Extracts the value to compare from the response. */
  readonly read: (body: never) => unknown;
  /** Returns the expected value when this many lines lie within the lookback. */
  readonly expected: (lines: number) => unknown;
}

const LOOKBACK_CASES: readonly LookbackCase[] = [
  {
    name: "lines",
    path: "query_range",
    params: LOG_QUERY_PARAMS,
    read: ({ data }: { data: { result: { values: unknown[] }[] } }) =>
      data.result.flatMap(({ values }) => values).length,
    expected: (lines) => lines,
  },
  {
    name: "metric queries with a long range",
    path: "query",
    params: { query: 'sum(count_over_time({all="yes"}[1h]))', time: timestampAt(100) },
    read: ({ data }: { data: { result: { value: [number, string] }[] } }) =>
      data.result[0]?.value[1],
    expected: (lines) => (lines === 0 ? undefined : String(lines)),
  },
  {
    name: "label values",
    path: "label/app/values",
    params: { end: timestampAt(100) },
    read: ({ data = [] }: { data?: string[] }) => data.length,
    expected: (lines) => lines,
  },
  {
    name: "label names",
    path: "labels",
    params: { end: timestampAt(100) },
    read: ({ data = [] }: { data?: string[] }) => data,
    expected: (lines) => (lines === 0 ? [] : ["all", "app"]),
  },
  {
    name: "series",
    path: "series",
    params: { end: timestampAt(100) },
    read: ({ data }: { data: unknown[] }) => data.length,
    expected: (lines) => lines,
  },
  {
    name: "index/stats",
    path: "index/stats",
    params: { ...LOG_QUERY_PARAMS },
    read: ({ streams }: { streams: number }) => streams,
    expected: (lines) => lines,
  },
  {
    name: "index/volume",
    path: "index/volume",
    params: { ...LOG_QUERY_PARAMS, targetLabels: "app" },
    read: ({ data }: { data: { result: unknown[] } }) => data.result.length,
    expected: (lines) => lines,
  },
];

for (const { name, path, params, read, expected } of LOOKBACK_CASES) {
  test(`max_query_lookback: ${name}`, async () => {
    // At second 100, the lines are 10 to 100 seconds old. A lookback of 0 is unlimited.
    for (const { lookbackMs, lines } of [
      { lookbackMs: 0, lines: 10 },
      { lookbackMs: 100_000, lines: 10 },
      { lookbackMs: 99_999, lines: 9 },
      { lookbackMs: 50_000, lines: 5 },
      { lookbackMs: 49_999, lines: 4 },
      { lookbackMs: 10_000, lines: 1 },
    ]) {
      const server = await setup({ maxQueryLookbackMs: lookbackMs, volumeEnabled: true });
      const { status, text } = await server.getText(path, params);
      assert.equal(status, 200, text);
      assert.deepEqual(read(JSON.parse(text) as never), expected(lines), `of ${lookbackMs} ms`);
    }
  });

  test(`max_query_lookback: ${name} entirely before the lookback give an empty result`, async () => {
    const server = await setup({ maxQueryLookbackMs: 40_000, volumeEnabled: true });
    // The lookback reaches back to second 60.
    const before = { ...params, end: timestampAt(59), time: timestampAt(59) };
    const { status, text } = await server.getText(path, before);
    assert.equal(status, 200, text);
    assert.deepEqual(read(JSON.parse(text) as never), expected(0));
  });
}

test("max_query_lookback: an offset beyond the lookback is rejected", async () => {
  const send = async (offset: number) => {
    const server = await setup({ maxQueryLookbackMs: 40_000 });
    const query = `sum(count_over_time({all="yes"}[10s] offset ${offset}s))`;
    return await server.getText("query", { query, time: timestampAt(100) });
  };
  assert.equal((await send(39)).status, 200);
  assert.equal((await send(40)).status, 200);
  assert.deepEqual(await send(41), {
    status: 400,
    text: "this data is no longer available, it is past now - max_query_lookback (40s)\n",
  });
});

test("max_query_length applies after max_query_lookback has clamped the range", async () => {
  const limits = { maxQueryLookbackMs: 60_000, maxQueryLengthMs: 60_000 };
  const sinceEpoch = { ...LOG_QUERY_PARAMS, start: "0" };
  assert.equal((await (await setup(limits)).getText("query_range", sinceEpoch)).status, 200);
  assert.equal(
    (await (await setup(limits)).getText("series", { start: "0", end: timestampAt(100) })).status,
    200,
  );
  const shorter = { ...limits, maxQueryLengthMs: 59_000 };
  assert.deepEqual(await (await setup(shorter)).getText("query_range", sinceEpoch), {
    status: 400,
    text: "the query time range exceeds the limit (query length: 1m0s, limit: 59s); shorten the range or raise limits_config.max_query_length",
  });
});

test("blocked_queries matches queries by text, regex, hash and kind", async () => {
  const rule = { pattern: "", regex: false, types: [], hash: 0 } as const;
  const limited = '{app="a1"}';
  const filter = '{app="a1"} |= "x"';
  const metric = 'rate({app="a1"}[1m])';
  const blocked = async (overrides: Partial<Limits["blockedQueries"][number]>) => {
    const server = await setup({ blockedQueries: [{ ...rule, ...overrides }] });
    const found: string[] = [];
    for (const query of [limited, filter, metric]) {
      const { status, text } = await server.getText("query_range", {
        query,
        end: timestampAt(100),
      });
      if (status === 200) continue;
      assert.deepEqual(
        { status, text },
        { status: 400, text: "query blocked by policy; see limits_config.blocked_queries\n" },
      );
      found.push(query);
    }
    return found;
  };
  const anyQuery = { pattern: ".*", regex: true };
  assert.deepEqual(await blocked(anyQuery), [limited, filter, metric]);
  assert.deepEqual(await blocked({ ...anyQuery, types: ["metric"] }), [metric]);
  assert.deepEqual(await blocked({ ...anyQuery, types: ["filter", "limited"] }), [limited, filter]);
  assert.deepEqual(await blocked({ pattern: limited }), [limited]);
  assert.deepEqual(await blocked({ pattern: '{app="a1"' }), []);
  assert.deepEqual(await blocked({ pattern: "^rate", regex: true }), [metric]);
  assert.deepEqual(await blocked({ hash: hashQueryText(filter) }), [filter]);
  assert.deepEqual(await blocked({ hash: hashQueryText(filter), types: ["metric"] }), []);
});

test("a multi-tenant query gets the strictest non-zero limit", async () => {
  const queryBoth = async (tenants: PerTenant, path: string, params: Record<string, string>) =>
    await (await setup({}, tenants)).getText(path, params, "a|b");
  // The query returns two series, one for each tenant.
  const series = { query: 'count_over_time({app="a9"}[1m])', time: timestampAt(100) };
  const cases = [
    { limitOfA: 5, limitOfB: 0, status: 200 },
    { limitOfA: 0, limitOfB: 1, status: 400 },
    { limitOfA: 1, limitOfB: 5, status: 400 },
    { limitOfA: 2, limitOfB: 5, status: 200 },
    { limitOfA: 0, limitOfB: 0, status: 200 },
  ] as const;
  for (const { limitOfA, limitOfB, status } of cases) {
    const tenants = { a: { maxQuerySeries: limitOfA }, b: { maxQuerySeries: limitOfB } };
    assert.equal(
      (await queryBoth(tenants, "query", series)).status,
      status,
      `${limitOfA} and ${limitOfB}`,
    );
  }
  const entries = { a: { maxEntriesLimitPerQuery: 0 }, b: { maxEntriesLimitPerQuery: 7 } };
  assert.equal(
    (await queryBoth(entries, "query_range", { ...LOG_QUERY_PARAMS, limit: "7" })).status,
    200,
  );
  assert.deepEqual(await queryBoth(entries, "query_range", { ...LOG_QUERY_PARAMS, limit: "8" }), {
    status: 400,
    text: "max entries limit per query exceeded, limit > max_entries_limit (8 > 7); see limits_config.max_entries_limit_per_query",
  });
  const length = { a: { maxQueryLengthMs: 3_600_000 }, b: { maxQueryLengthMs: 60_000 } };
  assert.match(
    (await queryBoth(length, "labels", { end: timestampAt(61) })).text,
    /length: 1m1s, limit: 1m\); .*max_query_length$/,
  );
  assert.equal((await queryBoth(length, "labels", { end: timestampAt(60) })).status, 200);
  const lookback = { a: { maxQueryLookbackMs: 0 }, b: { maxQueryLookbackMs: 15_000 } };
  const { text } = await queryBoth(lookback, "label/app/values", { end: timestampAt(100) });
  // Only the line at second 90 lies within the 15-second lookback.
  assert.deepEqual(JSON.parse(text).data, ["a9"]);
  const required = { a: { requiredLabels: ["zone"] }, b: { requiredLabels: ["all"] } };
  assert.match(
    (await queryBoth(required, "query_range", LOG_QUERY_PARAMS)).text,
    /missing .* \[zone\]/,
  );
  const minimumLabels = { a: { minimumLabelsNumber: 0 }, b: { minimumLabelsNumber: 2 } };
  assert.match(
    (await queryBoth(minimumLabels, "query_range", LOG_QUERY_PARAMS)).text,
    /number_present: 1, /,
  );
  const volumes = { a: { volumeEnabled: true }, b: { volumeEnabled: false } };
  assert.equal((await queryBoth(volumes, "index/volume", LOG_QUERY_PARAMS)).status, 404);
  const pattern = { pattern: ".*", regex: true, types: [], hash: 0 };
  const blocked = { b: { blockedQueries: [pattern] } };
  assert.equal(
    (await queryBoth(blocked, "query_range", LOG_QUERY_PARAMS)).text,
    "query blocked by policy; see limits_config.blocked_queries\n",
  );
});

test("limits are per tenant, and a change applies to the next request", async () => {
  const tenants: PerTenant = { a: { maxEntriesLimitPerQuery: 5 } };
  const server = await setup({}, tenants);
  const send = async (tenant: string) =>
    (await server.getText("query_range", { ...LOG_QUERY_PARAMS, limit: "6" }, tenant)).status;
  assert.deepEqual([await send("a"), await send("b")], [400, 200]);
  tenants["a"] = { maxEntriesLimitPerQuery: 6 };
  tenants["b"] = { maxEntriesLimitPerQuery: 5 };
  assert.deepEqual([await send("a"), await send("b")], [200, 400]);
});

test("a query fails once it reaches query_timeout", async () => {
  const runWithDuration = async (
    ms: number,
    limits: Partial<Limits> = { queryTimeoutMs: 5000 },
  ) => {
    const clock = new SimClock(START);
    const query = testQuery({ labelNames: () => clock.sleep(ms).then(() => ["app"]) });
    const overrides = { forTenant: () => ({ ...DEFAULT_LIMITS, ...limits }) };
    const app = createHttpApp(testServices({ clock, query, limits: overrides }));
    const pending = Promise.resolve(app.request("/loki/api/v1/labels", REQUEST_INIT));
    await settle();
    await clock.advance(ms + 1);
    const response = await pending;
    return { status: response.status, text: await response.text() };
  };
  assert.equal((await runWithDuration(4999)).status, 200);
  // A query that takes exactly the timeout fails.
  for (const ms of [5000, 5001]) {
    assert.deepEqual(await runWithDuration(ms), {
      status: 504,
      text: "Request timed out, decrease the duration of the request or add more label matchers (prefer exact match over regex match) to reduce the amount of data processed.\n",
    });
  }
  assert.equal((await runWithDuration(86_400_000, { queryTimeoutMs: 0 })).status, 200);
});

const REQUEST_INIT = { headers: { "X-Scope-OrgID": "a", upgrade: "websocket" } };

/**
 * Sets up live tails over fake sockets, with `limits` for tenant "a". Aborting one of `clients`
 * disconnects it.
 */
function setupTails(overrides: Partial<Services>, limits: Partial<Limits>) {
  const closeMessages: string[] = [];
  const clients: AbortController[] = [];
  const upgrade: Services["upgrade"] = (_request, _env, run) => {
    const client = new AbortController();
    clients.push(client);
    void run({
      gone: client.signal,
      send: async () => {},
      ping: () => {},
      close: (code, reason) => void closeMessages.push(`${code} ${reason}`),
    });
    return new Response(null);
  };
  const idleTail = async function* (_: unknown, __: unknown, signal: AbortSignal) {
    await new Promise((resolve) => signal.addEventListener("abort", resolve));
    yield { entries: [] };
  };
  const getLimits = (tenant: string) => ({ ...DEFAULT_LIMITS, ...(tenant === "a" ? limits : {}) });
  const query = testQuery({ tail: idleTail });
  const app = createHttpApp(
    testServices({ query, upgrade, limits: { forTenant: getLimits }, ...overrides }),
  );
  const openTail = async (tenant = "a", text = '{app="a1"}') => {
    const headers = { ...REQUEST_INIT.headers, "X-Scope-OrgID": tenant };
    const path = `/loki/api/v1/tail?${new URLSearchParams({ query: text })}`;
    assert.equal((await app.request(path, { headers })).status, 200);
    await settle();
  };
  return { openTail, closeMessages, clients };
}

test("max_concurrent_tail_requests rejects excess tails until one disconnects", async () => {
  const { openTail, closeMessages, clients } = setupTails({}, { maxConcurrentTailRequests: 2 });
  for (let tail = 0; tail < 2; tail++) await openTail();
  await openTail("b");
  assert.deepEqual(closeMessages, []);
  await openTail();
  const limitExceeded =
    "1011 max concurrent tail requests limit exceeded, count > limit (3 > 2); see limits_config.max_concurrent_tail_requests";
  assert.deepEqual(closeMessages, [limitExceeded]);
  clients[0]!.abort();
  await settle();
  await openTail();
  assert.deepEqual(closeMessages, [limitExceeded]);
  const unlimited = setupTails({}, { maxConcurrentTailRequests: 0 });
  for (let tail = 0; tail < 20; tail++) await unlimited.openTail();
  assert.deepEqual(unlimited.closeMessages, []);
});

test("a tail enforces the matcher limit", async () => {
  const server = await setup({});
  const limits = { maxStreamsMatchersPerQuery: 1 };
  const getLimits = () => ({ ...DEFAULT_LIMITS, ...limits });
  // This is a subscription to new lines that never delivers any.
  const follow = () => ({
    acceptOnly: () => {},
    take: () => ({ rows: [], dropped: [] }),
    wait: (signal: AbortSignal) => server.clock.sleep(3_600_000, signal),
    close: () => {},
  });
  const deps = { sources: [], follow, clock: server.clock };
  const query = new Querier({ ...deps, limits: { forTenant: getLimits } });
  const { openTail, closeMessages } = setupTails({ query, clock: server.clock }, limits);
  await openTail("a", '{app="a1"}');
  assert.deepEqual(closeMessages, []);
  await openTail("a", '{app="a1", all="yes"}');
  assert.deepEqual(closeMessages, [
    "1011 max streams matchers per query exceeded, matchers-count > limit (2 > 1); see limits_config.max_streams_matchers_per_query",
  ]);
});
