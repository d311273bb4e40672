/**
 * A soak test for memory leaks. Pods come and go, a dashboard refreshes, lines are deleted on
 * request, and retention removes old chunks. The server runs as `npm start` runs it, and is observed
 * only from outside.
 *
 * A default server needs days to reach a steady state, because it keeps chunks in memory for two
 * hours and retains lines for much longer. The test shortens those periods to minutes, so that the
 * amount of data is constant over the second half of the run. `--speed` shortens them further and
 * raises the load by the same factor, which shows a leak sooner.
 *
 * It passes if the heap and the holders are level and the process stays within its memory limit.
 */
import assert from "node:assert/strict";
import { expectOk, push, requestApi, runQuery } from "../../harness/api.ts";
import { defineScenario } from "../../harness/scenario.ts";
import { corpus } from "../corpus.ts";
import { findRisingSeries, reportResidentGrowth, sampleMemory } from "./memory-trend.ts";

const LINES_PER_PUSH = 100;
const PUSHES_PER_MINUTE = 60;
const PODS_PER_APP = 20;
const POD_LIFETIME_MINUTES = 2;
const RETENTION_MINUTES = 15;
const DASHBOARD = [
  '{app="gateway"}',
  '{cluster="myeks"} |= "deadbeefcafe"',
  'sum by (app) (count_over_time({cluster="myeks"} |= "error" [1m]))',
  'sum by (http_status) (count_over_time({app="checkout"} | json | __error__="" [1m]))',
];

const FLAGS = { minutes: 120, speed: 1 };

export const scenario = defineScenario("churn", FLAGS, async (testbed, { minutes, speed }) => {
  const seconds = 60 * minutes;
  /** The length of a minute of the workload. */
  const minuteMs = 60_000 / speed;
  const server = await testbed.startSingle(shortenedPeriods(minuteMs), { hasLimits: true });
  const url = server.url("all");
  /** An endless supply of lines. Their timestamps are ignored, so `span` is arbitrary. */
  const lines = corpus({ seed: 1, lines: Number.MAX_SAFE_INTEGER, pods: PODS_PER_APP, span: 1 });
  const startMs = Date.now();
  const minutesAgo = (count: number) => `${Math.floor((Date.now() - count * minuteMs) / 1000)}`;
  const lastMinutes = (count: number) => ({ start: minutesAgo(count), end: minutesAgo(0) });

  /** Pushes the next lines. All pods get a new name, and so a new stream, after each lifetime. */
  async function pushLines(): Promise<void> {
    const nowMs = Date.now();
    const generation = Math.floor((nowMs - startMs) / (POD_LIFETIME_MINUTES * minuteMs));
    const streams = new Map<object, { stream: object; values: string[][] }>();
    for (let index = 0; index < LINES_PER_PUSH; index++) {
      const { labels, line } = lines.next().value;
      const stream = { ...labels, pod: `${labels.pod}-${generation}` };
      const timestamp = `${nowMs}${String(index).padStart(6, "0")}`;
      streams
        .getOrInsertComputed(labels, () => ({ stream, values: [] }))
        .values.push([timestamp, line]);
    }
    await expectOk(push(url, [...streams.values()]));
  }

  async function refreshDashboard(): Promise<void> {
    for (const query of DASHBOARD)
      await runQuery(url, "query_range", { query, ...lastMinutes(10) });
  }

  async function requestDelete(): Promise<void> {
    const params = new URLSearchParams({ query: '{app="checkout"} |= "error"', ...lastMinutes(5) });
    await expectOk(fetch(`${url}/loki/api/v1/delete?${params}`, { method: "POST" }));
  }

  const [samples] = await Promise.all([
    sampleMemory(testbed, server, { seconds }),
    testbed.repeat(seconds, minuteMs / PUSHES_PER_MINUTE, pushLines),
    testbed.repeat(seconds, minuteMs / 2, refreshDashboard),
    testbed.repeat(seconds, 5 * minuteMs, requestDelete),
  ]);
  reportResidentGrowth(samples, seconds / 2);
  const deletes: { status: string }[] = JSON.parse(await expectOk(requestApi(url, "delete", {})));
  // The first request precedes all lines, so it proves nothing.
  assert.ok(
    deletes.filter(({ status }) => status === "processed").length > 1,
    "no delete request took effect",
  );
  const firstPods = { "match[]": '{pod=~".+-0"}', start: new Date(startMs).toISOString() };
  const { data = [] } = JSON.parse(await expectOk(requestApi(url, "series", firstPods)));
  assert.equal(data.length, 0, "retention did not remove the first streams");
  assert.deepEqual(findRisingSeries(samples), []);
});

function shortenedPeriods(minuteMs: number) {
  const minutes = (count: number) => `${Math.round(count * minuteMs)}ms`;
  return {
    ingester: {
      chunk_idle_period: minutes(2),
      max_chunk_age: minutes(5),
      flush_check_period: minutes(0.5),
      wal: { checkpoint_duration: minutes(5) },
    },
    compactor: {
      compaction_interval: minutes(5),
      retention_enabled: true,
      retention_delete_delay: minutes(2),
      delete_request_store: "filesystem",
      delete_request_cancel_period: minutes(1),
    },
    limits_config: { retention_period: minutes(RETENTION_MINUTES) },
  };
}
