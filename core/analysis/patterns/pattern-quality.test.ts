/**
 * Tests that realistic logs (service, proxy, kubelet, package manager) give few, meaningful
 * patterns.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { corpus } from "../../../fixtures/api/corpus.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import { PatternFilter } from "../../logql/stages/pattern-filter.ts";
import type { StreamId } from "../../model/block.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import type { PatternSeries } from "../../ports/patterns.ts";
import { SimClock } from "../../sim/clock.ts";
import { DEFAULT_PATTERNS, PatternStore } from "./pattern-store.ts";

const NOW = 1_700_000_000_000_000_000n;

const ALL_TIME = { startMs: 0, endMs: 2e12, stepMs: 3_600_000 };

function observe(store: PatternStore, stream: StreamId, line: string): void {
  const text = utf8(line);
  const offsets = { starts: Uint32Array.of(0), ends: Uint32Array.of(text.length) };
  const block = { rows: 1, times: BigInt64Array.of(NOW), text, ...offsets };
  store.observe(SINGLE_TENANT, stream, block);
}

/** Returns the patterns of the lines, each with its line count. */
async function detectPatterns(
  lines: readonly string[],
): Promise<(readonly [pattern: string, lines: number])[]> {
  const store = new PatternStore(DEFAULT_PATTERNS, new SimClock(NOW));
  const stream = { labels: createLabels({ app: "x" }), fingerprint: 1n };
  for (const line of lines) observe(store, stream, line);
  const found = await store.patterns(SINGLE_TENANT, { matchers: [], ...ALL_TIME });
  return found.map((series) => [series.pattern, totalCount(series)] as const);
}

function totalCount({ counts }: PatternSeries): number {
  return counts.reduce((sum, count) => sum + count, 0);
}

/**
 * Generated logs of several apps: `auth` writes logfmt, `checkout` JSON, `gateway` access logs and
 * `kubelet` klog.
 */
const LINES = [
  ...corpus({ seed: 7, lines: 6000, pods: 3, startMs: 1_699_999_200_000, span: 3000 }),
];
const appLines = (app: string) =>
  LINES.filter(({ labels }) => labels["app"] === app).map(({ line }) => line);

test("logfmt patterns keep the message and mask the user and address", async () => {
  const found = await detectPatterns(appLines("auth"));
  assert.ok(found.length <= 20, `${found.length} patterns`);
  assert.deepEqual(
    found.slice(0, 4).map(([pattern]) => pattern.match(/ msg="(.*)" user=<_> addr=<_> /)?.[1]),
    ["token issued", "login failed: bad password", 'session \\"expired\\"', "token refresh"],
  );
});

test("a JSON value that is sometimes null does not split a pattern", async () => {
  const found = await detectPatterns(appLines("checkout"));
  assert.ok(found.length <= 20, `${found.length} patterns`);
  assert.match(found[0]![0], /"msg":"order \w+","trace_id":<_>,"user":\{"id":<_>,/);
  const topCount = found.slice(0, 12).reduce((sum, [, lines]) => sum + lines, 0);
  assert.ok(topCount > 0.98 * appLines("checkout").length);
});

test("access logs are grouped by method, and klog lines by message", async () => {
  const gateway = await detectPatterns(appLines("gateway"));
  assert.deepEqual(
    gateway.map(([pattern]) => pattern),
    ["GET", "POST", "DELETE"].map(
      (method) => `<_> - <_> [<_> <_>] "${method} <_> HTTP/1.1" <_> <_> "-" "<_>" <_>`,
    ),
  );
  assert.equal((await detectPatterns(appLines("kubelet"))).length, 8);
});

test("package manager lines and stack traces are grouped by their fixed words", async () => {
  const packages = ["libc6", "tar", "openssl", "curl", "git"].flatMap((name, index) => [
    `2026-05-0${index + 1} 07:12:0${index} install ${name}:amd64 <none> 1.${index}-2`,
    `2026-05-0${index + 1} 07:12:1${index} status unpacked ${name}:amd64 1.${index}-2`,
  ]);
  assert.deepEqual(await detectPatterns(packages), [
    ["<_> <_> install <_> <_> <_>", 5],
    ["<_> <_> status unpacked <_> <_>", 5],
  ]);
  const traces = ["get", "put", "drop", "find"].map(
    (name, index) =>
      `ERROR request ${index} of cart failed\n${`\tat shop.${name}(Shop.java:${index})\n`.repeat(index + 1)}`,
  );
  assert.deepEqual(await detectPatterns(traces), [["ERROR request <_> of cart failed<_>", 4]]);
});

test("every line matches a pattern, and each pattern matches at least as many lines as it reports", async () => {
  for (const app of ["auth", "checkout", "gateway", "kubelet", "inventory", "cron"]) {
    const lines = appLines(app).filter((line) => line !== "");
    const unmatched = new Set(lines.map((line) => utf8(line)));
    const found = await detectPatterns(lines);
    assert.equal(
      found.reduce((sum, [, count]) => sum + count, 0),
      lines.length,
    );
    for (const [pattern, count] of found) {
      const filter = new PatternFilter(pattern);
      let matched = 0;
      for (const line of lines.map((text) => utf8(text))) {
        if (filter.test(line, 0, line.length)) matched++;
      }
      assert.ok(matched >= count, `${app}: ${count} lines, ${matched} found by ${pattern}`);
      for (const line of unmatched) if (filter.test(line, 0, line.length)) unmatched.delete(line);
    }
    assert.equal(unmatched.size, 0, app);
  }
});

test("similar lines spread over many streams merge into few patterns", async () => {
  const store = new PatternStore(DEFAULT_PATTERNS, new SimClock(NOW));
  for (const [index, line] of appLines("auth").entries()) {
    const stream = {
      labels: createLabels({ pod: `p${index % 300}` }),
      fingerprint: BigInt(index % 300),
    };
    observe(store, stream, line);
  }
  const found = await store.patterns(SINGLE_TENANT, { matchers: [], ...ALL_TIME });
  assert.ok(found.length <= 40, `${found.length} patterns`);
});
