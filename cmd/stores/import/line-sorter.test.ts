/** Tests that unordered lines end up complete and sorted, in chunks that stay within one day. */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { test } from "node:test";
import * as fc from "fast-check";
import { bunCodecs } from "../../../adapters/runtime/bun/codecs.ts";
import { fromUtf8 } from "../../../core/lib/bytes/text.ts";
import { createLabels } from "../../../core/lib/labels/labels.ts";
import { Unavailable } from "../../../core/model/errors.ts";
import { DAY_MS, type Schema } from "../../../core/model/schema.ts";
import { SINGLE_TENANT } from "../../../core/model/tenant.ts";
import { readBlock, readSymbols, readTable } from "../../../core/storage/chunk/decode.ts";
import { openObject } from "../../../core/storage/chunk/object.ts";
import type { StoredChunk } from "../../../core/storage/store/sink.ts";
import { ChunkWriter } from "./chunk-writer.ts";
import { LineSorter } from "./line-sorter.ts";

const SCHEMA: Schema = [
  {
    fromMs: 0,
    schema: "v13",
    store: "tsdb",
    objectStore: "memory",
    indexPrefix: "index_",
    tableMs: DAY_MS,
  },
];
const HOUR_NS = 3_600_000_000_000n;
/** 2020-01-01T00:00:00Z, so hour 0 begins a day. */
const START = 1_577_836_800_000_000_000n;

interface InputLine {
  readonly stream: string;
  readonly hour: number;
}

/**
 * Imports the lines, `batchSize` at a time, with a sort buffer of `maxBufferBytes`, and returns the chunks.
 * With `uploadsFail`, every upload throws.
 */
async function importLines(
  lines: readonly InputLine[],
  {
    maxBufferBytes,
    batchSize,
    uploadsFail = false,
  }: { maxBufferBytes: number; batchSize: number; uploadsFail?: boolean },
): Promise<StoredChunk[]> {
  const chunks: StoredChunk[] = [];
  const sink = {
    put: async (chunk: StoredChunk) => {
      if (uploadsFail) throw new Unavailable("no answer");
      chunks.push(chunk);
    },
    uploadIndex: async () => {},
  };
  const deps = { sink, schema: SCHEMA, codecs: bunCodecs, tenant: SINGLE_TENANT };
  const sorter = new LineSorter(new ChunkWriter(deps), { maxBufferBytes });
  const entries = lines.map(({ stream, hour }, index) => ({
    stream,
    entry: {
      time: START + BigInt(hour) * HOUR_NS,
      line: `${stream} ${hour} ${index}`,
      metadata: [],
    },
  }));
  for (let offset = 0; offset < entries.length; offset += batchSize) {
    const batchEntries = entries.slice(offset, offset + batchSize);
    const streams = ["a", "b"].map((name) => ({
      labels: createLabels({ app: name }),
      entries: batchEntries.filter(({ stream }) => stream === name).map(({ entry }) => entry),
    }));
    await sorter.send({ streams: streams.filter((stream) => stream.entries.length > 0) });
  }
  await sorter.close();
  return chunks;
}

async function readChunkLines({ object }: StoredChunk): Promise<{ time: bigint; line: string }[]> {
  const { chunk } = openObject(object);
  const table = readTable(chunk);
  const symbols = await readSymbols(chunk, table, bunCodecs);
  const lines: { time: bigint; line: string }[] = [];
  for (const meta of table.blocks) {
    const { times, text, starts, ends } = await readBlock(chunk, table, meta, symbols, bunCodecs);
    for (let row = 0; row < meta.rows; row++) {
      lines.push({ time: times[row]!, line: fromUtf8(text, starts[row]!, ends[row]!) });
    }
  }
  return lines;
}

function countTempDirs(): number {
  return readdirSync(tmpdir()).filter((name) => name.startsWith("lokits-spill-")).length;
}

const lines = fc.array(fc.record({ stream: fc.constantFrom("a", "b"), hour: fc.nat(200) }), {
  maxLength: 120,
});

test("every line ends up in a sorted, single-day chunk, whatever the buffer size", () =>
  fc.assert(
    fc.property(
      lines,
      fc.constantFrom(50, 400, 1 << 20),
      fc.integer({ min: 1, max: 30 }),
      async (input, maxBufferBytes, batchSize) => {
        const before = countTempDirs();
        const chunks = await importLines(input, { maxBufferBytes, batchSize });
        const found: string[] = [];
        for (const chunk of chunks) {
          const chunkLines = await readChunkLines(chunk);
          assert.equal(chunkLines.length, chunk.ref.entries);
          const times = chunkLines.map(({ time }) => time);
          assert.deepEqual(
            times,
            times.toSorted((a, b) => Number(a - b)),
          );
          const days = new Set(times.map((time) => time / (24n * HOUR_NS)));
          assert.equal(days.size, 1);
          assert.ok(chunkLines.every(({ line }) => line.startsWith(`${chunk.labels[0]![1]} `)));
          found.push(...chunkLines.map(({ line }) => line));
        }
        const want = input.map(({ stream, hour }, index) => `${stream} ${hour} ${index}`);
        assert.deepEqual(found.sort(), want.sort());
        assert.equal(countTempDirs(), before);
      },
    ),
    { seed: 7, numRuns: 60 },
  ));

test("sorted input produces one chunk per day and stream", async () => {
  // 240 hourly lines cover ten days.
  const input = Array.from({ length: 240 }, (_, index) => ({ stream: "a", hour: index }));
  const chunks = await importLines(input, { maxBufferBytes: 400, batchSize: 7 });
  assert.equal(chunks.length, 10);
});

test("shuffled input produces at most two chunks per day and stream", async () => {
  // Multiplying by 97 modulo 240 shuffles the hours of ten days.
  const input = Array.from({ length: 240 }, (_, index) => ({
    stream: "a",
    hour: (index * 97) % 240,
  }));
  const chunks = await importLines(input, { maxBufferBytes: 800, batchSize: 5 });
  assert.ok(chunks.length <= 20, `${chunks.length} chunks`);
});

test("a failing bucket aborts the import and leaves no temporary files", async () => {
  const before = countTempDirs();
  // Shuffling the hours produces late lines, which spill to a temporary file.
  const input = Array.from({ length: 240 }, (_, index) => ({
    stream: "a",
    hour: (index * 97) % 240,
  }));
  await assert.rejects(
    importLines(input, { maxBufferBytes: 400, batchSize: 5, uploadsFail: true }),
    {
      name: "Unavailable",
    },
  );
  assert.equal(countTempDirs(), before);
});
