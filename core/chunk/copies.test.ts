import assert from "node:assert/strict";
import { test } from "node:test";
import { rowsOf } from "../../fixtures/chunk/rows.ts";
import { labelsOf } from "../labels/labels.ts";
import type { Block } from "../model/block.ts";
import { blockOf } from "../query/testing/memory-scanner.ts";
import { Random } from "../sim/random.ts";
import { sliceRows, uniteCopies } from "./copies.ts";
import { pairsOf, textsOf } from "./same-entry.ts";

const whole = blockOf(
  Array.from({ length: 1000 }, (_, row) => {
    return {
      labels: [],
      time: BigInt(row),
      line: `n=${row}`,
      metadata: labelsOf({ id: `${row}` }),
    };
  }),
);

test("a replica that has all entries is the union", () => {
  const { block, duplicates } = uniteCopies([sliceRows(whole, 10, 20), whole]);
  assert.ok(block === whole && duplicates === 10);
});

test("a union of some rows has their text and symbols, not those of their blocks", () => {
  const { block } = uniteCopies([
    sliceRows(whole, 10, 20),
    sliceRows({ ...whole, scattered: true }, 15, 25),
  ]);
  assert.deepEqual([block.rows, textsOf(pairsOf(block.metadata, 14))], [15, ["id", "24"]]);
  assert.ok(block.text.length < 200 && block.metadata!.symbols.length < 50);
});

/** Each letter is a line, all of one moment; a blank begins the next moment. */
function lettersOf(text: string): Block {
  return blockOf(
    text
      .split(" ")
      .flatMap((lines, time) =>
        [...lines].map((line) => ({ labels: [], time: BigInt(time), line, metadata: [] })),
      ),
  );
}

function united(texts: readonly string[], copies?: readonly number[]): string {
  const { block } = uniteCopies(texts.map(lettersOf), copies);
  return rowsOf(block)
    .map(([, line]) => line)
    .join("");
}

test("what a replica has before a line that another has too stays before it", () => {
  for (const texts of [
    ["b", "ab"],
    ["a", "ab"],
    ["bd", "abcd"],
    ["acd", "abc"],
    ["a d", "ab cd"],
  ])
    for (const turned of [texts, texts.toReversed()])
      assert.equal(united(turned), texts[0]!.length > 1 ? "abcd" : "ab", `${turned}`);
  assert.equal(united(["b", "a", "b"], [0, 1, 1]), "ab", "a replica in two blocks");
  assert.equal(united(["b", "ab"], [0, 0]), "ba", "sent again to one replica");
  assert.equal(united(["b", "b", "ab"], [0, 1, 1]), "ba", "and held by another");
});

test("beside a replica that has all lines of a moment, those that lack some change nothing", () => {
  const random = new Random(5);
  for (let round = 0; round < 300; round++) {
    const all = [..."abcdefghijklmnopqrstuvwxyz".slice(0, random.int(2, 27))];
    const some = all.filter((_, at) => at === round % all.length || random.chance(0.6)).join("");
    assert.equal(united([some, all.join("")]), all.join(""));
    assert.equal(united([all.join(""), some]), all.join(""));
  }
});
