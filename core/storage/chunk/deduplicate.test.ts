/** Tests that deduplication takes linear time, by counting the bytes that it reads. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { withoutDuplicates } from "./deduplicate.ts";

const ROWS = 200;
const LINE_BYTES = 128;

/**
 * Builds a block of lines that share a timestamp and differ only in the byte at `offset`. The last
 * line repeats the first. The test fails once the text has been read eight times over.
 */
function createSimilarLines(offset: number) {
  const bytes = new Uint8Array(ROWS * LINE_BYTES);
  for (let row = 0; row < ROWS - 1; row++) bytes[row * LINE_BYTES + offset] = row;
  let reads = 0;
  const text = new Proxy(bytes, {
    get(target, key) {
      assert.ok(++reads < 8 * bytes.length, `too many reads with a difference at ${offset}`);
      return Reflect.get(target, key);
    },
  });
  const starts = Uint32Array.from({ length: ROWS }, (_, row) => row * LINE_BYTES);
  const ends = starts.map((start) => start + LINE_BYTES);
  return { rows: ROWS, times: new BigInt64Array(ROWS), text, starts, ends };
}

for (const offset of [61, 62, 127]) {
  test(`a block of lines that differ only in byte ${offset} is deduplicated in linear time`, () => {
    assert.equal(withoutDuplicates(createSimilarLines(offset), undefined)?.kept.length, ROWS - 1);
  });
}
