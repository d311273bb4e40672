/** Tests that the cost of a query over many days follows its result. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import { configureFastPaths, takeFastPathUses } from "../../model/fast-paths.ts";
import { DAY_MS } from "../../model/schema.ts";
import { newScanStats } from "../../model/stats.ts";
import { msToNs } from "../../model/time.ts";
import { Random } from "../../sim/random.ts";
import { DAY_0, HOUR_MS } from "../compactor/testing/test-env.ts";
import { StoredDays, TENANT } from "./testing/stored-days.ts";

const ALL = '{app=~".+"}';

test("the newest and the oldest lines of a month cost the index and the chunks of one day", async () => {
  const stored = await StoredDays.create(30, 2);
  await stored.compact();
  for (const direction of ["backward", "forward"] as const) {
    const { lines, select } = await stored.query(ALL, { limit: 20, direction });
    assert.equal(lines, 20);
    // A range that ends at midnight touches the next table.
    assert.ok(select("index").length <= 2, direction);
    assert.ok(select("chunk").length <= 6, direction);
  }
});

test("a count over ten days lists them together, and reads each segment once", async () => {
  const stored = await StoredDays.create(12, 3);
  await stored.compact();
  // DAY_0 is day 19,658, so the last ten days share their first four digits.
  const start = msToNs(DAY_0 + 2 * DAY_MS + HOUR_MS);
  const { select } = await stored.query(`sum by (level) (count_over_time(${ALL} | logfmt [1m]))`, {
    start,
    end: msToNs(DAY_0 + 11.5 * DAY_MS),
  });
  assert.equal(select("segment").length, 10);
  // They list the tables, their files, the tenant's files and the segments.
  assert.equal(select("listing").length, 4);
});

test("the adjacent chunks of a stream's day are one span, unless another chunk overlaps them", async () => {
  const stored = await StoredDays.create(2, 6);
  const countSpans = async () => {
    await stored.compact();
    const range = { from: msToNs(DAY_0), through: msToNs(DAY_0 + 2 * DAY_MS) };
    const select = { ...range, tenant: TENANT, matchers: [], stats: newScanStats() };
    const hints = { allowsRuns: true, locatesChunks: true };
    const found = await stored.openReader().source.streams(select, hints);
    return found.map(({ spans }) => spans.length).sort();
  };
  assert.deepEqual(await countSpans(), [2, 2, 2]);
  // This leaves a run before and a run after the two chunks of the third hour.
  await stored.flush(DAY_0 + 2 * HOUR_MS + 8500, 10, ["a"]);
  assert.deepEqual(await countSpans(), [2, 2, 5]);
});

test("random queries over runs, overlapping chunks and midnights equal a plain scan", async () => {
  const random = new Random(2);
  const stored = await StoredDays.create(8, 3);
  for (let day = 1; day < 8; day += 2) await stored.flush(DAY_0 + day * DAY_MS - 4500, 10, ["b"]);
  await stored.compact();
  // These are not merged with the runs that they interleave.
  for (let day = 0; day < 8; day += 3)
    await stored.flush(DAY_0 + day * DAY_MS + HOUR_MS / 2, 10, ["a", "b"]);
  const reader = stored.openReader();
  takeFastPathUses();
  for (let round = 0; round < 60; round++) {
    const filter = random.pick(["", '|= "error"', "| logfmt | ms > 90", '|~ "ms=[12]7 "']);
    const query = random.pick([
      `${ALL} ${filter}`,
      `${ALL} ${filter}`,
      `sum by (app) (count_over_time(${ALL} ${filter} [${random.pick(["5s", "30m", "2d"])}]))`,
      `sum by (d) (count_over_time(${ALL} ${filter} | regexp "ms=(?P<d>\\\\d)" [1h]))`,
    ]);
    const drawMs = () =>
      random.int(0, 2) * DAY_MS + random.int(0, 3) * HOUR_MS + random.int(0, 9000);
    const overrides = {
      start: msToNs(DAY_0 + drawMs()),
      end: msToNs(DAY_0 + 6 * DAY_MS + drawMs()),
      limit: random.pick([1, 7, 95, 400]),
      direction: random.pick(["forward", "backward"] as const),
    };
    await stored.query(query, overrides, reader);
  }
  const { chunkRuns, dayWindows } = takeFastPathUses();
  assert.ok(chunkRuns! > 0 && dayWindows! > 0);
});

test("a page of many chunks of the same time opens only those of its first window", async () => {
  const stored = new StoredDays(1);
  // The comparison with a plain scan resets the thresholds.
  const query: StoredDays["query"] = (...args) => {
    configureFastPaths("timeWindows.minStoredChunks=20,timeWindows.bytesPerLine=20");
    return stored.query(...args);
  };
  for (let app = 0; app < 40; app++) await stored.flush(DAY_0 + 25 * app, 200, [`app${app}`]);
  await stored.compact();
  const range = { start: msToNs(DAY_0 + 50_000), end: msToNs(DAY_0 + 150_000) };
  for (const direction of ["backward", "forward"] as const) {
    const { lines, select } = await query(ALL, { ...range, limit: 5, direction });
    assert.equal(lines, 5);
    assert.ok(select("chunk").length <= 16, `${select("chunk").length} chunks, ${direction}`);
  }
  const random = new Random(3);
  for (let round = 0; round < 40; round++) {
    const filter = random.pick(["", '|= "error"', "| logfmt | ms > 90", '|~ "ms=[12]7 "']);
    await query(`${ALL} ${filter}`, {
      start: msToNs(DAY_0 + random.int(0, 90_000)),
      end: msToNs(DAY_0 + random.int(110_000, 210_000)),
      limit: random.pick([1, 7, 95]),
      direction: random.pick(["forward", "backward"] as const),
    });
  }
  assert.ok(takeFastPathUses().timeWindows! > 20);

  for (const { key } of await stored.listSegments()) await stored.env.objects.delete(key);
  await query(ALL, { ...range, limit: 5 });
  assert.equal(takeFastPathUses().timeWindows, undefined);
});

test("a match in a large chunk fetches its block, or the whole chunk if that block is damaged", async () => {
  const stored = new StoredDays(1);
  await stored.flush(DAY_0, 20_000, ["a"]);
  const { objects } = stored.env;
  const [key] = await stored.env.chunkKeys();
  const object = (await objects.get(key!))!;
  const query = `${ALL} |= "${stored.ids[10_000]!.inLine}"`;
  const { lines, select } = await stored.query(query);
  const bytes = select("chunk").reduce((sum, request) => sum + request.bytes, 0);
  assert.equal(lines, 1);
  assert.ok(bytes < object.length * 0.6, `${bytes} of ${object.length}`);

  const { get } = objects;
  objects.get = async (name, options) => {
    const found = await get.call(objects, name, options);
    return name === key && options?.range ? found!.map((byte) => byte ^ 1) : found;
  };
  assert.equal((await stored.query(query)).select("chunk").at(-1)!.bytes, object.length);
});

test("merging and purging segments reads no chunk that they keep, unless a segment is damaged", async () => {
  const stored = await StoredDays.create(2, 4);
  const { env } = stored;
  const [damaged] = await stored.listSegments();
  const bytes = (await env.objects.get(damaged!.key))!;
  await env.objects.put(damaged!.key, bytes.fill(0, 0, 20));
  stored.takeRequests();
  await stored.compact();
  // A segment has three chunks.
  assert.equal(stored.takeRequests("chunk").length, 3);
  assert.equal((await stored.listSegments()).length, 2);

  const range = { startMs: 0, endMs: env.clock.nowMs() };
  await env.requestDelete({ tenant: TENANT, id: "00000001", query: '{app="a"}', ...range });
  const kept = (await env.indexedChunks()).map(({ key }) => key);
  await env.clock.advance(2 * DAY_MS);
  await stored.compact();
  const requests = stored.takeRequests("chunk");
  const remaining = (await env.indexedChunks()).map(({ key }) => key);
  assert.deepEqual([kept.length, remaining.length], [24, 16]);
  assert.deepEqual(
    requests.filter(({ key }) => remaining.includes(key)),
    [],
  );
  const count = await stored.query(`sum by (level) (count_over_time(${ALL} | logfmt [30m]))`, {
    start: msToNs(DAY_0 + HOUR_MS / 4),
  });
  assert.equal(count.select("chunk").length, 0);
  const objects = await Promise.all(
    (await stored.listSegments()).map(({ key }) => env.objects.get(key)),
  );
  const isStored = (app: string) =>
    objects.some((bytes) => fromUtf8(bytes!).includes(`from_${app}_app`));
  assert.deepEqual([isStored("a"), isStored("b")], [false, true]);
});
