/**
 * Compares the WebAssembly filter `findRowsWithCode` with a plain loop. The filter returns a bitmap
 * of the positions at which an array holds a given integer (code). It processes a long array in
 * parts (windows). The functions that scan text are tested with their callers.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../../sim/random.ts";
import { findRowsWithCode } from "./scan-kernel.ts";

test("the column filter finds the rows with a code, for each code width and across windows", () => {
  const random = new Random(1);
  // 258 and 65,538 equal 2 if they are truncated to one and two bytes, respectively.
  const values = [0, 2, 255, 258, 65_535, 65_538];
  for (const ArrayType of [Uint8Array, Uint16Array, Uint32Array]) {
    // The longest column comes first, so that it leaves stale data in the kernel's memory.
    for (const rows of [70_001, 0, 1, 15, 16, 31, 32, 33, 16_384]) {
      const codes = new ArrayType(rows + 1).map(() => random.pick(values)).subarray(1);
      for (const code of values) {
        const expected = new Int32Array(Math.ceil(rows / 32));
        for (let row = 0; row < rows; row++)
          // A shift count is taken modulo 32, so this sets bit `row % 32`.
          if (codes[row] === code) expected[row >> 5]! |= 1 << row;
        assert.deepEqual(findRowsWithCode(codes, code), expected, `code ${code} in ${rows} rows`);
      }
    }
  }
});
