/** Tests the timestamps that repeated lines get. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../sim/random.ts";
import { Entry } from "./entry.ts";
import { LabelSet } from "./label-set.ts";
import { RepeatedLines } from "./repeated-lines.ts";

const LABELS = LabelSet.from([["job", "t"]]);
const ORIGIN = { reader: { source: "app.log", positionAt: () => undefined }, start: 0 };

function separate(repeated: RepeatedLines, time: bigint, line: string): bigint {
  const entry = new Entry(LABELS, time, line, ORIGIN);
  repeated.separate(entry);
  return entry.time;
}

test("a repeat takes the next free nanosecond, and lines before it keep their time", () => {
  const repeated = new RepeatedLines();
  assert.deepEqual(
    [..."abacb"].map((line) => separate(repeated, 5n, line)),
    [5n, 5n, 6n, 6n, 6n],
  );
  assert.deepEqual(
    [1000n, 500n, 1000n].map((time) => separate(repeated, time, "a")),
    [1000n, 500n, 1001n],
  );
});

test("entries stay distinct and near their time, in any order and across restarts", () => {
  for (let seed = 1; seed <= 30; seed++) {
    const random = new Random(seed);
    const disorder = [1, 3, 500][seed % 3]!;
    const seen = new Set<string>();
    let repeated = new RepeatedLines();
    for (let count = 1; count <= 3000; count++) {
      const time = 1_000_000_000n * BigInt(Math.floor(count / 10) - random.int(0, disorder));
      const line = `line ${random.int(0, 3)}`;
      const given = separate(repeated, time, line);
      assert.ok(given >= time && given - time < count, `seed ${seed}`);
      assert.equal(seen.add(`${given} ${line}`).size, count, `seed ${seed}`);
      if (random.int(0, 700) > 0) continue;
      const position = { offset: "1", mark: "", usedTimes: repeated.getUsedTimes("app.log")! };
      repeated = new RepeatedLines(new Map([["rotated:1:2:app.log", position]]));
    }
  }
});
