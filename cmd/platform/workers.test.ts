/**
 * Tests the on-demand start of query worker threads, and the environment variable that sets its
 * threshold.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { ThreadPool } from "../../adapters/runtime/bun/thread-pool.ts";
import { createLabels } from "../../core/lib/labels/labels.ts";
import { inlineExchange } from "../../core/query/engine/exchange/run-task.ts";
import { toSharedTask } from "../../core/query/engine/exchange/shared-task.ts";
import type { TaskWorkers } from "../../core/query/engine/exchange/tasks.ts";
import {
  createLayoutQuerier,
  EPOCH,
  MEMORY,
  runRangeQuery,
  SECOND,
} from "../../core/server/routes/testing/storage-layouts.ts";
import { Random } from "../../core/sim/random.ts";
import { program } from "../testing/process.ts";
import { runtime } from "./runtime.ts";
import { startOnDemand } from "./workers.ts";

const QUERIES = [
  '{app="x"} |= "level=warn"',
  '{app="x"} | logfmt | v > 80 | trace="t1"',
  'sum by (level, trace) (count_over_time({app="x"} | logfmt [15s]))',
  'quantile_over_time(0.9, {app="x"} | logfmt | unwrap v [30s]) by (level)',
  'last_over_time({app="x"} | logfmt | unwrap v [10s]) by (level)',
];

/** Each task claims this size, so that small inputs reach the threshold. */
const TASK_BYTES = 2 << 20;

test("threads that start in the middle of a query do not change its result", async () => {
  const threads: TaskWorkers = new ThreadPool({
    program: fileURLToPath(new URL("../thread.ts", import.meta.url)),
    maxThreads: 2,
    prepareTask: toSharedTask,
  });
  for (let seed = 1; seed <= 30; seed++) {
    const random = new Random(seed);
    const entries = Array.from({ length: 200 }, (_, n) => ({
      labels: createLabels({ app: "x", pod: `${random.int(0, 7)}` }),
      time: EPOCH + BigInt(random.int(0, 60)) * SECOND,
      line: `n=${n} v=${random.int(-9, 99)} level=${random.pick(["info", "warn", "error"])}`,
      metadata: createLabels({ trace: random.pick(["", "t0", "t1"]) }),
    }));
    const tasks = { mainThread: 0, threads: 0 };
    const withTaskCounter = (where: keyof typeof tasks, workers: TaskWorkers): TaskWorkers => ({
      maxThreads: workers.maxThreads,
      run: (task, signal) => {
        tasks[where]++;
        return workers.run(task, signal);
      },
    });
    // The threshold lets exactly this many tasks run before the threads start.
    const localTasks = random.int(1, 4);
    const { maxThreads, run } = startOnDemand(
      withTaskCounter("mainThread", inlineExchange(runtime)).run,
      withTaskCounter("threads", threads),
      localTasks * TASK_BYTES,
    );
    const flushedTenths = random.int(0, 10);
    const chunkLayout = {
      ...MEMORY,
      blockSize: 150,
      targetSize: 400,
      flushedTenths,
      pushesFlushedAgain: random.chance(0.5),
    };
    // Tiny chunks and tasks of 300 bytes split each query into many tasks.
    const querier = await createLayoutQuerier(entries, chunkLayout, 300, () => ({
      maxThreads,
      run: (task, signal) => run({ ...task, lineBytes: TASK_BYTES }, signal),
    }));
    const query = QUERIES[seed % QUERIES.length]!;
    const options = { direction: random.pick(["forward", "backward"] as const) };
    const expected = await runRangeQuery(
      await createLayoutQuerier(entries, MEMORY),
      query,
      options,
    );
    assert.deepEqual(await runRangeQuery(querier, query, options), expected, `seed ${seed}`);
    assert.equal(tasks.mainThread, localTasks, `seed ${seed}`);
    assert.ok(tasks.threads > 0, `seed ${seed}`);
  }
});

test("concurrent queries start the threads only once they have together scanned enough", () => {
  const places: string[] = [];
  const runForever = (place: string) => () => {
    places.push(place);
    return new Promise<never>(() => {});
  };
  const threads = { maxThreads: 2, run: runForever("thread") };
  const { run } = startOnDemand(runForever("main"), threads, 2 * TASK_BYTES);
  const task = { kind: "filter", lineBytes: TASK_BYTES } as Parameters<typeof run>[0];
  for (let query = 0; query < 3; query++) void run(task, new AbortController().signal);
  assert.deepEqual(places, ["main", "main", "thread"]);
});

test("LOKITS_THREAD_START_BYTES must be a whole number, or blank", () => {
  const [command, ...args] = program();
  const run = (value: string) =>
    spawnSync(command!, [...args, "fmt"], {
      input: '{a="b"}',
      encoding: "utf8",
      env: { ...process.env, LOKITS_THREAD_START_BYTES: value },
    });
  for (const value of ["32MB", "-1"]) {
    const { status, stderr } = run(value);
    assert.match(
      stderr,
      /^lokits: invalid value for the variable LOKITS_THREAD_START_BYTES: .*\n$/,
    );
    assert.equal(status, 2);
  }
  for (const value of ["", "0"]) assert.equal(run(value).status, 0);
});
