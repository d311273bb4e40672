/** Tests listing and cancelling running queries, and the slow query log. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fakeQueryResponse, testQuery, testServices } from "../../../fixtures/http/fakes.ts";
import { newScanStats } from "../../model/stats.ts";
import type { Logger } from "../../ports/logger.ts";
import type { QueryService } from "../../ports/query-service.ts";
import { SimClock } from "../../sim/clock.ts";
import { createHttpApp } from "../routes/app.ts";
import { DEFAULT_HTTP_SETTINGS } from "./services.ts";

const LIST_PATH = "/lokits/api/v1/queries";
/** The query is `{a="b"}`. */
const QUERY_PATH = "/loki/api/v1/query_range?query=%7Ba%3D%22b%22%7D";

interface ListResponse {
  readonly data: readonly { readonly id: string; readonly [name: string]: unknown }[];
}

function setup(query: Partial<QueryService>, logger?: Logger) {
  const clock = new SimClock(1_700_000_000_000_000_000n);
  const services = testServices({
    clock,
    query: testQuery(query),
    ...(logger !== undefined && { logger }),
  });
  const settings = { ...DEFAULT_HTTP_SETTINGS, authEnabled: true, slowQueryMs: 1000 };
  const app = createHttpApp(services, settings);
  const send = async (tenant: string, path: string, method = "GET") =>
    await app.request(
      new Request(`http://x${path}`, {
        method,
        headers: { "X-Scope-OrgID": tenant, "X-Query-Tags": "Source=test" },
      }),
    );
  const listQueries = async (tenant: string) =>
    ((await (await send(tenant, LIST_PATH)).json()) as ListResponse).data;
  return { clock, send, listQueries };
}

/** A query that runs until it is aborted. */
const ENDLESS_QUERY_SERVICE: Partial<QueryService> = {
  prepare: () => ({
    kind: "limited",
    run: (signal) =>
      new Promise((_, reject) => {
        signal?.addEventListener("abort", () => reject(signal.reason));
      }),
  }),
};

test("a running query is listed for its tenant alone, and ends when it is cancelled", async () => {
  const { clock, send, listQueries } = setup(ENDLESS_QUERY_SERVICE);
  const running = send("one", QUERY_PATH);
  // Poll until the query has started.
  while ((await listQueries("one")).length === 0);
  await clock.advance(250);
  const [found, ...more] = await listQueries("one");
  assert.deepEqual(more, []);
  assert.deepEqual(
    { ...found, id: "" },
    {
      id: "",
      tenant: "one",
      query: '{a="b"}',
      type: "limited",
      range: "range",
      started: "2023-11-14T22:13:20.000Z",
      running_ms: 250,
      tags: "Source=test",
    },
  );
  assert.deepEqual(await listQueries("two"), []);
  assert.equal((await send("two", `${LIST_PATH}/${found!.id}`, "DELETE")).status, 404);

  assert.equal((await send("one", `${LIST_PATH}/${found!.id}`, "DELETE")).status, 204);
  const ended = await running;
  assert.equal(ended.status, 499);
  assert.match(await ended.text(), /the query was cancelled/);
  assert.deepEqual(await listQueries("one"), []);
});

test("a query that exceeds the slow query threshold is logged with its plan", async () => {
  const logged: Record<string, unknown>[] = [];
  const logger: Logger = {
    log: (_, message, fields) => {
      if (message === "slow query detected") logged.push({ ...fields });
    },
  };
  // The first query takes exactly the threshold, `slowQueryMs`, so it is not slow.
  let tookMs = 1000;
  const { clock, send } = setup(
    {
      prepare: () => ({
        kind: "limited",
        run: async () => {
          await clock.advance(tookMs);
          return fakeQueryResponse({ kind: "streams", streams: [] });
        },
      }),
      explain: async () => ({ text: "reads 3 blocks", json: {} }),
    },
    logger,
  );
  await send("one", QUERY_PATH);
  assert.deepEqual(logged, []);
  tookMs = 1001;
  await send("one", QUERY_PATH);
  // The slow query is explained and logged in the background.
  await new Promise(setImmediate);
  assert.deepEqual(logged, [
    {
      method: "GET",
      host: "x",
      path: "/loki/api/v1/query_range",
      time_taken: "1.001s",
      org_id: "one",
      param_query: '{a="b"}',
      plan: "reads 3 blocks",
    },
  ]);
});

/** Sets up a streamed query that does not finish by itself, and records how it ends. */
function setupStream() {
  const ended = { statuses: [] as unknown[], isReleased: false };
  async function* batches(signal: AbortSignal) {
    try {
      yield [];
      // Wait for the abort. Deno reads ahead until a response yields bytes, so empty batches alone
      // would not pause the query.
      await new Promise((resolve) => signal.addEventListener("abort", resolve));
      yield [];
    } finally {
      ended.isReleased = true;
    }
  }
  const logger: Logger = {
    log: (_, message, fields) => {
      if (message === "query") ended.statuses.push(fields?.["status"]);
    },
  };
  const lines: QueryService["lines"] = (_tenants, _request, signal) => ({
    batches: batches(signal!),
    scan: newScanStats(),
    cursor: () => undefined,
  });
  const { send, listQueries } = setup({ lines }, logger);
  const assertEnded = async (status: number) => {
    await new Promise(setImmediate);
    assert.deepEqual(ended, { statuses: [status], isReleased: true });
    assert.deepEqual(await listQueries("one"), []);
  };
  return { send, listQueries, assertEnded };
}

for (const path of [`${QUERY_PATH}&stream=true`, QUERY_PATH.replace("query_range", "histogram")]) {
  test(`${path} is listed, and can be cancelled while its client is not reading`, async () => {
    const { send, listQueries, assertEnded } = setupStream();
    const response = await send("one", path);
    const [found] = await listQueries("one");
    assert.equal(found?.["query"], '{a="b"}');
    await send("one", `${LIST_PATH}/${found.id}`, "DELETE");
    await assertEnded(499);
    assert.equal(await response.text(), '{"error":"the query was cancelled"}\n');
  });

  test(`${path} is released if its body is never read`, async () => {
    const disconnected = setupStream();
    await (await disconnected.send("one", path)).body!.cancel();
    await disconnected.assertEnded(499);
    const head = setupStream();
    await head.send("one", path, "HEAD");
    await head.assertEnded(200);
  });
}
