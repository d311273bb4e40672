import assert from "node:assert/strict";
import { test } from "node:test";
import { portableSearch as search } from "../bytes/search.ts";
import { portableCodecs as codecs } from "../compress/table.ts";
import { EPOCH, elsewhere, SECOND } from "../http/testing/kept-lines.ts";
import { labelsOf, printLabels } from "../labels/labels.ts";
import { blockOf } from "../logql/exec/testing/memory-scanner.ts";
import { DEFAULT_LIMITS } from "../model/limits.ts";
import { SINGLE_TENANT } from "../model/tenant.ts";
import { SILENT } from "../ports/journal.ts";
import { UNMETERED } from "../ports/meter.ts";
import { Querier } from "../querier/service.ts";
import { doSkipPart } from "../querier/skip-part.ts";
import { SimClock } from "../sim/clock.ts";
import { SIM_SCHEMA } from "../sim/schema.ts";
import { MemoryObjectStore } from "../sim/store.ts";
import { makeSkipFile } from "../skip/skip-file.ts";
import { Bucket } from "../store/bucket.ts";
import { Flusher } from "./flush.ts";
import { HeldSkipFiles } from "./held-skip-files.ts";
import { Ingester } from "./ingester.ts";
import { DEFAULT_INGESTER } from "./settings.ts";
import { IngesterSource } from "./source.ts";

const COUNT = 'sum(count_over_time({app=~".+"}[1h]))';
/** Of lines of 20 bytes, a block has ten. */
const BLOCK_SIZE = 200;

function given({ bytesMax = 1 << 20, chunkRetainPeriodMs = 0 } = {}) {
  const clock = new SimClock(EPOCH + 600n * SECOND);
  const limits = { of: () => DEFAULT_LIMITS };
  const parts = { schema: SIM_SCHEMA, limits, codecs, clock, journal: SILENT };
  const settings = { ...DEFAULT_INGESTER, chunkBlockSize: BLOCK_SIZE, chunkRetainPeriodMs };
  const ingester = new Ingester({ ...parts, settings, meter: UNMETERED });
  const bucket = new Bucket({
    ...{ ...parts, objects: new MemoryObjectStore(), form: "plain", indexPrefix: "index/" },
    ...{ uploader: "a", makeSkipFile: (chunk) => makeSkipFile(chunk, { codecs, search }) },
  });
  const made: number[] = [];
  const making: ReturnType<typeof doSkipPart>[] = [];
  const skips = new HeldSkipFiles(ingester, {
    make: async (lines) => {
      made.push(lines.length);
      making.push(doSkipPart({ lines }, { codecs, search }));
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
    ask: async (query: string, { waitMs = 2000 } = {}) => {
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
      return { found, read: stats.scan.headLines };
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
