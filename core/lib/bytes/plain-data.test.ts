/**
 * Tests the serialization of plain data, including typed arrays and values that JSON cannot
 * represent.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Bug, Corrupt } from "../../model/errors.ts";
import { decodePlain, encodePlain } from "./plain-data.ts";

test("values that JSON cannot represent round-trip", () => {
  const value = {
    numbers: [0, -0, 0.1, Number.NaN, Infinity, -Infinity, -(2n ** 70n)],
    texts: ["list", "bigint", "\ud800", "\0é😀", ""],
    lists: [[], ["undefined"], [undefined, null, true]],
    absent: undefined,
    bytes: new Uint8Array([1, 2, 3]),
    columns: [
      new Float64Array([7, Number.NaN, -0]).subarray(1),
      new Int32Array([-1]),
      new Uint32Array(0),
    ],
    own: JSON.parse('{"__proto__": {"polluted": 1}}'),
  };
  assert.deepEqual(decodePlain(encodePlain(value)), value);
});

test("class instances and functions are rejected", () => {
  for (const value of [new Set([1]), new Map(), /a/, () => 1, new Int8Array(1)])
    assert.throws(() => encodePlain({ value }), Bug);
});

test("truncated input throws Corrupt", () => {
  const bytes = encodePlain({ sums: new Float64Array(3) });
  for (let size = 0; size < bytes.length; size++)
    assert.throws(() => decodePlain(bytes.subarray(0, size)), Corrupt, `${size}`);
});

test("input that refers to the same typed array twice throws Corrupt", () => {
  const bytes = encodePlain([new Uint8Array(4), new Uint8Array(0)]);
  // This changes the second array's index in the JSON from 1 to 0.
  bytes[bytes.lastIndexOf("1".charCodeAt(0))] = "0".charCodeAt(0);
  assert.throws(() => decodePlain(bytes), Corrupt);
});
