/** Tests the columns that queries extract from the text of indexed rows and share. */
import assert from "node:assert/strict";
import { afterEach, test } from "node:test";
import { rounds } from "../../../../fixtures/rounds.ts";
import { createLabels } from "../../../lib/labels/labels.ts";
import { PipelineError } from "../../../logql/stages/pipeline-error.ts";
import { configureFastPaths, takeFastPathUses } from "../../../model/fast-paths.ts";
import { SINGLE_TENANT } from "../../../model/tenant.ts";
import {
  createCloningWorkers,
  createLayoutQuerier,
  EPOCH,
  INDEXED_LAYOUT,
  isSameMatrix,
  MEMORY,
  SECOND,
} from "../../../server/routes/testing/storage-layouts.ts";
import { WrappedLogs } from "../operators/text/testing/wrapped-logs.ts";
import type { Querier } from "../querier.ts";

const CACHING = { ...INDEXED_LAYOUT, cachesResults: true };

afterEach(() => configureFastPaths(""));

interface Window {
  readonly from?: number;
  readonly to?: number;
  readonly signal?: AbortSignal;
}

function ask(querier: Querier, query: string, { from = 0, to = 60, signal }: Window = {}) {
  const [start, end] = [from, to].map((seconds) => EPOCH + BigInt(seconds) * SECOND);
  const range = { kind: "range", start: start!, end: end!, stepMs: 5000, interval: 0n } as const;
  const request = { ...range, query, limit: 1, direction: "forward" } as const;
  return querier.prepare([SINGLE_TENANT], request).run(signal ?? new AbortController().signal);
}

test("concurrent queries get the same results from shared columns as from text", async () => {
  let uses = 0;
  for (let seed = 0; seed < rounds(6); seed++) {
    const random = new WrappedLogs(seed);
    const format = random.format();
    const lines = random.arrayOf(10, 30, () => random.line(format));
    const streams = ["p", "q", "r"].map((pod) =>
      createLabels([["app", "x"], ["pod", pod], ...random.labels()]),
    );
    const entries = Array.from({ length: 300 }, (_, index) => ({
      labels: random.pick(streams),
      time: EPOCH + BigInt(index) * 200_000_000n + random.pick([0n, 1n]),
      line: random.pick(lines),
      metadata: random.labels(),
    }));
    const plain = await createLayoutQuerier(entries, MEMORY);
    const layout = {
      ...CACHING,
      blockSize: random.pick([400, 4000]),
      linesPerFlush: random.pick([300, 100]),
    };
    const caching = await createLayoutQuerier(entries, layout, 2000);
    for (let round = 0; round < 5; round++) {
      const stages = random.pipeline(format);
      const panels = random.arrayOf(4, 4, () => {
        const query = random.metric(
          `{app="x", pod=~"${random.pick([".+", "p", "q|r"])}"} ${stages}`,
          "[7s]",
        );
        const from = random.int(0, 40);
        return { query, from, to: random.pick([from, from + 20, 60]) };
      });
      // The line that an error names depends on the order of the scan.
      const askAll = (querier: Querier) =>
        Promise.all(
          panels.map(({ query, ...window }) =>
            ask(querier, query, window).then(
              ({ result }) => result,
              (error) => assert.ok(error instanceof PipelineError, error),
            ),
          ),
        );
      configureFastPaths("textColumns=off");
      const expected = await askAll(plain);
      configureFastPaths("");
      for (const [index, result] of (await askAll(caching)).entries()) {
        const other = expected[index];
        if (result && other && isSameMatrix(result, other)) continue;
        assert.deepEqual(result, other, `seed ${seed}: ${panels[index]!.query}`);
      }
      uses += takeFastPathUses().cachedColumns ?? 0;
    }
  }
  assert.ok(uses > 5 * rounds(6), `${uses} uses`);
});

