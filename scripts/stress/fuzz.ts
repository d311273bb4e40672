/**
 * Fuzzes the query language for crashes and hangs: `bun scripts/stress/fuzz.ts --count 1000000 --seed 1`.
 * With `--target exports` it fuzzes the readers of exported logs, and with `--target scanners` the JSON
 * and logfmt scanners.
 * The seed and index determine each input, so `--first 4711 --count 1` reproduces one.
 *
 * An input that takes over a second of CPU time counts as a hang; wall time is unreliable on a
 * shared machine. If an input never returns, its worker thread is terminated and the run continues
 * with the next.
 */

import { parseArgs } from "node:util";
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";
import {
  generateDamagedExport,
  runExportFuzzCase,
} from "../../core/analysis/logfile/records/testing/generated-exports.ts";
import { runFuzzCase } from "../../core/query/engine/testing/fuzz.ts";
import { generateFuzzText } from "../../core/query/engine/testing/fuzz-text.ts";
import { generateDamagedLines, runScannerFuzzCase } from "./scanner-fuzz.ts";

const TARGETS = {
  logql: { generate: generateFuzzText, run: runFuzzCase },
  exports: { generate: generateDamagedExport, run: runExportFuzzCase },
  scanners: { generate: generateDamagedLines, run: runScannerFuzzCase },
};
type Target = keyof typeof TARGETS;

export interface FuzzOptions {
  readonly target?: Target;
  readonly seed: number;
  readonly count: number;
  readonly first?: number;
  /** Receives the description of each crash or hang as it is found. */
  readonly log?: (text: string) => void;
}

export interface FuzzReport {
  /** Input counts by outcome. */
  readonly outcomes: Readonly<Record<string, number>>;
  readonly crashes: readonly string[];
  readonly hangs: readonly string[];
}

const HANG_MS = 1000;
/** The CPU time after which the worker is terminated. */
const STUCK_MS = 60_000;
/** A wall-clock limit, because a deadlocked input uses no CPU time. */
const WALL_TIMEOUT_MS = 30 * 60_000;
/** The number of inputs that the worker processes between reports. */
const BATCH = 500;

/** The inputs for one worker, with indexes from `first` (inclusive) to `end` (exclusive). */
interface Task {
  readonly target: Target;
  readonly seed: number;
  readonly first: number;
  readonly end: number;
  /** The index of the current input, relative to `first`. */
  readonly progress: SharedArrayBuffer;
}

/** A report from the worker. */
type WorkerMessage =
  | { readonly kind: "outcomes"; readonly outcomes: Record<string, number> }
  | { readonly kind: "crash" | "hang"; readonly index: number; readonly detail: string }
  | { readonly kind: "end" };

// This file is also the entry point of its own worker thread.
if (!isMainThread && isTask(workerData)) await runWorker(workerData);
else if (import.meta.main) await main();

export async function fuzz({
  target = "logql",
  seed,
  count,
  first = 0,
  log = () => {},
}: FuzzOptions): Promise<FuzzReport> {
  const outcomes: Record<string, number> = {};
  const found = { crash: [] as string[], hang: [] as string[] };
  const end = first + count;
  const recordFailure = (kind: "crash" | "hang", index: number, detail: string) => {
    const text = `${kind} at --target ${target} --seed ${seed} --first ${index} --count 1: ${detail}\n  ${JSON.stringify(TARGETS[target].generate(seed, index))}`;
    found[kind].push(text);
    log(text);
  };
  for (let next = first; next < end;) {
    const stuckIndex = await superviseWorker({ target, seed, first: next, end }, (report) => {
      if (report.kind === "outcomes") {
        for (const [kind, inputs] of Object.entries(report.outcomes)) {
          outcomes[kind] = (outcomes[kind] ?? 0) + inputs;
        }
      } else if (report.kind !== "end") recordFailure(report.kind, report.index, report.detail);
    });
    if (stuckIndex === undefined) break;
    recordFailure("hang", stuckIndex, "the input never finished, so its worker was terminated");
    next = stuckIndex + 1;
  }
  return { outcomes, crashes: found.crash, hangs: found.hang };
}

