/** Tests the order in which the scheduler runs ingest, query and background jobs. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Job } from "../../ports/clock.ts";
import {
  deriveSignal,
  LoopScheduler,
  newJob,
  queryJob,
  RunQueue,
  TIME_SLICE_MS,
} from "./scheduler.ts";

/**
 * Queues each character as an item of its job, and returns the characters in the order they are
 * dequeued.
 */
function dequeueOrder(...jobs: [Job, string][]): string {
  const queue = new RunQueue<[Job, string]>();
  for (const [job, items] of jobs) for (const item of items) queue.add(job, [job, item]);
  let order = "";
  for (let next = queue.take(); next !== undefined; next = queue.take()) {
    const [job, item] = next;
    job.serviceMs++;
    order += item;
  }
  return order;
}

const longQuery = (): Job => ({ workClass: "query", serviceMs: 100 });

test("the job that has run least goes first, and each job's items keep their order", () => {
  // Every fourth turn is round-robin, which is why "a" precedes "4".
  assert.equal(dequeueOrder([longQuery(), "abcd"], [newJob("query"), "1234"]), "123a4bcd");
  assert.equal(dequeueOrder([newJob("query"), "abc"], [newJob("query"), "123"]), "a1b2c3");
});

test("a long job still gets every fourth turn while new jobs keep arriving", () => {
  const queue = new RunQueue<string>();
  const long = longQuery();
  for (let index = 0; index < 100; index++) queue.add(long, "long");
  const taken = Array.from({ length: 40 }, (_, index) => {
    if (index % 4 < 3) queue.add(newJob("query"), "new");
    return queue.take();
  });
  assert.equal(taken.filter((item) => item === "long").length, 10);
});

test("ingest and background work keep their shares however many queries wait", () => {
  const queries = Array.from({ length: 50 }, (): [Job, string] => [newJob("query"), "q"]);
  const order = dequeueOrder(...queries, [newJob("background"), "bb"], [newJob("ingest"), "iiiii"]);
  // The classes rotate as "iqiqiqib", and a class with nothing queued is skipped.
  assert.equal(order.slice(0, 14), "iqiqiqibiqqqbq");
});

test("a long flush gets a fifth of the turns however many pushes and queries wait", () => {
  const others = (["ingest", "query", "background"] as const).flatMap((workClass) =>
    Array.from({ length: 100 }, (): [Job, string] => [newJob(workClass), "."]),
  );
  const order = dequeueOrder(...others, [{ workClass: "flush", serviceMs: 100 }, "f".repeat(100)]);
  assert.equal(order.slice(0, 100).replaceAll(".", "").length, 20);
});

test("a removed item is not served, and removing an absent one does nothing", () => {
  const queue = new RunQueue<string>();
  const job = newJob("query");
  const other = newJob("ingest");
  for (const item of "abc") queue.add(job, item);
  queue.add(other, "1");
  for (const item of "bx") queue.remove(job, item);
  for (const item of "11") queue.remove(other, item);
  assert.deepEqual([queue.take(), queue.take(), queue.take()], ["a", "c", undefined]);
});

test("derived signals belong to the job of their query", () => {
  const { signal } = new AbortController();
  const scan = new AbortController();
  const derived = deriveSignal(deriveSignal(signal, scan.signal), new AbortController().signal);
  assert.equal(queryJob(derived), queryJob(signal));
  assert.notEqual(queryJob(scan.signal), queryJob(signal));
  scan.abort();
  assert.deepEqual([derived.aborted, signal.aborted], [true, false]);
});

test("each loop iteration grants one whole slice, and an idle scheduler stops", async () => {
  const callbacks: (() => void)[] = [];
  let nowMs = 0;
  const scheduler = new LoopScheduler({
    ticksMs: () => nowMs,
    nextIteration: (callback) => callbacks.push(callback),
  });
  const job = newJob("query");
  let resumed = 0;
  for (let index = 0; index < 3; index++) void scheduler.yield(job).then(() => resumed++);
  for (let iteration = 1; iteration <= 3; iteration++) {
    assert.equal(scheduler.isSliceOver(nowMs), false);
    nowMs += TIME_SLICE_MS;
    assert.equal(scheduler.isSliceOver(nowMs), true);
    assert.equal(callbacks.length, 1);
    callbacks.pop()!();
    await Promise.resolve();
    assert.equal(resumed, iteration);
  }
  // The last iteration finds no work and schedules no further one.
  callbacks.pop()!();
  assert.equal(callbacks.length, 0);
  assert.equal(job.serviceMs, 3 * TIME_SLICE_MS);
});

/** Runs steps of some milliseconds, and returns their classes' initials, grouped by iteration. */
async function runSteps(
  ...steps: [job: Job, ms: number, count: number, mayShare?: boolean][]
): Promise<string> {
  const iterations: (() => void)[] = [];
  const ticks: (() => void)[] = [];
  let nowMs = 0;
  const scheduler = new LoopScheduler({
    ticksMs: () => nowMs,
    nextIteration: (callback) => iterations.push(callback),
    afterMicrotasks: (callback) => ticks.push(callback),
  });
  let order = "";
  const add = async (job: Job, ms: number, mayShare = true) => {
    await scheduler.yield(job, mayShare);
    order += job.workClass[0];
    nowMs += ms;
  };
  for (const [job, ms, count, mayShare] of steps)
    for (let step = 0; step < count; step++) void add(job, ms, mayShare);
  for (const iterate of iterations) {
    for (let next: typeof iterate | undefined = iterate; next !== undefined; next = ticks.pop()) {
      next();
      await Promise.resolve();
    }
    order += " ";
  }
  return order.trim();
}

test("short steps share a slice within their class, and are charged only their time", async () => {
  const flush = newJob("flush");
  const order = await runSteps([flush, TIME_SLICE_MS / 4, 6], [newJob("query"), TIME_SLICE_MS, 4]);
  assert.equal(order, "q ffff q q ff q");
  assert.equal(flush.serviceMs, 1.5 * TIME_SLICE_MS);
});

test("a step that needs a whole slice shares it with no earlier or later one", async () => {
  const job = newJob("flush");
  assert.equal(await runSteps([job, 0, 2], [job, 0, 1, false], [job, 0, 2]), "ff f ff");
});

test("a class with long steps gets fewer turns, and all of them once it is alone", async () => {
  const order = await runSteps(
    [newJob("flush"), TIME_SLICE_MS, 8],
    [newJob("query"), 6 * TIME_SLICE_MS, 4],
  );
  assert.equal(order, "q f f f f q f f f f q q");
});

test("owners take turns, however many new jobs one of them has", () => {
  const many = Array.from({ length: 5 }, (): [Job, string] => [
    { ...newJob("query"), owner: "a" },
    "a",
  ]);
  assert.equal(dequeueOrder(...many, [{ ...longQuery(), owner: "b" }, "bbb"]), "abababaa");
});
