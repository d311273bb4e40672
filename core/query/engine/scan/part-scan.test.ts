/** Compares scans of an ingester's parts by ranges, and on threads, with the scan by chunk. */
import assert from "node:assert/strict";
import { afterEach, test } from "node:test";
import { rounds } from "../../../../fixtures/rounds.ts";
import { Ingester } from "../../../ingest/ingester/ingester.ts";
import { DEFAULT_INGESTER } from "../../../ingest/ingester/settings.ts";
import { IngesterSource } from "../../../ingest/ingester/source.ts";
import { MemoryCache } from "../../../lib/cache/cache.ts";
import { portableCodecs } from "../../../lib/compress/codecs.ts";
import { MemoryBudget } from "../../../lib/concurrency/memory-budget.ts";
import { unlessAborted } from "../../../lib/concurrency/unless-aborted.ts";
import { createLabels, labelValue } from "../../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../../model/default-limits.ts";
import { Unavailable } from "../../../model/errors.ts";
import { configureFastPaths, takeFastPathUses } from "../../../model/fast-paths.ts";
import { SINGLE_TENANT } from "../../../model/tenant.ts";
import { NOOP_LOGGER } from "../../../ports/logger.ts";
import { NOOP_METER } from "../../../ports/meter.ts";
import type { ReadInput } from "../../../ports/workers.ts";
import {
  createCloningWorkers,
  createQueryMemory,
  EPOCH,
  indexRecentLines,
  push,
  SECOND,
} from "../../../server/routes/testing/storage-layouts.ts";
import { SimClock } from "../../../sim/clock.ts";
import { Random } from "../../../sim/random.ts";
import { SIM_SCHEMA } from "../../../sim/schema.ts";
import type { IndexTask, TaskWorkers } from "../exchange/tasks.ts";
import { Querier } from "../querier.ts";
import type { TestEntry } from "./memory-scanner.ts";
import { createPartialResultRegion } from "./partial-results.ts";

const PARTS = 9;
const SMALL_TASKS = "indexTasks.taskRows=1,narrowSelections=off";
const COUNT = 'sum by (service_name) (count_over_time({app="x"} [10s]))';
const RANGE_QUERIES = [
  COUNT,
  'count_over_time({app="x"} |= "disk" [7s])',
  'sum by (pod, level) (bytes_over_time({app="x", pod!="3"} | logfmt | drop __error__ [20s]))',
  'sum(count_over_time({app="x", pod!~"3|6"} |= "full" [10s]))',
  // Only some streams have the label `level` themselves.
  'sum(count_over_time({app="x"} | logfmt | level="warn" [5s] offset 1s))',
  'sum(count_over_time({app="x"} |= "full n=1" [5s])) / sum(count_over_time({app="x"} [5s]))',
  'sum by (pod) (count_over_time({app="x"} |= "disk" [5s])) + on () group_left sum(bytes_rate({app="x"} [4s]))',
  'quantile_over_time(0.5, {app="x"} | logfmt | unwrap n | __error__="" [10s]) by (service_name)',
  'sum(sum_over_time({app="x"} | logfmt | unwrap n | __error__="" [10s]))',
  'sum by (user) (count_over_time({app="x"} | regexp `user=(?P<user>\\w+)` [10s]))',
  '{app="x"} |= "disk full"',
  '{app="x"} | logfmt | n > 90',
];
const TOP_USERS = 'topk(3, sum by (user) (count_over_time({app="x"} | logfmt [70s])))';
/** The shorter window may begin within a millisecond of a part that the scan needs whole. */
const TWO_WINDOWS = 'sum(count_over_time({app="x"} [42s])) / sum(count_over_time({app="x"} [70s]))';

type Behaviour = (threads: TaskWorkers) => TaskWorkers["run"];

const damage: (read: ReadInput) => ReadInput =
  (read) =>
  async (...range) =>
    (await read(...range)).map((byte) => byte ^ 1);