const DOCKER_LINES = Array.from({ length: 600 }, (_, index) => ({
  labels: createLabels({ app: "x" }),
  time: EPOCH + BigInt(index + 1) * 100_000_000n,
  line: JSON.stringify({
    log: `a=${index % 2} b=${index % 3} c=${index % 5} id=${index} pad=${"x".repeat(80)}`,
  }),
  metadata: [],
}));

function countBy(label: string): string {
  return `sum by (${label}) (count_over_time({app="x"} | json | line_format "{{.log}}" | logfmt [5s]))`;
}

async function countReadLines(querier: Querier, query: string, window?: Window): Promise<number> {
  return (await ask(querier, query, window)).stats.scan.decompressedLines;
}

test("the panels of a dashboard read the text twice at most", async () => {
  configureFastPaths("paneReuse=off");
  const querier = await createLayoutQuerier(DOCKER_LINES, CACHING);
  const counts = [];
  for (const label of ["a", "a", "b", "c", "a, c"])
    counts.push(await countReadLines(querier, countBy(label)));
  assert.deepEqual(counts, [600, 0, 600, 0, 0]);

  const concurrent = await createLayoutQuerier(DOCKER_LINES, CACHING);
  const all = await Promise.all(
    ["a", "b", "c", "a, c"].map((label) => countReadLines(concurrent, countBy(label))),
  );
  assert.deepEqual(all.sort(), [0, 0, 600, 600]);
});

test("a parser that the columns cannot stand in for reads the line", async () => {
  const caching = await createLayoutQuerier(DOCKER_LINES.slice(0, 30), CACHING);
  const plain = await createLayoutQuerier(DOCKER_LINES.slice(0, 30), MEMORY);
  const manySteps = '| pattern "<p> <_>" '.repeat(16);
  for (const query of [
    'count_over_time({app="x"} | json | pattern "<p> <_>" [5s])',
    'sum without (p) (count_over_time({app="x"} | pattern "<p> <_>" | logfmt [5s]))',
    `sum by (p, log) (count_over_time({app="x"} ${manySteps} | json [5s]))`,
  ])
    assert.deepEqual((await ask(caching, query)).result, (await ask(plain, query)).result, query);
});

test("a wider range reads only the blocks of the rows that are new to the cache", async () => {
  configureFastPaths("paneReuse=off");
  const querier = await createLayoutQuerier(DOCKER_LINES, { ...CACHING, blockSize: 2000 });
  await ask(querier, countBy("a"), { to: 50 });
  const lines = await countReadLines(querier, countBy("a"));
  assert.ok(lines >= 100 && lines < 130, `${lines} lines`);
});

test("a query that is cancelled while it extracts does not fail one that waits for it", async () => {
  const querier = await createLayoutQuerier(DOCKER_LINES, CACHING, 2000, (clock) => {
    const workers = createCloningWorkers(clock);
    return {
      ...workers,
      run(task, signal) {
        if (task.kind === "extract") first.abort(new Error("cancelled"));
        return workers.run(task, signal);
      },
    };
  });
  const first = new AbortController();
  const cancelled = assert.rejects(ask(querier, countBy("a"), first), /cancelled/);
  const { result } = await ask(querier, countBy("a"));
  await cancelled;
  const plain = await createLayoutQuerier(DOCKER_LINES, MEMORY);
  assert.deepEqual(result, (await ask(plain, countBy("a"))).result);
});

test("a column that was extracted for some rows is completed for the others", async () => {
  configureFastPaths("paneReuse=off");
  const caching = await createLayoutQuerier(DOCKER_LINES, { ...CACHING, blockSize: 2000 });
  const plain = await createLayoutQuerier(DOCKER_LINES, MEMORY);
  await ask(caching, countBy("a"));
  await ask(caching, countBy("b"), { to: 50 });
  const { result, stats } = await ask(caching, countBy("b"));
  assert.deepEqual(result, (await ask(plain, countBy("b"))).result);
  const lines = stats.scan.decompressedLines;
  assert.ok(lines >= 100 && lines < 130, `${lines} lines`);
  assert.equal(await countReadLines(caching, countBy("b")), 0);
});
