/** Tests the CPU and heap profiler. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Unavailable } from "../../../core/model/errors.ts";
import { systemClock } from "./clock.ts";
import { bunProfiler, collectStacks } from "./profiler.ts";

const NEVER_ABORTED = new AbortController().signal;

/** Burns CPU until `done` resolves. */
async function burnUntil(done: Promise<unknown>): Promise<number> {
  let ended = false;
  void done.then(() => {
    ended = true;
  });
  let sum = 0;
  while (!ended) {
    for (let round = 0; round < 200_000; round++) sum += Math.sqrt(sum + round);
    await new Promise((resolve) => setImmediate(resolve));
  }
  return sum;
}

test("cpu() sees the function that runs, with its file and line", async () => {
  const profiling = bunProfiler(systemClock).cpu(400, NEVER_ABORTED);
  await burnUntil(profiling);
  const { periodUs, stacks } = await profiling;
  assert.equal(periodUs, 10_000);
  const frames = stacks.flatMap(({ frames }) => frames);
  const burnFrame = frames.find(({ name }) => name === "burnUntil");
  assert.ok(burnFrame !== undefined, JSON.stringify(frames));
  assert.match(burnFrame.file, /\/adapters\/runtime\/bun\/profiler\.test\.ts$/);
  // `burnUntil` is within the first 40 lines of this file.
  assert.ok(burnFrame.line > 0 && burnFrame.line < 40, String(burnFrame.line));
});

test("cpu() stops on abort and rejects concurrent calls", async () => {
  const profiler = bunProfiler(systemClock);
  const controller = new AbortController();
  const first = profiler.cpu(3_600_000, controller.signal);
  await assert.rejects(profiler.cpu(1, NEVER_ABORTED), Unavailable);
  controller.abort();
  await first;
  await profiler.cpu(1, NEVER_ABORTED);
});

test("heap() counts objects by kind", async () => {
  const kept = Array.from({ length: 5000 }, (_, index) => new Map([[index, index]]));
  const { sizes, objects } = await bunProfiler(systemClock).heap({ collect: true });
  assert.ok(sizes["heapSize"]! > 100_000);
  const maps = objects.find(([kind]) => kind === "Map")?.[1] ?? 0;
  assert.ok(maps >= kept.length, String(maps));
});

test("collectStacks() returns each sampled stack, innermost frame first", () => {
  const node = (id: number, functionName: string, hitCount: number, children: number[]) => ({
    id,
    hitCount,
    children,
    callFrame: {
      functionName,
      scriptId: "1",
      columnNumber: 0,
      lineNumber: id - 1,
      url: `file:///x/${functionName}.ts`,
    },
  });
  const frame = (name: string, line: number) => ({
    name: name || "(anonymous)",
    line,
    file: `/x/${name}.ts`,
  });
  // The root calls `a`, which calls an anonymous function and `c`. A node's ID is also its line.
  // The root and `c`, which has no samples, give no stacks.
  const tree = [node(1, "(root)", 4, [2]), node(2, "a", 1, [3, 4]), node(3, "", 2, [])];
  assert.deepEqual(collectStacks([...tree, node(4, "c", 0, [])]), [
    { frames: [frame("a", 2)], count: 1 },
    { frames: [frame("", 3), frame("a", 2)], count: 2 },
  ]);
  assert.deepEqual(collectStacks([]), []);
});

test("a running profile does not keep the data of the closures that it has sampled", async () => {
  const { promise: sleeping, resolve: onSleep } = Promise.withResolvers<void>();
  const wakeUps: (() => void)[] = [];
  const sleep = () =>
    new Promise<void>((wakeUp) => {
      wakeUps.push(wakeUp);
      onSleep();
    });
  const stop = new AbortController();
  const profiling = bunProfiler({ ...systemClock, sleep }).cpu(60_000, stop.signal);
  await sleeping;
  const sampled = Array.from({ length: 20 }, runClosure);
  wakeUps.shift()!();
  await systemClock.sleep(50);
  Bun.gc(true);
  const retained = sampled.filter((data) => data.deref() !== undefined).length;
  const isRunning = wakeUps.length > 0;
  stop.abort();
  wakeUps.shift()?.();
  const { stacks } = await profiling;
  assert.ok(isRunning, "the profile had one interval");
  assert.ok(retained < 5, `${retained} of 20 are retained`);
  assert.ok(stacks.some(({ frames }) => frames.some(({ name }) => name === "runClosure")));
});

function runClosure(): WeakRef<number[]> {
  const data = [0];
  const spinOnData = () => {
    for (const endMs = performance.now() + 25; performance.now() < endMs;) data[0]!++;
  };
  spinOnData();
  return new WeakRef(data);
}
