/**
 * Tests that changing a tenant limit changes what the server does. Two servers that differ only in
 * that limit get the same requests. The table is typed so that a new limit must be entered.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { InMemoryServer, START } from "../../../fixtures/http/in-memory-server.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import type { Limits } from "../../model/limits.ts";

/** These act in other roles, over other protocols or on timing, which the requests here miss. */
type OutOfReach =
  | "ingestionRateStrategy"
  | "otlp"
  | "simulatedPushLatencyMs"
  | "shardStreams"
  | "maxQueriersPerTenant"
  | "indexGatewayShardSize"
  | "shardBytes"
  | "minShardingLookbackMs"
  | "maxConcurrentTailRequests"
  | "queryReadyIndexDays"
  | "queryTimeoutMs"
  | "splitQueriesByIntervalMs"
  | "maxCacheFreshnessMs"
  | "maxStatsCacheFreshnessMs"
  | "maxMetadataCacheFreshnessMs"
  | "splitMetadataQueriesByIntervalMs"
  | "retentionPeriodMs"
  | "retentionStream"
  | "deletionMode";

interface Conditions {
  /** Limits of both servers. */
  readonly given?: Partial<Limits>;
  readonly query?: string;
  readonly path?: string;
  readonly isFlushed?: boolean;
}

const LINES = '{app=~".+", env="prod"}';
const COUNT = `count_over_time(${LINES}[1h])`;
const FUTURE_MS = 2e12;
const LEVELS = { given: { discoverLogLevels: true, logLevelFields: ["level"] } };

const CHANGES: { [Name in Exclude<keyof Limits, OutOfReach>]: [Limits[Name], Conditions?] } = {
  ingestionRateBytes: [0, { given: { ingestionBurstBytes: 1 } }],
  ingestionBurstBytes: [1],
  maxLabelNameLength: [1],
  maxLabelValueLength: [1],
  maxLabelNamesPerSeries: [1],
  rejectOldSamples: [false, { given: { rejectOldSamplesMaxAgeMs: 1 } }],
  rejectOldSamplesMaxAgeMs: [1],
  creationGracePeriodMs: [1],
  maxLineSize: [5],
  maxLineSizeTruncate: [true, { given: { maxLineSize: 5 } }],
  maxLineSizeTruncateIdentifier: ["~", { given: { maxLineSize: 5, maxLineSizeTruncate: true } }],
  incrementDuplicateTimestamp: [true],
  allowStructuredMetadata: [false],
  maxStructuredMetadataSize: [1],
  maxStructuredMetadataEntriesCount: [1],
  discoverServiceName: [["app"]],
  discoverLogLevels: [true],
  discoverLogFormats: [true, LEVELS],
  logLevelFields: [["grade"], LEVELS],
  logLevelFromJsonMaxDepth: [1, LEVELS],
  discoverFields: [[{ name: "found", names: ["grade"] }]],
  maxStreamsPerUser: [1],
  maxGlobalStreamsPerUser: [1],
  unorderedWrites: [false],
  perStreamRateLimit: [0, { given: { perStreamRateLimitBurst: 1 } }],
  perStreamRateLimitBurst: [1],
  enforcedLabels: [["team"]],
  policies: [
    {
      ...DEFAULT_LIMITS.policies,
      mapping: [{ name: "p", selector: [{ name: "app", op: "=", value: "x" }], priority: 1 }],
      blockedUntilMs: new Map([["p", FUTURE_MS]]),
    },
  ],
  blockIngestionUntilMs: [FUTURE_MS],
  blockIngestionStatusCode: [403, { given: { blockIngestionUntilMs: FUTURE_MS } }],
  maxQuerySeries: [1, { query: COUNT }],
  maxQueryLookbackMs: [1],
  maxQueryLengthMs: [1],
  maxQueryRangeMs: [1, { query: COUNT }],
  maxQueryParallelism: [0],
  tsdbMaxQueryParallelism: [0],
  maxStreamsMatchersPerQuery: [1],
  maxEntriesLimitPerQuery: [1],
  maxChunksPerQuery: [1, { isFlushed: true }],
  maxQueryBytesRead: [1, { query: COUNT }],
  maxQuerierBytesRead: [1, { query: COUNT }],
  volumeEnabled: [true, { path: "index/volume" }],
  volumeMaxSeries: [1, { path: "index/volume", given: { volumeEnabled: true } }],
  requiredLabels: [["team"]],
  minimumLabelsNumber: [3],
  blockedQueries: [[{ pattern: ".*", regex: true, types: [], hash: 0 }]],
  enableMultiVariantQueries: [true, { query: `variants(${COUNT}) of (${LINES}[1h])` }],
  shardAggregations: [["approx_topk"], { path: "query", query: `approx_topk(1, ${COUNT})` }],
  maxQueryMemoryBytes: [1],
};

const at = (second: number) => `${START + BigInt(second) * 1_000_000_000n}`;
const values = [
  [at(-10), "level=info grade=warn", { user: "1", span: "2" }],
  [at(-10), '{"a":{"level":"wrn"}}'],
  [at(10), "E0102 15:04:05.000000       1 main.go:1] stopped"],
  [at(-20), "x".repeat(2000)],
];
const body = JSON.stringify({
  streams: ["x", "y"].map((app) => ({ stream: { app, env: "prod" }, values })),
});

/** Returns the responses to a push and a query. */
async function observe(change: object, conditions: Conditions = {}) {
  const { given, query = LINES, path = "query_range", isFlushed } = conditions;
  const server = await new InMemoryServer({ limits: { ...given, ...change } }).start();
  const headers = { "Content-Type": "application/json" };
  // A full token bucket admits any push, so the limits on rate show in the second.
  await server.request("/loki/api/v1/push", { method: "POST", headers, body });
  const pushed = await server.request("/loki/api/v1/push", { method: "POST", headers, body });
  if (isFlushed) await server.flush();
  const read = await server.get(path, { query, start: at(-60), end: at(60), step: "60" });
  const result = read.ok ? (await read.json()).data.result : await read.text();
  return [pushed.status, await pushed.text(), read.status, result];
}

test("equal limits give equal responses", async () => {
  assert.deepEqual(await observe({}), await observe({}));
});

for (const [name, [value, conditions]] of Object.entries(CHANGES)) {
  test(`${name} has an effect`, async () => {
    assert.notDeepEqual(
      await observe({ [name]: value }, conditions),
      await observe({}, conditions),
    );
  });
}
