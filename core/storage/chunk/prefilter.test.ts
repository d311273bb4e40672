/**
 * Tests `takeRows`, which extracts rows from an encoded block while skipping the others undecoded.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { rounds } from "../../../fixtures/rounds.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { Corrupt } from "../../model/errors.ts";
import { Random } from "../../sim/random.ts";
import { type RowTail, splitRows } from "./decode-rows.ts";
import { takeRows } from "./prefilter.ts";

/**
 * Encodes a random row: timestamp, line length, line, and metadata in the encoding that `tail`
 * names.
 */
function randomRow(random: Random, tail: RowTail): Uint8Array {
  const row = new ByteWriter();
  const line = random.bytes(random.pick([0, 1, 127, 128, 300, 300, 17_000]));
  row.varint64(random.pick([0n, -5n, 1_700_000_000_000_000_000n, 2n ** 63n - 1n]));
  row.uvarint(line.length);
  row.raw(line);
  const pairs = new ByteWriter();
  const count = random.pick([0, 0, 1, 5, 200]);
  pairs.uvarint(count);
  for (let index = 0; index < 2 * count; index++)
    pairs.uvarint(random.pick([0, 127, 128, 2 ** 40]));
  if (tail === "sized-pairs") row.uvarint(pairs.size);
  if (tail !== "none") row.raw(pairs.view());
  return row.view();
}

function concat(rows: readonly Uint8Array[]): Uint8Array {
  const out = new ByteWriter();
  for (const row of rows) out.raw(row);
  return out.view();
}

test("takeRows() returns exactly the selected rows, and rejects a truncated row", () => {
  for (let seed = 0; seed < rounds(60); seed++) {
    const random = new Random(seed);
    const tail = random.pick(["none", "pairs", "sized-pairs"] as const);
    const rows = Array.from({ length: 8 }, () => randomRow(random, tail));
    const text = concat(rows);
    const positions = [...rows.keys()].filter(() => random.chance(0.4));
    const taken = takeRows(text, positions, tail);
    assert.deepEqual(taken.text, concat(positions.map((index) => rows[index]!)));
    assert.equal(splitRows(taken.text, { maxRows: 8, tail, symbols: [] }).rows, positions.length);
    // Cuts off part or all of the last row.
    const truncated = text.subarray(0, -random.int(1, rows[7]!.length + 1));
    assert.throws(() => takeRows(truncated, [7], tail), Corrupt);
  }
});

test("takeRows() rejects a line length of 2^31 or more instead of overflowing", () => {
  for (const length of [2 ** 31, 2 ** 32, 2 ** 35 + 1]) {
    const row = new ByteWriter();
    row.u8(0);
    row.uvarint(length);
    row.raw(new Uint8Array(20));
    assert.throws(() => takeRows(row.view(), [0], "none"), Corrupt);
  }
});
