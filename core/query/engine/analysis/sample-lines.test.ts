/** Tests how much of a very large range is decoded for a sample. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { unlimitedMemory } from "../../../lib/concurrency/memory-budget.ts";
import { createLabels } from "../../../lib/labels/labels.ts";
import { parseLogQuery } from "../../../logql/syntax/parse.ts";
import { DEFAULT_LIMITS } from "../../../model/default-limits.ts";
import { newScanStats } from "../../../model/stats.ts";
import { msToNs } from "../../../model/time.ts";
import type { BlockHandle } from "../../../ports/log-source.ts";
import type { Scanner } from "../scan/query-context.ts";
import { createStoppedClock } from "../testing/evaluate.ts";
import { createStoredSpan } from "../testing/stored-span.ts";
import { sampleLines } from "./sample-lines.ts";

const STREAMS = 10;
const BLOCKS_PER_CHUNK = 10;
const BLOCKS_PER_STREAM = 200;
/** Each stream has one line in every millisecond. */
const BLOCK_ROWS = 1000;
const END_MS = BLOCKS_PER_STREAM * BLOCK_ROWS;

function createHandle(firstMs: number): BlockHandle {
  const read = async () => ({
    rows: BLOCK_ROWS,
    times: new BigInt64Array(BLOCK_ROWS).map((_, row) => msToNs(firstMs + row)),
    text: Uint8Array.of(120),
    starts: new Uint32Array(BLOCK_ROWS),
    ends: new Uint32Array(BLOCK_ROWS).fill(1),
  });
  const maxTime = msToNs(firstMs + BLOCK_ROWS - 1);
  return { minTime: msToNs(firstMs), maxTime, rows: BLOCK_ROWS, bytes: BLOCK_ROWS, read };
}

function* listChunks(entries: number) {
  for (let pod = 0; pod < STREAMS; pod++) {
    const stream = { labels: createLabels({ pod: `${pod}` }), fingerprint: BigInt(pod) };
    for (let first = 0; first < BLOCKS_PER_STREAM; first += BLOCKS_PER_CHUNK) {
      const handles = Array.from({ length: BLOCKS_PER_CHUNK }, (_, block) =>
        createHandle((first + block) * BLOCK_ROWS),
      );
      const { chunk } = createStoredSpan();
      const span = createStoredSpan({
        chunk: { ...chunk, ref: { ...chunk.ref, entries } },
        minTime: handles[0]!.minTime,
        maxTime: handles.at(-1)!.maxTime,
        open: async () => handles,
      });
      yield { stream, span };
    }
  }
}

/** Returns the sample, and the fraction of all blocks that was decoded. */
async function drawSample(
  stride: number,
  { maySkipBlocks = false, copies = 1, entries = BLOCKS_PER_CHUNK * BLOCK_ROWS },
) {
  const chunks = Array.from({ length: copies }, () => [...listChunks(entries)]).flat();
  let decoded = 0;
  const scanner: Scanner = {
    async *scan({ from, through, selectSpans }) {
      const isInRange = (part: { minTime: bigint; maxTime: bigint }) =>
        part.minTime < through && part.maxTime >= from;
      const seen = new Set<string>();
      for (const { stream, span } of selectSpans!(chunks.filter(({ span }) => isInRange(span))))
        for (const handle of (await span.open()).filter(isInRange)) {
          const key = `${stream.fingerprint} ${handle.minTime}`;
          if (seen.has(key)) continue;
          seen.add(key);
          decoded++;
          yield { stream, block: await handle.read() };
        }
    },
    aggregate: () => assert.fail("a sample needs no counts"),
  };
  const range = { start: 0n, end: msToNs(END_MS), step: 0n, interval: 0n };
  const sample = await sampleLines(
    parseLogQuery('{pod=~".+"}'),
    [{ startMs: 0, endMs: END_MS, stride, maySkipBlocks }],
    {
      scanner,
      clock: createStoppedClock(0n),
      memory: unlimitedMemory(),
      stats: newScanStats(),
      params: { ...range, limit: 0, direction: "forward", instant: false, limits: DEFAULT_LIMITS },
    },
  );
  return { sample, readFraction: decoded / (STREAMS * BLOCKS_PER_STREAM) };
}

test("a sample of a very large range decodes few blocks, and stays uniform", async () => {
  const stride = 10_000;
  const perStream = END_MS / stride;
  for (const [maySkipBlocks, maxFraction] of [
    [false, 0.25],
    [true, 0.01],
  ] as const) {
    const { sample, readFraction } = await drawSample(stride, { maySkipBlocks });
    assert.ok(readFraction < maxFraction, `${readFraction}`);
    // With skipping, a block supplies 24 lines, so the size is that coarse.
    const tolerance = maySkipBlocks ? 0.6 : 0.15;
    assert.ok(Math.abs(sample.length / (STREAMS * perStream) - 1) < tolerance, `${sample.length}`);
    if (maySkipBlocks) continue;
    for (let pod = 0; pod < STREAMS; pod++) {
      const count = sample.filter(({ stream }) => stream[0]![1] === `${pod}`).length;
      assert.ok(Math.abs(count / perStream - 1) < 0.4, `pod ${pod} has ${count}`);
    }
  }
});

test("overlapping chunks of a very large range are sampled by time slices", async () => {
  const { sample, readFraction } = await drawSample(10_000, { copies: 2 });
  assert.ok(readFraction < 0.6, `${readFraction}`);
  assert.ok(Math.abs(sample.length / 200 - 1) < 0.15, `${sample.length}`);
});

test("chunks without a line count, as boltdb-shipper lists them, are sampled by time slices", async () => {
  const { sample, readFraction } = await drawSample(10_000, { entries: 0 });
  assert.ok(readFraction < 0.6, `${readFraction}`);
  assert.ok(Math.abs(sample.length / 200 - 1) < 0.15, `${sample.length}`);
});
