/**
 * An exactly-once stress test. Writers log numbered lines while the logs are rotated and the agent
 * and server are killed repeatedly. At the end, the stored lines are compared with the written
 * ones.
 */
import type { ChildProcess } from "node:child_process";
import { existsSync, mkdirSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../../adapters/runtime/bun/testing/until.ts";
import { Random } from "../../../core/sim/random.ts";
import { lokits, type RunningServer, spawnLokits, startServer } from "../../testing/process.ts";
import { formatLine, LogWriters } from "./log-writers.ts";

export interface ExactlyOnceOptions {
  readonly folder: string;
  readonly seconds: number;
  readonly seed: number;
  readonly files: number;
  readonly linesPerSecond: number;
  readonly rotateSeconds: number;
  /** Mean seconds from one kill to the next. */
  readonly killSeconds: number;
  readonly port?: number;
  readonly report?: (text: string) => void;
}

export interface ExactlyOnceResult {
  readonly written: number;
  /** The count from a metric query, which may be computed without reading the lines. */
  readonly counted: number;
  readonly missing: readonly string[];
  /** Lines that were stored more than once. */
  readonly twice: readonly string[];
  /** Lines that were stored but never written. */
  readonly invented: readonly string[];
  readonly rotations: number;
  readonly kills: { readonly agent: number; readonly server: number };
}

const AGENT_SHARE_OF_KILLS = 0.6;
const MAX_DOWNTIME_MS = 1500;
const MAX_IDLE_POLLS = 30;

const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

export async function runExactlyOnceTest(options: ExactlyOnceOptions): Promise<ExactlyOnceResult> {
  const { folder, seconds, seed, killSeconds, report = () => {} } = options;
  const random = new Random(seed);
  mkdirSync(join(folder, "logs"), { recursive: true });
  const kills = { agent: 0, server: 0 };
  let server = await startServer(portFlags(options.port ?? 0), { cwd: folder });
  const port = Number(new URL(server.url).port);
  const config = join(folder, "promtail.yaml");
  writeFileSync(config, buildAgentConfig(folder, port));
  const log = openSync(join(folder, "agent.log"), "a");
  const spawnAgent = () => spawnLokits(["ingest", `-config.file=${config}`], log);
  const writers = new LogWriters({ ...options, folder: join(folder, "logs"), random });
  let agent = spawnAgent();
  try {
    // Wait before writing, because the agent ignores files rotated before it first saw the log.
    await until("the agent tracks all logs", () => countTrackedLogs(folder) === options.files);
    writers.start();
    const endMs = Date.now() + 1000 * seconds;
    for (;;) {
      // A uniform wait of up to twice `killSeconds` gives the requested mean.
      const waitMs = random.int(0, 2000 * killSeconds);
      await sleep(Math.min(waitMs, Math.max(0, endMs - Date.now())));
      if (Date.now() >= endMs) break;
      if (random.chance(AGENT_SHARE_OF_KILLS)) {
        await killProcess(agent);
        kills.agent++;
        await sleep(random.int(0, MAX_DOWNTIME_MS));
        agent = spawnAgent();
      } else {
        await killProcess(server.child);
        kills.server++;
        await sleep(random.int(0, MAX_DOWNTIME_MS));
        server = await startServer(portFlags(port), { cwd: folder });
      }
      report(
        `${writers.lines.reduce((sum, lineCount) => sum + lineCount, 0)} lines, ${JSON.stringify(kills)}`,
      );
    }
    writers.stop();
    const storedLines = await waitForLines(server, writers.lines, report);
    return {
      counted: await queryCount(server),
      ...compareWithWritten(writers.lines, storedLines),
      rotations: writers.rotations,
      kills,
    };
  } finally {
    writers.stop();
    await killProcess(agent);
    await killProcess(server.child);
  }
}

function countTrackedLogs(folder: string): number {
  const file = join(folder, "positions.yaml");
  return existsSync(file) ? readFileSync(file, "utf8").split(".log:").length - 1 : 0;
}

function portFlags(port: number): string[] {
  return [`-server.http-listen-port=${port}`, "-server.grpc-listen-port=0"];
}

function buildAgentConfig(folder: string, port: number): string {
  return `
server: {disable: true}
positions: {filename: "${folder}/positions.yaml", sync_period: 1s}
clients:
- url: http://127.0.0.1:${port}/loki/api/v1/push
  batchwait: 100ms
  backoff_config: {min_period: 50ms, max_period: 500ms}
scrape_configs:
- job_name: ledger
  static_configs: [{labels: {job: ledger, __path__: "${folder}/logs/*.log"}}]
`;
}

async function killProcess(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exited = new Promise((done) => child.once("exit", done));
  child.kill("SIGKILL");
  await exited;
}

/** Polls until all lines are stored or the count stops growing. */
async function waitForLines(
  server: RunningServer,
  written: readonly number[],
  report: (text: string) => void,
): Promise<readonly string[]> {
  const expected = written.reduce((sum, lineCount) => sum + lineCount, 0);
  let storedLines = [] as readonly string[];
  let idlePolls = 0;
  while (idlePolls < MAX_IDLE_POLLS) {
    await sleep(1000);
    const next = await queryLines(server);
    report(`${next.length} of ${expected} lines`);
    if (next.length >= expected) return next;
    idlePolls = next.length === storedLines.length ? idlePolls + 1 : 0;
    storedLines = next;
  }
  return storedLines;
}

async function queryLines({ url }: RunningServer): Promise<readonly string[]> {
  const args = ["query", "--addr", url, "--limit", "0", "--since", "24h", "-o", "raw", "-q"];
  const { stdout, code, stderr } = await lokits([...args, '{job="ledger"}']);
  if (code !== 0) throw new Error(stderr);
  return stdout.split("\n").filter((line) => line !== "");
}

async function queryCount({ url }: RunningServer): Promise<number> {
  const query = new URLSearchParams({ query: 'sum(count_over_time({job="ledger"}[24h]))' });
  const response = await (await fetch(`${url}/loki/api/v1/query?${query}`)).json();
  return Number((response as { data: { result: { value: string[] }[] } }).data.result[0]?.value[1]);
}

function compareWithWritten(written: readonly number[], storedLines: readonly string[]) {
  const counts = new Map<string, number>();
  for (const line of storedLines) counts.set(line, (counts.get(line) ?? 0) + 1);
  const missing: string[] = [];
  const twice: string[] = [];
  for (const [file, lines] of written.entries()) {
    for (let line = 0; line < lines; line++) {
      const key = formatLine(file, line);
      const count = counts.get(key) ?? 0;
      if (count === 0) missing.push(key);
      if (count > 1) twice.push(key);
      counts.delete(key);
    }
  }
  const writtenCount = written.reduce((sum, lineCount) => sum + lineCount, 0);
  return { written: writtenCount, missing, twice, invented: [...counts.keys()] };
}
