/**
 * Measures queries on recent lines while a server keeps ingesting (the "live" workload). The server
 * first ingests a history of logs. It then answers new queries and a dashboard during steady
 * pushes, and finally receives bursts of small pushes. It is never flushed or restarted.
 */
import { join } from "node:path";
import { cpuMs, measureCpuMs, peakBytes, waitUntilIdle } from "../../harness/processes.ts";
import { median, quantile } from "../../harness/statistics.ts";
import { post } from "../load.ts";
import { inspectResponse, pushAll, sendQuery, type TimedResponse } from "./client.ts";
import { LAST_HOUR, type LivePlan } from "./live-plan.ts";
import type { PushBody } from "./pushes.ts";
import { moveToWindow } from "./queries.ts";
import { type Column, type Rows, summarizeFamilies } from "./report.ts";
import type { Server, Subject } from "./subjects.ts";

/** Steady pushes run alone for this long before the first query. */
const LEAD_IN_MS = 8000;
/** Keeps the compilation and garbage collection that a query causes out of the next one's time. */
const QUERY_PAUSE_MS = 100;
const REFRESHES = 5;
const REFRESH_INTERVAL_MS = 5000;
const MIN_REFRESH_PAUSE_MS = 500;
/** Every server has received this many seconds of steady pushes when its dashboard is closed. */
const COMPARED_STEADY_SECONDS = 30;

export async function measureLive(
  name: string,
  subject: Subject,
  plan: LivePlan,
  folder: string,
): Promise<Column> {
  const server = await subject.start({ folder: join(folder, name) });
  const child = server.processes.get("all")!;
  const { pid } = child;
  console.error(`${name}: loading recent lines`);
  const rows: Rows = {
    "load CPU ms": await measureCpuMs(pid, () => pushAll(server, plan.history)),
  };

  console.error(`${name}: querying during steady pushes`);
  const pusher = new SteadyPusher(server, plan);
  await Bun.sleep(LEAD_IN_MS);
  const cpuBeforeQueriesMs = cpuMs(pid);
  const firstResponses = await sendFirstQueries(server, plan);
  const cpuBeforeDashboardMs = cpuMs(pid);
  const pushesBeforeDashboard = pusher.sentCount;
  const dashboard = await runDashboard(server, plan, pusher);
  rows["queries CPU ms"] = cpuBeforeDashboardMs - cpuBeforeQueriesMs;
  rows["dashboard CPU ms"] = cpuMs(pid) - cpuBeforeDashboardMs;
  const pushLatencies = (await pusher.stop()).slice(pushesBeforeDashboard);
  rows["dashboard opening ms"] = dashboard.roundsMs[0]!;
  rows["dashboard refresh ms"] = median(dashboard.roundsMs.slice(1));
  rows["push p50 ms"] = median(pushLatencies);
  rows["push p99 ms"] = quantile(pushLatencies, 0.99);

  // The dashboard's results depend on timing, so it is compared on a window that no longer changes.
  const settledResponses = await sendPanels(server, plan, COMPARED_STEADY_SECONDS);

  console.error(`${name}: sending bursts of small pushes`);
  await waitUntilIdle(pid);
  for (const { linesPerPush, bodies } of plan.bursts) {
    const burstMs = await measureCpuMs(pid, () => pushAll(server, bodies));
    rows[`CPU µs per push of ${linesPerPush} lines`] = (1000 * burstMs) / bodies.length;
  }
  rows["peak MB"] = peakBytes(pid) / 2 ** 20;
  await child.end("SIGKILL");

  const firstAnswers = firstResponses.map((response) => inspectResponse(server, response));
  return {
    name,
    rows: { ...rows, ...summarizeFamilies(firstAnswers, "ms") },
    answers: [
      ...firstAnswers,
      ...settledResponses.map((response) => inspectResponse(server, response)),
      ...dashboard.responses.map((response) =>
        inspectResponse(server, response, { isComparable: false }),
      ),
    ],
  };
}

async function sendFirstQueries(server: Server, plan: LivePlan): Promise<TimedResponse[]> {
  const responses: TimedResponse[] = [];
  for (const query of plan.firstQueries) {
    responses.push(await sendQuery(server, query));
    await Bun.sleep(QUERY_PAUSE_MS);
  }
  return responses;
}

/** Opens the dashboard, and then refreshes it on a sliding window. */
async function runDashboard(server: Server, plan: LivePlan, pusher: SteadyPusher) {
  const roundsMs: number[] = [];
  const responses: TimedResponse[] = [];
  for (let round = 0; round <= REFRESHES; round++) {
    const startMs = performance.now();
    responses.push(...(await sendPanels(server, plan, pusher.sentSeconds)));
    const roundMs = performance.now() - startMs;
    roundsMs.push(roundMs);
    await Bun.sleep(Math.max(MIN_REFRESH_PAUSE_MS, REFRESH_INTERVAL_MS - roundMs));
  }
  return { roundsMs, responses };
}

/** Sends all panels at once, for the hour that ends `steadySeconds` into the steady pushes. */
function sendPanels(
  server: Server,
  plan: LivePlan,
  steadySeconds: number,
): Promise<TimedResponse[]> {
  const endSeconds = plan.nowSeconds + steadySeconds;
  return Promise.all(
    plan.panels.map((panel) => sendQuery(server, moveToWindow(panel, LAST_HOUR, endSeconds))),
  );
}

/**
 * Sends the steady pushes on schedule. It does not wait for responses, so a server that stalls gets
 * a queue, as it would from real agents.
 */
class SteadyPusher {
  readonly #server: Server;
  readonly #plan: LivePlan;
  readonly #latencies: Promise<number>[] = [];
  #isStopped = false;

  constructor(server: Server, plan: LivePlan) {
    this.#server = server;
    this.#plan = plan;
    void this.#run();
  }

  get sentCount(): number {
    return this.#latencies.length;
  }

  get sentSeconds(): number {
    return Math.floor((this.sentCount * this.#plan.steadyIntervalMs) / 1000);
  }

  /** Returns the milliseconds that each push took, including retries. */
  stop(): Promise<number[]> {
    this.#isStopped = true;
    return Promise.all(this.#latencies);
  }

  async #run(): Promise<void> {
    let dueMs = performance.now();
    for (const body of this.#plan.steady) {
      dueMs += this.#plan.steadyIntervalMs;
      await Bun.sleep(Math.max(0, dueMs - performance.now()));
      if (this.#isStopped) return;
      this.#latencies.push(this.#timePush(body));
    }
    console.error("the steady pushes have run out: the server no longer ingests");
  }

  async #timePush(body: PushBody): Promise<number> {
    const startMs = performance.now();
    await post(this.#server.pushUrl, body);
    return performance.now() - startMs;
  }
}
