/** Tests that sharing a file search with a worker never changes the selected lines. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { LineBounds } from "../../../analysis/logfile/line-splitter.ts";
import { utf8 } from "../../../lib/bytes/text.ts";
import { streamOf } from "../../../logql/stages/testing/blocks.ts";
import { parseLogQuery } from "../../../logql/syntax/parse.ts";
import { Random } from "../../../sim/random.ts";
import { planLogScan } from "../plan/physical.ts";
import { createSelectHandler, ParallelSelector, type SelectWorker } from "./parallel-selector.ts";

const BUFFERS = 20;
const random = new Random(1);
const generateLine = () =>
  `{"status":${random.int(200, 550)},"pad":"${"x".repeat(random.int(0, 8000))}"}`;
/** The text is about 2.4 MB, so the 20 buffers outlast the selector's 32 MiB speed trial. */
const text = utf8(Array.from({ length: 600 }, generateLine).join("\r\n"));

const listBounds = ({ starts, ends, count }: LineBounds) => [
  starts.slice(0, count),
  ends.slice(0, count),
];

/** Checks a search in which each buffer seems to take `bufferMs`, and counts the worker's tasks. */
async function countTasks(handler: SelectWorker, bufferMs: number): Promise<number> {
  let nowMs = 0;
  let tasks = 0;
  const clock = {
    ticksMs: () => (nowMs += bufferMs),
    sleep: () => new Promise<void>((resolve) => setTimeout(resolve)),
  };
  const worker: SelectWorker = (task) => {
    tasks++;
    return handler(task);
  };
  const consumer = planLogScan(parseLogQuery('{app="x"} | json | status >= 500'));
  const selector = new ParallelSelector(consumer, {
    clock,
    worker,
    inputBytes: BUFFERS * text.length,
  });
  const stream = streamOf({ app: "x" });
  const expected = new LineBounds();
  const actual = new LineBounds();
  for (let index = 0; index < BUFFERS; index++) {
    // Vary the start, so that every buffer is different.
    const buffer = text.subarray(5000 * index);
    selector.local.select(buffer, expected, stream);
    await selector.select(buffer, actual, stream);
    assert.ok(expected.count > 0);
    assert.deepEqual(listBounds(actual), listBounds(expected));
  }
  return tasks;
}

test("a slow search is shared with the worker, and a fast one is not", async () => {
  assert.ok((await countTasks(createSelectHandler(), 1000)) > 2);
  assert.equal(await countTasks(createSelectHandler(), 1), 0);
});

test("the calling thread takes over from a worker that fails, stalls or cannot start", async () => {
  // In each case, the worker gets no task after the first.
  assert.equal(await countTasks(() => Promise.reject(new Error("failed")), 1000), 1);
  assert.equal(await countTasks(() => new Promise(() => {}), 1000), 1);
  assert.equal(await countTasks(async () => undefined, 1000), 1);
});
