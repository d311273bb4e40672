/**
 * The worker thread that sends and times the queries of load.ts. On the pushing thread, the
 * time spent pushing would count as server latency.
 */
import { parentPort, workerData } from "node:worker_threads";

export interface RequestTiming {
  readonly name: string;
  readonly startUnixMs: number;
  readonly durationMs: number;
  readonly status: number;
}

const WINDOW_SECONDS = 120;
const READY_PAUSE_MS = 100;
const QUERY_PAUSE_MS = 2000;

/** The queries by name. `needle` searches all recent lines for text that does not occur. */
const QUERIES: Readonly<Record<string, string>> = {
  needle: '{cluster="myeks"} |= "deadbeefcafe"',
  count: 'sum by (app) (count_over_time({cluster="myeks"}[1m]))',
  filter: 'sum by (app) (rate({namespace="shop"} |= "error" [1m]))',
  json: 'sum by (http_status) (count_over_time({app="checkout"} | json | __error__="" [1m]))',
  newest: '{app="gateway"}',
};

const { url, idleUrl } = workerData as { url: string; idleUrl: string };
await Promise.all([
  poll("/ready", () => `${url}/ready`, READY_PAUSE_MS),
  poll("idle server", () => idleUrl, READY_PAUSE_MS),
  ...Object.entries(QUERIES).map(([name, query]) =>
    poll(name, () => url + buildQueryPath(query), QUERY_PAUSE_MS),
  ),
]);

async function poll(name: string, getUrl: () => string, pauseMs: number): Promise<never> {
  for (;;) {
    const startUnixMs = Date.now();
    const startMs = performance.now();
    const response = await fetch(getUrl());
    await response.arrayBuffer();
    const durationMs = performance.now() - startMs;
    parentPort!.postMessage({
      name,
      startUnixMs,
      durationMs,
      status: response.status,
    } satisfies RequestTiming);
    await Bun.sleep(pauseMs);
  }
}

function buildQueryPath(query: string): string {
  const now = Date.now() / 1000;
  const times = { start: `${now - WINDOW_SECONDS}`, end: `${now}`, step: "10" };
  return `/loki/api/v1/query_range?${new URLSearchParams({ query, limit: "1000", ...times })}`;
}
