import assert from "node:assert/strict";
import { test } from "node:test";
import { blockOf } from "../query/testing/memory-scanner.ts";
import { Random } from "../sim/random.ts";
import { filterOf, mayHave, wantedOf } from "./text-filter.ts";

const PARTS = [
  "login",
  "failed",
  "user=",
  "203.0.113.9",
  "aaaaaaaaaaaaaaaaa",
  "é",
  "로그",
  " ",
  "\0",
  "x",
];

function given(lines: readonly string[]): (...needles: string[][]) => boolean {
  const filter = filterOf(blockOf(lines.map((line) => ({ metadata: [], time: 0n, line }))));
  return (...needles) => mayHave(filter, wantedOf(needles));
}

test("mayHave() misses no part of any line", () => {
  for (let seed = 1; seed <= 60; seed++) {
    const random = new Random(seed);
    const lines = Array.from({ length: random.int(1, 8) }, () =>
      Array.from({ length: random.int(0, 12) }, () => random.pick(PARTS)).join(""),
    );
    const has = given(lines);
    for (const line of lines) {
      for (let from = 0; from < line.length; from++) {
        const needle = line.slice(from, random.int(from, line.length + 1));
        assert.ok(has([needle]), `seed ${seed}: ${needle} of ${line}`);
      }
    }
  }
});

test("mayHave() wants one text of each list, and knows nothing of two bytes", () => {
  const has = given(["login failed for alice", ""]);
  assert.ok(has(["connection refused", "alice"], ["login"]));
  assert.ok(!has(["connection refused"], ["login"]));
  assert.ok(has(["connection refused", "zz"]));
  assert.ok(!given([""])(["abc"]));
});

test("among ids, few others seem to be there, and fewer the longer they are", () => {
  const random = new Random(1);
  const hex = (length: number) =>
    Array.from({ length }, () => random.pick([..."0123456789abcdef"])).join("");
  const has = given(Array.from({ length: 800 }, () => `trace_id=${hex(32)}`));
  for (const [length, most] of [
    [8, 150],
    [12, 12],
    [32, 0],
  ] as const) {
    const mistakes = Array.from({ length: 3000 }).filter(() => has([hex(length)])).length;
    assert.ok(mistakes <= most, `${mistakes} of 3000 with ${length} bytes`);
  }
});