/**
 * Runs inputs on a worker thread. Resolves to the index of the input on which it got stuck, or to
 * undefined if it finished.
 */
function superviseWorker(
  { target, seed, first, end }: Omit<Task, "progress">,
  onReport: (report: WorkerMessage) => void,
): Promise<number | undefined> {
  const progress = new SharedArrayBuffer(4);
  const currentInput = new Int32Array(progress);
  const task: Task = { target, seed, first, end, progress };
  return new Promise((resolve, reject) => {
    const thread = new Worker(new URL(import.meta.url), { workerData: task });
    let lastSeenInput = 0;
    let sinceMs = performance.now();
    let sinceCpuMs = cpuMs();
    const watch = setInterval(() => {
      const runningInput = Atomics.load(currentInput, 0);
      if (runningInput !== lastSeenInput) {
        lastSeenInput = runningInput;
        sinceMs = performance.now();
        sinceCpuMs = cpuMs();
      }
      const isStuck =
        cpuMs() - sinceCpuMs > STUCK_MS || performance.now() - sinceMs > WALL_TIMEOUT_MS;
      if (isStuck) finish(first + runningInput);
    }, 500);
    const finish = (stuckIndex?: number) => {
      clearInterval(watch);
      void thread.terminate();
      resolve(stuckIndex);
    };
    thread.on("message", (report: WorkerMessage) => {
      onReport(report);
      if (report.kind === "end") finish();
    });
    thread.on("error", (error) => {
      clearInterval(watch);
      reject(error);
    });
  });
}

async function runWorker({ target, seed, first, end, progress }: Task): Promise<void> {
  const currentInput = new Int32Array(progress);
  const send = (report: WorkerMessage) => parentPort!.postMessage(report);
  // Compiling the code under test can take a second, which is not the cost of the first input.
  const warmUp = await TARGETS[target].run(seed, first);
  if (warmUp.kind === "crashed")
    send({ kind: "crash", index: first, detail: describeError(warmUp.error) });
  let outcomes: Record<string, number> = {};
  for (let index = first; index < end; index++) {
    Atomics.store(currentInput, 0, index - first);
    const startMs = cpuMs();
    const { kind, error } = await TARGETS[target].run(seed, index);
    const ms = cpuMs() - startMs;
    outcomes[kind] = (outcomes[kind] ?? 0) + 1;
    if (kind === "crashed") send({ kind: "crash", index, detail: describeError(error) });
    if (ms > HANG_MS) send({ kind: "hang", index, detail: `${Math.round(ms)} ms` });
    if ((index - first) % BATCH === BATCH - 1 || index === end - 1) {
      send({ kind: "outcomes", outcomes });
      outcomes = {};
    }
  }
  send({ kind: "end" });
}

/** Returns the CPU time of all threads of this process. */
function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

function describeError(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const cause = error.cause instanceof Error ? `, because ${error.cause.message}` : "";
  return `${error.message}${cause} ${error.stack?.split("\n")[1]?.trim() ?? ""}`;
}

function isTask(data: unknown): data is Task {
  return typeof data === "object" && data !== null && "progress" in data;
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      target: { type: "string", default: "logql" },
      count: { type: "string", default: "1000000" },
      seed: { type: "string", default: String(Date.now() % 1_000_000) },
      first: { type: "string", default: "0" },
    },
  });
  const seed = Number(values.seed);
  const count = Number(values.count);
  const first = Number(values.first);
  console.log(`seed ${seed}`);
  if (!(values.target in TARGETS)) throw new Error("--target must be logql, exports or scanners");
  const options = { target: values.target as Target, seed, count, first, log: console.log };
  const { outcomes, crashes, hangs } = await fuzz(options);
  console.log(outcomes);
  console.log(
    `${count} inputs, ${crashes.length} crashes, ${hangs.length} hangs over ${HANG_MS} ms of CPU time`,
  );
  process.exit(crashes.length + hangs.length > 0 ? 1 : 0);
}
