/** Tests the ID summaries, which rule out all segments of a day at once. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBudget } from "../../../lib/concurrency/memory-budget.ts";
import { configureFastPaths } from "../../../model/fast-paths.ts";
import { DAY_MS } from "../../../model/schema.ts";
import { DAY_0, HOUR_MS } from "../../compactor/testing/test-env.ts";
import { StoredDays, TENANT } from "../testing/stored-days.ts";
import { PartitionSummaries } from "./summaries.ts";

const ALL = '{app=~".+"}';
const ABSENT_ID = `${ALL} |= "1234567a7654321a"`;
const PARTITION = { tenant: TENANT, day: DAY_0 / DAY_MS };

/** Summarizes the segments as they are, as if they were too large to merge. */
async function summarize(stored: StoredDays, { isDayComplete = true, memoryBytes = 1 << 30 } = {}) {
  const buildMemory = new MemoryBudget(memoryBytes).holder("segment_builds");
  const context = { ...stored.env.passOptions(), objects: stored.env.objects, buildMemory };
  const files = await stored.listSegments();
  const summaries = await PartitionSummaries.read(PARTITION, files, context);
  const segments = files.filter(({ kind }) => kind === "chunks");
  await summaries.keepOnly(new Set(segments.map(({ key }) => key)));
  await summaries.update(
    segments.map((file) => ({ file, chunks: 3 })),
    isDayComplete,
  );
  return await listKind(stored, "summary");
}

async function listKind(stored: StoredDays, kind: string): Promise<string[]> {
  return (await stored.listSegments()).filter((file) => file.kind === kind).map(({ key }) => key);
}

test("an absent ID costs three reads, however many segments the day has", async () => {
  for (const segments of [5, 20]) {
    const stored = await StoredDays.create(1, segments);
    assert.equal((await stored.query(ABSENT_ID)).select("segment").length, segments);
    await summarize(stored);
    // They are the head, the footer of a part, and a page.
    assert.equal((await stored.query(ABSENT_ID)).select("segment").length, 3);
  }
});

test("a summary in several parts finds IDs in lines and metadata, and in segments that came later", async () => {
  const stored = await StoredDays.create(1, 8, 600);
  await summarize(stored, { memoryBytes: 200_000 });
  assert.ok((await listKind(stored, "part")).length > 1);
  await stored.flush(DAY_0 + 20 * HOUR_MS, 600);
  const reader = stored.openReader();
  for (const { inLine, inMetadata } of stored.ids.filter((_, index) => index % 2300 === 0)) {
    for (const filter of [`|= "${inLine}"`, `| trace="${inMetadata}"`]) {
      const { lines, select } = await stored.query(`${ALL} ${filter}`, {}, reader);
      assert.deepEqual([lines, new Set(select("chunk").map(({ key }) => key)).size], [1, 1]);
    }
  }
});

test("a summary is replaced when the day has grown by half, and when it is complete", async () => {
  const stored = await StoredDays.create(1, 10);
  const first = await summarize(stored, { isDayComplete: false });
  const addSegments = async (firstHour: number, endHour: number) => {
    for (let hour = firstHour; hour < endHour; hour++)
      await stored.flush(DAY_0 + hour * HOUR_MS, 10);
  };
  await addSegments(10, 14);
  assert.deepEqual(await summarize(stored, { isDayComplete: false }), first);
  await addSegments(14, 15);
  const second = await summarize(stored, { isDayComplete: false });
  await addSegments(15, 16);
  const third = await summarize(stored);
  assert.equal(new Set([...first, ...second, ...third]).size, 3);
  assert.deepEqual([third.length, (await listKind(stored, "part")).length], [1, 1]);
});

test("a search finds its lines while a summary is damaged or incomplete, and the next run mends it", async () => {
  for (const kind of ["summary", "part"]) {
    for (const isRemoved of [true, false]) {
      const stored = await StoredDays.create(1, 5);
      await summarize(stored);
      const { objects } = stored.env;
      const [key] = await listKind(stored, kind);
      if (isRemoved) await objects.delete(key!);
      else await objects.put(key!, (await objects.get(key!))!.fill(1, 0, 8));
      const query = `${ALL} |= "${stored.ids[70]!.inLine}"`;
      const reader = stored.openReader({ marksDamage: true });
      assert.equal((await stored.query(query, {}, reader)).lines, 1);
      await summarize(stored);
      assert.equal((await stored.listSegments()).length, 7, `${kind} ${isRemoved}`);
      assert.equal((await stored.query(ABSENT_ID)).select("segment").length, 3);
    }
  }
});

test("a delete and retention remove the summaries that have the IDs of their lines", async (t) => {
  t.after(() => configureFastPaths(""));
  configureFastPaths("idSummary.minSegments=1");
  const stored = await StoredDays.create(1, 3);
  const { env } = stored;
  await stored.compact();
  const before = (await stored.listSegments()).map(({ key }) => key);
  assert.equal(before.length, 3);
  const query = `${ALL} |= "${stored.ids[0]!.inLine}"`;
  await env.requestDelete({ tenant: TENANT, id: "00000001", query, startMs: 0, endMs: DAY_0 + 9 });
  await env.clock.advance(2 * DAY_MS);
  await stored.compact();
  assert.deepEqual(
    (await stored.listSegments()).filter(({ key }) => before.includes(key)),
    [],
  );
  assert.equal((await listKind(stored, "summary")).length, 1);
  const { lines, select } = await stored.query(query);
  assert.deepEqual([lines, select("chunk").length, select("segment").length], [0, 0, 3]);

  env.setLimits(TENANT, { retentionPeriodMs: 2 * DAY_MS });
  await stored.compact({ confirmed: true });
  assert.deepEqual(await stored.listSegments(), []);
});
