import assert from "node:assert/strict";
import { test } from "node:test";
import type { RowTuple } from "../../../fixtures/push/rows.ts";
import { Random } from "../../sim/random.ts";
import { LOWER, randomText, times } from "../../storage/segment/testing/random-text.ts";
import type { Ownership } from "../ingester/ownership.ts";
import { SECOND, START, Testbed } from "../ingester/testing/testbed.ts";

const COUNT = 'sum(count_over_time({app=~".+"} [1h]))';
const createRows = (count: number, getLine = (row: number) => `n=${row}`) =>
  times(count, (row): RowTuple => [START + SECOND + BigInt(row), getLine(row)]);

/** Returns the result of a count, and how many of the lines an index has given. */
async function count(testbed: Testbed): Promise<unknown[]> {
  testbed.indexedLines = 0;
  return [await testbed.query("a", COUNT), testbed.indexedLines];
}

test("the part of a tenant without queries is indexed only after a delay", async () => {
  const testbed = await new Testbed().start();
  await testbed.push("a", "x", createRows(10));
  await testbed.ingester.seal();
  await testbed.wait(2);
  assert.equal(testbed.ingester.lines.parts[0]!.index, undefined);
  await testbed.wait(6);
  assert.deepEqual(await count(testbed), [10, 10]);
});

test("an index in memory gives way to other holders, and is built again", async () => {
  const testbed = await new Testbed().start();
  const memory = testbed.ingester.deps.indexMemory!;
  testbed.disk.faults.add({ op: "write", path: "parts/*" });
  await testbed.push("a", "x", createRows(100));
  await testbed.index();
  assert.deepEqual(await count(testbed), [100, 100]);
  memory.evict(1);
  assert.equal(memory.usedBytes, 0);
  assert.deepEqual(await count(testbed), [100, 0]);
  await testbed.wait(31);
  assert.deepEqual(await count(testbed), [100, 100]);
});

test("very old lines and those of another replica stay text beside indexed ones", async () => {
  const testbed = await new Testbed().start();
  const locate = (_: string, { labelText }: { labelText: string }) => ({
    rank: Number(labelText.includes("foreign")),
  });
  testbed.ingester.ownership = { refresh() {}, notePush() {}, locate } as unknown as Ownership;
  await testbed.push("a", "own", createRows(10));
  await testbed.push("a", "foreign", createRows(5));
  await testbed.push("a", "old", [[START / 2n, "old"]]);
  await testbed.index();
  assert.deepEqual(await count(testbed), [15, 10]);
});

test("a part is indexed whole if its lines share a millisecond and have too many distinct words", async () => {
  const testbed = await new Testbed().start();
  const random = new Random(1);
  const rows = createRows(3000, () => times(100, () => randomText(random, LOWER, 6)).join(" "));
  await testbed.push("a", "x", rows);
  await testbed.index();
  assert.deepEqual(await count(testbed), [3000, 3000]);
  const [, line] = rows.at(-1)!;
  assert.deepEqual(await testbed.query("a", `{app="x"} |= "${line.slice(-13)}"`), [line]);
});

test("a part of full chunks gets no index until its tenant is queried", async () => {
  const testbed = await new Testbed(undefined, { chunkTargetSize: 1000 }).start();
  const rows = createRows(100, (row) => `n=${row} ${"x".repeat(400)}`);
  await testbed.push("a", "x", rows);
  await testbed.ingester.seal();
  await testbed.wait(8);
  assert.deepEqual(
    testbed.ingester.lines.parts.map(({ index }) => index),
    [undefined],
  );
  await testbed.index();
  assert.deepEqual(await count(testbed), [100, 100]);
});
