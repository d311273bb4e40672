/** Test helpers that run lokits commands and servers as child processes. */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { until } from "../../adapters/runtime/bun/testing/until.ts";

const REPOSITORY_ROOT = resolve(import.meta.dirname, "../..");

/**
 * Returns the command line that runs lokits: LOKITS_BINARY if it is set, and otherwise the sources.
 * A JavaScript or TypeScript file runs on the runtime named by TESTED_RUNTIME.
 */
export function program(): string[] {
  const { LOKITS_BINARY = join(REPOSITORY_ROOT, "cmd/lokits.ts") } = process.env;
  return /\.m?[jt]s$/.test(LOKITS_BINARY) ? [...testedRuntime(), LOKITS_BINARY] : [LOKITS_BINARY];
}

/** Returns the runtime's executable and flags. */
export function testedRuntime(name = process.env["TESTED_RUNTIME"] ?? "bun"): string[] {
  const flags = name === "deno" ? ["run", "-A", "--no-check", "--no-lock"] : [];
  return [join(REPOSITORY_ROOT, "node_modules/.bin", name), ...flags];
}

export interface CommandResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs a lokits command to completion and returns its exit code and output. */
export async function lokits(
  args: readonly string[],
  options: { cwd?: string; stdin?: string | Uint8Array; env?: Record<string, string> } = {},
): Promise<CommandResult> {
  const [command, ...prefixArgs] = program();
  const child = spawn(command!, [...prefixArgs, ...args], {
    cwd: options.cwd,
    env: { ...process.env, NO_COLOR: "1", ...options.env },
    stdio: ["pipe", "pipe", "pipe"],
  });
  child.stdin.end(options.stdin ?? "");
  const stdout = readAllText(child.stdout);
  const stderr = readAllText(child.stderr);
  const code = await new Promise<number>((done) =>
    child.once("close", (status) => done(status ?? -1)),
  );
  return { code, stdout: await stdout, stderr: await stderr };
}

export interface RunningServer {
  readonly url: string;
  readonly child: ChildProcess;
  /** Returns everything that the server has written to stderr so far. */
  log(): string;
  /**
   * Sends a signal (SIGTERM by default). Returns the exit code, or -1 if the signal killed the
   * server.
   */
  stop(signal?: NodeJS.Signals): Promise<number>;
}

/** Spawns a long-running command, optionally writing to a file descriptor. */
export function spawnLokits(
  args: readonly string[],
  output: "ignore" | number = "ignore",
): ChildProcess {
  const [command, ...prefixArgs] = program();
  return spawn(command!, [...prefixArgs, ...args], { stdio: ["ignore", output, output] });
}

/** Starts `lokits serve` on a free port and waits until it is ready. */
export async function startServer(
  args: readonly string[],
  options: { cwd: string; env?: Record<string, string> },
): Promise<RunningServer> {
  const [command, ...prefixArgs] = program();
  const child = spawn(command!, [...prefixArgs, "serve", "-server.http-listen-port=0", ...args], {
    cwd: options.cwd,
    env: { ...process.env, ...options.env },
    stdio: ["ignore", "ignore", "pipe"],
  });
  let log = "";
  const url = await new Promise<string>((started, failed) => {
    child.stderr!.on("data", (bytes: Buffer) => {
      log += bytes.toString();
      // Extract the URL from the "lokits started" message, which may be logfmt or JSON.
      const found = log.match(/"?msg"?[=:]"lokits started"[ ,]"?url"?[=:]"?([^\s",]+)/);
      if (found !== null) started(found[1]!);
    });
    child.once("exit", (code) => failed(new Error(`serve left with ${code}: ${log}`)));
  });
  return {
    url,
    child,
    log: () => log,
    stop: async (signal = "SIGTERM") => {
      if (child.exitCode !== null || child.signalCode !== null) return child.exitCode ?? -1;
      const exited = new Promise<number>((done) => child.once("close", (code) => done(code ?? -1)));
      child.kill(signal);
      return await exited;
    },
  };
}

/** Calls `run` with a new temporary directory, and deletes the directory afterwards. */
export async function inFolder<T>(run: (folder: string) => Promise<T>): Promise<T> {
  const folder = await mkdtemp(join(tmpdir(), "lokits-test-"));
  try {
    return await run(folder);
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/** Pushes one stream, with times in Unix nanoseconds. Throws unless the server accepts it. */
export async function pushLines(
  url: string,
  labels: Record<string, string>,
  lines: readonly (readonly [time: bigint, line: string])[],
): Promise<void> {
  const values = lines.map(([time, line]) => [String(time), line]);
  const response = await fetch(`${url}/loki/api/v1/push`, {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify({ streams: [{ stream: labels, values }] }),
  });
  if (response.status !== 204) throw new Error(`push: ${response.status} ${await response.text()}`);
}

/** Flushes the server and waits until a TSDB index file appears in its chunks directory. */
export async function flush(url: string, chunksDir: string): Promise<void> {
  await fetch(`${url}/flush`, { method: "POST" });
  await until("an index file is stored", async () => {
    const files = await readdir(join(chunksDir, "index"), { recursive: true }).catch(() => []);
    return files.some((name) => name.endsWith(".tsdb.gz"));
  });
}

async function readAllText(stream: AsyncIterable<Buffer>): Promise<string> {
  const buffers: Buffer[] = [];
  for await (const buffer of stream) buffers.push(buffer);
  return Buffer.concat(buffers).toString();
}
