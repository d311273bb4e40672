/**
 * Tests queries on streams whose chunks all cover the same time, as when writers with equal labels
 * lag behind each other. Such chunks must be read together, even if they do not fit in memory.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createLabels } from "../../lib/labels/labels.ts";
import {
  createCloningWorkers,
  createLayoutQuerier,
  EPOCH,
  isSameMatrix,
  MEMORY,
  runRangeQuery,
  type StorageLayout,
} from "../../server/routes/testing/storage-layouts.ts";
import { Random } from "../../sim/random.ts";
import type { TestEntry } from "./scan/memory-scanner.ts";

const MB = 1 << 20;
const TASK_BYTES = MB / 2;
const labels = createLabels({ app: "x" });

/** Each flush writes one chunk of about 130 kB, and the last tenth of the lines stays in memory. */
const OVERLAPPING_LAYOUT = {
  ...MEMORY,
  blockSize: 24 << 10,
  flushedTenths: 9,
  linesPerFlush: 32,
  queryMemoryBytes: 3 * MB,
};

/** Returns 4 MB of lines that hardly compress, at random times. A tenth of them are duplicates. */
function generateEntries(seed: number): TestEntry[] {
  const random = new Random(seed);
  const entries: TestEntry[] = [];
  for (let n = 0; n < 1000; n++) {
    const time = EPOCH + BigInt(1_000_000 * random.int(0, 60_000) + n);
    const line = `n=${n} kind=k${n % 7} body=${(random.bytes(3000)).toBase64()}`;
    const isDuplicate = n > 0 && random.chance(0.1);
    entries.push(isDuplicate ? random.pick(entries) : { labels, metadata: [], time, line });
  }
  return entries;
}

/** Returns a querier, the plain reference, and the largest input and output of any worker task. */
async function setUp(entries: readonly TestEntry[], layout: StorageLayout) {
  const largestTask = { inputBytes: 0, outputBytes: 0 };
  const querier = await createLayoutQuerier(entries, layout, TASK_BYTES, (clock) => {
    const workers = createCloningWorkers(clock);
    return {
      ...workers,
      async run(task, signal) {
        const result = await workers.run(task, signal);
        const matches = "blocks" in result ? result.blocks.flatMap((blocks) => blocks ?? []) : [];
        const outputBytes = matches.reduce((sum, { text }) => sum + text.length, 0);
        largestTask.inputBytes = Math.max(largestTask.inputBytes, task.lineBytes);
        largestTask.outputBytes = Math.max(largestTask.outputBytes, outputBytes);
        return result;
      },
    };
  });
  return { querier, largestTask, reference: await createLayoutQuerier(entries, MEMORY) };
}

test("log queries read more overlapping chunks than fit", async () => {
  const { querier, reference } = await setUp(generateEntries(1), OVERLAPPING_LAYOUT);
  for (const direction of ["forward", "backward"] as const) {
    for (const stages of ["", '|= "kind=k3"', "| logfmt n | sort by n desc | first 5"]) {
      const query = `{app="x"} ${stages}`;
      const options = { direction, limit: 10 };
      const expected = await runRangeQuery(reference, query, options);
      assert.deepEqual(await runRangeQuery(querier, query, options), expected, query);
    }
  }
});

for (const hasSegments of [false, true]) {
  test(`metric queries read more overlapping chunks than fit, ${hasSegments ? "with" : "without"} an index`, async () => {
    const layout = { ...OVERLAPPING_LAYOUT, hasSegments };
    const { querier, reference, largestTask } = await setUp(
      generateEntries(hasSegments ? 2 : 3),
      layout,
    );
    for (const query of [
      'count_over_time({app="x"}[5s])',
      'sum by (kind) (sum_over_time({app="x"} | logfmt | unwrap n [5s] offset 20s))',
    ]) {
      const expected = await runRangeQuery(reference, query);
      assert.ok(isSameMatrix(await runRangeQuery(querier, query), expected), query);
    }
    assert.ok(largestTask.inputBytes < MB, `a task held ${largestTask.inputBytes} bytes`);
  });
}

test("a sparse block does not make a query hold all the chunks that it overlaps", async () => {
  const ordered = generateEntries(6).sort((a, b) => Number(a.time - b.time));
  // The last chunk has two lines: the oldest and the newest.
  const entries = [...ordered.slice(1, 961), ordered[0]!, ordered.at(-1)!];
  const { querier, reference } = await setUp(entries, { ...OVERLAPPING_LAYOUT, flushedTenths: 10 });
  for (const direction of ["forward", "backward"] as const) {
    const options = { direction, limit: 10 };
    const expected = await runRangeQuery(reference, '{app="x"}', options);
    assert.deepEqual(await runRangeQuery(querier, '{app="x"}', options), expected);
  }
});

test("a query is rejected if not even one block of each chunk fits", async () => {
  const { querier } = await setUp(generateEntries(4), { ...OVERLAPPING_LAYOUT, blockSize: MB });
  for (const query of ['{app="x"}', 'count_over_time({app="x"}[5s])'])
    await assert.rejects(runRangeQuery(querier, query, { limit: 10 }), /the memory limit/);
});

test("a worker does not copy the rows of a large chunk if most of them match", async () => {
  const layout = { ...MEMORY, blockSize: 64 << 10, flushedTenths: 9, linesPerFlush: 225 };
  const { querier, reference, largestTask } = await setUp(generateEntries(5), layout);
  for (const query of ['{app="x"} |= "kind=k3"', '{app="x"} != "kind=k3"'])
    assert.deepEqual(await runRangeQuery(querier, query), await runRangeQuery(reference, query));
  const { outputBytes } = largestTask;
  assert.ok(outputBytes > 0 && outputBytes < MB / 3, `a task returned ${outputBytes} bytes`);
});
