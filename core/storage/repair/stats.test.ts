/**
 * Tests the statistics that are computed from a bucket's index.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { smallBucket } from "../../../fixtures/repair/small-bucket.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { DAY_MS } from "../../model/schema.ts";
import { ChunkStore } from "../store/chunks/chunk-store.ts";
import { listKeys } from "../store/objects/list-keys.ts";
import { bucketStats } from "./stats.ts";

test("bucketStats() counts a chunk once even if several files reference it", async () => {
  // In the fixture, team-a has chunks of 40, 30 and 50 lines, and the last crosses midnight. team-b
  // has 40 lines on the first day and 20 on the second.
  const { objects } = await smallBucket();
  const [first] = await listKeys(objects, "index/");
  // Copy the first index file to another name in the same table.
  await objects.put(first!.replace("index_19658/", "index_19658/9-"), (await objects.get(first!))!);
  const { tenants, tables, problems } = await bucketStats({
    store: objects,
    chunks: new ChunkStore({ objects, form: "plain" }),
    codecs: portableCodecs,
    indexPrefix: "index/",
  });
  assert.deepEqual(problems, []);
  assert.deepEqual(
    tenants.map(({ tenant, chunks, lines, streams, exact }) => ({
      tenant,
      chunks,
      lines,
      streams,
      exact,
    })),
    [
      { tenant: "team-a", chunks: 3, lines: 120, streams: 2, exact: true },
      { tenant: "team-b", chunks: 2, lines: 60, streams: 2, exact: true },
    ],
  );
  const labelCardinalities = (index: number) =>
    tenants[index]!.labels.map(({ name, values }) => [name, values]);
  assert.deepEqual(labelCardinalities(0), [
    ["pod", 2],
    ["app", 1],
  ]);
  assert.deepEqual(labelCardinalities(1), [
    ["app", 2],
    ["pod", 1],
    ["unit", 1],
  ]);
  // The chunk that crosses midnight counts for the first day, but its stream counts for both.
  assert.deepEqual(
    tables.map(({ table, dayMs, chunks, lines, streams, files }) => ({
      table,
      day: dayMs / DAY_MS,
      chunks,
      lines,
      streams,
      files,
    })),
    [
      { table: "index_19658", day: 19_658, chunks: 4, lines: 160, streams: 3, files: 2 },
      { table: "index_19659", day: 19_659, chunks: 1, lines: 20, streams: 2, files: 1 },
    ],
  );
  // A corrupt file is reported, and its copy still supplies the totals.
  await objects.put(first!, new Uint8Array(4));
  const damaged = await bucketStats({
    store: objects,
    chunks: new ChunkStore({ objects, form: "plain" }),
    codecs: portableCodecs,
    indexPrefix: "index/",
    tenants: ["team-b"],
  });
  assert.deepEqual(
    damaged.problems.map(({ key }) => key),
    [first],
  );
  assert.deepEqual(
    damaged.tenants.map(({ tenant, lines }) => [tenant, lines]),
    [["team-b", 60]],
  );
});
