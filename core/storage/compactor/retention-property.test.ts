/** Compares random retention rules and delete requests over 10,000 lines with a reference model. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { RetentionRule } from "../../model/limits.ts";
import type { Matcher } from "../../model/matcher.ts";
import { DAY_MS } from "../../model/schema.ts";
import { Random } from "../../sim/random.ts";
import { runPass } from "./pass.ts";
import { CompactorTestEnv, DAY_0, HOUR_MS } from "./testing/test-env.ts";

const NOW = DAY_0 + 30 * DAY_MS;
const LINES = 10_000;
const APPS = ["api", "db", "web"];
const ENVS = ["prod", "dev"];
const TENANTS = ["t", "u"];

interface TestLine {
  readonly tenant: string;
  readonly app: string;
  readonly env: string;
  readonly timeMs: number;
  readonly line: string;
  /** The end time of the line's chunk. */
  readonly throughMs: number;
}

interface TestDelete {
  readonly tenant: string;
  readonly id: string;
  readonly app: string;
  /** The substring to match; "" matches every line. */
  readonly needle: string;
  readonly startMs: number;
  readonly endMs: number;
}

for (const seed of [20261123, 7]) {
  test(`a pass removes exactly the expired and deleted lines, seed ${seed}`, () => checkSeed(seed));
}

async function checkSeed(seed: number): Promise<void> {
  const random = new Random(seed);
  // The clock starts 25 hours early, so that the requests are past their cancellation period at
  // `NOW`.
  const env = new CompactorTestEnv({ nowMs: NOW - 25 * HOUR_MS });
  const all = await storeRandomLines(env, random);
  const rules = new Map(TENANTS.map((tenant) => [tenant, randomRules(random)]));
  for (const [tenant, { periodMs, streams }] of rules) {
    env.setLimits(tenant, { retentionPeriodMs: periodMs, retentionStream: streams });
  }
  const deletes = Array.from({ length: 6 }, (_, index) => randomDelete(random, index));
  for (const { tenant, id, app, needle, startMs, endMs } of deletes) {
    const query = `{app="${app}"}${needle === "" ? "" : ` |= "${needle}"`}`;
    await env.requestDelete({ tenant, id, query, startMs, endMs });
  }
  await env.clock.advance(25 * HOUR_MS);
  assert.equal((await env.indexedLines()).length, LINES);
  const report = await runPass(env.passOptions());
  assert.deepEqual([...report.compaction.failures, ...report.retention!.failures], []);

  const unexpired = all.filter((entry) => !isExpired(entry, rules.get(entry.tenant)!));
  const kept = unexpired.filter((entry) => !deletes.some((request) => matches(request, entry)));
  assert.deepEqual(await env.indexedLines(), kept.map(formatLine).sort());
  const receipts = report.retention!.finished.map(({ request, receipt }) => ({ request, receipt }));
  assert.equal(receipts.length, deletes.length);
  const removed = receipts.reduce((sum, { receipt }) => sum + receipt.linesRemoved, 0);
  assert.equal(removed, unexpired.length - kept.length);
  for (const { request, receipt } of receipts) {
    // A line that several requests match counts for one of them.
    const source = deletes.find(
      ({ id, tenant }) => id === request.id && tenant === request.tenant,
    )!;
    const matched = unexpired.filter((entry) => matches(source, entry));
    const matchedExclusively = matched.filter(
      (entry) => !deletes.some((other) => other !== source && matches(other, entry)),
    );
    assert.ok(
      receipt.linesMatched >= matchedExclusively.length && receipt.linesMatched <= matched.length,
    );
    assert.equal(receipt.linesMatched, receipt.linesRemoved);
  }
  // With no sweep delay, only indexed chunks remain.
  await runPass(env.passOptions());
  assert.equal((await env.chunkKeys()).length, (await env.indexedChunks()).length);
}

async function storeRandomLines(testEnv: CompactorTestEnv, random: Random): Promise<TestLine[]> {
  const all: TestLine[] = [];
  let batch: Parameters<CompactorTestEnv["storeChunks"]>[0][number][] = [];
  while (all.length < LINES) {
    const tenant = random.pick(TENANTS);
    const app = random.pick(APPS);
    const env = random.pick(ENVS);
    const count = Math.min(random.int(1, 120), LINES - all.length);
    let timeMs = DAY_0 + random.int(0, 29 * DAY_MS);
    const lines = Array.from({ length: count }, (_, index) => {
      timeMs += index === 0 ? 0 : random.int(1, 120_000);
      return {
        timeMs,
        line: `${all.length + index} level=${random.pick(["info", "warn", "error"])}`,
      };
    });
    batch.push({ tenant, labels: { app, env }, lines });
    all.push(...lines.map((line) => ({ tenant, app, env, throughMs: timeMs, ...line })));
    if (batch.length < 40 && all.length < LINES) continue;
    await testEnv.storeChunks(batch);
    batch = [];
  }
  return all;
}

function randomRules(random: Random): { periodMs: number; streams: RetentionRule[] } {
  const periods = [0, 1, 5, 12, 20, 40].map((days) => days * DAY_MS);
  const streams = Array.from({ length: random.int(0, 5) }, () => ({
    selector: [
      random.chance(0.5)
        ? ({ name: "app", op: "=~", value: random.pick(["api|db", "w.*", ".+"]) } as const)
        : ({
            name: "env",
            op: random.pick(["=", "!="] as const),
            value: random.pick(ENVS),
          } as const),
    ],
    priority: random.int(0, 3),
    periodMs: random.pick(periods.slice(1)),
  }));
  return { periodMs: random.pick(periods), streams };
}

/**
 * The model of retention: the matching rule with the highest priority wins, and ties go to the
 * shortest period. A period of 0 never expires.
 */
function isExpired(line: TestLine, rules: ReturnType<typeof randomRules>): boolean {
  const matching = rules.streams.filter(({ selector }) =>
    selector.every((matcher) => matchesLabel(matcher, line)),
  );
  const highest = Math.max(...matching.map(({ priority }) => priority));
  const periods = matching
    .filter(({ priority }) => priority === highest)
    .map((rule) => rule.periodMs);
  const periodMs = matching.length === 0 ? rules.periodMs : Math.min(...periods);
  return periodMs > 0 && NOW - line.throughMs > periodMs;
}

function matchesLabel({ name, op, value }: Matcher, line: TestLine): boolean {
  const actual = name === "app" ? line.app : line.env;
  if (op === "=") return actual === value;
  if (op === "!=") return actual !== value;
  return new RegExp(`^(?:${value})$`).test(actual);
}

function randomDelete(random: Random, index: number): TestDelete {
  const startMs = DAY_0 + random.int(0, 28 * DAY_MS);
  return {
    tenant: random.pick(TENANTS),
    id: `0000000${index}`,
    app: random.pick(APPS),
    needle: random.pick(["", "error", "7 level", "warn"]),
    startMs,
    endMs: startMs + random.int(HOUR_MS, 15 * DAY_MS),
  };
}

function matches(request: TestDelete, line: TestLine): boolean {
  return (
    request.tenant === line.tenant &&
    request.app === line.app &&
    line.timeMs >= request.startMs &&
    line.timeMs <= request.endMs &&
    line.line.includes(request.needle)
  );
}

function formatLine({ tenant, app, env, timeMs, line }: TestLine): string {
  return `${tenant} {app="${app}", env="${env}"} ${timeMs} ${line}`;
}
