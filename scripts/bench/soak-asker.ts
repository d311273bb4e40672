/**
 * Asks a soaked server, as a thread of soak-load.ts. An answer that waited for the thread that pushes would count against the
 * server.
 */
import { parentPort, workerData } from "node:worker_threads";

export interface Asked {
  readonly name: string;
  /** Unix milliseconds at which it was asked. */
  readonly atMs: number;
  readonly tookMs: number;
  readonly status: number;
}

const WINDOW_SECONDS = 120;
const READY_PAUSE_MS = 100;
const QUERY_PAUSE_MS = 2000;

const QUERIES: Readonly<Record<string, string>> = {
  needle: '{cluster="myeks"} |= "deadbeefcafe"',
  count: 'sum by (app) (count_over_time({cluster="myeks"}[1m]))',
  filter: 'sum by (app) (rate({namespace="shop"} |= "error" [1m]))',
  json: 'sum by (http_status) (count_over_time({app="checkout"} | json | __error__="" [1m]))',
  newest: '{app="gateway"}',
};

const { url, idleUrl } = workerData as { url: string; idleUrl: string };
await Promise.all([
  ask("/ready", () => `${url}/ready`, READY_PAUSE_MS),
  ask("idle server", () => idleUrl, READY_PAUSE_MS),
  ...Object.entries(QUERIES).map(([name, query]) =>
    ask(name, () => url + pathOf(query), QUERY_PAUSE_MS),
  ),
]);

async function ask(name: string, urlOf: () => string, pauseMs: number): Promise<never> {
  for (;;) {
    const atMs = Date.now();
    const began = performance.now();
    const response = await fetch(urlOf());
    await response.arrayBuffer();
    const tookMs = performance.now() - began;
    parentPort!.postMessage({ name, atMs, tookMs, status: response.status } satisfies Asked);
    await Bun.sleep(pauseMs);
  }
}

function pathOf(query: string): string {
  const now = Date.now() / 1000;
  const times = { start: `${now - WINDOW_SECONDS}`, end: `${now}`, step: "10" };
  return `/loki/api/v1/query_range?${new URLSearchParams({ query, limit: "1000", ...times })}`;
}
