/**
 * Checks that time grows linearly with load. Each workload of shape-loads.ts runs on a new server
 * at 1× and 10× its size: push, query, WAL replay after a kill, flush, and query again.
 *
 * Prints the steps that grow faster, delay `/ready` or time out; `--all` prints every step. Fails
 * on faster growth or a timeout. The push must succeed, but a query may return any status,
 * since limits reject some.
 */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import type { TestCluster } from "../../cmd/testing/cluster.ts";
import { peakBytes } from "../harness/processes.ts";
import { defineScenario } from "../harness/scenario.ts";
import type { Testbed } from "../harness/testbed.ts";
import { buildPushBody, SHAPES, type Shape } from "./shape-loads.ts";
import { SHAPE_REQUESTS } from "./shape-requests.ts";

interface Step {
  readonly ms: number;
  /** The highest latency of `/ready` during the step. */
  readonly readyLatencyMs: number;
  /** 0 if the request timed out. */
  readonly status: number;
}

const SCALE = 10;
/**
 * A step fails if the larger load makes it more than MAX_GROWTH times slower and it takes longer
 * than MIN_SIGNIFICANT_MS.
 */
const MAX_GROWTH = 25;
const MIN_SIGNIFICANT_MS = 400;
const MAX_READY_LATENCY_MS = 400;
const STEP_TIMEOUT_MS = 20_000;

export const SHAPE_SCENARIOS = Object.entries(SHAPES).map(([name, shape]) =>
  defineScenario(name, { all: false }, (testbed, { all }) => compareSizes(testbed, shape, all)),
);

async function compareSizes(testbed: Testbed, shape: Shape, printsAll: boolean): Promise<void> {
  const small = await measure(testbed, shape, 1);
  const large = await measure(testbed, shape, SCALE);
  const failedSteps: string[] = [];
  console.log(`  ${small.peakMb} MB, ${large.peakMb} MB`);
  for (const [step, { ms, readyLatencyMs, status }] of large.steps) {
    const smallLoadMs = small.steps.get(step)?.ms ?? Number.NaN;
    // The push must succeed, or the later steps would measure an empty server.
    const requestFailed = step === "push" ? status !== 204 : status === 0;
    const stepFailed = (ms > MIN_SIGNIFICANT_MS && ms > MAX_GROWTH * smallLoadMs) || requestFailed;
    if (stepFailed) failedSteps.push(step);
    if (!stepFailed && readyLatencyMs <= MAX_READY_LATENCY_MS && !printsAll) continue;
    const times = `${smallLoadMs.toFixed(0)} ms, ${ms.toFixed(0)} ms; /ready ${readyLatencyMs.toFixed(0)} ms`;
    console.log(`  ${stepFailed ? "!" : " "} ${step}: ${times}; status ${status}`);
  }
  assert.deepEqual(failedSteps, []);
}

async function measure(testbed: Testbed, shape: Shape, size: number) {
  const fromMs = Date.now() - 300_000;
  const steps = new Map<string, Step>();
  const server = await testbed.startDefault("-ingester.max-global-streams-per-user=0");
  let peak = 0;
  const recordPeak = () => {
    if (server.child("all").isRunning) peak = Math.max(peak, peakBytes(server.child("all").pid));
  };
  const restart = async (signal: NodeJS.Signals, step: string) => {
    const startMs = performance.now();
    recordPeak();
    await server.restart("all", signal);
    steps.set(step, { ms: performance.now() - startMs, readyLatencyMs: 0, status: 200 });
  };
  const runQueries = async (phase: string) => {
    const window = { start: `${fromMs / 1000 - 1}`, end: `${fromMs / 1000 + 240}` };
    for (const [name, { path, params, headers = {} }] of Object.entries(SHAPE_REQUESTS)) {
      if (!server.child("all").isRunning) return;
      const target = `/loki/api/v1/${path}?${new URLSearchParams({ ...window, ...params })}`;
      steps.set(`${name}, ${phase}`, await timeRequest(server, target, { headers }));
    }
  };
  const headers = { "Content-Type": "application/json" };
  const body = buildPushBody(shape, size, fromMs);
  steps.set(
    "push",
    await timeRequest(server, "/loki/api/v1/push", { method: "POST", headers, body }),
  );
  await runQueries("in memory");
  await restart("SIGKILL", "replay");
  steps.set("flush", await timeRequest(server, "/flush", { method: "POST" }));
  await restart("SIGTERM", "stop and start");
  await runQueries("stored");
  recordPeak();
  await server.stop("SIGKILL");
  rmSync(join(testbed.folder, "all"), { recursive: true });
  return { steps, peakMb: Math.round(peak / 1e6) };
}

/**
 * Times a request while polling `/ready`. A timeout kills the server, and queries are skipped until
 * it restarts.
 */
async function timeRequest(server: TestCluster, path: string, init: RequestInit): Promise<Step> {
  const url = server.url("all");
  const startMs = performance.now();
  let step: Omit<Step, "readyLatencyMs"> | undefined;
  void fetchStatus(url + path, init).then((status) => {
    step = { ms: performance.now() - startMs, status };
  });
  let readyLatencyMs = 0;
  while (step === undefined) {
    const probeStartMs = performance.now();
    await fetchStatus(`${url}/ready`);
    readyLatencyMs = Math.max(readyLatencyMs, performance.now() - probeStartMs);
    await Bun.sleep(10);
  }
  if (step.status === 0) await server.stop("SIGKILL");
  return { ...step, readyLatencyMs };
}

/** Returns the HTTP status, or 0 after a timeout or a connection error. */
async function fetchStatus(url: string, init: RequestInit = {}): Promise<number> {
  try {
    const response = await fetch(url, { ...init, signal: AbortSignal.timeout(STEP_TIMEOUT_MS) });
    await response.arrayBuffer();
    return response.status;
  } catch {
    return 0;
  }
}
