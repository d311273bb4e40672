/** The order of lines when so many wait that those of a block are not merged in by themselves. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { LabelSet } from "../logql/stages/label-set.ts";
import { Random } from "../sim/random.ts";
import { type Candidate, Sequence } from "./sequence.ts";

const LABELS = new LabelSet([], new Uint8Array(0));
const [BLOCKS, ROWS] = [3000, 10];

/** Blocks that begin one after the other and reach far. Each line knows when it came, and counts the looks at its time. */
function given() {
  const random = new Random(3);
  const streams = [3n, 1n, 2n].map((fingerprint) => ({ labels: [], fingerprint }));
  const looks = { count: 0 };
  const blocks = Array.from({ length: BLOCKS }, (_, block) => {
    const times = Array.from(
      { length: ROWS },
      (_, row) => block + random.int(0, 2500 * Math.sign(row) + 1),
    );
    return times
      .sort((a, b) => a - b)
      .map(
        (low, row): Candidate => ({
          get high() {
            looks.count++;
            return 0;
          },
          low,
          stream: streams[block % 3]!,
          labels: LABELS,
          line: "",
          index: ROWS * block + row,
          bytes: 1,
        }),
      );
  });
  const ordered = blocks
    .flat()
    .sort((a, b) => a.low - b.low || Number(a.stream.fingerprint - b.stream.fingerprint));
  return { blocks, looks, ordered: ordered.map(({ index }) => index) };
}

for (const limit of [Number.POSITIVE_INFINITY, 20_000]) {
  test(`${limit} lines are by time, stream and arrival, and each is looked at a few times only`, () => {
    const { blocks, looks, ordered } = given();
    const sequence = new Sequence("forward");
    const lines: Candidate[] = [];
    let dropped = 0;
    for (const block of blocks) {
      lines.push(...sequence.takeBefore(BigInt(block[0]!.low)));
      if (lines.length >= limit) break;
      dropped += sequence.add(block, limit - lines.length);
    }
    const all = lines.concat(sequence.takeAll());
    assert.deepEqual(
      all.slice(0, limit).map(({ index }) => index),
      ordered.slice(0, limit),
    );
    assert.equal(dropped > 0, Number.isFinite(limit));
    if (!Number.isFinite(limit))
      assert.ok(looks.count < 100 * BLOCKS * ROWS, `${looks.count} looks`);
  });
}
