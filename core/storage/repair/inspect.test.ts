/**
 * Tests the reports on a single chunk or index file, both intact and corrupt.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { smallBucket } from "../../../fixtures/repair/small-bucket.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { listKeys } from "../store/objects/list-keys.ts";
import { inspectChunk } from "./inspect-chunk.ts";
import { inspectIndex } from "./inspect-index.ts";

test("inspectChunk() and inspectIndex() report contents and corruption", async () => {
  const { objects, chunks } = await smallBucket({ schema: "v12", encoding: "none" });
  // This is the fixture's 40-line chunk of pod `shop-1`.
  const key = chunks[1]!;
  const bytes = (await objects.get(key))!;
  const intact = await inspectChunk(key, bytes, portableCodecs);
  assert.deepEqual([intact.tenant, intact.format, intact.encoding], ["team-a", 3, "none"]);
  assert.deepEqual(intact.labels, [
    ["app", "shop"],
    ["pod", "shop-1"],
  ]);
  assert.equal(
    intact.blocks.reduce((sum, { entries }) => sum + entries, 0),
    40,
  );
  assert.deepEqual(intact.problems, []);

  // Corrupt one block by changing a digit in one of its uncompressed log lines.
  const digitOffset = new TextDecoder("latin1").decode(bytes).indexOf(" n=12 ") + " n=".length;
  bytes[digitOffset]! ^= 1;
  let rows = 0;
  const damaged = await inspectChunk(key, bytes, portableCodecs, (block) => {
    rows += block.rows;
  });
  assert.equal(damaged.problems.length, 2, "its checksum, and a block");
  const bad = damaged.blocks.filter(({ problem }) => problem !== undefined);
  assert.equal(bad.length, 1);
  assert.equal(rows, 40 - bad[0]!.entries);
  const short = await inspectChunk(key, bytes.subarray(0, 30), portableCodecs);
  assert.deepEqual([short.blocks, short.tenant], [[], undefined]);
  assert.ok(short.problems.length > 0);

  // The first day's file references four of the five chunks, with 40, 30, 50 and 40 lines.
  const [file] = await listKeys(objects, "index/");
  const stored = (await objects.get(file!))!;
  const index = await inspectIndex(file!, stored, portableCodecs);
  const { version, tenants, series, chunks: count, entries, problems } = index;
  assert.deepEqual(
    { version, tenants, series, count, entries, problems },
    {
      version: 2,
      tenants: ["team-a", "team-b"],
      series: 3,
      count: 4,
      entries: 160,
      problems: [],
    },
  );
  const broken = await inspectIndex(file!, stored.subarray(0, -3), portableCodecs);
  assert.equal(broken.problems.length, 1);
});
