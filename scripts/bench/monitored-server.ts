/**
 * Starts a lokits server for a benchmark or soak test, samples its memory and event loop lag every
 * second, and summarizes the samples. soak-watch.ts takes the samples inside the server.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { SERVER_ENGINE } from "../../cmd/program.mjs";
import type { RuntimeSample } from "./soak-watch.ts";

export const MB = 2 ** 20;

/** Flags that raise the ingestion rate limits above any benchmark's load. */
export const NO_RATE_LIMITS = [
  "-distributor.ingestion-rate-limit-mb=1000",
  "-distributor.ingestion-burst-size-mb=1000",
  "-ingester.per-stream-rate-limit=1GB",
  "-ingester.per-stream-rate-limit-burst=1GB",
];

export interface Sample extends RuntimeSample {
  readonly second: number;
  /** Resident memory, MB. */
  readonly rss: number;
}

export interface MonitoredServer {
  readonly url: string;
  readonly child: ChildProcess;
  /** One sample per second, timed from the last call of `begin`. */
  readonly samples: Sample[];
  /** Discards the samples so far and restarts their clock. */
  begin(): void;
}

/** Starts `lokits serve` in `cwd`, with `ulimit -v` set to `addressKib`. */
export async function startMonitoredServer(
  cwd: string,
  flags: readonly string[],
  addressKib = "unlimited",
): Promise<MonitoredServer> {
  const root = resolve(import.meta.dirname, "../..");
  const program = [
    "--preload",
    join(root, "scripts/bench/soak-watch.ts"),
    join(root, "cmd/lokits.ts"),
  ];
  const ulimitArgs = ["-c", `ulimit -v ${addressKib}; exec "$@"`, "sh", process.execPath];
  const child = spawn("sh", [...ulimitArgs, ...program, "serve", ...flags], {
    cwd,
    env: { ...SERVER_ENGINE, ...process.env },
    stdio: ["ignore", "ignore", "pipe", "ipc"],
  });
  const samples: Sample[] = [];
  let startMs = performance.now();
  child.on("message", (sample: RuntimeSample) => {
    const second = (performance.now() - startMs) / 1000;
    const rss = residentMb(child);
    if (rss !== undefined) samples.push({ ...sample, second, rss });
  });
  let log = "";
  const url = await new Promise<string>((started, failed) => {
    child.stderr!.on("data", (bytes: Buffer) => {
      if (log.length < 100_000) log += bytes.toString();
      const found = log.match(/msg="lokits started" url=(\S+)/);
      if (found !== null) started(found[1]!);
    });
    child.once("exit", (code) => failed(new Error(`serve exited with ${code}: ${log}`)));
  });
  const begin = () => {
    samples.length = 0;
    startMs = performance.now();
  };
  return { url, child, samples, begin };
}

const IDLE_SERVER = `
const { url } = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response("ready") });
process.on("disconnect", () => process.exit());
process.send(url.href);`;

/** Starts a server that responds immediately, as a latency baseline. It exits with this process. */
export async function startIdleServer(): Promise<Pick<MonitoredServer, "url" | "child">> {
  const child = spawn(process.execPath, ["-e", IDLE_SERVER], {
    stdio: ["ignore", "ignore", "inherit", "ipc"],
  });
  const url = await new Promise<string>((started, failed) => {
    child.once("message", started);
    child.once("exit", (code) => failed(new Error(`the idle server exited with ${code}`)));
  });
  return { url, child };
}

/** Returns undefined if the process has just exited. */
function residentMb({ pid }: ChildProcess): number | undefined {
  try {
    const kib = /VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1];
    return kib === undefined ? undefined : Number(kib) / 1024;
  } catch (error) {
    // The file is gone once the process is reaped. ESRCH means that it was reaped during the read.
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOENT" || code === "ESRCH") return undefined;
    throw error;
  }
}

/**
 * Prints memory and event loop statistics, ignoring the first `warmSeconds`. Returns the growth of
 * resident memory: the mean of the last fifth of the samples divided by that of the first fifth.
 */
export function reportMemoryGrowth(samples: readonly Sample[], warmSeconds: number): number {
  const warmSamples = samples.filter(({ second }) => second >= warmSeconds);
  const fifth = Math.max(1, Math.floor(warmSamples.length / 5));
  const first = warmSamples.slice(0, fifth);
  const last = warmSamples.slice(-fifth);
  const reportGrowth = (name: string, getValue: (sample: Sample) => number) => {
    const before = mean(first.map(getValue));
    const after = mean(last.map(getValue));
    const peak = Math.max(...warmSamples.map(getValue));
    console.log(
      `${name}: ${before.toFixed(0)} MB after ${warmSeconds} seconds, ${after.toFixed(0)} MB at the end (${(after / before).toFixed(2)}), at most ${peak.toFixed(0)} MB`,
    );
    return after / before;
  };
  const resident = reportGrowth("resident", ({ rss }) => rss);
  const minutes = Array.from({ length: Math.floor(warmSamples.length / 60) }, (_, minute) =>
    mean(warmSamples.slice(60 * minute, 60 * (minute + 1)).map(({ rss }) => rss)),
  );
  if (minutes.length > 1) {
    const min = Math.min(...minutes);
    const max = Math.max(...minutes);
    console.log(`resident, by the minute: ${min.toFixed(0)} to ${max.toFixed(0)} MB`);
  }
  if (warmSamples.some(({ heap }) => heap > 0)) {
    reportGrowth("heap", ({ heap }) => heap / MB);
    reportGrowth("buffers", ({ extra }) => extra / MB);
  }
  console.log(
    `timers late: ${formatPercentiles(warmSamples.map(({ lateMs }) => lateMs))} of the worst each second`,
  );
  console.log(
    `event loop blocked: ${formatPercentiles(warmSamples.map(({ busyMs }) => busyMs))} of CPU time`,
  );
  return resident;
}

export function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}

export function formatPercentiles(times: readonly number[]): string {
  const formatQuantile = (fraction: number) => `${quantile(times, fraction).toFixed(0)} ms`;
  return `p50 ${formatQuantile(0.5)}, p99 ${formatQuantile(0.99)}, max ${formatQuantile(1)}`;
}

export function quantile(times: readonly number[], fraction: number): number {
  const sorted = times.toSorted((a, b) => a - b);
  return sorted[Math.min(sorted.length - 1, Math.floor(fraction * sorted.length))] ?? 0;
}
