/** Tests the commands that analyze logs, on a querier whose lines are in another member. */

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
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

test("summary shows a rare message that is first seen near the start of the range", async () => {
  await using cluster = await startCluster();
  const lines = Array.from({ length: 3600 }, (_, n) => {
    if (n === 2730) return "LOG:  statement: ALTER TABLE orders\n\tADD COLUMN coupon text";
    const isLocked = n > 2730 && n % 2 === 0;
    return isLocked
      ? "ERROR:  canceling statement due to timeout"
      : `LOG:  checkpoint ${n} complete`;
  });
  await pushLines(cluster.writer, { app: "db" }, withTimes(lines));
  const args = [
    "summary",
    "--addr",
    cluster.reader,
    '{app="db"}',
    "--since=15m",
    "--baseline-offset=30m",
  ];
  assert.match(
    (await lokits(args)).stdout,
    /First seen near the start.*\n +1× .*ALTER TABLE orders/,
  );
  assert.match(
    (await lokits([...args, "-o", "jsonl"])).stdout,
    /"type":"onset","pattern":"LOG: +statement: ALTER/,
  );
});

test("the cost report accounts for all bytes, and the agent saves what its stages promise", async () => {
  await using cluster = await startCluster();
  const lines = Array.from({ length: 3000 }, (_, n) => {
    if (n % 100 === 0)
      return `level=debug msg="it's a (payload) dump" body=${`${n}é`.repeat(1000)}`;
    return n % 3 === 0
      ? `level=error msg="payment failed" path=C:\\a order=${n}`
      : `10.0.0.${n % 200} - [${n}] "GET /healthz" 200`;
  });
  const sizeOf = (texts: readonly string[]) => Buffer.byteLength(texts.join(""));
  for (const pod of [0, 1]) {
    const labels = { app: "shop", service_name: "shop", pod: `p${pod}`, uid: `u${pod}` };
    await pushLines(
      cluster.writer,
      labels,
      withTimes(lines).filter((_, n) => n % 2 === pod),
    );
  }
  const run = async (...args: string[]) =>
    (await lokits(["cost", "--addr", cluster.reader, "--since=24h", ...args])).stdout;
  const rows = (await run("-o", "jsonl"))
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
  const list = (type: string) => rows.filter((row) => row.type === type);
  const assertNear = (actual: number, expected: number) =>
    assert.ok(Math.abs(actual / expected - 1) < 0.05, `${actual}, want ${expected}`);
  assert.equal(rows[0].bytes, sizeOf(lines));
  assertNear(rows[0].bytesPerDay, 24 * sizeOf(lines));
  assert.equal(list("stream")[0].bytes + list("stream")[1].bytes, sizeOf(lines));
  assert.deepEqual(list("label"), [
    { type: "label", names: ["pod", "uid"], values: 2, streamsWithout: 1 },
  ]);
  const patterns = list("pattern");
  for (const [index, word] of ["dump", "healthz", "failed"].entries()) {
    const expected = sizeOf(lines.filter((line) => line.includes(word)));
    assertNear(patterns[index].bytes, expected);
    assert.equal(patterns[index].drop.bytes, expected);
  }

  const [dump, , failed] = patterns.map(({ drop }) => drop);
  const config = join(cluster.folder, "agent.yaml");
  writeFileSync(
    config,
    `clients: [{url: "${cluster.writer}/loki/api/v1/push", external_labels: {run: second}}]
scrape_configs:
- job_name: shop
  static_configs: [{labels: {app: shop}}]
  pipeline_stages:
${`${dump.stage}\n${failed.stage}`.replace(/^/gm, "  ")}`,
  );
  const agent = await lokits(["ingest", `-config.file=${config}`, "-stdin"], {
    stdin: lines.join("\n"),
  });
  assert.equal(agent.code, 0, agent.stderr);
  const after = await (
    await fetch(`${cluster.reader}/loki/api/v1/cost?query={run="second"}`)
  ).json();
  assert.equal(sizeOf(lines) - after.data.bytes, dump.bytes + failed.bytes);
  assert.match(
    await run("--stages"),
    /a day\n.*payload.*action: drop.*RECENT QUERY.*run="second"/s,
  );
});
