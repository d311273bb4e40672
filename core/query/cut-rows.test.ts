import assert from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../sim/random.ts";
import { firstAfter } from "./cut-rows.ts";

test("firstAfter() finds what a walk finds from any guess, whatever lies beside its rows", () => {
  const random = new Random(14);
  for (let round = 0; round < 2000; round++) {
    const times = Uint32Array.from({ length: 200 }, () => random.int(0, 100));
    const first = random.int(0, times.length);
    const end = random.int(first, times.length + 1);
    times.subarray(first, end).sort();
    const ms = random.int(-2, 101);
    let walked = first;
    while (walked < end && times[walked]! <= ms) walked++;
    const guess = random.int(first, end + 1);
    assert.equal(firstAfter(times, ms, guess, { first, end }), walked);
  }
});
