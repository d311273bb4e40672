/** Starts the processes of tests and benchmarks, and measures them on Linux. */
import { dlopen } from "bun:ffi";
import { closeSync, openSync, readFileSync } from "node:fs";
import type { Subprocess } from "bun";

const READY_TIMEOUT_MS = 120_000;
const IDLE_TIMEOUT_MS = 900_000;
const IDLE_WINDOW_MS = 3000;

const running = new Set<Subprocess>();
process.on("exit", () => {
  for (const child of running) child.kill("SIGKILL");
});

/** A child that logs to a file and does not outlive this process. */
export class Child {
  readonly #process: Subprocess;
  readonly #logFile: string;

  #wasKilled = false;

  constructor(command: string[], logFile: string, { cwd = process.cwd(), env = {} } = {}) {
    const log = openSync(logFile, "a");
    this.#logFile = logFile;
    this.#process = Bun.spawn(command, {
      cwd,
      stdio: ["ignore", log, log],
      env: { ...process.env, ...env },
      onExit: (child) => void running.delete(child),
    });
    running.add(this.#process);
    closeSync(log);
  }

  get pid(): number {
    return this.#process.pid;
  }

  /** The exit code or signal of a process that has failed without being killed by us. */
  get failure(): number | string | undefined {
    const status = this.#process.exitCode ?? this.#process.signalCode;
    return !status || (this.#wasKilled && status === "SIGKILL") ? undefined : status;
  }

  get isRunning(): boolean {
    return this.#process.exitCode === null && this.#process.signalCode === null;
  }

  async ready(url: string, pauseMs = 25): Promise<void> {
    for (const deadline = performance.now() + READY_TIMEOUT_MS; ; await Bun.sleep(pauseMs)) {
      if (!this.isRunning) throw new Error(`${url} has exited: see ${this.#logFile}`);
      const response = await fetch(url).catch(() => undefined);
      if (response?.ok) return;
      if (performance.now() > deadline)
        throw new Error(`${url} is not ready: ${await response?.text()}; see ${this.#logFile}`);
    }
  }

  /** Waits for a successful exit. Returns the CPU milliseconds of the process's whole life. */
  async wait(): Promise<number> {
    const code = await this.#process.exited;
    if (code !== 0) throw new Error(`exit code ${code}: see ${this.#logFile}`);
    return Number(this.#process.resourceUsage()!.cpuTime.total) / 1000;
  }

  kill(signal: NodeJS.Signals): void {
    this.#wasKilled ||= signal === "SIGKILL";
    this.#process.kill(signal);
  }

  /** Sends the signal, and returns the exit code, or null if the signal ended the process. */
  async end(signal: NodeJS.Signals): Promise<number | null> {
    this.kill(signal);
    await this.#process.exited;
    return this.#process.exitCode;
  }
}

/**
 * Returns the user and system CPU time that a process has used so far. Linux reports both in ticks
 * of 10 ms.
 */
export function cpuMs(pid: number): number {
  // The fields are counted from after the parenthesized command name, which may contain spaces.
  // Indexes 11 and 12 are then `utime` and `stime`.
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]!.split(" ");
  return (Number(fields[11]) + Number(fields[12])) * 10;
}

let libc: ReturnType<typeof openLibc> | undefined;

function openLibc() {
  return dlopen("libc.so.6", { clock_gettime: { args: ["i32", "ptr"], returns: "i32" } }).symbols;
}

/** Like `cpuMs`, but to the nanosecond, for the time of a single query. */
export function exactCpuMs(pid: number): number {
  libc ??= openLibc();
  const time = new BigInt64Array(2);
  // This is the clock that `clock_getcpuclockid` returns for the process.
  if (libc.clock_gettime((~pid << 3) | 2, time) !== 0) throw new Error(`process ${pid} has exited`);
  return 1000 * Number(time[0]) + Number(time[1]) / 1e6;
}

/** Returns the CPU milliseconds that `work` costs a process, including work in the background. */
export async function measureCpuMs(pid: number, work: () => Promise<unknown>): Promise<number> {
  const beforeMs = cpuMs(pid);
  await work();
  await waitUntilIdle(pid);
  return cpuMs(pid) - beforeMs;
}

/** Peak resident memory. */
export function peakBytes(pid: number): number {
  return memoryBytes(pid, "VmHWM");
}

/** Returns the peak, the total or the anonymous part of a process's resident memory. */
export function memoryBytes(pid: number, field: "VmHWM" | "VmRSS" | "RssAnon"): number {
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  const kib = new RegExp(`^${field}:\\s+(\\d+)`, "m").exec(status)?.[1];
  if (kib === undefined) throw new Error(`process ${pid} has exited`);
  return 1024 * Number(kib);
}

/** Waits until a process has used less than 5% of a core for IDLE_WINDOW_MS. */
export async function waitUntilIdle(pid: number): Promise<void> {
  for (let waitedMs = 0; waitedMs < IDLE_TIMEOUT_MS; waitedMs += IDLE_WINDOW_MS) {
    const before = cpuMs(pid);
    await Bun.sleep(IDLE_WINDOW_MS);
    if (cpuMs(pid) - before < IDLE_WINDOW_MS / 20 && !isRunnable(pid)) return;
  }
  throw new Error(`process ${pid} is still busy after ${IDLE_TIMEOUT_MS / 1000} s`);
}

/**
 * Whether any thread is running or waiting for a CPU. On a busy machine, a low-priority thread may
 * have work without using CPU time.
 */
function isRunnable(pid: number): boolean {
  return Bun.spawnSync(["ps", "-L", "-o", "state=", "-p", `${pid}`]).stdout.includes("R");
}
