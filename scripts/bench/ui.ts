/**
 * Checks the web UI's performance budgets in Chromium against a local server, and exits with 1 if
 * one is exceeded. It measures wall time, so use an idle machine. `--live 1800000` equals an hour
 * of tailing at 500 lines a second.
 *
 * bun scripts/bench/ui.ts [--live 200000]
 */
import { cpus, loadavg } from "node:os";
import { parseArgs } from "node:util";
import { openBrowser, openPage } from "../../cmd/ui/testing/browser.ts";
import { measureBundleSizes } from "../../cmd/ui/testing/bundle-size.ts";
import { createStream, push, startUiServer } from "../../cmd/ui/testing/server.ts";
import { User } from "../../cmd/ui/testing/user.ts";
import { median } from "../harness/statistics.ts";
import {
  measureBaselineMs,
  measureClickToRowsMs,
  measureFirstPaintMs,
  measureInputMs,
  measureKeyPressMs,
  measureScrollFramesMs,
} from "./ui-probes.ts";

const { values } = parseArgs({ options: { live: { type: "string", default: "200000" } } });
const LINES = 100_000;
const CONFIG = `
auth_enabled: false
server: {grpc_server_max_recv_msg_size: 100000000}
limits_config: {volume_enabled: true, max_line_size: 0, ingestion_rate_mb: 1000, ingestion_burst_size_mb: 1000, per_stream_rate_limit: 1GB, per_stream_rate_limit_burst: 1GB}
`;
/** Lighthouse's slow 4G. */
const SLOW_4G = {
  offline: false,
  latency: 150,
  downloadThroughput: 1.6e6 / 8,
  uploadThroughput: 750e3 / 8,
};

const [server, browser] = await Promise.all([startUiServer(CONFIG), openBrowser()]);
const { page, violations } = await openPage(browser);
const devTools = await page.context().newCDPSession(page);
const user = new User(page, { byKeyboard: false });
let linesSent = 0;
try {
  const baselineMs = Math.round(await page.evaluate(measureBaselineMs));
  console.log(
    `${cpus().length} × ${cpus()[0]?.model}, load ${loadavg()[0]!.toFixed(1)}; Chromium ${browser.version()} sorts a million numbers in ${baselineMs} ms\n`,
  );
  console.log("| | budget | measured | |\n|---|---|---|---|");
  for (const runMeasurement of [measureLoading, measureManyLines, measureLongLine, measureLiveTail])
    await runMeasurement();
  if (violations.length > 0) throw new Error(violations.join("\n"));
} finally {
  await Promise.all([browser.close(), server.stop()]);
}

async function measureLoading(): Promise<void> {
  const { initialKb, largestLazyKb } = await measureBundleSizes();
  checkBudget("first load, gzipped", initialKb, 60, "kB");
  checkBudget("largest later file: charts, other screens", largestLazyKb, 30, "kB");
  await pushLines("few", 100);
  await devTools.send("Network.enable");
  await devTools.send("Network.setCacheDisabled", { cacheDisabled: true });
  const paint = async () => {
    await open("few", "100 lines");
    return await page.evaluate(measureFirstPaintMs);
  };
  checkBudget("first paint, nothing cached", await measureMedian(7, paint), 300, "ms");
  await devTools.send("Network.emulateNetworkConditions", SLOW_4G);
  checkBudget("the same over slow 4G", await measureMedian(3, paint), 1000, "ms");
  await devTools.send("Network.disable");
}

