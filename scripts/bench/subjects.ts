/** The programs that the benchmark measures, each started over a folder of its own. */

import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { SERVER_ENGINE } from "../../cmd/program.mjs";
import { freePort } from "../services/free-port.ts";
import { type Question, WINDOW } from "./questions.ts";

export interface Subject {
  readonly name: string;
  readonly pid: number;
  readonly pushUrl: string;
  /** What it stored lies here. */
  readonly folder: string;
  /** Has everything stored that is in memory. */
  flush(): Promise<void>;
  /** Makes at once, when all is stored, what would be made in idle moments. */
  complete(): void;
  /** The whole text of the answer. Reading it is the client's work, and not timed. */
  ask(question: Question): Promise<string>;
  read(text: string): Answer;
  stop(): Promise<void>;
}

export interface Answer {
  /** Lines, or points of all series. */
  readonly values: number;
  /** What was read, where the program says it. */
  readonly reads?: Reads;
}

export interface Reads {
  /** Compressed. */
  readonly bytes: number;
  readonly blocks: number;
  readonly skipped: number;
}

const STOP_MS = 30_000;

const ROOT = resolve(import.meta.dirname, "../..");

const CONFIG = (port: number, folder: string) => `auth_enabled: false
server: {http_listen_address: 127.0.0.1, http_listen_port: ${port}}
common:
  path_prefix: ${folder}
  replication_factor: 1
  ring: {kvstore: {store: inmemory}}
  storage: {filesystem: {chunks_directory: ${folder}/chunks, rules_directory: ${folder}/rules}}
limits_config:
  reject_old_samples: false
  ingestion_rate_mb: 10000
  ingestion_burst_size_mb: 10000
  per_stream_rate_limit: 10GB
  per_stream_rate_limit_burst: 10GB
  max_query_length: 0
schema_config:
  configs:
    - {from: 2020-01-01, store: tsdb, object_store: filesystem, schema: v13, index: {prefix: index_, period: 24h}}
`;

export async function startLokits(folder: string, flags: readonly string[] = []): Promise<Subject> {
  mkdirSync(folder, { recursive: true });
  const port = await freePort();
  const config = join(folder, "config.yaml");
  writeFileSync(config, CONFIG(port, folder));
  // As an installation has it.
  spawnSync("node", [join(ROOT, "scripts/bundle.mjs")], { stdio: "inherit" });
  const program = join(ROOT, "dist/bundle/lokits.js");
  const args = [program, "serve", `-config.file=${config}`, "-log.level=error", ...flags];
  const url = `http://127.0.0.1:${port}`;
  const bun = join(ROOT, "node_modules/.bin/bun");
  const child = await start(bun, args, `${url}/ready`);
  return {
    name: "lokits",
    pid: child.pid!,
    pushUrl: `${url}/loki/api/v1/push`,
    folder: join(folder, "chunks"),
    flush: async () => void (await fetched(`${url}/flush`, { method: "POST" })),
    complete: () => {
      // The server makes skip files when nobody wants anything, which on a machine in use is late.
      const chunks = join(folder, "chunks");
      const made = spawnSync(bun, [program, "compact", "skip-files", "--store", chunks, "--quiet"]);
      if (made.status !== 0) throw new Error(`compact skip-files: ${made.stderr}`);
    },
    ask: async ({ logql: query, params }) => {
      const asked = new URLSearchParams({ query, ...WINDOW, ...params });
      return await fetched(`${url}/loki/api/v1/query_range?${asked}`);
    },
    read: readLoki,
    stop: () => stop(child),
  };
}

/** Undefined when there is no program `victoria-logs` on the PATH. */
export async function startVictoriaLogs(folder: string): Promise<Subject | undefined> {
  const program = "victoria-logs";
  if (spawnSync(program, ["-version"]).error !== undefined) return undefined;
  const port = await freePort();
  const url = `http://127.0.0.1:${port}`;
  const args = [
    `-httpListenAddr=127.0.0.1:${port}`,
    `-storageDataPath=${folder}`,
    // The lines of the load are old.
    "-retentionPeriod=100y",
    "-loggerLevel=ERROR",
  ];
  const child = await start(program, args, `${url}/health`);
  return {
    name: "VictoriaLogs",
    pid: child.pid!,
    pushUrl: `${url}/insert/loki/api/v1/push`,
    folder,
    flush: async () => void (await fetched(`${url}/internal/force_flush`)),
    complete: () => {},
    ask: async ({ logsql: query }) => {
      const asked = new URLSearchParams({ query, ...WINDOW });
      return await fetched(`${url}/select/logsql/query?${asked}`);
    },
    read: (text) => ({ values: text.split("\n").length - 1 }),
    stop: () => stop(child),
  };
}

interface LokiAnswer {
  readonly data: {
    readonly result: readonly { readonly values: readonly unknown[] }[];
    readonly stats: {
      readonly querier: {
        readonly store: { readonly chunk: { readonly compressedBytes: number } };
      };
      readonly blocks?: { readonly read: number; readonly skipped: number };
    };
  };
}

function readLoki(text: string): Answer {
  const { result, stats } = (JSON.parse(text) as LokiAnswer).data;
  const { read = 0, skipped = 0 } = stats.blocks ?? {};
  const bytes = stats.querier.store.chunk.compressedBytes;
  const values = result.reduce((sum, { values }) => sum + values.length, 0);
  return { values, reads: { bytes, blocks: read, skipped } };
}

async function fetched(url: string, init: RequestInit = {}): Promise<string> {
  const answer = await fetch(url, init);
  const text = await answer.text();
  if (!answer.ok) throw new Error(`${url}: ${answer.status} ${text.slice(0, 200)}`);
  return text;
}

async function start(program: string, args: string[], readyUrl: string): Promise<ChildProcess> {
  const child = spawn(program, args, {
    env: { ...SERVER_ENGINE, ...process.env },
    stdio: ["ignore", "inherit", "inherit"],
  });
  for (let tries = 0; tries < 600 && child.exitCode === null; tries++) {
    const isReady = await fetch(readyUrl).then(
      ({ ok }) => ok,
      () => false,
    );
    if (isReady) return child;
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  child.kill("SIGKILL");
  throw new Error(`${program} is not ready after 30 s`);
}

/** In order, or after a while by force. */
async function stop(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const ended = new Promise((resolve) => child.once("exit", resolve));
  child.kill("SIGTERM");
  const force = setTimeout(() => child.kill("SIGKILL"), STOP_MS);
  await ended;
  clearTimeout(force);
}

/** User and system time of a process, milliseconds. */
export function cpuMs(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]!.split(" ");
  return (Number(fields[11]) + Number(fields[12])) * 10;
}

/** The most memory that a process ever had, bytes. */
export function peakBytes(pid: number): number {
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  return Number(/VmHWM:\s+(\d+)/.exec(status)![1]) * 1024;
}

export function sizeOf(folder: string): number {
  return Number(spawnSync("du", ["-sb", folder], { encoding: "utf8" }).stdout.split("\t")[0]);
}
