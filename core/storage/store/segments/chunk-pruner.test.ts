/** Tests searches for an id, which consult the index segments before they list chunks. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createLabels } from "../../../lib/labels/labels.ts";
import type { ChunkRef } from "../../../model/chunk-ref.ts";
import { newScanStats } from "../../../model/stats.ts";
import type { RowGroup } from "../../../ports/chunk-index.ts";
import type { GroupFilter } from "../../../ports/log-source.ts";
import {
  createLayoutQuerier,
  EPOCH,
  MEMORY,
  runRangeQuery,
  SECOND,
} from "../../../server/routes/testing/storage-layouts.ts";
import { Random } from "../../../sim/random.ts";
import type { Window } from "../../tsdb/chunk-list.ts";
import { ChunkPruner } from "./chunk-pruner.ts";
import type { SegmentFinder } from "./finder.ts";

test("searches for ids in lines, metadata and stream labels find what a plain scan finds", async () => {
  const random = new Random(1);
  const ids = Array.from({ length: 40 }, () => `${random.int(1e8, 1e9)}ab${random.int(1e8, 1e9)}`);
  const streams = [
    createLabels({ app: "x", pod: "a" }),
    createLabels({ app: "x", pod: "b" }),
    createLabels({ app: "x", pod: "c", trace: ids[0]! }),
  ];
  const entries = Array.from({ length: 60 }, (_, second) => ({
    labels: random.pick(streams),
    time: EPOCH + BigInt(second) * SECOND,
    line: `request=${random.pick(ids)} ${"padding ".repeat(8)}`,
    metadata: createLabels({ trace: random.pick(ids) }),
  }));
  const plain = await createLayoutQuerier(entries, MEMORY);
  // Most lines are stored in small chunks with segments. The rest stay in the ingester.
  const indexed = await createLayoutQuerier(entries, {
    ...MEMORY,
    flushedTenths: 9,
    linesPerFlush: 12,
    hasSegments: true,
  });
  let searchesWithResults = 0;
  for (const id of ids.slice(0, 12)) {
    for (const filter of [`|= "${id}"`, `| trace="${id}"`, `| logfmt | request="${id}"`]) {
      for (const selector of ['{app="x"}', '{pod=~"a|b"}']) {
        const query = `${selector} ${filter}`;
        const start = EPOCH + BigInt(random.int(0, 30)) * SECOND;
        const range = { start, end: start + 35n * SECOND };
        const expected = await runRangeQuery(plain, query, range);
        assert.deepEqual(await runRangeQuery(indexed, query, range), expected, query);
        if (expected.kind === "streams" && expected.streams.length > 0) searchesWithResults++;
      }
    }
  }
  assert.ok(searchesWithResults > 15, `${searchesWithResults} searches had results`);
});

/** Returns a pruner whose lookups find each chunk by itself, where `locate` says. */
function createPruner(locate: (ref: ChunkRef) => { group: object; blocks: number } | undefined) {
  const finder = {
    findInSummary: () => "none",
    findRun(_: bigint, refs: readonly ChunkRef[], first: number) {
      const found = locate(refs[first]!);
      return found && { ...found, segment: {}, count: 1, firstRow: 0, rows: 1 };
    },
  } as unknown as SegmentFinder;
  return new ChunkPruner({ search: async (_, attempt) => attempt(finder), countLookups() {} });
}

test("a chunk is located once, and again only if it is uncovered or its group was unreadable", async () => {
  const group = {} as RowGroup;
  const covered = { fromMs: 0, throughMs: 9, checksum: 1, kb: 1, entries: 1 };
  const uncovered = { ...covered, checksum: 2 };
  const selection = [{ stream: { labels: [], fingerprint: 1n }, chunks: [covered, uncovered] }];
  let located = 0;
  const pruner = createPruner((ref) => {
    located++;
    return ref === covered ? { group, blocks: 1 } : undefined;
  });
  // Returns how many chunks were looked up in the segments, and the chunks that survived pruning.
  const search = async (verdict: "none" | "unreadable") => {
    const groupFilter: GroupFilter = () => async () => verdict;
    located = 0;
    const series = await pruner.prune([selection], {
      tenant: "t",
      window: covered,
      groupFilter,
      stats: newScanStats(),
    });
    return { located, listed: series.flatMap(({ chunks }) => chunks) };
  };
  assert.deepEqual(await search("none"), { located: 2, listed: [uncovered] });
  assert.deepEqual(await search("none"), { located: 1, listed: [uncovered] });
  assert.deepEqual(await search("unreadable"), { located: 1, listed: [covered, uncovered] });
  assert.deepEqual(await search("none"), { located: 2, listed: [uncovered] });
});

test("the statistics do not count the pruned chunks of hidden streams", async () => {
  const ref = { fromMs: 0, throughMs: 9, checksum: 1, kb: 1, entries: 1 };
  const selection = [1n, 2n].map((fingerprint) => ({
    stream: { labels: [], fingerprint },
    chunks: [ref],
  }));
  const location = { group: {}, blocks: 3 };
  const pruner = createPruner(() => location);
  const stats = newScanStats();
  await pruner.prune([selection], {
    tenant: "t",
    window: ref,
    groupFilter: () => async () => "none",
    wants: ({ fingerprint }) => fingerprint === 1n,
    stats,
  });
  assert.equal(stats.chunksRef, 1);
  assert.equal(stats.blocksSkipped, 3);
});

test("pruning by a selection's totals equals pruning chunk by chunk", async () => {
  const random = new Random(2);
  const groups = [{ rows: 1 }, { rows: 2 }] as RowGroup[];
  const pruner = createPruner(({ checksum }) => ({
    group: groups[checksum % 2]!,
    blocks: checksum,
  }));
  for (let round = 0; round < 300; round++) {
    const generateWindow = () => {
      const fromMs = random.int(0, 4);
      return { fromMs, throughMs: fromMs + random.int(1, 6) };
    };
    const chunks = [1, 2, 3].map((checksum) => ({
      ...generateWindow(),
      checksum,
      kb: 1,
      entries: 1,
    }));
    const selection = [{ stream: { labels: [], fingerprint: 1n }, chunks }];
    const matchingGroup = random.pick([undefined, ...groups]);
    const groupFilter: GroupFilter = () => async (group) =>
      group === matchingGroup ? "all" : "none";
    const search = async (window: Window, wants?: () => boolean) => {
      const stats = newScanStats();
      const series = await pruner.prune([selection], {
        tenant: "t",
        window,
        groupFilter,
        wants,
        stats,
      });
      return { series, stats };
    };
    for (const window of [generateWindow(), generateWindow()]) {
      // A stream filter makes the pruner visit every chunk.
      const [byTotals, byChunk] = await Promise.all([search(window), search(window, () => true)]);
      assert.deepEqual(byTotals, byChunk);
    }
  }
});
