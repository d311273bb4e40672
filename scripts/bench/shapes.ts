/**
 * Does ten times the work take ten times as long? Each shape of shape-loads.ts goes to a new server at its size and at ten times
 * that: pushed, asked, read back from the WAL after a kill, stored, and asked again.
 *
 *   bun scripts/bench/shapes.ts [--all] [SHAPE…]
 *
 * Prints the steps that grow faster, hold up `/ready` or get no answer; `--all` prints every step. Exit code 1 for the first and the
 * last. The push must be taken; of a question any status is an answer, since limits refuse some.
 */
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { peakBytes } from "./processes.ts";
import { bodyOf, SHAPES, type Shape } from "./shape-loads.ts";
import { ASKINGS } from "./shape-questions.ts";
import { NO_RATE_LIMITS, type SoakedServer, startSoaked } from "./soaked-server.ts";

interface Step {
  readonly ms: number;
  /** The longest that `/ready` took meanwhile. */
  readonly waitMs: number;
  /** 0 for no answer in time. */
  readonly status: number;
}

const TIMES = 10;
/** Above this it is no noise; what takes less than `SHORT_MS` may be. */
const GROWTH_MAX = 25;
const SHORT_MS = 400;
const WAIT_MS_MAX = 400;
const STEP_MS_MAX = 20_000;
const FLAGS = [
  "-server.http-listen-port=0",
  ...NO_RATE_LIMITS,
  "-ingester.max-global-streams-per-user=0",
];

const { values, positionals } = parseArgs({
  options: { all: { type: "boolean" } },
  allowPositionals: true,
});
process.env["SOAK_NO_HEAP"] = "1";
for (const name of positionals.length > 0 ? positionals : Object.keys(SHAPES)) {
  const shape = SHAPES[name];
  if (shape === undefined) throw new Error(`no shape ${name}: ${Object.keys(SHAPES).join(", ")}`);
  const small = await measure(shape, 1);
  const large = await measure(shape, TIMES);
  console.log(`${name}: ${small.peakMb} MB, ${large.peakMb} MB`);
  for (const [step, { ms, waitMs, status }] of large.steps) {
    const before = small.steps.get(step)?.ms ?? Number.NaN;
    // Without its lines every later step would be quick.
    const hasFailed = step === "push" ? status !== 204 : status === 0;
    const isWrong = (ms > SHORT_MS && ms > GROWTH_MAX * before) || hasFailed;
    if (isWrong) process.exitCode = 1;
    if (!isWrong && waitMs <= WAIT_MS_MAX && !values.all) continue;
    const times = `${before.toFixed(0)} ms, ${ms.toFixed(0)} ms; /ready ${waitMs.toFixed(0)} ms`;
    console.log(`  ${isWrong ? "!" : " "} ${step}: ${times}; status ${status}`);
  }
}

async function measure(shape: Shape, size: number) {
  const folder = mkdtempSync(join(tmpdir(), "lokits-shapes-"));
  const fromMs = Date.now() - 300_000;
  const steps = new Map<string, Step>();
  let server = await startSoaked(folder, FLAGS);
  let peak = 0;
  const stop = async (signal: NodeJS.Signals) => {
    if (server.child.killed) return;
    peak = Math.max(peak, peakBytes(server.child.pid!));
    server.child.kill(signal);
    await once(server.child, "exit");
  };
  const restart = async (signal: NodeJS.Signals, step: string) => {
    const began = performance.now();
    await stop(signal);
    server = await startSoaked(folder, FLAGS);
    while ((await statusOf(`${server.url}/ready`)) === 503) await Bun.sleep(20);
    steps.set(step, { ms: performance.now() - began, waitMs: 0, status: 200 });
  };
  const askAll = async (where: string) => {
    const window = { start: `${fromMs / 1000 - 1}`, end: `${fromMs / 1000 + 240}` };
    for (const [name, { path, params, headers = {} }] of Object.entries(ASKINGS)) {
      if (server.child.killed) return;
      const asked = `/loki/api/v1/${path}?${new URLSearchParams({ ...window, ...params })}`;
      steps.set(`${name}, ${where}`, await timed(server, asked, { headers }));
    }
  };
  const headers = { "Content-Type": "application/json" };
  const body = bodyOf(shape, size, fromMs);
  steps.set("push", await timed(server, "/loki/api/v1/push", { method: "POST", headers, body }));
  await askAll("in memory");
  await restart("SIGKILL", "replay");
  steps.set("flush", await timed(server, "/flush", { method: "POST" }));
  await restart("SIGTERM", "stop and start");
  await askAll("stored");
  await stop("SIGKILL");
  rmSync(folder, { recursive: true, force: true });
  return { steps, peakMb: Math.round(peak / 1e6) };
}

/** A server that does not answer in time is killed: nothing is asked until its next start. */
async function timed({ url, child }: SoakedServer, path: string, init: RequestInit): Promise<Step> {
  const began = performance.now();
  let step: Omit<Step, "waitMs"> | undefined;
  void statusOf(url + path, init).then((status) => {
    step = { ms: performance.now() - began, status };
  });
  let waitMs = 0;
  while (step === undefined) {
    const asked = performance.now();
    await statusOf(`${url}/ready`);
    waitMs = Math.max(waitMs, performance.now() - asked);
    await Bun.sleep(10);
  }
  if (step.status === 0) child.kill("SIGKILL");
  return { ...step, waitMs };
}

async function statusOf(url: string, init: RequestInit = {}): Promise<number> {
  try {
    const answer = await fetch(url, { ...init, signal: AbortSignal.timeout(STEP_MS_MAX) });
    await answer.arrayBuffer();
    return answer.status;
  } catch {
    return 0;
  }
}
