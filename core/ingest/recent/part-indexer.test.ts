import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { RowTuple } from "../../../fixtures/push/rows.ts";
import { configureFastPaths } from "../../model/fast-paths.ts";
import { newScanStats } from "../../model/stats.ts";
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

/** Leaves the streams with this text in their labels to another replica, and owns the others. */
function disown({ ingester }: Testbed, text: string): void {
  const locate = (_: string, { labelText }: { labelText: string }) => ({
    rank: Number(labelText.includes(text)),
  });
  ingester.ownership = { refresh() {}, notePush() {}, locate } as unknown as Ownership;
}

/** Makes three parts that each have a line of every stream. The second has no own line. */
async function startAsReplica(): Promise<Testbed> {
  const testbed = await new Testbed().start();
  disown(testbed, "foreign");
  await testbed.push("a", "old", [[START / 2n, "old"]]);
  for (const second of [1n, 2n, 3n]) {
    for (const app of second === 2n ? ["foreign"] : ["own", "foreign"])
      await testbed.push("a", app, [[START + second * SECOND, `${app} ${second}`]]);
    await testbed.index();
  }
  return testbed;
}

test("the earlier lines of a stream are indexed once this replica answers for it", async () => {
  const testbed = await startAsReplica();
  assert.deepEqual(await count(testbed), [5, 2]);
  disown(testbed, "nothing");
  await testbed.wait(6);
  assert.deepEqual(await count(testbed), [5, 5]);
  // A part is extended only once, although the stream is left and taken over again.
  const indexes = testbed.ingester.lines.parts.map(({ index }) => index);
  disown(testbed, "foreign");
  await testbed.push("a", "own", [[START + 4n * SECOND, "own 4"]]);
  await testbed.push("a", "foreign", [[START + 4n * SECOND, "foreign 4"]]);
  await testbed.index();
  assert.deepEqual(await count(testbed), [7, 3]);
  disown(testbed, "nothing");
  await testbed.wait(6);
  assert.deepEqual(await count(testbed), [7, 7]);
  assert.ok(indexes.every((index, at) => testbed.ingester.lines.parts[at]!.index === index));
});

test("a query that began before the indexes were extended uses none of them for more than it has", async () => {
  const testbed = await startAsReplica();
  const { ingester } = testbed;
  const { signal } = new AbortController();
  const select = { tenant: ingester.tenants()[0]!, matchers: [], from: 0n, through: 2n * START };
  const streams = [...ingester.find(select.tenant)!.streams()];
  const [own, foreign] = ["own", "foreign"].map(
    (app) => streams.find(({ labelText }) => labelText.includes(app))!.chunks[0]!,
  );
  const lister = await ingester.prepareQuery({ ...select, signal }, streams);
  const before = lister.createSpan(own!)!.indexed!;
  disown(testbed, "nothing");
  await testbed.wait(6);
  const access = { stats: newScanStats() };
  const { groups, key, firstPart } = lister.createSpan(foreign!)!.indexed!;
  const tables = await Promise.all(groups.map(({ listRuns }) => listRuns(access)));
  assert.deepEqual([firstPart, tables.filter(({ keys }) => keys.includes(key)).length], [0, 3]);
  // The file now has other bytes, so the scan must fall back to the text.
  await assert.rejects(before.groups[0]!.listRuns(access), /replaced/);
});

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
  disown(testbed, "foreign");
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

test("a query searches only the parts from a chunk's first to its last", async (t) => {
  const testbed = await new Testbed().start();
  // The keys of each part reach from "first" to "last", and so cover those of the selected streams.
  for (const [second, app] of ["ended", "ended", "first", "young"].entries()) {
    for (const name of ["first", app, "last"])
      await testbed.push("a", name, [[START + BigInt(1 + second) * SECOND, "line"]]);
    await testbed.index();
  }
  const searches = testbed.ingester.lines.parts.map(({ index }) =>
    t.mock.method(index!.groups.get("a")![0]!.group, "searchLines"),
  );
  const query = 'sum(count_over_time({app=~"ended|young"} |= "line" [1h]))';
  assert.equal(await testbed.query("a", query), 3);
  assert.deepEqual(
    searches.map(({ mock }) => mock.callCount()),
    [1, 1, 0, 1],
  );
});

/** Makes six indexed parts whose rows are nearly all stored, and returns once the first is rewritten. */
async function startWithWaste(
  t: TestContext,
  onIndexing: (testbed: Testbed) => Promise<never> | undefined,
) {
  configureFastPaths("parts.wastedBuffers=0");
  t.after(() => configureFastPaths(""));
  const testbed = new Testbed(undefined, { indexVisibilityDelayMs: 0, chunkRetainPeriodMs: 0 });
  let isFilled = false;
  testbed.offloadIndexing = () => (isFilled ? onIndexing(testbed) : undefined);
  await testbed.start();
  for (let second = 1n; second <= 6n; second++) {
    await testbed.push("a", "large", [[START + second * SECOND, "x".repeat(1000)]]);
    await testbed.push("a", "small", [[START + second * SECOND, "x"]]);
    await testbed.index();
  }
  isFilled = true;
  await testbed.lifecycle.flushSelected(({ bytes }) => bytes > 1000);
  for (let second = 0; second < 60 && testbed.ingester.lines.parts[0]!.generation === 0; second++)
    await testbed.wait(1);
  return testbed;
}

test("parts are rewritten no faster than they are indexed", async (t) => {
  const unindexedCounts: number[] = [];
  const testbed = await startWithWaste(t, ({ ingester }) => {
    unindexedCounts.push(ingester.lines.parts.filter(({ index }) => !index).length);
    return undefined;
  });
  await testbed.wait(10);
  assert.deepEqual(unindexedCounts, [1, 1, 1, 1, 1, 1]);
});

test("rewrites stop waiting for an indexer that does not keep up", async (t) => {
  const testbed = await startWithWaste(t, () => new Promise(() => {}));
  await testbed.wait(5);
  assert.ok(testbed.ingester.lines.parts.every(({ generation }) => generation === 1));
});
