/**
 * A soak with many pushing and tailing clients. The server normally keeps recent lines in memory
 * for many minutes, which would look like a leak, so the scenario flushes often.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { push, runQuery } from "../../harness/api.ts";
import { defineScenario } from "../../harness/scenario.ts";
import { formatPercentiles } from "../../harness/statistics.ts";
import { timeRequest } from "../fleet/client.ts";
import { reportResidentGrowth, sampleMemory } from "./memory-trend.ts";

const LINES_PER_PUSH = 10;
const FLUSH_INTERVAL_MS = 20_000;
const MAX_MEMORY_GROWTH = 1.1;
const FLAGS = { pushers: 200, tails: 50, seconds: 600 };

export const scenario = defineScenario("clients", FLAGS, async (testbed, flags) => {
  const { pushers, tails, seconds } = flags;
  const server = await testbed.startDefault(
    "-ingester.checkpoint-duration=30s",
    "-querier.max-concurrent-tail-requests=1000",
  );
  const url = server.url("all");
  const lines = { accepted: 0, rejected: 0, followed: 0, tailed: 0, dropped: 0 };

  async function openTail(index: number): Promise<void> {
    const params = new URLSearchParams({ query: `{app="soak", pusher="${index}"}` });
    const socket = new WebSocket(`${url.replace("http", "ws")}/loki/api/v1/tail?${params}`);
    socket.onmessage = ({ data }) => {
      const { streams, dropped_entries } = JSON.parse(String(data));
      for (const { values } of streams) lines.tailed += values.length;
      lines.dropped += dropped_entries?.length ?? 0;
    };
    socket.onclose = ({ code, reason }) => {
      if (!testbed.signal.aborted) console.log(`  a tail was closed: ${code} ${reason}`);
    };
    await once(socket, "open", { signal: AbortSignal.timeout(60_000) });
  }

  async function runPusher(index: number): Promise<void> {
    // Stagger the clients.
    await Bun.sleep((1000 * index) / pushers);
    await testbed.repeat(seconds, 1000, async () => {
      const values = Array.from({ length: LINES_PER_PUSH }, (_, line) => [
        `${Date.now()}00000${line}`,
        `level=info pusher=${index} n=${lines.accepted + line} msg="an order of ${index * 7} items was shipped" took=${line}ms`,
      ]);
      const { ok } = await push(url, [{ stream: { app: "soak", pusher: `${index}` }, values }]);
      lines[ok ? "accepted" : "rejected"] += LINES_PER_PUSH;
      if (ok && index < tails) lines.followed += LINES_PER_PUSH;
    });
  }

  async function reportLatency(name: string, path: string): Promise<void> {
    const times: number[] = [];
    await testbed.repeat(seconds, 250, async () => times.push(await timeRequest(url + path)));
    console.log(`  ${name}: ${formatPercentiles(times)}`);
  }

  for (let index = 0; index < tails; index++) await openTail(index);
  const smallQuery = new URLSearchParams({ query: '{app="soak", pusher="7"}', limit: "10" });
  const [samples] = await Promise.all([
    sampleMemory(testbed, server, { seconds }),
    reportLatency("/ready", "/ready"),
    reportLatency("a small query", `/loki/api/v1/query_range?${smallQuery}`),
    testbed.repeat(seconds, FLUSH_INTERVAL_MS, () => fetch(`${url}/flush`, { method: "POST" })),
    ...Array.from({ length: pushers }, (_, index) => runPusher(index)),
  ]);
  // Give the tails time to catch up.
  await Bun.sleep(5000);
  console.log(`  lines: ${JSON.stringify(lines)}`);
  const growth = reportResidentGrowth(samples, Math.min(60, seconds / 5));
  const query = `sum(count_over_time({app="soak"}[${seconds + 120}s]))`;
  const [stored] = await runQuery(url, "query", { query });
  assert.equal(Number(stored?.value[1]), lines.accepted);
  assert.ok(lines.tailed + lines.dropped >= lines.followed, "a tail silently missed lines");
  assert.ok(growth <= MAX_MEMORY_GROWTH, "resident memory grew");
});
