/**
 * Tests the worker thread pool, using a worker that sums numbers. `maxThreads` is the number of threads,
 * and tasks that share a signal belong to one query.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, test } from "node:test";
import { Corrupt, LimitExceeded, Unavailable } from "../../../core/model/errors.ts";
import type { SumTask } from "./testing/adding-thread.ts";
import { ThreadPool } from "./thread-pool.ts";

const program = join(import.meta.dirname, "testing/adding-thread.ts");
const threads = new ThreadPool<SumTask, number>({ program, maxThreads: 2 });
after(() => threads.stop());

const sharedNumbers = new Uint8Array(new SharedArrayBuffer(3));
sharedNumbers.set([1, 2, 3]);

test("all tasks complete when there are more tasks than threads", async () => {
  // The tasks sum [1, 2, 3], [2, 3] and [3] in turn.
  const sums = Array.from({ length: 9 }, (_, start) =>
    threads.run({ numbers: sharedNumbers.subarray(start % 3) }),
  );
  assert.deepEqual(await Promise.all(sums), [6, 5, 3, 6, 5, 3, 6, 5, 3]);
});

test("a task's error keeps its class and fields", async () => {
  await assert.rejects(threads.run({ numbers: sharedNumbers, behaviour: "fail" }), (error) => {
    assert.ok(error instanceof LimitExceeded);
    assert.equal(error.limit, "max_sum");
    return true;
  });
});

test("a task gets the bytes that it asks for, or the error of the read", async () => {
  const task = { numbers: sharedNumbers, behaviour: "read" } as const;
  const input = Uint8Array.of(10, 20, 30, 40);
  const read = async (_: number, offset: number, length: number) =>
    input.subarray(offset, offset + length);
  assert.equal(await threads.run(task, undefined, read), 50);
  assert.equal(input.length, 4);
  const fail = () => Promise.reject(new Corrupt("it is cut off"));
  await assert.rejects(threads.run(task, undefined, fail), Corrupt);
  await assert.rejects(threads.run(task), Unavailable);
});

test("a thread that exits fails its task and is replaced", async () => {
  await assert.rejects(threads.run({ numbers: sharedNumbers, behaviour: "exit" }), Unavailable);
  assert.equal(await threads.run({ numbers: sharedNumbers }), 6);
});

test("an urgent task runs beside that of a busy thread, and fails with it", async (context) => {
  const isUrgent = ({ behaviour }: SumTask) => behaviour !== "wait";
  const pool = new ThreadPool<SumTask, number>({ program, maxThreads: 1, isUrgent });
  context.after(() => pool.stop());
  const waiting = pool.run({ numbers: sharedNumbers, behaviour: "wait" });
  assert.equal(await pool.run({ numbers: sharedNumbers }), 6);
  const exiting = pool.run({ numbers: sharedNumbers, behaviour: "exit" });
  await Promise.all([waiting, exiting].map((task) => assert.rejects(task, Unavailable)));
  assert.equal(await pool.run({ numbers: sharedNumbers }), 6);
});

test("a cancelled task frees its thread", async () => {
  // Of the four waiting tasks, two occupy both threads and two are queued.
  const controller = new AbortController();
  const waiting = Array.from({ length: 4 }, () =>
    threads.run({ numbers: sharedNumbers, behaviour: "wait" }, controller.signal),
  );
  const after = threads.run({ numbers: sharedNumbers });
  controller.abort(new Error("enough"));
  for (const task of waiting) await assert.rejects(task, /enough/);
  assert.equal(await after, 6);
});

test("a new query's task runs before those of a query that has already used the thread", async () => {
  const singleThread = new ThreadPool<SumTask, number>({ program, maxThreads: 1 });
  after(() => singleThread.stop());
  const longQuery = new AbortController().signal;
  const shortQuery = new AbortController().signal;
  await singleThread.run({ numbers: sharedNumbers }, longQuery);
  let done = 0;
  const all = Array.from({ length: 10 }, () =>
    singleThread.run({ numbers: sharedNumbers }, longQuery).then(() => done++),
  );
  await singleThread.run({ numbers: sharedNumbers }, shortQuery);
  assert.ok(done <= 2, `${done} tasks went before it`);
  await Promise.all(all);
});

test("a task is prepared for sending only once a thread is free", async () => {
  let prepared = 0;
  // Each preparation drops one more number, so the sums show the order of preparation.
  const prepareTask = ({ numbers }: SumTask) => ({ numbers: numbers.subarray(prepared++) });
  const singleThread = new ThreadPool<SumTask, number>({ program, maxThreads: 1, prepareTask });
  after(() => singleThread.stop());
  const sums = [1, 2, 3].map(() => singleThread.run({ numbers: sharedNumbers }));
  assert.equal(prepared, 1);
  assert.deepEqual(await Promise.all(sums), [6, 5, 3]);
});