async function measureManyLines(): Promise<void> {
  while (linesSent < LINES) await pushLines("many", 10_000);
  const firstRowTimes: number[] = [];
  await open("many", "of 100,000 lines");
  const all = await measureMedian(5, async () => {
    firstRowTimes.push(await page.evaluate(measureClickToRowsMs, { button: "Run", rows: 1 }));
    await user.waitForText("1,000 of 100,000 lines");
    return await page.evaluate(measureClickToRowsMs, { button: "Load all", rows: LINES });
  });
  checkBudget("100,000 lines of 280 bytes: the first", median(firstRowTimes), 200, "ms");
  checkBudget("all of them ready to scroll", all, 1500, "ms");
  checkBudget("memory with them", await memoryMb(), 100, "MB");
  const frames = (await page.evaluate(measureScrollFramesMs)).sort((a, b) => a - b);
  checkBudget("scrolling them: median frame", median(frames), 17, "ms");
  checkBudget("95 % of frames", frames[Math.floor(0.95 * frames.length)]!, 50, "ms");
  checkBudget("elements in the document", await page.locator("*").count(), 500, "");
  const measureTyping = (id: string, prefix: string) =>
    measureMedian(9, (round) => page.evaluate(measureInputMs, { id, text: prefix + round }));
  checkBudget(
    "a key in the query",
    await measureTyping("query", '{app="many"} |= "order" | json | took_ms > '),
    16,
    "ms",
  );
  checkBudget("find in them", await measureTyping("find", "order 4711"), 150, "ms");
}

async function measureLongLine(): Promise<void> {
  await push(server.url, [
    createStream({ app: "long" }, [JSON.stringify({ words: "word ".repeat(4e6) })]),
  ]);
  await open("long", "1 line");
  const times: number[] = [];
  for (const key of ["j", "Enter", "Enter", "Enter", "k"])
    times.push(await page.evaluate(measureKeyPressMs, key));
  checkBudget("a line of 20 MB: slowest key", Math.max(...times), 300, "ms");
}

async function measureLiveTail(): Promise<void> {
  await open("few", "100 lines");
  await user.activate("Live");
  await user.waitForText("Following");
  // Memory is checked halfway and at the end, against the same budget.
  const before = linesSent;
  for (const count of [Number(values.live) / 2, Number(values.live)]) {
    while (linesSent - before < count) {
      await pushLines("few", 1000);
      await user.waitForText(`order ${linesSent - 1} `, ".line:last-child");
    }
    checkBudget(
      `memory after ${count.toLocaleString("en-US")} live lines`,
      await memoryMb(),
      150,
      "MB",
    );
  }
}

async function pushLines(app: string, length: number): Promise<void> {
  const lines = Array.from({ length }, () => {
    const fields = {
      level: linesSent % 50 ? "info" : "error",
      msg: `order ${linesSent++} is handled`,
      took_ms: linesSent % 997,
      trace_id: crypto.randomUUID(),
    };
    // A last field pads the line to 280 bytes.
    const unfinished = `${JSON.stringify(fields).slice(0, -1)},"agent":"`;
    return `${unfinished.padEnd(278, "Mozilla/5.0 (X11; Linux x86_64) ")}"}`;
  });
  const first = BigInt(Date.now() - 1) * 1_000_000n;
  await push(server.url, [
    { stream: { app }, values: lines.map((line, index) => [String(first + BigInt(index)), line]) },
  ]);
}

async function open(app: string, expectedText: string): Promise<void> {
  await user.visit(`${server.url}/#q={app="${app}"}`);
  await user.waitForText(expectedText, ".result-bar");
}

/** Returns the memory of the JavaScript heap, its buffers and the DOM. */
async function memoryMb(): Promise<number> {
  await devTools.send("HeapProfiler.collectGarbage");
  const { usedSize, embedderHeapUsedSize, backingStorageSize } =
    await devTools.send("Runtime.getHeapUsage");
  return (usedSize + embedderHeapUsedSize + backingStorageSize) / 1e6;
}

async function measureMedian(
  rounds: number,
  measure: (round: number) => Promise<number>,
): Promise<number> {
  const all: number[] = [];
  while (all.length < rounds) all.push(await measure(all.length));
  return median(all);
}

function checkBudget(title: string, measured: number, budget: number, unit: string): void {
  const rounded = Math.round(measured);
  if (rounded > budget) process.exitCode = 1;
  console.log(
    `| ${title} | ${budget} ${unit} | ${rounded} ${unit} | ${rounded > budget ? "OVER" : "kept"} |`,
  );
}
