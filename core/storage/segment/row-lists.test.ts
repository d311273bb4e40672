import assert from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../../sim/random.ts";
import { listStart, packRowLists } from "./row-lists.ts";
import { times } from "./testing/random-text.ts";

const DISTINCT_ITEMS = 200;

test("the starts of lists agree with plain arrays, also among many empty lists", () => {
  for (let seed = 0; seed < 100; seed++) {
    const random = new Random(seed);
    const drawItems = () => times(random.int(1, 6), () => random.int(0, DISTINCT_ITEMS - 1));
    const emptyShare = random.pick([0, 0.5, 0.99]);
    const plain = times(random.int(1, 300), () => (random.chance(emptyShare) ? [] : drawItems()));
    const starts = [0];
    for (const items of plain) starts.push(starts.at(-1)! + items.length);
    const lists = packRowLists(Uint16Array.from(plain.flat()), Int32Array.from(starts.slice(1)));

    assert.deepEqual(
      plain.map((_, row) => listStart(lists, row)),
      starts.slice(0, -1),
    );
  }
});
