/**
 * Tests that a query with hundreds of search strings cannot flood the index. It runs over 64 fake
 * chunks, each with its own part of the index (row group), which only counts the searches.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { unlimitedMemory } from "../../../lib/concurrency/memory-budget.ts";
import { parseLogQuery } from "../../../logql/syntax/parse.ts";
import { newScanStats } from "../../../model/stats.ts";
import type { IndexedChunk, RowGroup } from "../../../ports/chunk-index.ts";
import { SimClock } from "../../../sim/clock.ts";
import { planLogScan } from "../plan/physical.ts";
import { createStoredSpan } from "../testing/stored-span.ts";
import { IndexScan } from "./index-scan.ts";

const MAX_SEARCHES_PER_GROUP = 256;
const MAX_CONCURRENT_SEARCHES = 4096;

test("a query with very many literals runs a bounded number of searches", async () => {
  const searches = { total: 0, running: 0, peak: 0 };
  const searchLines: RowGroup["searchLines"] = async () => {
    searches.total++;
    searches.peak = Math.max(searches.peak, ++searches.running);
    await Promise.resolve();
    searches.running--;
    return { possible: "all", certain: "all" };
  };
  const targets = Array.from({ length: 64 }, () => ({
    stream: { labels: [], fingerprint: 0n },
    chunk: {
      group: { searchLines },
      firstRow: 0,
      rows: 1,
      blockRows: [1],
    } as unknown as IndexedChunk,
    span: createStoredSpan(),
    extent: undefined,
  }));
  const words = [..."abcdefghijklmnopqrstuvwxyz"].map((letter) => letter.repeat(3));
  // Twenty copies of this filter have 520 literals, which exceeds the limit per row group.
  const filter = `|~ "${words.join("|")}"`;
  const consumer = planLogScan(parseLogQuery(`{app="x"} ${filter.repeat(20)}`));
  const context = {
    clock: new SimClock(0n),
    stats: newScanStats(),
    memory: unlimitedMemory(),
  };
  await new IndexScan([consumer], [], context).run(targets, { low: 0n, high: 1n });
  assert.ok(
    searches.total <= MAX_SEARCHES_PER_GROUP * targets.length,
    `${searches.total} searches`,
  );
  assert.ok(searches.peak <= MAX_CONCURRENT_SEARCHES, `${searches.peak} at once`);
  // Every search matched, so every span must remain to be read.
  assert.ok(targets.every(({ span }) => span !== undefined));
});
