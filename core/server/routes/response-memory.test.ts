/** Tests that large lists and context lines count toward the memory budget until they are read. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { InMemoryServer, START, type TestLine } from "../../../fixtures/http/in-memory-server.ts";
import { MemoryBudget } from "../../lib/concurrency/memory-budget.ts";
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
