/**
 * Tests the buffering of lines for live tail subscribers that read too slowly. `dropped` lists the
 * dropped entries up to a limit, and `unlistedDropCount` counts those beyond it.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { rowsToBlock } from "../../../fixtures/chunk/rows.ts";
import { MemoryBudget } from "../../lib/concurrency/memory-budget.ts";
import { fingerprint } from "../../lib/labels/fingerprint.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import type { Block } from "../../model/block.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { Tailers } from "./tailers.ts";

test("a tailer delivers every line, lists it as dropped, or counts it", () => {
  const tailers = new Tailers(new MemoryBudget().holder("queries"));
  const tailer = tailers.follow(SINGLE_TENANT, { matchers: [] });
  const labels = createLabels({ app: "a" });
  const stream = { labels, fingerprint: fingerprint(labels) };
  const offer = (count: number, line: string) => {
    const rows = rowsToBlock(Array.from({ length: count }, (_, row) => [BigInt(row), line]));
    tailers.offer(SINGLE_TENANT, stream, { rows });
  };
  // These nine lines nearly fill the 8 MiB buffer, so the next 70,000 are dropped. At most 50,000
  // are listed.
  offer(9, "x".repeat(900_000));
  for (let push = 0; push < 7; push++) offer(10_000, "x".repeat(900));
  const { rows, dropped, unlistedDropCount } = tailer.take();
  const taken = rows.reduce((sum, { block }) => sum + block.rows, 0);
  assert.deepEqual([taken, dropped.length, unlistedDropCount], [9, 50_000, 20_000]);
  assert.deepEqual(tailer.take(), { rows: [], dropped: [], unlistedDropCount: 0 });
});

test("a slow tailer's buffer is bounded even if lines are empty", () => {
  const labels = createLabels({ app: "a" });
  const stream = { labels, fingerprint: fingerprint(labels) };
  const countBufferedPushes = (rows: Block, pushes: number) => {
    const tailers = new Tailers(new MemoryBudget().holder("queries"));
    const tailer = tailers.follow(SINGLE_TENANT, { matchers: [] });
    for (let push = 0; push < pushes; push++) tailers.offer(SINGLE_TENANT, { ...stream }, { rows });
    return tailer.take().rows.length;
  };
  const empty = rowsToBlock(Array.from({ length: 100_000 }, (_, row) => [BigInt(row), ""]));
  // At 16 bytes per row, five of these pushes fit into the 8 MiB buffer.
  assert.equal(countBufferedPushes(empty, 7), 5);
  // Each push takes slightly more than 1 MiB, so seven fit.
  assert.equal(
    countBufferedPushes(rowsToBlock([[1n, "", [["dump", "x".repeat(1 << 20)]]]]), 20),
    7,
  );
});

test("a stalled filter holds bounded memory, reports what it misses, and releases all on close", () => {
  const budget = new MemoryBudget(32 << 20);
  const tailers = new Tailers(budget.holder("queries"));
  const filter = { query: "", findRows: () => new Promise<never>(() => {}) };
  const tailer = tailers.follow(SINGLE_TENANT, { matchers: [], filter });
  const labels = createLabels({ app: "a" });
  const stream = { labels, fingerprint: fingerprint(labels) };
  const rows = rowsToBlock([[1n, "x".repeat(1 << 20)]]);
  for (let push = 0; push < 20; push++) tailers.offer(SINGLE_TENANT, { ...stream }, { rows });
  // Fifteen pushes fit into half of the budget.
  assert.equal(tailer.take().dropped.length, 5);
  tailer.close();
  assert.deepEqual(budget.heldByTasks(), {});
});

test("queued lines are charged, and a queue stops growing when memory is short", () => {
  const budget = new MemoryBudget(8 << 20);
  const tailers = new Tailers(budget.holder("queries"));
  const tailer = tailers.follow(SINGLE_TENANT, { matchers: [] });
  const labels = createLabels({ app: "a" });
  const stream = { labels, fingerprint: fingerprint(labels) };
  const rows = rowsToBlock([[1n, "x".repeat(1 << 20)]]);
  for (let push = 0; push < 7; push++) tailers.offer(SINGLE_TENANT, { ...stream }, { rows });
  // Three pushes fit into half of the budget.
  assert.ok(budget.usedBytes > 3 << 20);
  assert.equal(tailer.take().dropped.length, 4);
  assert.deepEqual(budget.heldByTasks(), {});
});
