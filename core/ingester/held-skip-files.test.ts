import assert from "node:assert/strict";
import { test } from "node:test";
import { portableSearch as search } from "../bytes/search.ts";
import { portableCodecs as codecs } from "../compress/table.ts";
import { EPOCH, elsewhere, SECOND } from "../http/testing/kept-lines.ts";
import { labelsOf, printLabels } from "../labels/labels.ts";
import { DEFAULT_LIMITS } from "../model/default-limits.ts";
import { SINGLE_TENANT } from "../model/tenant.ts";
import { SILENT } from "../ports/journal.ts";
import { UNMETERED } from "../ports/meter.ts";
import { Querier } from "../query/service.ts";
import { doSkipPart } from "../query/skip-part.ts";
import { blockOf } from "../query/testing/memory-scanner.ts";
import { SimClock } from "../sim/clock.ts";
import { SIM_SCHEMA } from "../sim/schema.ts";
import { MemoryObjectStore } from "../sim/store.ts";
import { makeSkipFile } from "../skip/make-file.ts";
import { Bucket } from "../store/bucket.ts";
import { Flusher } from "./flush.ts";
import { HeldSkipFiles } from "./held-skip-files.ts";
import { Ingester } from "./ingester.ts";
import { DEFAULT_INGESTER } from "./settings.ts";
import { IngesterSource } from "./source.ts";

const COUNT = 'sum(count_over_time({app=~".+"}[1h]))';
/** Of lines of 20 bytes, a block has ten. */
const BLOCK_SIZE = 200;

function given({
  bytesMax = 1 << 20,
  chunkRetainPeriodMs = 0,
  chunkTargetSize = 1 << 20,
  skipFilesLater = false,
} = {}) {
  const clock = new SimClock(EPOCH + 600n * SECOND);
  const limits = { of: () => DEFAULT_LIMITS };
  const parts = { schema: SIM_SCHEMA, limits, codecs, clock, journal: SILENT };
  const settings = {
    ...DEFAULT_INGESTER,
    chunkEncoding: "snappy" as const,
    chunkBlockSize: BLOCK_SIZE,
    chunkRetainPeriodMs,
    chunkTargetSize,
  };
  const ingester = new Ingester({ ...parts, settings, meter: UNMETERED });
  const bucket = new Bucket({
    ...{ ...parts, objects: new MemoryObjectStore(), form: "plain", indexPrefix: "index/" },
    ...{ uploader: "a", skipFilesLater },
    // Later is never, here.
    makeSkipFile: (chunk, filters) =>
      skipFilesLater ? new Promise(() => {}) : makeSkipFile(chunk, { codecs, search }, filters),
  });
  const made: number[] = [];
  const making: ReturnType<typeof doSkipPart>[] = [];
  const skips = new HeldSkipFiles(ingester, {
    make: async (lines, filters) => {
      made.push(lines.length);
      making.push(doSkipPart({ lines, filters }, { codecs, search }));
      return (await making.at(-1)!).bytes;
    },
    stored: () => bucket.chunks.skips,
    bytesMax,
  });
  const sources = [new IngesterSource(ingester, skips), bucket.source];
  const querier = new Querier({ sources, limits, clock, search, workers: elsewhere(clock) });
  return {
    made,
    flush: () => new Flusher(ingester, bucket).sweep({ force: true }),
    /** Each number is a line, of that second unless `second` says another. */
    push: async (numbers: number[], { app = "a", second = (number: number) => number } = {}) => {
      const labels = labelsOf({ app });
      const entries = numbers.map((number) => ({
        ...{ labels, metadata: [], time: EPOCH + BigInt(second(number)) * SECOND },
        line: `n=${number} id=${number}`.padEnd(20, "x"),
      }));
      const streams = [{ labels, labelText: printLabels(labels), rows: blockOf(entries) }];
      await ingester.push(SINGLE_TENANT, streams);
    },
    /** What is found, and how many lines were read for it. Then there is time for skip files. */
    ask: async (query: string, { waitMs = 2000, isStored = false } = {}) => {
      const end = EPOCH + 600n * SECOND;
      const start = query.startsWith("{") ? EPOCH : end;
      const manner = { stepMs: 60_000, interval: 0n, limit: 1000, direction: "forward" } as const;
      const run = querier.prepare([SINGLE_TENANT], { kind: "range", query, start, end, ...manner });
      const { result, stats } = await run.run(new AbortController().signal);
      await clock.advance(waitMs);
      // Where the runtime compresses beside us, simulated time does not wait for it.
      while (making.length > 0) await making.shift()!.then(() => clock.advance(0));
      const found =
        result.kind === "streams"
          ? result.streams[0]?.entries.length
          : result.kind === "matrix" && result.series[0]?.values[0];
      return { found, read: stats.scan.headLines + (isStored ? stats.scan.decompressedLines : 0) };
    },
  };
}

