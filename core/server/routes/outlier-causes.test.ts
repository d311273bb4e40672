/** Tests that the `outliers` route leads to exceptions, recurring errors and rare first messages. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { generateErrorSpike } from "../../../fixtures/error-spikes.ts";
import { InMemoryServer, START, type TestLine } from "../../../fixtures/http/in-memory-server.ts";
import { generateIncident, toStreams } from "../../../fixtures/incidents.ts";
import { rounds } from "../../../fixtures/rounds.ts";
import { RECORDED_TRACES } from "../../../fixtures/traces/traces.ts";
import { nameTrace } from "../../analysis/patterns/trace-name.ts";
import { Random } from "../../lib/bytes/random.ts";
import type { Outliers } from "../../ports/analysis.ts";

const ALL = '{app=~".+"}';
/** Small blocks, so that many traces lie in two. */
const INGESTER = { chunkBlockSize: 4000, chunkTargetSize: 40_000 };
const toTime = (second: number) => String(START + BigInt(second) * 1_000_000_000n);
const repeat = (length: number, toLine: (index: number) => TestLine) =>
  Array.from({ length }, (_, index) => toLine(index));
const split = (second: number, lines: readonly string[]) =>
  lines.map((line, index): TestLine => [second + index / 1000, line]);

async function analyze(
  server: InMemoryServer,
  from: number,
  to: number,
  query = ALL,
): Promise<Outliers> {
  const baseline = { baseline_start: toTime(0), baseline_end: toTime(3600) };
  const params = { query, start: toTime(from), end: toTime(to), ...baseline };
  return (await (await server.get("outliers", params)).json()).data;
}

async function countMatches(server: InMemoryServer, regex: string): Promise<number> {
  const query = `sum(count_over_time(${ALL} |~ ${JSON.stringify(regex)} [2h]))`;
  const { data } = await (await server.get("query", { query, time: toTime(3600) })).json();
  return Number(data.result[0]?.value[1] ?? 0);
}

test("a split trace's exception is among the first three patterns in 90% of incidents", {
  timeout: 600_000,
}, async () => {
  const missedSeeds: number[] = [];
  for (let seed = 0; seed < rounds(100); seed++) {
    const random = new Random(seed);
    const { lines, selection } = generateIncident(seed, undefined);
    const { from, to } = selection;
    const server = await new InMemoryServer({ ingester: INGESTER }).start();
    for (const stream of toStreams(lines.filter((_, index) => index % 4 === 0)))
      await server.push(stream.labels, stream.lines);
    const planted = RECORDED_TRACES[seed % RECORDED_TRACES.length]!;
    const usual = random.pick(RECORDED_TRACES.filter(({ runtime }) => runtime !== planted.runtime));
    // The incident starts and ends up to half a minute from the selection's ends.
    const [start, end] = [from + random.int(-30, 30), to + random.int(-30, 30)];
    const failures = [
      ...new Set(Array.from({ length: random.int(20, 120) }, () => random.int(start, end))),
    ];
    const served = repeat(600, (n) => [6 * n + 0.5, `12:00:00 INFO served order ${n}`]);
    await server.push(
      { app: "shop" },
      [...served, ...failures.flatMap((second) => split(second, planted.lines))].sort(
        (a, b) => a[0] - b[0],
      ),
    );
    await server.push(
      { app: "legacy" },
      Array.from({ length: 60 }, (_, n) => split(60 * n + random.int(0, 59), usual.lines)).flat(),
    );
    // Each failure shows in four other services, which retry.
    for (const app of ["gateway", "cart", "billing", "queue"]) {
      const attempts = Array.from(
        { length: random.int(1, 4) },
        (_, n) => `${app} ERROR call ${n} failed`,
      );
      await server.push(
        { app },
        failures.flatMap((second) => split(second, attempts)),
      );
    }
    const { patterns } = await analyze(server, from, to);
    const row = patterns.slice(0, 3).find(({ frame }) => frame === nameTrace(planted.lines)!.frame);
    if (!row || (await countMatches(server, row.regex)) < failures.length) missedSeeds.push(seed);
    assert.deepEqual(
      patterns.filter(({ pattern, frame }) => !frame && /^\s/.test(pattern)),
      [],
      `seed ${seed}`,
    );
  }
  assert.ok(missedSeeds.length <= 0.1 * rounds(100), `${missedSeeds}`);
});

