/** The main file of worker threads: they run parts of queries, one after the other. */
import { collectGarbage } from "../adapters/bun/garbage.ts";
import { serveTasks } from "../adapters/bun/threads.ts";
import { doPart } from "../core/query/exchange/run-task.ts";
import type { PartResult, PartTask } from "../core/query/exchange/tasks.ts";
import { runtime } from "./wire/runtime.ts";

/** Bytes of lines after which there is garbage worth collecting, by kind of task: scans give most memory back as they go. */
const READ_BYTES: Record<PartTask["kind"], number> = {
  filter: 512 << 20,
  metric: 256 << 20,
  text: 48 << 20,
  pack: 768 << 20,
  skip: 8 << 20,
};
/** A collection for each chunk is worth its time only in a process of this size. */
const [SMALL_BYTES, LARGER_MAX] = [256 << 20, 6];
/** What is left is collected when no task has come for so long. */
const IDLE_MS = 500;

/** Of what is worth a collection. */
let share = 0;
let timer: ReturnType<typeof setTimeout> | undefined;

// A thread between two tasks holds up nobody.
function collectAfter(ms: number): void {
  clearTimeout(timer);
  timer = setTimeout(collect, ms);
}

function collect(): void {
  share = 0;
  collectGarbage(true);
}

function readBytesOf({ kind }: PartTask): number {
  const larger = kind === "skip" ? process.memoryUsage.rss() / SMALL_BYTES : 1;
  return READ_BYTES[kind] * Math.max(1, Math.min(LARGER_MAX, larger));
}

const tools = { ...runtime, collect: () => void (share = 1) };

serveTasks(async (task: PartTask, signal): Promise<PartResult> => {
  clearTimeout(timer);
  if (share >= 1) collect();
  try {
    return await doPart(task, tools, signal);
  } finally {
    share += task.lineBytes / readBytesOf(task);
    collectAfter(share >= 1 ? 0 : IDLE_MS);
  }
});
