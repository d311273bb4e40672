/**
 * Tests the HTTP API against stub services: routing, tenant headers, content types, timeouts and
 * the exact format of errors.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fakeQueryResponse, testQuery, testServices } from "../../../fixtures/http/fakes.ts";
import {
  createTestApp,
  JSON_CONTENT_TYPE,
  sendRequest,
  TEXT_CONTENT_TYPE,
} from "../../../fixtures/http/test-app.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { BadRequest, LimitExceeded } from "../../model/errors.ts";
import type { QueryService } from "../../ports/query-service.ts";
import { SimClock, settle } from "../../sim/clock.ts";
import type { HttpSettings, Services } from "../http/services.ts";
import { createHttpApp } from "./app.ts";

test("an unknown path gets 404 and an unsupported method 405", async () => {
  const app = createTestApp({ pusher: { push: async () => {} } });
  assert.deepEqual(await sendRequest(app, "/"), {
    status: 404,
    type: TEXT_CONTENT_TYPE,
    text: "404 page not found\n",
  });
  assert.deepEqual(await sendRequest(app, "/loki/api/v1/labels/"), {
    status: 404,
    type: TEXT_CONTENT_TYPE,
    text: "404 page not found\n",
  });
  assert.deepEqual(await sendRequest(app, "/loki/api/v1/push"), {
    status: 405,
    type: null,
    text: "",
  });
  assert.deepEqual(await sendRequest(app, "/ready", { method: "POST" }), {
    status: 405,
    type: null,
    text: "",
  });
  assert.deepEqual(await sendRequest(app, "/ready", { method: "HEAD" }), {
    status: 200,
    type: TEXT_CONTENT_TYPE,
    text: "",
  });
  // A process without a query service has no read routes.
  assert.equal(
    (await sendRequest(createHttpApp(testServices()), "/loki/api/v1/labels")).status,
    404,
  );
});

test("routes are served under the path prefix", async () => {
  const app = createTestApp({}, { pathPrefix: "/logs" });
  assert.equal((await sendRequest(app, "/logs/ready")).status, 200);
  assert.equal((await sendRequest(app, "/ready")).status, 404);
});

test("the tenant header is validated according to the tenancy mode", async () => {
  const receivedArguments: unknown[] = [];
  const query = testQuery({
    labelNames: async (tenants) => {
      receivedArguments.push(tenants);
      return [];
    },
  });
  // Sends `id` as the tenant header. Returns the status, with the tenants that the service received
  // or the error text.
  const check = async (
    settings: Partial<HttpSettings>,
    id: string | undefined,
    path = "/loki/api/v1/labels",
  ) => {
    const app = createTestApp({ query, pusher: { push: async () => {} } }, settings);
    const headers = id === undefined ? {} : { "X-Scope-OrgID": id };
    const { status, text } = await sendRequest(app, path, {
      method: path.endsWith("push") ? "POST" : "GET",
      headers,
    });
    return [status, status === 200 ? receivedArguments.pop() : text];
  };
  const auth = { authEnabled: true };
  const multiTenant = { ...auth, multiTenantQueries: true };
  assert.deepEqual(await check({}, "a/b"), [200, ["fake"]]);
  assert.deepEqual(await check(auth, undefined), [401, "no org id\n"]);
  // Without multi-tenant queries, the header is one literal ID and the 150-character limit does not
  // apply.
  assert.deepEqual(await check(auth, "a|b"), [200, ["a|b"]]);
  assert.deepEqual(await check(auth, "x".repeat(160)), [200, ["x".repeat(160)]]);
  assert.deepEqual(await check(auth, "ü"), [400, "invalid tenant ID"]);
  assert.deepEqual(await check(multiTenant, "b|a|b"), [200, ["a", "b"]]);
  assert.deepEqual(await check(multiTenant, "a/b"), [
    400,
    "tenant ID 'a/b' contains unsupported character '/'",
  ]);
  assert.deepEqual(await check(multiTenant, "x".repeat(151)), [
    400,
    "tenant ID is too long: max 150 characters",
  ]);
  assert.deepEqual(await check(multiTenant, "a|.."), [400, "invalid tenant ID"]);
  assert.deepEqual(await check(multiTenant, "a|b", "/loki/api/v1/push"), [
    400,
    "multiple org IDs present\n",
  ]);
});

test("query_range and query call the querier and set the content type by result kind", async () => {
  const requests: unknown[] = [];
  const clock = new SimClock();
  const query = testQuery({
    prepare(_, request) {
      requests.push({ ...request });
      const samples = [{ labels: [], timeMs: 1000, value: 2 }];
      return {
        kind: "metric",
        run: async () =>
          fakeQueryResponse(
            request.kind === "range"
              ? { kind: "streams", streams: [] }
              : { kind: "vector", samples },
          ),
      };
    },
  });
  const app = createTestApp({ query, clock });
  const { status, type, text } = await sendRequest(
    app,
    "/loki/api/v1/query_range?query=x&start=1&end=2&step=1",
  );
  // The stub returns streams for a range query. Only such log results end with a newline.
  assert.deepEqual([status, type, text.slice(-2)], [200, JSON_CONTENT_TYPE, "}\n"]);
  const body = "query=1%2B1&time=5&limit=7";
  const headers = { "Content-Type": "application/x-www-form-urlencoded" };
  const posted = await sendRequest(app, "/loki/api/v1/query?query=ignored&direction=forward", {
    method: "POST",
    headers,
    body,
  });
  assert.deepEqual(
    [posted.status, posted.type, posted.text.endsWith("}}")],
    [200, "application/json", true],
  );
  assert.deepEqual(requests, [
    {
      kind: "range",
      query: "x",
      start: 10n ** 9n,
      end: 2n * 10n ** 9n,
      stepMs: 1000,
      interval: 0n,
      limit: 100,
      direction: "backward",
      encoding: { categorize: false },
    },
    {
      kind: "instant",
      query: "1+1",
      time: 5n * 10n ** 9n,
      limit: 7,
      direction: "forward",
      encoding: { categorize: false },
    },
  ]);
});

test("execution errors end with a newline and validation errors do not", async () => {
  const createFailingApp = (prepare: QueryService["prepare"]) =>
    createTestApp({ query: testQuery({ prepare }) });
  const path = "/loki/api/v1/query_range?query=x";
  const failsToParse = createFailingApp(() => {
    throw new BadRequest("parse error at line 1, col 2: nope");
  });
  assert.deepEqual(await sendRequest(failsToParse, path), {
    status: 400,
    type: TEXT_CONTENT_TYPE,
    text: "parse error at line 1, col 2: nope",
  });
  assert.deepEqual(await sendRequest(failsToParse, "/loki/api/v1/query_range?limit=0"), {
    status: 400,
    type: TEXT_CONTENT_TYPE,
    text: "limit must be a positive value",
  });
  const run = createFailingApp(() => ({
    kind: "metric",
    run: () =>
      Promise.reject(
        new LimitExceeded("max_query_series", "maximum of series (500) reached for a single query"),
      ),
  }));
  assert.deepEqual(await sendRequest(run, path), {
    status: 400,
    type: TEXT_CONTENT_TYPE,
    text: "maximum of series (500) reached for a single query; see limits_config.max_query_series\n",
  });
  const failsInternally = createFailingApp(() => ({
    kind: "limited",
    run: () => Promise.reject(new Error("key=secret")),
  }));
  assert.deepEqual(await sendRequest(failsInternally, path), {
    status: 500,
    type: TEXT_CONTENT_TYPE,
    text: "internal error, see the log of this server\n",
  });
});

test("a query is aborted when it times out or its client disconnects", async () => {
  const clock = new SimClock();
  let aborted = 0;
  const query = testQuery({
    prepare: () => ({
      kind: "limited",
      run: (signal) =>
        new Promise((_, reject) => {
          signal.addEventListener("abort", () => {
            aborted++;
            reject(signal.reason);
          });
        }),
    }),
  });
  const limits = { forTenant: () => ({ ...DEFAULT_LIMITS, queryTimeoutMs: 1000 }) };
  const app = createTestApp({ query, clock, limits });
  const timedOut = sendRequest(app, "/loki/api/v1/query?query=x");
  await settle();
  await clock.advance(1000);
  assert.match((await timedOut).text, /^Request timed out, decrease the duration/);
  const client = new AbortController();
  const disconnected = sendRequest(app, "/loki/api/v1/query?query=x", { signal: client.signal });
  await settle();
  client.abort();
  assert.deepEqual(await disconnected, {
    status: 499,
    type: TEXT_CONTENT_TYPE,
    text: "The request was cancelled by the client.\n",
  });
  assert.equal(aborted, 2);
  assert.equal(clock.sleepers, 0);
});

test("label endpoints leave out empty data; series do not", async () => {
  const receivedArguments: unknown[] = [];
  const queryWithData = testQuery({
    labelNames: async () => ["a<", "b"],
    labelValues: async (_, name, request) => {
      receivedArguments.push([name, request.matchers]);
      return ["v"];
    },
    series: async (_, request) => {
      receivedArguments.push(request.groups);
      return [createLabels({ b: "2", a: "1" })];
    },
  });
  const appWithData = createTestApp({ query: queryWithData });
  const emptyApp = createTestApp();
  const check = async (app: ReturnType<typeof createTestApp>, path: string, expected: string) =>
    assert.deepEqual(
      await sendRequest(app, path),
      { status: 200, type: JSON_CONTENT_TYPE, text: expected },
      path,
    );
  await check(appWithData, "/loki/api/v1/labels", '{"status":"success","data":["a\\u003c","b"]}\n');
  await check(emptyApp, "/loki/api/v1/label", '{"status":"success"}\n');
  // The selector is `{c="d"}`.
  await check(
    appWithData,
    "/loki/api/v1/label/app%20x/values?query=%7Bc%3D%22d%22%7D",
    '{"status":"success","data":["v"]}\n',
  );
  assert.deepEqual(receivedArguments.pop(), ["app x", [{ name: "c", op: "=", value: "d" }]]);
  // `{b="c"}` is sent as `match[]`, and `{a="b"}` twice as `match`. They are deduplicated and
  // sorted.
  await check(
    appWithData,
    "/loki/api/v1/series?match[]=%7Bb%3D%22c%22%7D&match=%7Ba%3D%22b%22%7D&match=%7Ba%3D%22b%22%7D",
    '{"status":"success","data":[{"a":"1","b":"2"}]}\n',
  );
  assert.deepEqual(receivedArguments.pop(), [
    [{ name: "a", op: "=", value: "b" }],
    [{ name: "b", op: "=", value: "c" }],
  ]);
  // The empty selector `{}` means all streams.
  await check(
    appWithData,
    "/loki/api/v1/series?match[]=%7B%7D",
    '{"status":"success","data":[{"a":"1","b":"2"}]}\n',
  );
  assert.deepEqual(receivedArguments.pop(), []);
  await check(emptyApp, "/loki/api/v1/series", '{"status":"success","data":[]}\n');
  await check(appWithData, "/api/prom/label", '{"values":["a\\u003c","b"]}\n');
  await check(emptyApp, "/api/prom/label/x/values", "{}\n");
  // The selector is the unfinished `{app=`.
  const bad = await sendRequest(appWithData, "/loki/api/v1/series?match[]=%7Bapp%3D");
  assert.deepEqual(bad, {
    status: 400,
    type: TEXT_CONTENT_TYPE,
    text: "parse error at line 1, col 6: syntax error: unexpected $end, expecting STRING",
  });
});

test("the index routes return statistics and volumes", async () => {
  const receivedArguments: unknown[] = [];
  const query = testQuery({
    indexStats: async (_, { matchers }) => {
      receivedArguments.push(matchers);
      return { streams: 3, chunks: 3, bytes: 126976, entries: 1057 };
    },
    volume: async (_, request) => {
      receivedArguments.push(request);
      return fakeQueryResponse({ kind: "vector", samples: [] });
    },
  });
  const app = createTestApp({
    query,
    limits: { forTenant: () => ({ ...DEFAULT_LIMITS, volumeEnabled: true }) },
  });
  const selector = "query=%7Ba%3D%22b%22%7D";
  assert.deepEqual(await sendRequest(app, `/loki/api/v1/index/stats?${selector}`), {
    status: 200,
    type: JSON_CONTENT_TYPE,
    text: '{"streams":3,"chunks":3,"bytes":126976,"entries":1057}\n',
  });
  assert.deepEqual(await sendRequest(app, "/loki/api/v1/index/stats"), {
    status: 400,
    type: TEXT_CONTENT_TYPE,
    text: "parse error : syntax error: unexpected $end",
  });
  receivedArguments.length = 0;
  const range = `/loki/api/v1/index/volume_range?${selector}&start=0&end=9&step=2s&targetLabels=x,y&limit=0`;
  const { status, type } = await sendRequest(app, range);
  assert.deepEqual([status, type], [200, "application/json"]);
  assert.deepEqual(receivedArguments, [
    {
      start: 0n,
      end: 9n * 10n ** 9n,
      limit: 100,
      targetLabels: ["x", "y"],
      aggregateBy: "series",
      matchers: [{ name: "a", op: "=", value: "b" }],
      stepMs: 2000,
    },
  ]);
  assert.equal(
    (await sendRequest(app, `/loki/api/v1/index/volume?${selector}&aggregateBy=x`)).text,
    "invalid aggregation option",
  );
  // The default limits disable the volume routes.
  assert.deepEqual(await sendRequest(createTestApp(), `/loki/api/v1/index/volume?${selector}`), {
    status: 404,
    type: TEXT_CONTENT_TYPE,
    text: "not found",
  });
});

test("the legacy query route accepts a regexp and returns only streams", async () => {
  const requests: string[] = [];
  const query = testQuery({
    prepare(_, request) {
      requests.push(request.query);
      return request.query.startsWith("rate")
        ? { kind: "metric", run: async () => fakeQueryResponse({ kind: "vector", samples: [] }) }
        : { kind: "limited", run: async () => fakeQueryResponse({ kind: "streams", streams: [] }) };
    },
  });
  const app = createTestApp({ query });
  const { status, text } = await sendRequest(app, '/api/prom/query?query={a="b"}&regexp=a"b');
  assert.deepEqual(
    [status, text.slice(0, 14), requests],
    [200, '{"streams":[],', ['{a="b"} |~ "a\\"b"']],
  );
  assert.deepEqual(await sendRequest(app, "/api/prom/query?query=rate"), {
    status: 400,
    type: TEXT_CONTENT_TYPE,
    text: "legacy endpoints only support streams result type\n",
  });
});

test("a form that is too large is rejected", async () => {
  const headers = { "Content-Type": "application/x-www-form-urlencoded" };
  const body = `query=${"x".repeat(10 * 1024 * 1024)}`;
  const large = await sendRequest(createTestApp(), "/loki/api/v1/query", {
    method: "POST",
    headers,
    body,
  });
  assert.deepEqual(large, { status: 400, type: TEXT_CONTENT_TYPE, text: "http: POST too large" });
  const settings = { maxQueryBodyBytes: 3 };
  const other = await sendRequest(createTestApp({}, settings), "/loki/api/v1/query", {
    method: "POST",
    body: "long",
  });
  assert.deepEqual(other, {
    status: 413,
    type: TEXT_CONTENT_TYPE,
    text: "http: request body too large",
  });
});

test("tail checks its parameters, then upgrades", async () => {
  const closes: string[] = [];
  const upgrade: Services["upgrade"] = (request, _, run) => {
    if (request.headers.get("upgrade") !== "websocket") return undefined;
    void run({
      gone: new AbortController().signal,
      send: async () => {},
      ping: () => {},
      close: (_code, reason) => void closes.push(reason),
    });
    return new Response(null);
  };
  const idleTail = async function* (_: unknown, __: unknown, signal: AbortSignal) {
    await new Promise((resolve) => signal.addEventListener("abort", resolve));
    yield { entries: [] };
  };
  const limits = { forTenant: () => ({ ...DEFAULT_LIMITS, maxConcurrentTailRequests: 1 }) };
  const app = createTestApp({ upgrade, limits, query: testQuery({ tail: idleTail }) });
  const headers = { upgrade: "websocket" };
  const path = "/loki/api/v1/tail?query=x";
  assert.deepEqual(await sendRequest(app, `${path}&delay_for=6`, { headers }), {
    status: 400,
    type: TEXT_CONTENT_TYPE,
    text: "delay_for can't be greater than 5\n",
  });
  // This request lacks the upgrade header.
  assert.deepEqual(await sendRequest(app, path), {
    status: 400,
    type: TEXT_CONTENT_TYPE,
    text: "Bad Request\n",
  });
  // Both tails are upgraded. The second exceeds the limit, which is reported by closing its socket.
  assert.equal((await sendRequest(app, path, { headers })).status, 200);
  assert.equal((await sendRequest(app, path, { headers })).status, 200);
  await settle();
  assert.deepEqual(closes, [
    "max concurrent tail requests limit exceeded, count > limit (2 > 1); see limits_config.max_concurrent_tail_requests",
  ]);
});
