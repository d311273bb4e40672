import assert from "node:assert/strict";
import { afterEach, test } from "node:test";
import {
  createTestFrontend,
  END,
  queryResult,
  rangeRequest,
  signal,
  TENANTS,
  type TestFrontendOptions,
} from "../../../fixtures/http/frontend.ts";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import { EmbeddedCache } from "../../lib/cache/embedded-cache.ts";
import { configureFastPaths } from "../../model/fast-paths.ts";
import type { QueryHints, QueryOutput, QueryService } from "../../ports/query-service.ts";
import { countResultEntries, encodeQueryResponse } from "../../server/http/encode-json.ts";
import { SimClock } from "../../sim/clock.ts";

const COUNT = 'sum by (level) (count_over_time({app="auth"} | logfmt [1m]))';
const QUERIES = [COUNT, '{app="auth"}', '{app="auth"} |= "token" | logfmt'];
const HOUR = 3_600_000_000_000n;

afterEach(() => configureFastPaths(""));

function printResult(output: QueryOutput, encoding?: QueryHints["encoding"]): string {
  const { encoded } = output;
  const json = encoded
    ? fromUtf8(encoded.body)
    : [...encodeQueryResponse(output, encoding)].join("");
  return json.slice(0, json.lastIndexOf(',"stats":{"summary"'));
}

/** The frontend learns from its first query what the querier supports. */
async function start(options: TestFrontendOptions = {}, { isWarm = true } = {}) {
  const setup = createTestFrontend({ splitMs: 120_000, shardBytes: 1 << 30, ...options });
  const { frontend, querier, sentUrls } = setup;
  if (isWarm) await queryResult(frontend, rangeRequest('{app="none"}'));
  const listPaths = async (query: string) => {
    sentUrls.length = 0;
    const request = rangeRequest(query, { encoding: { categorize: false } });
    const run = (service: QueryService) => service.prepare(TENANTS, request).run(signal);
    assert.equal(printResult(await run(frontend)), printResult(await run(querier)));
    return sentUrls.map((url) => new URL(url).pathname.split("/").at(-1));
  };
  return { ...setup, listPaths };
}

test("a small query is one request, without an estimate", async () => {
  for (const now of [END, END + 24n * HOUR]) {
    const { listPaths } = await start({ now });
    for (const query of QUERIES) assert.deepEqual(await listPaths(query), ["query_range"]);
  }
});

test("the first query after a start is sent whole, after one that identifies the querier", async () => {
  const { listPaths } = await start({ now: END }, { isWarm: false });
  assert.deepEqual(await listPaths(COUNT), ["query", "query_range"]);
  assert.deepEqual(await listPaths(COUNT), ["query_range"]);
  const loki = await start({ now: END, asLoki: true }, { isWarm: false });
  assert.deepEqual((await loki.listPaths(COUNT)).slice(0, 2), ["query", "stats"]);
  assert.equal((await loki.listPaths(COUNT))[0], "stats");
});

test("a large query is refused once, and then starts with its estimate", async () => {
  const { listPaths } = await start({ shardBytes: 2000 });
  assert.deepEqual((await listPaths(COUNT)).slice(0, 2), ["query_range", "stats"]);
  assert.equal((await listPaths(COUNT))[0], "stats");
});

test("a query with few bytes for each of very many streams is not divided", async () => {
  configureFastPaths("smallQueries.streams=0.001");
  const { listPaths } = await start({ shardBytes: 2000 });
  assert.deepEqual(await listPaths(COUNT), ["query_range"]);
});

test("a large query of one split is estimated once", async () => {
  const { listPaths } = await start({ shardBytes: 2000, splitMs: 24 * 3_600_000 });
  await listPaths(COUNT);
  const paths = await listPaths(COUNT);
  assert.equal(paths.filter((path) => path === "stats").length, 1);
  assert.ok(paths.length > 2, "it is sharded");
});

test("Loki's queriers, which would run a query of any size, get an estimated one", async () => {
  assert.equal((await (await start({ asLoki: true })).listPaths(COUNT))[0], "stats");
});

test("only a query that starts before the last three hours uses the results cache", async () => {
  for (const [now, requests] of [
    [END + HOUR, 1],
    [END + 3n * HOUR, 0],
  ] as const) {
    const results = new EmbeddedCache({ maxBytes: 1 << 20, ttlMs: 0, clock: new SimClock() });
    const { listPaths } = await start({ now, results });
    await listPaths(COUNT);
    assert.equal((await listPaths(COUNT)).length, requests);
  }
});

test("a relayed response has the JSON that the frontend would write itself", async () => {
  const { frontend } = await start();
  for (const query of QUERIES) {
    for (const encoding of [{ categorize: false }, { categorize: true }]) {
      const run = () => frontend.prepare(TENANTS, rangeRequest(query, { encoding })).run(signal);
      configureFastPaths("");
      const relayed = await run();
      configureFastPaths("smallQueries=off");
      const merged = await run();
      assert.equal(printResult(relayed), printResult(merged, encoding));
      assert.equal(relayed.encoded!.entries, countResultEntries(merged.result));
    }
  }
});
