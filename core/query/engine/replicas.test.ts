/**
 * Tests that a scan deduplicates replicas with different block boundaries and missing lines, in
 * bounded memory.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import { unlimitedMemory } from "../../lib/concurrency/memory-budget.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import type { Block } from "../../model/block.ts";
import { newScanStats } from "../../model/stats.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import type { Span } from "../../ports/log-source.ts";
import { SimClock } from "../../sim/clock.ts";
import { Random } from "../../sim/random.ts";
import { getRowPairs, pairsToStrings } from "../../storage/chunk/deduplicate.ts";
import { toBlockHandle } from "../../storage/store/open-span.ts";
import { blockOf, type TestEntry } from "./scan/memory-scanner.ts";
import { SourceScanner } from "./scan/scanner.ts";

const stream = { labels: createLabels({ app: "x" }), fingerprint: 1n };
const MAX_BLOCK_ROWS = 20;

/**
 * Generates entries that are nearly duplicates: neighbors may differ in only one byte of the line
 * or metadata.
 */
function generateEntries(random: Random): TestEntry[] {
  let time = 1n;
  return Array.from({ length: 400 }, (_, index) => ({
    labels: stream.labels,
    time: (time += BigInt(random.pick([0, 1, 1, 5]))),
    line: `line ${index >> 1}`,
    metadata: createLabels({ side: `${index & 1}` }),
  }));
}

function createReplica(entries: TestEntry[], random: Random): Span {
  const bounds = { minTime: entries[0]!.time, maxTime: entries.at(-1)!.time };
  const blocks: Block[] = [];
  while (entries.length > 0) blocks.push(blockOf(entries.splice(0, random.int(1, MAX_BLOCK_ROWS))));
  return { kind: "memory", ...bounds, bytes: 0, open: async () => blocks.map(toBlockHandle) };
}

function formatRows({ times, text, starts, ends, metadata }: Block): string[] {
  return Array.from(times, (time, row) =>
    [
      time,
      fromUtf8(text, starts[row], ends[row]),
      pairsToStrings(getRowPairs(metadata, row)),
    ].join(),
  );
}

for (const direction of ["forward", "backward"] as const) {
  test(`a ${direction} scan deduplicates three replicas a few blocks at a time`, async () => {
    for (let seed = 1; seed <= 60; seed++) {
      const random = new Random(seed);
      const all = generateEntries(random);
      const hasGaps = seed % 2 === 0;
      // For each entry, the replica that lacks it. Any number other than 0, 1 or 2 means that all
      // replicas have it.
      const missingFromReplica = all.map(() => (hasGaps ? random.int(0, seed) : -1));
      const spans = [0, 1, 2].map((replica) =>
        createReplica(
          all.filter((_, index) => missingFromReplica[index] !== replica),
          random,
        ),
      );
      const scanner = new SourceScanner(SINGLE_TENANT, [
        { streams: async () => [{ stream, spans }] },
      ]);
      const blocks: Block[] = [];
      const request = { matchers: [], from: 0n, through: 10_000n, direction };
      const context = {
        clock: new SimClock(0n),
        stats: newScanStats(),
        memory: unlimitedMemory(),
      };
      for await (const { block } of scanner.scan(request, context)) blocks.push(block);
      if (direction === "backward") blocks.reverse();
      const found = blocks.flatMap(formatRows);
      const expected = formatRows(blockOf(all));
      // `parseFloat` reads the timestamp at the start of each row.
      assert.deepEqual(
        found.map(Number.parseFloat),
        expected.map(Number.parseFloat),
        `seed ${seed}`,
      );
      // With gaps, ignore the order of lines with equal timestamps. It is defined only if the first
      // replica has all of them.
      assert.deepEqual(hasGaps ? found.sort() : found, hasGaps ? expected.sort() : expected);
      assert.ok(
        blocks.every(({ rows }) => rows <= 3 * MAX_BLOCK_ROWS),
        `seed ${seed}`,
      );
    }
  });
}
