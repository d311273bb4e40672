import assert from "node:assert/strict";
import { test } from "node:test";
import { kindsOf } from "./row-kinds.ts";

const ROWS = 1000;

/** The rows of one chunk, to be parted by any of many columns. */
function chunk() {
  const memory = { bytes: 0 };
  const outline = {
    ...{ rows: ROWS, times: new Uint32Array(ROWS), firsts: undefined, bytes: undefined },
    ...{ startMs: 0, minTime: 0n, maxTime: 0n },
    grown: (more: number) => {
      memory.bytes += more;
    },
  };
  const panels = Array.from({ length: 40 }, (_, at) => {
    const numbers = Uint8Array.from({ length: ROWS }, (_, row) => 1 + (row % 2));
    const metadata = [{ name: `k${at}`, values: ["a", "b"], numbers }];
    return () => kindsOf({ ...outline, metadata });
  });
  return { memory, panels };
}

test("panels that ask in turn each find their kinds again", () => {
  const panels = chunk().panels.slice(0, 5);
  const first = panels.map((ask) => ask());
  assert.equal(new Set(first).size, 5);
  assert.ok(panels.every((ask, at) => ask() === first[at]));
});

test("kinds that are kept count as memory of their outline, and those pushed out no longer", () => {
  const { memory, panels } = chunk();
  const sizes = panels.map((ask) => {
    ask();
    return memory.bytes;
  });
  assert.ok(sizes[0]! >= 2 * ROWS);
  assert.equal(sizes[1], 2 * sizes[0]!);
  assert.equal(sizes[39], sizes[19]);
});
