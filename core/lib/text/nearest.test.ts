/** Tests the suggestions for mistyped names. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { nearest } from "./nearest.ts";

const KNOWN = ["chunk_idle_period", "chunk_target_size", "max_chunk_age", "wal", "lifecycler"];

function testSuggests(name: string, expected: string | undefined): void {
  test(`nearest(${name}) is ${expected}`, () => {
    assert.equal(nearest(name, KNOWN), expected);
  });
}

testSuggests("chunk_idle_perod", "chunk_idle_period");
testSuggests("chunk_idel_period", "chunk_idle_period");
testSuggests("chunkIdlePeriod", "chunk_idle_period");
testSuggests("chunk-target-size", "chunk_target_size");
testSuggests("WAL", "wal");
testSuggests("lifecycle", "lifecycler");
testSuggests("completely_else", undefined);
testSuggests("", undefined);