function numbers(first: number, end: number): number[] {
  return Array.from({ length: end - first }, (_, index) => first + index);
}

test("after one query, counts read the head alone, and searches the blocks that may have the text", async () => {
  const { push, ask, made } = given();
  await push(numbers(0, 55));
  assert.deepEqual(await ask(COUNT), { found: 55, read: 55 });
  assert.deepEqual(await ask(COUNT), { found: 55, read: 5 });
  assert.deepEqual(await ask('{app="a"} |= "n=23 id=23x"'), { found: 1, read: 15 });
  assert.deepEqual(await ask('{app="a"} | logfmt | n="23"'), { found: 1, read: 15 });
  await push(numbers(55, 78));
  assert.deepEqual(await ask(COUNT), { found: 78, read: 28 });
  assert.deepEqual(await ask(COUNT), { found: 78, read: 8 });
  assert.deepEqual(made, [5, 2]);
});

test("none is made for a query that reads every line anyway", async () => {
  const { push, ask, made } = given();
  await push(numbers(0, 55));
  await ask('{app="a"}');
  await ask('sum(count_over_time({app="a"} | line_format "x" |= "x" [1h]))');
  assert.deepEqual(made, []);
});

test("an entry that two blocks have counts once, whether they overlap or touch", async () => {
  for (const second of [(number: number) => number, () => 7]) {
    const { push, ask } = given();
    await push(numbers(0, 90), { second });
    await push(numbers(0, 90), { second });
    for (let again = 0; again < 6; again++) assert.equal((await ask(COUNT)).found, 90);
  }
});

test("a chunk that is put in order and stored has the file of the store in their place", async () => {
  const { push, ask, flush, made } = given({ chunkRetainPeriodMs: 60_000 });
  await push(numbers(30, 60));
  await push(numbers(0, 35));
  await ask(COUNT);
  await flush();
  assert.deepEqual(await ask(COUNT), { found: 60, read: 60 });
  assert.deepEqual(await ask(COUNT), { found: 60, read: 0 });
  assert.equal(made.length, 1);
});

test("without room none is made, until chunks have left memory", async () => {
  const { push, ask, flush } = given({ bytesMax: 1 });
  await push(numbers(0, 55));
  await ask(COUNT);
  await push(numbers(0, 55), { app: "b" });
  await ask(COUNT, { waitMs: 20_000 });
  assert.deepEqual(await ask(COUNT, { waitMs: 20_000 }), { found: 110, read: 60 });
  await flush();
  await push(numbers(0, 55), { app: "c" });
  await ask(COUNT);
  assert.deepEqual(await ask(COUNT), { found: 165, read: 5 });
});

const NEEDLE = '{app="a"} |= "n=23 id=23x"';

test("after a needle, new blocks have filters at once: in the next chunks too, and stored ones that wait for their file", async () => {
  const { push, ask, flush } = given({ bytesMax: 0, chunkTargetSize: 700, skipFilesLater: true });
  await push(numbers(0, 5));
  await ask(NEEDLE);
  await push(numbers(5, 200));
  const held = await ask(NEEDLE);
  assert.ok(held.found === 1 && held.read <= 70, `${held.read} of 200 lines`);
  await flush();
  assert.deepEqual(await ask(NEEDLE, { isStored: true }), { found: 1, read: 10 });
});

test("filters find every line of a chunk that is put in order", async () => {
  for (const skipFilesLater of [false, true]) {
    const { push, ask, flush } = given({ skipFilesLater });
    await push([60]);
    await ask(NEEDLE);
    await push([...numbers(30, 60), ...numbers(0, 30).reverse()]);
    for (const isStored of [false, true]) {
      if (isStored) await flush();
      for (const number of numbers(0, 61)) {
        const { found, read } = await ask(`{app="a"} |= "n=${number} id=${number}x"`, {
          isStored,
          waitMs: 0,
        });
        assert.ok(found === 1 && read <= 21, `line ${number}: ${found} found, ${read} read`);
      }
    }
  }
});

test("blocks get no filters once nobody has looked for a needle for two minutes", async () => {
  const { push, ask } = given({ bytesMax: 0 });
  await push(numbers(0, 5));
  await ask(NEEDLE, { waitMs: 121_000 });
  await push(numbers(5, 55));
  assert.deepEqual(await ask(NEEDLE), { found: 1, read: 55 });
});
