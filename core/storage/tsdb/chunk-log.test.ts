/**
 * Tests ChunkLog, which buffers the chunk references of each series during an index merge, against
 * a simple map of lists.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { ChunkColumns } from "./chunk-columns.ts";
import { writeChunkColumns } from "./chunk-list.ts";
import { ChunkLog, NO_RECORD } from "./chunk-log.ts";
import type { RawSeries } from "./series-walk.ts";

/** Encodes chunks as a raw series, surrounded by unrelated bytes as in a real index file. */
function encodeSeries(chunks: readonly ChunkRef[]): RawSeries {
  const columns = new ChunkColumns();
  columns.addAll(chunks);
  const out = new ByteWriter();
  out.text("what is before it in the file");
  const chunksStart = out.size;
  writeChunkColumns(out, columns);
  const chunksEnd = out.size;
  out.text("and after");
  return {
    fingerprintHigh: 0,
    fingerprintLow: 0,
    labelSymbols: new Uint32Array(0),
    labelCount: 0,
    bytes: out.view(),
    chunksStart,
    chunksEnd,
    chunkCount: chunks.length,
  };
}

const chunkArbitrary = fc.record(
  {
    fromMs: fc.integer({ min: 1_698_000_000_000, max: 1_698_000_000_009 }),
    throughMs: fc.integer({ min: 1_698_000_000_010, max: 1_698_000_000_012 }),
    checksum: fc.constantFrom(0, 1, 2 ** 32 - 1),
    kb: fc.constant(2 ** 33),
    entries: fc.constant(7),
  },
  { noNullPrototype: true },
);
const SERIES_COUNT = 5;
/** Generates appends, each as a series number, its chunks, and whether to compact afterwards. */
const stepsArbitrary = fc.array(
  fc.tuple(fc.nat(SERIES_COUNT - 1), fc.array(chunkArbitrary, { maxLength: 4 }), fc.boolean()),
  { maxLength: 60 },
);

test("take() returns a series' chunks sorted and deduplicated, regardless of when the log was compacted", () => {
  fc.assert(
    fc.property(stepsArbitrary, fc.integer({ min: 1, max: 400 }), (steps, maxAppendBytes) => {
      const log = new ChunkLog(maxAppendBytes);
      const newestRecords = new Float64Array(SERIES_COUNT).fill(NO_RECORD);
      const expected = Array.from({ length: SERIES_COUNT }, () => new Map<string, ChunkRef>());
      const compact = () => {
        const uncompacted = [...newestRecords.keys()].filter((series) =>
          log.isUncompacted(newestRecords[series]!),
        );
        log.compact(Uint32Array.from(uncompacted), newestRecords);
      };
      for (const [series, chunks, shouldCompact] of steps) {
        newestRecords[series] = log.append(newestRecords[series]!, encodeSeries(chunks));
        for (const chunk of chunks) expected[series]!.set(JSON.stringify(chunk), chunk);
        if (shouldCompact || log.isFull) compact();
      }
      if (!log.isCompacted) compact();
      const columns = new ChunkColumns();
      for (const [series, chunks] of expected.entries()) {
        log.take(newestRecords[series]!, columns);
        const inOrder = [...chunks.values()].toSorted(
          (a, b) => a.fromMs - b.fromMs || a.throughMs - b.throughMs || a.checksum - b.checksum,
        );
        assert.deepEqual(columns.refs(), inOrder);
      }
    }),
    { seed: 20231102, numRuns: 300 },
  );
});

test("releasing consumed pages leaves other pages intact", () => {
  const log = new ChunkLog();
  const seriesCount = 20_000;
  const createChunk = (series: number, round: number): ChunkRef => ({
    fromMs: 1_698_000_000_000 + round,
    throughMs: 1_698_000_050_000 + series,
    checksum: series * 3,
    kb: 700,
    entries: round,
  });
  const newestRecords = new Float64Array(seriesCount);
  const allSeries = Uint32Array.from(newestRecords.keys());
  for (const round of [0, 1, 2]) {
    for (const series of allSeries) {
      newestRecords[series] = log.append(
        newestRecords[series]!,
        encodeSeries([createChunk(series, round)]),
      );
    }
    log.compact(allSeries, newestRecords);
  }
  const columns = new ChunkColumns();
  // Take series alternately from both ends, so that the middle pages are released last.
  for (let taken = 0; taken < seriesCount; taken++) {
    const distanceFromEnd = Math.floor(taken / 2);
    const series = taken % 2 === 0 ? distanceFromEnd : seriesCount - 1 - distanceFromEnd;
    log.take(newestRecords[series]!, columns);
    // Checking a sample keeps the test fast.
    if (taken % 97 > 0) continue;
    assert.deepEqual(
      columns.refs(),
      [0, 1, 2].map((round) => createChunk(series, round)),
    );
  }
});
