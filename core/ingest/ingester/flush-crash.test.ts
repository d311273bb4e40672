/**
 * Crashes a simulated server (`Machine`) at every upload and checkpoint step of a batched flush.
 * Acknowledged lines must appear exactly once, also after another flush. A fault `{ op, nth, stop:
 * true }` simulates a crash at the nth such operation. Chunks are stored under `fake/`, the default
 * tenant.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Machine } from "../../../fixtures/machine.ts";

const STREAMS = 10;

/**
 * Ten streams are flushed sequentially in batches of three, so that each put is a separate crash
 * point.
 */
async function setup(): Promise<{ machine: Machine; lines: string[] }> {
  const machine = await new Machine({}, 1, { flushBatchStreams: 3, concurrentFlushes: 1 }).boot();
  const lines: string[] = [];
  for (let stream = 0; stream < STREAMS; stream++) {
    const line = `line of ${stream}`;
    await machine.push({ app: "a", stream: String(stream) }, [[stream, line]]);
    lines.push(line);
  }
  return { machine, lines: lines.sort() };
}

async function flushUntilKilled({ process }: Machine): Promise<void> {
  await process.lifecycle.flusher.sweep({ force: true }).catch(() => {});
}

async function assertLines(
  machine: Machine,
  lines: readonly string[],
  when: string,
): Promise<void> {
  assert.deepEqual(await machine.lines('{app="a"}'), lines, when);
  await machine.process.lifecycle.flusher.sweep({ force: true });
  assert.deepEqual(await machine.lines('{app="a"}'), lines, `${when}, and stored`);
  assert.equal(machine.process.ingester.instance("fake" as never).streamCount, 0, when);
}

test("a crash at any put of a flush loses and duplicates no line", async () => {
  for (const path of ["fake/*", "index/*"]) {
    // Each of the four batches uploads one index file.
    for (let nth = 1; nth <= (path === "fake/*" ? STREAMS : 4); nth++) {
      // The crash happens either before (0) or after (1) the object is stored.
      for (const writtenFraction of [0, 1]) {
        const { machine, lines } = await setup();
        machine.objects.faults.add({ op: "put", path, nth, writtenFraction, stop: true });
        await flushUntilKilled(machine);
        machine.objects.faults.clear();
        machine.objects.restart();
        await machine.crash("power");
        await assertLines(
          machine,
          lines,
          `put ${nth} of ${path}, writtenFraction ${writtenFraction}`,
        );
      }
    }
  }
});

test("a crash at any checkpoint step keeps the lines acknowledged during the flush", async () => {
  for (const op of ["append", "write", "sync", "rename", "remove"]) {
    for (let nth = 1; nth <= 3; nth++) {
      const { machine, lines } = await setup();
      machine.disk.faults.add({ op, nth, stop: true });
      const flushed = flushUntilKilled(machine);
      // The push may fail, but must survive if it is acknowledged.
      const isAcknowledged = await machine.push({ app: "a", stream: "0" }, [[99, "late"]]).then(
        () => true,
        () => false,
      );
      await flushed;
      machine.disk.faults.clear();
      await machine.crash("process");
      const found = await machine.lines('{app="a"}');
      const expected = isAcknowledged || found.includes("late") ? [...lines, "late"].sort() : lines;
      await assertLines(machine, expected, `${op} ${nth}`);
    }
  }
});
