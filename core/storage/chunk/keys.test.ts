/** Tests the formatting of chunk keys. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { chunkKey } from "./keys.ts";

test("chunkKey() writes numbers of every size in plain hexadecimal", () => {
  for (let bits = 0; bits <= 52; bits++) {
    for (const fromMs of [2 ** bits - 1, 2 ** bits, 2 ** bits + 5, -(2 ** bits)]) {
      const key = chunkKey("v13", "t", 1n, { fromMs, throughMs: 0, checksum: 2 ** 32 - 1 });
      assert.equal(key, `t/1/${fromMs.toString(16)}:0:ffffffff`);
    }
  }
});
