/** Tests that large lists and context lines count toward the memory budget until they are read. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { InMemoryServer, START, type TestLine } from "../../../fixtures/http/in-memory-server.ts";
import { MemoryBudget } from "../../lib/concurrency/memory-budget.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { settle } from "../../sim/clock.ts";

const query = '{app="x"}';
/** Sorted values that take a megabyte together. */
const VALUES = Array.from({ length: 20 }, (_, index) => `v${10 + index}`.padEnd(50_000, "x"));

/** Starts a server that has each value as the label `pod` of a stream, and as a field in its line. */
async function setUp() {
  const memory = new MemoryBudget(1_500_000).holder("queries");
  const server = await new InMemoryServer({ serviceOverrides: { responseMemory: memory } }).start();
  for (const pod of VALUES) await server.push({ app: "x", pod }, [[0, `body=${pod}`]]);
  return { server, memory };
}

const LIST_RESPONSES = {
  series: { status: "success", data: VALUES.map((pod) => ({ app: "x", pod })) },
  "label/pod/values": { status: "success", data: VALUES },
  "detected_field/body/values": { values: VALUES, limit: 1000 },
};

for (const [path, expected] of Object.entries(LIST_RESPONSES)) {
  test(`${path} is rejected while an unread response holds the memory`, async () => {
    const { server, memory } = await setUp();
    const unread = await server.get(path, { query });
    const rejected = await server.getText(path, { query });
    assert.equal(rejected.status, 503);
    assert.match(rejected.text, /memory limit/);
    assert.equal((await server.get("labels", {})).status, 200);
    assert.deepEqual(await unread.json(), expected);
    await settle();
    assert.equal(memory.usedBytes, 0);
  });
}

test("context lines are charged until the client has read them", async () => {
  const { server, memory } = await setUp();
  const response = await server.get("context", { query, time: `${START}` });
  assert.ok(memory.usedBytes > 1_000_000);
  await response.text();
  await settle();
  assert.equal(memory.usedBytes, 0);
});

test("a context request is not charged for the lines of other streams that it skips", async () => {
  const server = await new InMemoryServer({ limits: { maxQueryMemoryBytes: 20_000 } }).start();
  const otherLines = Array.from({ length: 200 }, (_, index): TestLine => [1 + index, "other"]);
  await server.push({ app: "x" }, [
    [0, "first"],
    [300, "second"],
  ]);
  await server.push({ app: "x", pod: "busy" }, otherLines);
  const { text } = await server.getText("context", { query, time: `${START}` });
  assert.match(text, /"first".*"second"/);
});

test("lists of streams and values are reserved while they are built", async () => {
  const server = await new InMemoryServer({ limits: { maxGlobalStreamsPerUser: 0 } }).start();
  const streams = Array.from({ length: 4500 }, (_, pod) => ({
    stream: { app: "x", pod: `${pod}` },
    values: [[`${START}`, "a"]],
  }));
  const headers = { "Content-Type": "application/json" };
  await server.request("/loki/api/v1/push", {
    method: "POST",
    headers,
    body: JSON.stringify({ streams }),
  });
  const queries = server.memory.holder("queries");
  const measurePeak = async (run: () => Promise<unknown>) => {
    let peakBytes = 0;
    server.memory.onGrowth = () => (peakBytes = Math.max(peakBytes, queries.usedBytes));
    await run();
    return peakBytes;
  };
  const count = { query: `sum(count_over_time(${query}[1m]))`, time: `${START}` };
  assert.ok((await measurePeak(() => server.get("query", count))) >= 200 * streams.length);
  await server.flush();
  const range = { start: START - 10n ** 9n, end: START + 10n ** 9n, groups: [], matchers: [] };
  const { signal } = new AbortController();
  const { querier } = server;
  for (const list of [
    () => querier.series([SINGLE_TENANT], range, signal),
    () => querier.labelValues([SINGLE_TENANT], "pod", range, signal),
  ])
    assert.ok((await measurePeak(list)) >= 64 * streams.length);
  assert.deepEqual(server.memory.heldByTasks(), {});
});
