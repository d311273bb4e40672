/**
 * Kills and restarts the server at random times during pushes. Afterwards, every acknowledged line
 * must be present exactly once, and no unsent line may appear.
 */
import assert from "node:assert/strict";
import { until } from "../../adapters/runtime/bun/testing/until.ts";
import { Random } from "../../core/lib/bytes/random.ts";
import { push, runQuery } from "../harness/api.ts";
import { Ledger } from "../harness/ledger.ts";
import { defineScenario } from "../harness/scenario.ts";

const WORKERS = 4;
const LINES_PER_PUSH = 20;
/** This many lines of each push get their own stream, so that a flush needs several batches. */
const SMALL_STREAMS = 5;
/** The approximate interval between manual flushes. */
const FLUSH_INTERVAL_MS = 100;
/** The range of time for which the server runs before it is killed. */
const UPTIME_MS = { min: 30, max: 700 };
const START_MS = 1_700_000_000_000;
/** Small chunks and short intervals, so that kills also hit flushes and checkpoints. */
const SETTINGS = {
  ingester: {
    chunk_encoding: "snappy",
    chunk_block_size: 2000,
    chunk_target_size: 6000,
    chunk_idle_period: "200ms",
    flush_check_period: "50ms",
    wal: { checkpoint_duration: "150ms" },
  },
  limits_config: { max_entries_limit_per_query: 0 },
};
const FLAGS = { rounds: 100, seed: Date.now() % 1e6 };

export const scenario = defineScenario("server", FLAGS, async (testbed, { rounds, seed }) => {
  const random = new Random(seed);
  const ledger = new Ledger(16);
  const server = await testbed.startSingle(SETTINGS);
  const url = server.url("all");

  async function pushLines(round: number, worker: number): Promise<void> {
    while (server.child("all").isRunning) {
      // Two of the workers write to the same stream concurrently.
      const stream = { job: "kill", round: `${round}`, worker: `${worker % 3}` };
      const values = ledger.createEntries(
        LINES_PER_PUSH,
        START_MS + Math.floor(ledger.sent / 1000),
      );
      const small = values
        .splice(0, SMALL_STREAMS)
        .map((entry) => ({ stream: { ...stream, request: entry[0] }, values: [entry] }));
      const streams = [...small, { stream, values }];
      const response = await push(url, streams).catch(() => undefined);
      if (response?.status === 204) ledger.acknowledge(streams);
      else await Bun.sleep(5);
    }
  }

  async function flush(): Promise<void> {
    while (server.child("all").isRunning) {
      await Bun.sleep(FLUSH_INTERVAL_MS);
      await fetch(`${url}/flush`, { method: "POST" }).catch(() => {});
    }
  }

  for (let round = 1; round <= rounds; round++) {
    const clients = [
      flush(),
      ...Array.from({ length: WORKERS }, (_, worker) => pushLines(round, worker)),
    ];
    // A slow machine would otherwise kill the server before it has taken a line.
    const before = ledger.acknowledged;
    await until("a push is acknowledged", () => ledger.acknowledged > before);
    await Bun.sleep(random.int(UPTIME_MS.min, UPTIME_MS.max));
    await server.restart("all", "SIGKILL", () => Promise.all(clients));
    if (round % 10 === 0) console.log(`  ${round} rounds, ${ledger.acknowledged} lines`);
  }
  const lines: string[] = [];
  const range = { start: `${START_MS / 1000}`, end: `${START_MS / 1000 + 1e6}`, limit: "1000000" };
  for (let round = 1; round <= rounds; round++) {
    const query = `{job="kill", round="${round}"}`;
    for (const { values } of await runQuery(url, "query_range", { query, ...range }))
      for (const [, line] of values) lines.push(line);
  }
  assert.ok(ledger.acknowledged > 100, `only ${ledger.acknowledged} lines were acknowledged`);
  assert.deepEqual(ledger.compare(lines), { lost: 0, spurious: 0 });
});
