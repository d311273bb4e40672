/**
 * Measures the memory of lokits as a Cloudflare Worker during pushes, scheduled jobs and queries.
 * It runs in workerd, Cloudflare's runtime, and V8's inspector samples it whenever it waits.
 *
 * The figures include garbage. Unlike on Cloudflare, no memory limit forces an early collection
 * here.
 *
 * Usage: bun scripts/bench/edge.ts [--mb 200] [--push-mb 1]
 */
import { parseArgs } from "node:util";
import {
  buildS3Bindings,
  type JsonStream,
  withWorker,
} from "../../cmd/edge/testing/worker-harness.ts";
import { freePort } from "../integration/free-port.ts";
import { MockS3 } from "../integration/mock-s3.ts";

const { values } = parseArgs({
  options: { mb: { type: "string", default: "200" }, "push-mb": { type: "string", default: "1" } },
});
const LINE_BYTES = 160;
const toLineCount = (mb: string) => Math.floor((Number(mb) * 1e6) / LINE_BYTES);
const lines = toLineCount(values.mb);
const linesPerPush = toLineCount(values["push-mb"]);
/** The lines run from 50 minutes ago until 100 seconds ago. */
const startMs = Date.now() - 50 * 60_000;
const SPAN_MS = 50 * 60_000 - 100_000;

const s3 = await new MockS3("S3").listen();
await s3.makeBucket("logs");
const inspectorPort = await freePort();
await withWorker({ bindings: buildS3Bindings(s3, "logs"), inspectorPort }, async (worker) => {
  const inspector = new WebSocket(`ws://127.0.0.1:${inspectorPort}/core:user:`);
  await new Promise((opened) => inspector.addEventListener("open", opened));
  await measure(inspector, "start", () => worker.request("/ready"));
  await measure(inspector, "pushes", async () => {
    for (let firstLine = 0; firstLine < lines; firstLine += linesPerPush)
      await worker.push(generateStreams(firstLine));
  });
  while ([...s3.buckets.get("logs")!.keys()].some((key) => key.startsWith("lokits/pushes/")))
    await measure(inspector, "storing staged pushes", () => worker.triggerCron("store"));
  await measure(inspector, "compaction", () => worker.triggerCron("compact"));
  for (const query of [
    '{app=~".+"}',
    '{app=~".+"} |= "absent"',
    'sum by (status) (count_over_time({app=~".+"} | logfmt [5m]))',
  ])
    await measure(inspector, query, () =>
      worker.queryStreams({ query, limit: "5000", since: "2h" }),
    );
  inspector.close();
}).finally(() => s3.close());

function generateStreams(firstLine: number): JsonStream[] {
  const apps = 20;
  return Array.from({ length: apps }, (_, app) => ({
    stream: { app: `app-${app}` },
    values: Array.from({ length: linesPerPush / apps }, (_, row) => {
      const lineNumber = firstLine + row * apps + app;
      const line = `level=info status=${200 + (lineNumber % 7)} trace=${Bun.hash(`${lineNumber}`).toString(16)} path=/orders/${lineNumber} msg=`;
      return [
        `${startMs + Math.floor((SPAN_MS * lineNumber) / lines)}000000`,
        line.padEnd(LINE_BYTES, "served"),
      ] as const;
    }),
  }));
}

/** Runs `work` and prints the worker's lowest and highest memory use, and the elapsed time. */
async function measure(
  inspector: WebSocket,
  name: string,
  work: () => Promise<unknown>,
): Promise<void> {
  let min = Infinity;
  let max = 0;
  let isDone = false;
  const started = performance.now();
  const watch = async () => {
    while (!isDone) {
      await Bun.sleep(20);
      const mb = await usedMb(inspector);
      min = Math.min(min, mb);
      max = Math.max(max, mb);
    }
  };
  await Promise.all([watch(), work().finally(() => (isDone = true))]);
  console.log(`${min}-${max} MB  ${((performance.now() - started) / 1000).toFixed(1)} s  ${name}`);
}

function usedMb(inspector: WebSocket): Promise<number> {
  return new Promise((resolve) => {
    inspector.onmessage = ({ data }) => {
      const { result } = JSON.parse(String(data));
      if (result !== undefined)
        resolve(Math.round((result.usedSize + result.backingStorageSize) / 2 ** 20));
    };
    inspector.send(JSON.stringify({ id: 1, method: "Runtime.getHeapUsage" }));
  });
}