const THREADS: Record<string, Behaviour> = {
  working: ({ run }) => run,
  ending: () => () => Promise.reject(new Unavailable("a thread ended")),
  stalled: () => async (_, signal) => {
    await unlessAborted(signal!, new Promise(() => {}));
    throw signal!.reason;
  },
  "reading damaged bytes":
    ({ run }) =>
    (task, signal, read) =>
      run(task, signal, damage(read!)),
};

afterEach(() => configureFastPaths(""));

async function createTestbed(seed: number, linesPerPart = 120) {
  const random = new Random(seed);
  const clock = new SimClock(EPOCH + 600n * SECOND, 0);
  const limits = { forTenant: () => ({ ...DEFAULT_LIMITS, splitQueriesByIntervalMs: 0 }) };
  const deps = { clock, limits, codecs: portableCodecs, logger: NOOP_LOGGER, meter: NOOP_METER };
  const ingester = new Ingester({
    ...deps,
    schema: SIM_SCHEMA,
    settings: { ...DEFAULT_INGESTER, chunkTargetSize: 500 },
    indexMemory: new MemoryBudget().holder("live_segments"),
  });
  let resent: TestEntry[] = [];
  for (let part = 0; part < PARTS; part++) {
    const entries = Array.from({ length: linesPerPart }, () => {
      const pod = random.int(0, 11);
      const labels = { app: "x", service_name: `s${pod % 3}`, pod: `${pod}` };
      // A few lines are late, so that chunks overlap.
      const second = 10 * part + (random.chance(0.005) ? -15 : random.int(0, 9));
      const fields = `level=${random.pick(["info", "warn"])} user=u${random.int(0, 9)}`;
      const message = random.pick(["disk full", "disk ok", "done"]);
      return {
        labels: createLabels(pod === 5 ? { ...labels, level: "warn" } : labels),
        time: EPOCH + BigInt(second) * SECOND + random.pick([0n, 1n, 501n, SECOND / 2n]),
        metadata: [],
        // The index has no fields of a line that repeats one.
        line: `${fields} ${message} n=${random.int(0, 99)} f=0.${random.int(1, 999)}${random.chance(0.02) ? " n=7" : ""}`,
      };
    });
    // Lines that are sent again go to a later chunk, and must count once.
    if (part === 1) resent = entries.filter(({ labels }) => labelValue(labels, "pod") === "2");
    await push(ingester, part === 6 ? [...entries, ...resent] : entries, {});
    await indexRecentLines(ingester);
  }
  const budget = new MemoryBudget(1 << 30);
  const run = async (request: object, behaviour?: Behaviour, caching = {}) => {
    const inline = createCloningWorkers(clock);
    const threads = behaviour && { maxThreads: 3, run: behaviour(inline) };
    const querier = new Querier({
      ...deps,
      ...caching,
      sources: [new IngesterSource(ingester)],
      workers: { ...inline, findThreads: () => threads },
      memory: createQueryMemory(budget, clock),
    });
    const base = { limit: 1000, direction: "forward", interval: 0n, stepMs: 5000 };
    const prepared = querier.prepare([SINGLE_TENANT], { ...base, ...request } as never);
    const { result, stats } = await prepared.run(new AbortController().signal);
    assert.equal(budget.usedBytes, 0);
    return { result, scan: stats.scan };
  };
  return { random, run, budget };
}

const range = (query: string, start = EPOCH, end = EPOCH + 100n * SECOND) => ({
  kind: "range",
  query,
  start,
  end,
});

