/** Compares the rows that a replay decodes stream by stream with those that were logged. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { blockToRows, rowsToBlock, type TestRow } from "../../../fixtures/chunk/rows.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { MemoryBudget } from "../../lib/concurrency/memory-budget.ts";
import { getOrInsert } from "../../model/maps.ts";
import { Random } from "../../sim/random.ts";
import { encodeEntries, scanRecord } from "./record.ts";
import { ReplayBuffer } from "./replay-buffer.ts";

const SYMBOLS = ["a", "ab", "trace_id", "größe", "日本", "x".repeat(200)];

function createRow(random: Random): TestRow {
  const pairs = Array.from(
    { length: random.chance(0.02) ? 40 : random.int(0, 4) },
    () => [random.pick(SYMBOLS), random.pick([...SYMBOLS, `${random.int(0, 1e9)}`])] as const,
  );
  const line = "é".repeat(random.chance(0.02) ? 40_000 : random.int(0, 20));
  return [BigInt(random.int(-1e9, 1e9)) * 1_000_000_007n, line, pairs];
}

test("each stream gets its chosen rows in the order of the log, at any size of the buffer", () => {
  for (const [seed, maxBytes] of [0, 10_000, 300_000, 1 << 24].entries()) {
    const random = new Random(seed);
    const memory = new MemoryBudget().holder("pushes");
    const buffer = new ReplayBuffer<bigint>(maxBytes, memory.createReservation());
    const logged = new Map<bigint, TestRow[]>();
    const replayed = new Map<bigint, TestRow[]>();
    const drain = () => {
      for (const batch of buffer.drain()) {
        for (const { stream, rows } of batch)
          getOrInsert(replayed, stream, () => []).push(...blockToRows(rows.rows));
      }
    };
    for (let counter = 1; counter <= 150; counter++) {
      const groups = Array.from({ length: random.int(1, 5) }, () => {
        const rows = Array.from({ length: random.int(1, 6) }, () => createRow(random));
        return { ref: BigInt(random.int(0, 6)), counter, rows: rowsToBlock(rows) };
      });
      const out = new ByteWriter();
      encodeEntries(out, "tenant", groups);
      const record = scanRecord(out.view());
      assert.ok(record.kind === "entries");
      if (!buffer.hasRoomFor(record)) drain();
      buffer.addRecord(record);
      assert.ok(memory.usedBytes >= out.size);
      for (const [index, { ref, offset }] of record.groups.entries()) {
        if (random.chance(0.2)) continue;
        buffer.addGroup(ref, offset);
        getOrInsert(logged, ref, () => []).push(...blockToRows(groups[index]!.rows));
      }
    }
    drain();
    assert.deepEqual(replayed, logged);
    buffer.close();
    assert.equal(memory.usedBytes, 0);
  }
});
