/** Tests the commands that analyze logs, on a querier whose lines are in another member. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { inProcessCluster } from "../testing/in-process-cluster.ts";
import { lokits, pushLines } from "../testing/process.ts";

async function startCluster() {
  const cluster = await inProcessCluster(["write", "querier"], {
    auth_enabled: false,
    common: { replication_factor: 1 },
  });
  const writer = await cluster.start("write");
  return { ...cluster, writer, reader: await cluster.start("querier") };
}

/** Spreads the lines over the last hour. */
function withTimes(lines: readonly string[]) {
  const startMs = Date.now() - 3_600_000;
  return lines.map(
    (line, n) =>
      [BigInt(startMs + Math.floor((3_600_000 * n) / lines.length)) * 1_000_000n, line] as const,
  );
}

test("summary names the value that sets a range, or a filter's matches, apart", async () => {
  await using cluster = await startCluster();
  const lines = Array.from(
    { length: 3600 },
    (_, n) =>
      `version=${n > 2400 && n % 3 === 0 ? 2 : 1} zone=${n % 10} took=${n % 10 === 7 ? 900 : 20}`,
  );
  await pushLines(cluster.writer, { app: "shop" }, withTimes(lines));
  const summarize = async (...args: string[]) =>
    (await lokits(["summary", "--addr", cluster.reader, ...args])).stdout;
  assert.match(
    await summarize('{app="shop"}', "--since=15m", "--baseline-offset=30m"),
    /Field values.*\n +33\.\d+% +0\.00% +version="2"\n/,
  );
  assert.match(
    await summarize('{app="shop"} | logfmt | took > 500', "--since=2h", "-o", "jsonl"),
    /"type":"outlier","name":"zone","value":"7",.*"lines":360,"baselineLines":0/,
  );
});
