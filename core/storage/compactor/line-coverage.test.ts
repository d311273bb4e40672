/** Compares the search for uncovered lines with a plain set difference, on generated chunks. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import { blockOf } from "../../logql/stages/testing/blocks.ts";
import type { Block } from "../../model/block.ts";
import { ENCODINGS } from "../../ports/codecs.ts";
import { Random } from "../../sim/random.ts";
import { encodeChunk } from "../chunk/builder.ts";
import { getRowPairs, pairsToStrings } from "../chunk/deduplicate.ts";
import { BlockReader, UncoveredLines } from "./line-coverage.ts";
import { CompactorTestEnv } from "./testing/test-env.ts";

const { codecs, clock } = new CompactorTestEnv({ nowMs: 0 }).passOptions();

function formatRows({ rows, times, text, starts, ends, metadata }: Block): string[] {
  return Array.from({ length: rows }, (_, row) =>
    [
      times[row],
      fromUtf8(text, starts[row], ends[row]),
      pairsToStrings(getRowPairs(metadata, row)),
    ].join(),
  );
}

async function generateChunk(random: Random, timestamps: number) {
  const blocks = Array.from({ length: random.int(1, 4) }, () => {
    const entries = Array.from({ length: random.int(1, 12) }, () => ({
      time: BigInt(1 + random.int(0, timestamps)),
      line: random.pick(["", "a", "ab"]),
      metadata: createLabels(random.chance(0.5) ? {} : { id: random.pick(["1", "2"]) }),
    }));
    return blockOf(entries.sort((a, b) => Number(a.time - b.time)));
  });
  const chunk = await encodeChunk(blocks, { format: 4, encoding: ENCODINGS.none, codecs });
  return { reader: new BlockReader(chunk, codecs), rows: blocks.flatMap(formatRows) };
}

test("a line is covered only by one with the same time, text and metadata", async () => {
  const outcomes = new Set<boolean>();
  for (let seed = 0; seed < 200; seed++) {
    const random = new Random(seed);
    const timestamps = random.pick([1, 3, 20]);
    const { reader, rows } = await generateChunk(random, timestamps);
    const lines = new UncoveredLines(reader, new Pacer(clock));
    const expected = new Set(rows);
    for (let count = random.int(0, 5); count > 0; count--) {
      const other = await generateChunk(random, timestamps);
      await lines.subtract(other.reader);
      for (const row of other.rows) expected.delete(row);
    }
    const found: string[] = [];
    await lines.some((block) => {
      found.push(...formatRows(block));
      return false;
    });
    assert.deepEqual(
      [new Set(found), lines.isEmpty],
      [expected, expected.size === 0],
      `seed ${seed}`,
    );
    outcomes.add(lines.isEmpty);
  }
  assert.equal(outcomes.size, 2);
});
