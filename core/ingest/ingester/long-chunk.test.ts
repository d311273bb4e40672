/**
 * Tests streams whose lines are far apart in time: every line must stay queryable, and the index
 * must stay small.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { InMemoryServer, START } from "../../../fixtures/http/in-memory-server.ts";
import { nsToMs } from "../../model/time.ts";
import { parseChunkKey } from "../../storage/chunk/keys.ts";
import { IDENTITY_PREFIX } from "../../storage/store/identity.ts";

test("lines years apart stay queryable and create few index tables", async () => {
  const server = await new InMemoryServer({
    indexSegments: false,
    limits: { rejectOldSamples: false, maxQueryLengthMs: 0 },
  }).start();
  const startS = nsToMs(START) / 1000;
  const year = 365 * 86_400;
  // The offsets are in seconds, and the first lies before 1970. Stream "a" gets the lines in one
  // push, and stream "b" one by one.
  const offsets = [-startS - 86_400, -startS + 5, -20 * year, -3 * year, 0];
  const lines = offsets.map((second): [number, string] => [second, `at ${second}`]);
  await server.push({ app: "a" }, lines);
  for (const line of lines) await server.push({ app: "b" }, [line]);
  await server.push({ app: "c" }, [
    [-86_400, "yesterday"],
    [0, "today"],
  ]);
  const queryLines = async () => {
    const range = { start: String(-2n * 86_400_000_000_000n), limit: "100" };
    const response = await server.get("query_range", { query: '{app=~".+"}', ...range });
    const { data } = (await response.json()) as { data: { result: { values: string[][] }[] } };
    return data.result.flatMap(({ values }) => values.map(([, line]) => line!)).sort();
  };
  const expected = [...lines, ...lines]
    .map(([, line]) => line)
    .concat("yesterday", "today")
    .sort();
  assert.deepEqual(await queryLines(), expected);
  await server.restart();
  assert.deepEqual(await queryLines(), expected);
  await server.flush();
  assert.deepEqual(await queryLines(), expected);
  const tables = new Set<string>();
  let chunks = 0;
  for await (const { key } of server.objects.list("")) {
    if (key.startsWith("index/")) tables.add(key.split("/")[1]!);
    else if (!key.startsWith(IDENTITY_PREFIX)) chunks++;
  }
  // The lines fall on six days, with one table each. Each line has a chunk of its own.
  assert.deepEqual([tables.size, chunks], [6, 12]);
});

const HOUR_S = 3600;
const MONTH_OF_HOURS = Array.from({ length: 720 }, (_, hour) => (hour - 720) * HOUR_S);

for (const [order, seconds] of Object.entries({
  "in order": MONTH_OF_HOURS,
  "five minutes apart": Array.from({ length: 2000 }, (_, index) => (index - 2000) * 300),
  backwards: MONTH_OF_HOURS.toReversed(),
  shuffled: MONTH_OF_HOURS.map((_, index) => MONTH_OF_HOURS[(index * 137) % 720]!),
})) {
  for (const maxChunkAgeMs of [2 * HOUR_S * 1000, 2000 * HOUR_S * 1000]) {
    test(`no chunk of a backlog spans more than a day: ${order}, max_chunk_age ${maxChunkAgeMs} ms`, async () => {
      const server = await new InMemoryServer({
        indexSegments: false,
        limits: { rejectOldSamples: false, maxQueryLengthMs: 0 },
        ingester: { acceptLateLines: true, maxChunkAgeMs },
      }).start();
      const lines = seconds.map((second): [number, string] => [second, `at ${second}`]);
      await server.push({ app: "a" }, lines.slice(0, 300));
      await server.restart();
      await server.push({ app: "a" }, lines.slice(300));
      await server.flush();
      const spansMs: number[] = [];
      for await (const { key } of server.objects.list("")) {
        const chunk = parseChunkKey(key);
        if (chunk !== undefined) spansMs.push(chunk.throughMs - chunk.fromMs);
      }
      assert.ok(spansMs.length >= 7 && spansMs.length <= 64, `${spansMs.length} chunks`);
      assert.ok(Math.max(...spansMs) <= 24 * HOUR_S * 1000, `${Math.max(...spansMs)} ms`);
      const response = await server.get("query", {
        query: 'count_over_time({app="a"}[40d])',
        time: String(START),
      });
      assert.match(await response.text(), new RegExp(`"${lines.length}"\\]`));
    });
  }
}

test("late lines go into per-day chunks, and a repeated push creates no duplicates", async () => {
  const server = await new InMemoryServer({
    limits: { rejectOldSamples: false, maxQueryLengthMs: 0 },
    ingester: { acceptLateLines: true },
  }).start();
  // The lines alternate between today, 40 days ago and 80 days ago. Multiplying by 137 shuffles
  // their seconds.
  const lines = Array.from({ length: 600 }, (_, index): [number, string] => [
    -(index % 3) * 40 * 86_400 - ((index * 137) % 600),
    `line ${index}`,
  ]);
  const expected = lines.toSorted(([a], [b]) => b - a).map(([, line]) => line);
  const assertFound = async () => {
    for (const limit of [250, 1000]) {
      const response = await server.get("query_range", {
        query: '{app="a"}',
        start: "1",
        limit: String(limit),
      });
      const { data } = (await response.json()) as { data: { result: { values: string[][] }[] } };
      assert.deepEqual(
        data.result[0]!.values.map(([, line]) => line),
        expected.slice(0, limit),
      );
    }
  };
  await server.push({ app: "a" }, lines.slice(0, 400));
  await server.restart();
  // Lines 300 to 399 are pushed for the second time.
  await server.push({ app: "a" }, lines.slice(300));
  await assertFound();
  await server.flush();
  await assertFound();
  const tables = new Set<string>();
  let chunks = 0;
  for await (const { key } of server.objects.list("")) {
    if (key.startsWith("index/")) tables.add(key.split("/")[1]!);
    else chunks++;
  }
  assert.equal(tables.size, 3);
  assert.ok(chunks < 20, `${chunks} chunks`);
});
