/** Tests LZW round trips and the decompression limit. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../../sim/random.ts";
import { lzwCompress, lzwDecompress } from "./lzw.ts";

test("LZW round-trips, including across dictionary resets", () => {
  const random = new Random(7);
  // The dictionary resets after 3,838 new codes.
  for (const size of [0, 1, 2, 255, 256, 3837, 3838, 3839, 3840, 3841, 5000, 40_000]) {
    for (const distinctBytes of [1, 2, 256]) {
      const bytes = random.bytes(size).map((byte) => byte % distinctBytes);
      assert.deepEqual(
        lzwDecompress(lzwCompress(bytes), size),
        bytes,
        `${size} of ${distinctBytes}`,
      );
    }
  }
});

test("lzwDecompress() rejects oversized and corrupt input", () => {
  const bomb = lzwCompress(new Uint8Array(1_000_000));
  assert.throws(() => lzwDecompress(bomb, 1000), /more than 1000 bytes/);
  assert.throws(() => lzwDecompress(bomb.subarray(0, 100), 1_000_000), /no end code/);
  assert.throws(() => lzwDecompress(Uint8Array.of(0, 0xff, 0xff, 0xff), 1000), /LZW code/);
});
