import assert from "node:assert/strict";
import { test } from "node:test";
import { rounds } from "../../../fixtures/rounds.ts";
import { ChunkDigests } from "../../ingest/recent/chunk-digests.ts";
import { blockOf } from "../../logql/stages/testing/blocks.ts";
import { coveredRange, digestRange } from "../../model/digests.ts";
import { Random } from "../../sim/random.ts";
import { findDifferences, type Interval, invertIntervals, sliceDigests } from "./differences.ts";

interface Entry {
  readonly timeMs: number;
  readonly line: string;
}

function generateEntries(random: Random): Entry[] {
  const startMs = random.pick([-5000, 0, 1_700_000_000_000]);
  const lengthMs = 10 ** random.int(0, 9);
  return Array.from({ length: random.int(1, 2000) }, () => ({
    timeMs: startMs + random.int(0, lengthMs),
    line: `${random.int(1, 2 ** 31)}`,
  })).sort((a, b) => (random.chance(0.01) ? 0 : a.timeMs - b.timeMs));
}

function digest(entries: readonly Entry[]): ChunkDigests {
  const digests = new ChunkDigests();
  // A timestamp counts toward the millisecond that follows it.
  const batch = blockOf(
    entries.map(({ timeMs, line }) => ({ time: BigInt(timeMs) * 1_000_000n - 999_999n, line })),
  );
  // Row by row, the cells are widened many times.
  for (let row = 0; row < batch.rows; row++) digests.addRows({ batch, first: row, end: row + 1 });
  return digests;
}

function cutIntoChunks(entries: readonly Entry[], random: Random) {
  const chunks = [];
  for (let first = 0; first < entries.length;)
    chunks.push(digest(entries.slice(first, (first += random.int(1, 1500)))).snapshot());
  return chunks;
}

const contains = ({ fromMs, endMs }: Interval, { timeMs }: Entry) =>
  timeMs >= fromMs && timeMs < endMs;

test("the digests that are kept on append sum the entries of each cell", () => {
  for (let seed = 0; seed < rounds(40); seed++) {
    const entries = generateEntries(new Random(seed));
    const digests = digest(entries).snapshot();
    const { fromMs, endMs } = coveredRange(digests);
    assert.ok(entries.every((entry) => contains({ fromMs, endMs }, entry)));
    for (let startMs = fromMs; startMs < endMs; startMs += digests.widthMs) {
      const cell = { fromMs: startMs, endMs: startMs + digests.widthMs };
      const { a, b } = digest(entries.filter((entry) => contains(cell, entry)));
      assert.deepEqual(digestRange(digests, cell), { a, b }, `seed ${seed}`);
      assert.deepEqual(digestRange(sliceDigests(digests, cell), { fromMs, endMs }), { a, b });
    }
  }
});

test("the differences cover every entry that one copy lacks, however both were cut", () => {
  for (let seed = 0; seed < rounds(200); seed++) {
    const random = new Random(seed);
    const entries = generateEntries(random);
    const missed = new Set(Array.from({ length: random.int(0, 12) }, () => random.pick(entries)));
    const [fromMs, lastMs] = [random.pick(entries).timeMs, random.pick(entries).timeMs].sort(
      (a, b) => a - b,
    );
    const range = { fromMs: fromMs!, endMs: lastMs! + 1 };
    const others = entries.filter((entry) => !missed.has(entry));
    const found = findDifferences(
      cutIntoChunks(entries, random),
      cutIntoChunks(others, random),
      range,
    );
    if (missed.size === 0) assert.deepEqual(found, []);
    for (const entry of entries) {
      const isDifferent = found.some((interval) => contains(interval, entry));
      const isEqual = invertIntervals(found).some((interval) => contains(interval, entry));
      assert.notEqual(isDifferent, isEqual);
      if (missed.has(entry) && contains(range, entry)) assert.ok(isDifferent, `seed ${seed}`);
    }
  }
});