test("the cause of an error spike is the first row in 90% of incidents, despite a steady error", {
  timeout: 600_000,
}, async () => {
  const missed: string[] = [];
  for (let seed = 0; seed < rounds(100); seed++) {
    const { streams, selection, cause } = generateErrorSpike(seed);
    const server = await new InMemoryServer().start();
    for (const { labels, lines } of streams) await server.push(labels, lines);
    const [first] = (await analyze(server, selection.from, selection.to)).fields;
    if (`${first?.name}=${first?.value}` !== cause) missed.push(`${seed}: ${cause}`);
  }
  assert.ok(missed.length <= 0.1 * rounds(100), `${missed}`);
});

for (const isJoined of [false, true]) {
  test(`a ${isJoined ? "joined" : "split"} trace has one row, and a rare cause before it too`, async () => {
    const server = await new InMemoryServer({
      indexSegments: true,
      ingester: INGESTER,
      limits: { perStreamRateLimit: 0 },
    }).start();
    const toTrace = (n: number) => [
      "2026-01-01 12:00:00 ERROR request failed",
      `java.sql.SQLException: pool is empty (total=10, idle=0, waiting=3)${" again".repeat(n % 3)}`,
      "\tat com.zaxxer.hikari.Pool.get(Pool.java:1)",
      "\tat org.shop.Orders.insert(Orders.java:58) ~[app.jar:1]",
    ];
    await server.push(
      { app: "shop" },
      Array.from({ length: 200 }, (_, n) =>
        split(2000 + 3 * n, isJoined ? [toTrace(n).join("\n")] : toTrace(n)),
      ).flat(),
    );
    await server.push(
      { app: "db" },
      repeat(72_000, (n) => {
        if (n === 39_500) return [n / 20, "altering table orders"];
        // These are rare too, but one is not new and the other comes late.
        if (n === 5000 || n === 40_100) return [n / 20, "checkpoint complete"];
        return [n / 20, n === 50_000 ? "vacuum started" : `statement ${n} done`];
      }),
    );
    for (const isStored of [false, true]) {
      if (isStored) await server.flush();
      const { patterns, fields } = await analyze(server, 2000, 2600);
      assert.deepEqual(
        patterns.map(
          ({ pattern, frame, onset }) => frame ?? [pattern, onset?.lines, onset?.timeMs],
        ),
        [
          "org.shop.Orders.insert(Orders.java:58)",
          ["altering table orders", 1, Number(START / 1_000_000n) + 1_975_000],
        ],
      );
      assert.match(patterns[0]!.pattern, /SQLException: pool is empty/);
      assert.equal(await countMatches(server, patterns[0]!.regex), 200);
      assert.doesNotMatch(JSON.stringify(fields), /total|idle|waiting/);
      const errors = await analyze(
        server,
        2000,
        2600,
        `${ALL} |= "ERROR" or "SQLException" or "00 done"`,
      );
      const rows = errors.patterns.filter(({ baselineLines }) => baselineLines === 0);
      assert.deepEqual(
        rows.map(({ pattern, lines }) => [pattern, lines]),
        [[patterns[0]!.pattern, 200]],
      );
    }
  });
}

test("one of five bursts shows its errors, but not the job that runs at the same times", async () => {
  const server = await new InMemoryServer().start();
  const inBursts = (text: string) =>
    repeat(500, (n) => [300 + 700 * Math.floor(n / 100) + (n % 100) / 4, `${text} ${n}`]);
  await server.push(
    { app: "web" },
    repeat(3600, (n) => [n, `level=info served ${n}`]),
  );
  await server.push({ app: "pay" }, inBursts("level=error card declined"));
  await server.push({ app: "job" }, inBursts("level=info exported part"));
  const { patterns, fields } = await analyze(server, 1690, 1750);
  assert.deepEqual(
    patterns.map(({ pattern }) => pattern),
    ["level=error card declined <_>"],
  );
  assert.match(JSON.stringify(fields[0]), /"app","value":"pay"/);
  assert.doesNotMatch(JSON.stringify(fields), /"(detected_)?level"/);
});