test("results equal those of the scan by chunk, whatever becomes of the threads", async () => {
  takeFastPathUses();
  for (let seed = 0; seed < Math.max(2, rounds(2)); seed++) {
    const { random, run } = await createTestbed(seed);
    const drawTime = (first: number, last: number) =>
      EPOCH + BigInt(random.int(first, last)) * SECOND + random.pick([0n, 0n, 100n]);
    const requests = [
      ...RANGE_QUERIES.map((query) => range(query, drawTime(0, 25), drawTime(65, 100))),
      { kind: "instant", query: TOP_USERS, time: drawTime(70, 90) },
      { kind: "instant", query: TWO_WINDOWS, time: EPOCH + 85n * SECOND + 100n },
    ];
    for (const request of requests) {
      configureFastPaths("wholeRuns=off,columns=off");
      const { result } = await run(request);
      configureFastPaths(SMALL_TASKS);
      for (const [name, behaviour] of [["no", undefined] as const, ...Object.entries(THREADS)]) {
        const actual = await run(request, behaviour);
        assert.deepEqual(actual.result, result, `seed ${seed}, ${name} threads: ${request.query}`);
      }
    }
  }
  const { wholeRuns = 0, indexTasks = 0 } = takeFastPathUses();
  assert.ok(wholeRuns > 0 && indexTasks > 0, `${wholeRuns} scans and ${indexTasks} tasks`);
});

test("a sum and the statistics do not depend on which thread scans a batch", async () => {
  const { run } = await createTestbed(1);
  configureFastPaths(SMALL_TASKS);
  const request = range('sum(sum_over_time({app="x"} | logfmt | unwrap f [60s]))');
  const [shared, alone] = [
    await run(request, THREADS["working"]),
    await run(request, THREADS["stalled"]),
  ];
  assert.deepEqual(shared.result, alone.result);
  assert.equal(shared.scan.indexedLines, alone.scan.indexedLines);
  assert.equal(shared.scan.postFilterLines, alone.scan.postFilterLines);
});

test("values that threads have counted are reused by the next ranking", async () => {
  const { run } = await createTestbed(2);
  const caching = { partialResults: createPartialResultRegion(new MemoryCache()) };
  for (const second of [75n, 80n, 88n]) {
    const request = { kind: "instant", query: TOP_USERS, time: EPOCH + second * SECOND };
    configureFastPaths("wholeRuns=off");
    const { result } = await run(request);
    configureFastPaths(SMALL_TASKS);
    assert.deepEqual((await run(request, THREADS["working"], caching)).result, result);
  }
});

test("a scan reserves memory for the rows that its search finds, not for their groups", async () => {
  const { run, budget } = await createTestbed(4, 4000);
  const measurePeak = async (fastPaths: string) => {
    let peakBytes = 0;
    budget.onGrowth = () => (peakBytes = Math.max(peakBytes, budget.usedBytes));
    configureFastPaths(fastPaths);
    await run(range('sum(count_over_time({app="x"} |= "absent" [10s]))'));
    return peakBytes;
  };
  assert.equal(await measurePeak(""), await measurePeak("wholeRuns=off"));
});

test("a task that only searches carries no streams", async () => {
  const { run } = await createTestbed(3);
  configureFastPaths(SMALL_TASKS);
  const tasks: IndexTask[] = [];
  await run(range('count_over_time({app="x"} |~ "disk.*n=1" [10s])'), (threads) => (...call) => {
    tasks.push(call[0] as IndexTask);
    return threads.run(...call);
  });
  assert.ok(tasks.length > 0);
  assert.deepEqual(
    tasks.flatMap(({ classes }) => classes),
    [],
  );
});

test("a query with many series, or a search for an ID, stays on the calling thread", async () => {
  const { run } = await createTestbed(3);
  const countTasks = async (query: string) => {
    let tasks = 0;
    await run(range(query), (threads) => (...call) => {
      tasks++;
      return threads.run(...call);
    });
    return tasks;
  };
  configureFastPaths(`${SMALL_TASKS},indexTasks.maxSeries=5,idFilter=off`);
  assert.ok((await countTasks(COUNT)) > 0);
  assert.equal(await countTasks('sum by (user) (count_over_time({app="x"} | logfmt [10s]))'), 0);
  assert.equal(await countTasks('{app="x"} |= "5f2c91d07be34a68"'), 0);
});
