/**
 * Tests the searches of `RowLists`, which packs a list of integers for each row into flat arrays.
 * The results are compared with those on ordinary nested arrays.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../../sim/random.ts";
import { listStart, packRowLists, seekList, toCodes, ZoneIndex } from "./row-lists.ts";
import { hasRow } from "./row-set.ts";
import { times } from "./testing/random-text.ts";

const DISTINCT_ITEMS = 200;

test("searching and seeking agree with plain arrays, also among many empty lists", () => {
  for (let seed = 0; seed < 100; seed++) {
    const random = new Random(seed);
    const drawItems = () => times(random.int(1, 6), () => random.int(0, DISTINCT_ITEMS - 1));
    const emptyShare = random.pick([0, 0.5, 0.99]);
    const plain = times(random.int(1, 300), () => (random.chance(emptyShare) ? [] : drawItems()));
    const starts = [0];
    for (const items of plain) starts.push(starts.at(-1)! + items.length);
    const lists = packRowLists(Uint16Array.from(plain.flat()), Int32Array.from(starts.slice(1)));

    const wanted = [...drawItems(), ...lists.items.slice(-1)];
    const found = new ZoneIndex(lists, DISTINCT_ITEMS).rowsWithAnyItem(wanted);
    const knownRow = random.int(0, plain.length - 1);
    for (const [row, items] of plain.entries()) {
      assert.equal(
        hasRow(found, row),
        items.some((item) => wanted.includes(item)),
      );
      assert.equal(seekList(lists, knownRow, listStart(lists, knownRow), row), starts[row]);
    }
  }
});

test("a search of long lists is right with and without the kernel", () => {
  const random = new Random(1);
  const rows = 60_000;
  const rowEnds = Int32Array.from({ length: rows }, (_, row) => 10 * (row + 1));
  // The kernel takes only 16-bit items.
  for (const distinct of [200, 65_536, 70_000]) {
    const items = toCodes(new Int32Array(10 * rows).map(() => random.int(0, distinct)));
    const wanted = new Set([distinct - 1, ...times(20, () => random.int(0, distinct))]);
    const found = new ZoneIndex(packRowLists(items, rowEnds), distinct).rowsWithAnyItem([
      ...wanted,
    ]);
    const expected = new Uint8Array(rows);
    for (let position = 0; position < items.length; position++)
      if (wanted.has(items[position]!)) expected[Math.floor(position / 10)] = 1;
    assert.deepEqual(
      expected.map((_, row) => Number(hasRow(found, row))),
      expected,
    );
  }
});
