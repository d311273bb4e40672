/** Tests the parsing of query shards, such as `3_of_16`, into fingerprint ranges. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseShard } from "./shard.ts";

test("parseShard() gives contiguous numbered shards and exact explicit bounds", () => {
  const shards = Array.from({ length: 3 }, (_, index) => parseShard(`${index}_of_3`));
  assert.equal(shards[0]!.min, 0n);
  assert.equal(shards[1]!.min, shards[0]!.max + 1n);
  assert.deepEqual(parseShard("15_of_16"), { min: 15n << 60n, max: 2n ** 64n - 1n });
  const text = '{"bounds":{"min":449920587163647600,"max":18446744073709551615},"stats":{}}';
  assert.deepEqual(parseShard(text), { min: 449920587163647600n, max: 2n ** 64n - 1n });
});

test("parseShard() extends the last shard to the maximum fingerprint and rejects invalid text", () => {
  assert.equal(parseShard("2_of_3").max, 2n ** 64n - 1n);
  for (const wrong of ["", "3_of_3", "a_of_b", "{}"])
    assert.throws(() => parseShard(wrong), /shard/);
});
