/**
 * Kills and restarts the server at random times during pushes. Afterwards, every acknowledged line
 * must be present exactly once, and no unsent line may appear.
 *
 * Usage: bun scripts/stress/random-kills.ts --rounds 100 --seed 1
 */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { program } from "../../cmd/testing/process.ts";

export interface KillOptions {
  readonly rounds: number;
  readonly seed: number;
  readonly port: number;
  /** Receives progress messages. */
  readonly log: (text: string) => void;
}

export interface KillReport {
  readonly acknowledged: number;
  readonly lost: number;
  /** The number of returned lines that are duplicated or were never sent. */
  readonly spurious: number;
}

const WORKERS = 4;
const LINES_PER_PUSH = 20;
/** This many lines of each push get their own stream, so that a flush needs several batches. */
const SMALL_STREAMS = 5;
/** The approximate interval between manual flushes. */
const FLUSH_INTERVAL_MS = 100;
/** The range of time for which the server runs before it is killed. */
const UPTIME_MS = { min: 30, max: 700 };

export async function runRandomKills({
  rounds,
  seed,
  port,
  log,
}: KillOptions): Promise<KillReport> {
  const random = createRandom(seed);
  const folder = mkdtempSync(join(tmpdir(), "lokits-kill-"));
  const ledger: Ledger = { sent: new Set(), acknowledged: new Set(), lastOffsetNs: 0n };
  const url = `http://127.0.0.1:${port}`;
  const config = writeConfig(folder, port);
  try {
    for (let round = 1; round <= rounds; round++) {
      const server = await start(config, url);
      const stop = new AbortController();
      const workers = Array.from({ length: WORKERS }, (_, worker) =>
        push({ url, round, worker, ledger, signal: stop.signal }),
      );
      workers.push(flush(url, stop.signal));
      await sleep(UPTIME_MS.min + random() * (UPTIME_MS.max - UPTIME_MS.min));
      await kill(server);
      stop.abort();
      await Promise.all(workers);
      if (round % 10 === 0) log(`${round} rounds, ${ledger.acknowledged.size} lines acknowledged`);
    }
    const server = await start(config, url);
    const found = await readAll(url, rounds);
    await kill(server);
    return compareWithLedger(ledger, found);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

interface Ledger {
  readonly sent: Set<string>;
  readonly acknowledged: Set<string>;
  /** The offset from START of the latest timestamp, in nanoseconds. */
  lastOffsetNs: bigint;
}

const START = 1_700_000_000_000_000_000n;

async function push(options: {
  url: string;
  round: number;
  worker: number;
  ledger: Ledger;
  signal: AbortSignal;
}) {
  const { url, round, worker, ledger, signal } = options;
  for (let number = 0; !signal.aborted; number++) {
    const lines = Array.from(
      { length: LINES_PER_PUSH },
      (_, index) => `line ${round}-${worker}-${number}-${index}`,
    );
    for (const line of lines) ledger.sent.add(line);
    const values = lines.map((line) => [String(START + (ledger.lastOffsetNs += 1000n)), line]);
    // The four workers share three label values, so two of them write to the same stream
    // concurrently.
    const stream = { job: "kill", round: String(round), worker: String(worker % 3) };
    const small = values.splice(0, SMALL_STREAMS).map((value, index) => ({
      stream: { ...stream, request: `${worker}-${number}-${index}` },
      values: [value],
    }));
    const accepted = await fetch(`${url}/loki/api/v1/push`, {
      method: "POST",
      headers: { "Content-Type": "application/json" },
      body: JSON.stringify({ streams: [...small, { stream, values }] }),
    }).then(
      (response) => response.status === 204,
      () => false,
    );
    if (accepted) for (const line of lines) ledger.acknowledged.add(line);
    else await sleep(5);
  }
}

async function flush(url: string, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    await sleep(FLUSH_INTERVAL_MS);
    await fetch(`${url}/flush`, { method: "POST", signal }).catch(() => {});
  }
}

/** Returns how many times each line occurs on the server. */
async function readAll(url: string, rounds: number): Promise<Map<string, number>> {
  const found = new Map<string, number>();
  for (let round = 1; round <= rounds; round++) {
    const params = new URLSearchParams({
      query: `{job="kill", round="${round}"}`,
      start: String(START),
      end: String(START + 10n ** 15n),
      limit: "1000000",
      direction: "forward",
    });
    const response = await fetch(`${url}/loki/api/v1/query_range?${params}`);
    if (!response.ok) throw new Error(`query: ${response.status} ${await response.text()}`);
    const body = (await response.json()) as { data: { result: { values: [string, string][] }[] } };
    for (const { values } of body.data.result) {
      for (const [, line] of values) found.set(line, (found.get(line) ?? 0) + 1);
    }
  }
  return found;
}

function compareWithLedger(
  { sent, acknowledged }: Ledger,
  found: ReadonlyMap<string, number>,
): KillReport {
  let lost = 0;
  let spurious = 0;
  for (const line of acknowledged) if (!found.has(line)) lost++;
  for (const [line, count] of found) if (!sent.has(line) || count > 1) spurious++;
  return { acknowledged: acknowledged.size, lost, spurious };
}

/**
 * Writes a configuration with small chunks and short intervals, so that kills also hit flushes and
 * checkpoints.
 */
function writeConfig(folder: string, port: number): string {
  const path = join(folder, "config.yaml");
  writeFileSync(
    path,
    `auth_enabled: false
server: {http_listen_address: 127.0.0.1, http_listen_port: ${port}}
common:
  path_prefix: ${folder}
  replication_factor: 1
  ring: {kvstore: {store: inmemory}}
  storage: {filesystem: {chunks_directory: ${folder}/chunks, rules_directory: ${folder}/rules}}
ingester:
  chunk_encoding: snappy
  chunk_block_size: 2000
  chunk_target_size: 6000
  chunk_idle_period: 200ms
  flush_check_period: 50ms
  wal: {checkpoint_duration: 150ms}
limits_config:
  reject_old_samples: false
  max_entries_limit_per_query: 0
  max_query_length: 0
  ingestion_rate_mb: 1000
  ingestion_burst_size_mb: 1000
  per_stream_rate_limit: 1GB
  per_stream_rate_limit_burst: 1GB
schema_config:
  configs:
    - {from: 2020-01-01, store: tsdb, object_store: filesystem, schema: v13, index: {prefix: index_, period: 24h}}
`,
  );
  return path;
}

async function start(config: string, url: string): Promise<ChildProcess> {
  const [command, ...args] = [...program(), "serve", `-config.file=${config}`, "-log.level=error"];
  const server = spawn(command!, args, {
    stdio: ["ignore", "inherit", "inherit"],
  });
  for (let attempt = 0; attempt < 400; attempt++) {
    if (server.exitCode !== null) throw new Error(`the server exited with code ${server.exitCode}`);
    const ready = await fetch(`${url}/ready`).then(
      (response) => response.ok,
      () => false,
    );
    if (ready) return server;
    await sleep(25);
  }
  throw new Error("the server is not ready after 10 s");
}

async function kill(server: ChildProcess): Promise<void> {
  const exited = new Promise((resolve) => server.once("exit", resolve));
  server.kill("SIGKILL");
  await exited;
}

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** Returns a seeded generator of numbers in [0, 1), using the Mulberry32 algorithm. */
function createRandom(seed: number): () => number {
  let state = seed >>> 0;
  return () => {
    state = (state + 0x6d2b79f5) >>> 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
}

if (import.meta.main) {
  const { values } = parseArgs({
    options: {
      rounds: { type: "string", default: "100" },
      seed: { type: "string", default: String(Date.now() % 1e6) },
    },
  });
  const options = {
    rounds: Number(values.rounds),
    seed: Number(values.seed),
    port: 39_200,
    log: console.log,
  };
  console.log(`seed ${options.seed}`);
  const { acknowledged, lost, spurious } = await runRandomKills(options);
  console.log(
    `${options.rounds} rounds, ${acknowledged} acknowledged lines: ${lost} lost, ${spurious} spurious`,
  );
  process.exit(lost + spurious > 0 ? 1 : 0);
}
