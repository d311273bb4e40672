import assert from "node:assert/strict";
import { test } from "node:test";
import { labelsOf } from "../labels/labels.ts";
import { blockOf } from "../logql/exec/testing/memory-scanner.ts";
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
