/**
 * Tests the ingestion features that Loki 3 added:
 * - stream policies, which block the streams that match a selector, or require labels of them;
 * - time sharding, which accepts old lines by moving them into separate hourly streams;
 * - discovery, which copies a line's level and chosen fields into its structured metadata.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { createPushServer, SECOND, START, stream } from "../../../fixtures/http/push-server.ts";
import { pushStream, toRowTuples } from "../../../fixtures/push/rows.ts";
import { withLevels } from "../../ingest/distributor/detect-level.ts";
import { addDiscoveredFields } from "../../ingest/distributor/discover-fields.ts";
import { shardByTime } from "../../ingest/distributor/shard-streams.ts";
import { runStepsSync } from "../../lib/concurrency/steps.ts";
import type { Limits, StreamPolicies, StreamPolicy } from "../../model/limits.ts";

const now = String(START);
const MINUTE_MS = 60_000;
/** Loki's default HTTP status for a blocked push. */
const BLOCKED_STATUS = 260;

const POLICIES: StreamPolicy[] = [
  { name: "finance", priority: 1, selector: [{ name: "team", op: "=", value: "money" }] },
  { name: "audit", priority: 2, selector: [{ name: "audit", op: "=", value: "yes" }] },
  { name: "beta", priority: 1, selector: [{ name: "team", op: "=~", value: "mon.*" }] },
];
/**
 * Returns limits with these policies. In `blockedUntilMs`, "*" blocks the streams
 * without a policy. In `enforcedLabels`, it applies to all streams.
 */
const limitsWithPolicies = (overrides: Partial<StreamPolicies>): Partial<Limits> => ({
  policies: {
    mapping: POLICIES,
    enforcedLabels: new Map(),
    blockedUntilMs: new Map(),
    ...overrides,
  },
});

test("block_ingestion_policy_until rejects a policy's streams until that time, and stores the other streams", async () => {
  const until = Number(START / 1_000_000n) + MINUTE_MS;
  const server = createPushServer(
    limitsWithPolicies({ blockedUntilMs: new Map([["audit", until]]) }),
  );
  const streams = [
    stream({ team: "money" }, [now, "ok"]),
    // This stream matches several policies, and the highest priority wins.
    stream({ team: "money", audit: "yes" }, [now, "1234"], [now, "56"]),
    stream({ team: "other" }, [now, "ok"]),
  ];
  const blocked =
    "ingestion blocked for user 't' until '2023-11-14T22:14:20Z' with status code '260' (policy: 'audit'); see limits_config.block_ingestion_policy_until\n";
  assert.deepEqual(await server.push(...streams), { status: BLOCKED_STATUS, text: blocked });
  assert.deepEqual(server.stored(), { '{team="money"}': 1, '{team="other"}': 1 });
  assert.deepEqual(server.samples(/^loki_discarded/), [
    'loki_discarded_bytes_total{reason="blocked_ingestion_policy",tenant="t"} 6',
    'loki_discarded_samples_total{reason="blocked_ingestion_policy",tenant="t"} 2',
  ]);
  // A validation error in the same push determines the status.
  const { status, text } = await server.push(...streams, stream({}, [now, "none"]));
  assert.equal(status, 400);
  assert.match(
    text,
    /^1 errors like: ingestion blocked .*; 1 errors like: error at least one label/,
  );
  await server.clock.advance(MINUTE_MS - 1);
  assert.equal((await server.push(streams[1]!)).status, BLOCKED_STATUS);
  await server.clock.advance(1);
  assert.equal((await server.push(streams[1]!)).status, 204);
});

test("block_ingestion_policy_until with status 200 discards silently", async () => {
  const blockedUntilMs = new Map([["*", Date.UTC(9999, 11, 31)]]);
  const server = createPushServer({
    ...limitsWithPolicies({ blockedUntilMs }),
    blockIngestionStatusCode: 200,
  });
  const reply = await server.push(
    stream({ team: "other" }, [now, "gone"]),
    stream({ team: "money" }, [now, "kept"]),
  );
  assert.deepEqual(reply, { status: 204, text: "" });
  assert.deepEqual(server.stored(), { '{team="money"}': 1 });
  assert.equal(server.samples(/^loki_discarded_samples/).length, 1);
});

test("policy_enforced_labels requires both the global labels and those of the stream's policy", async () => {
  const enforcedLabels = new Map([
    ["*", ["team"]],
    ["beta", ["zone"]],
  ]);
  const server = createPushServer({
    ...limitsWithPolicies({ enforcedLabels }),
    enforcedLabels: ["app"],
  });
  const pushError = async (labels: Record<string, string>) =>
    (await server.push(stream(labels, [now, "l"]))).text;
  const missing = (names: string, labelText: string, name: string) =>
    `missing required labels '${names}' for user 't' for stream '${labelText}' (policy: '${name}'); see limits_config.enforced_labels\n`;
  assert.equal(await pushError({ a: "1" }), missing("app,team", '{a="1"}', ""));
  assert.equal(await pushError({ app: "1", team: "x" }), "");
  // Equal priorities are decided by name, so beta wins over finance.
  const money = '{app="1", team="money"}';
  assert.equal(await pushError({ app: "1", team: "money" }), missing("zone", money, "beta"));
  assert.equal(await pushError({ app: "1", team: "money", zone: "z" }), "");
});

test("with time sharding, old and new lines are accepted in any order", async () => {
  const shardStreams = {
    // This turns off only sharding by rate.
    enabled: false,
    loggingEnabled: false,
    desiredRate: 0,
    timeShardsAfterMs: 40 * MINUTE_MS,
  };
  const minutesAgo = (minutes: number) => String(START - BigInt(minutes) * 60n * SECOND);
  const agesInMinutes = [0, 300, 40, 41, 100, 5];
  const push = async (limits: Partial<Limits>) => {
    const server = createPushServer(limits);
    const statuses: number[] = [];
    for (const minutes of agesInMinutes) {
      statuses.push(
        (await server.push(stream({ app: "x" }, [minutesAgo(minutes), "line"]))).status,
      );
    }
    return { statuses, stored: server.stored() };
  };
  // Without time sharding, lines more than an hour behind the newest are rejected.
  assert.deepEqual((await push({})).statuses, [204, 400, 204, 204, 400, 204]);
  const { statuses, stored } = await push({ shardStreams });
  assert.deepEqual(statuses, Array(6).fill(204));
  // START is 22:13:20, which is 800 s past the hour.
  const hour = Number(START / SECOND) - 800;
  const shard = (first: number) => `{__time_shard__="${first}_${first + 3600}", app="x"}`;
  // Lines up to 40 minutes old stay in the stream. The shards have the ages 300, 41 and 100
  // minutes.
  assert.deepEqual(stored, {
    '{app="x"}': 3,
    [shard(hour - 5 * 3600)]: 1,
    [shard(hour - 3600)]: 1,
    [shard(hour - 2 * 3600)]: 1,
  });
});

test("shardByTime() puts each line in one shard and leaves a stream without old lines unchanged", () => {
  // The times are 0, just under one hour, one hour, two hours, and 2.5 hours, which is `recentMs`.
  const times = [
    0n,
    3_599_999_999_000n,
    3_600_000_000_000n,
    7_200_000_000_000n,
    9_000_000_000_000n,
  ];
  const example = pushStream(
    { app: "x" },
    times.map((time, row) => [time, `l${row}`]),
  );
  const bounds = { recentMs: 9_000_000, lengthMs: 3_600_000 };
  const shards = shardByTime(example, bounds);
  assert.deepEqual(
    shards.map((item) => [item.labelText, toRowTuples(item).map(([, line]) => line)]),
    [
      ['{__time_shard__="0_3600", app="x"}', ["l0", "l1"]],
      ['{__time_shard__="3600_7200", app="x"}', ["l2"]],
      ['{__time_shard__="7200_10800", app="x"}', ["l3"]],
      ['{app="x"}', ["l4"]],
    ],
  );
  assert.deepEqual(shardByTime(example, { ...bounds, recentMs: 0 }), [example]);
  const manyHours = pushStream(
    { app: "x" },
    Array.from({ length: 3000 }, (_, row) => [BigInt(row) * 3_600_000_000_000n, "l"]),
  );
  const many = shardByTime(manyHours, { recentMs: Infinity, lengthMs: 3_600_000 });
  // There are at most 1024 time shards. The remaining lines share one more stream.
  assert.equal(many.length, 1025);
  assert.equal(
    many.reduce((sum, { rows }) => sum + rows.rows, 0),
    3000,
  );
});

test("discover_generic_fields extracts a field from labels, metadata, JSON or logfmt", () => {
  const fields = [
    { name: "org", names: ["org_id", "orgId"] },
    { name: "trace", names: ["trace_id"] },
  ];
  const assertMetadata = (
    labels: Record<string, string>,
    line: string,
    metadata: Record<string, string>,
    expected: Record<string, string> | undefined,
  ) => {
    const pushed = pushStream(labels, [[1n, line, metadata]]);
    const rows = runStepsSync(addDiscoveredFields(pushed.rows, pushed.labels, fields));
    const [_time, _line, storedMetadata] = toRowTuples({ ...pushed, rows })[0]!;
    assert.deepEqual(storedMetadata, expected, line);
  };
  assertMetadata({ a: "b" }, "nothing here", {}, undefined);
  // A label or metadata takes precedence over the line's text.
  assertMetadata({ orgId: "7" }, "org_id=8", {}, { org: "7" });
  assertMetadata({ a: "b" }, "org_id=8", { orgId: "9" }, { orgId: "9", org: "9" });
  assertMetadata({ a: "b" }, 'level=info orgId=8 trace_id="a b"', {}, { org: "8", trace: "a b" });
  assertMetadata(
    { a: "b" },
    '{"orgId":8,"trace_id":"t","org_id":null}',
    {},
    { org: "8", trace: "t" },
  );
  // Nested keys are not searched.
  assertMetadata({ a: "b" }, '{"in":{"orgId":8}}', {}, undefined);
  assertMetadata({ a: "b" }, '{"__proto__":{"org_id":1}}', {}, undefined);
  // Existing metadata with the field's name is kept.
  assertMetadata({ a: "b" }, "org_id=8", { org: "own" }, { org: "own" });
});

test("a push with discover_generic_fields succeeds while metadata is disallowed", async () => {
  const discoverFields = [{ name: "org", names: ["org_id"] }];
  assert.equal(
    (await createPushServer({ discoverFields }).push(stream({ a: "b" }, [now, "org_id=1"]))).status,
    204,
  );
});

test("the OpenTelemetry severity number takes precedence over the line's text", () => {
  const names = { logLevelFields: ["level"], logLevelFromJsonMaxDepth: 2 };
  const assertLevel = (number: string, expected: string) => {
    const pushed = pushStream({ a: "b" }, [[1n, "info", { severity_number: number }]]);
    const { rows } = runStepsSync(withLevels([pushed], names))[0]!;
    const [_time, _line, storedMetadata] = toRowTuples({ ...pushed, rows })[0]!;
    assert.equal(storedMetadata?.["detected_level"], expected, number);
  };
  for (const [number, expected] of [
    ["0", "unknown"],
    ["1", "trace"],
    ["4", "trace"],
    ["5", "debug"],
    ["8", "debug"],
    ["9", "info"],
    ["13", "warn"],
    ["17", "error"],
    ["20", "error"],
    ["21", "fatal"],
    ["24", "fatal"],
    // Numbers above 24 and other texts are invalid, and give "info".
    ["25", "info"],
    ["x", "info"],
  ] as [string, string][]) {
    assertLevel(number, expected);
  }
});

test("OTLP pushes have the same limits and get OTLP error responses", async () => {
  const until = Number(START / 1_000_000n) + MINUTE_MS;
  const send = async (limits: Partial<Limits>, body: string) => {
    const server = createPushServer({ allowStructuredMetadata: true, ...limits });
    const record = { timeUnixNano: now, body: { stringValue: body } };
    const attributes = [{ key: "service.name", value: { stringValue: "shop" } }];
    const response = await server.request("/otlp/v1/logs", {
      method: "POST",
      headers: { "Content-Type": "application/json", "X-Scope-OrgID": "t" },
      body: JSON.stringify({
        resourceLogs: [{ resource: { attributes }, scopeLogs: [{ logRecords: [record] }] }],
      }),
    });
    const bytes = new Uint8Array(await response.arrayBuffer());
    // Skip the tag and length of the google.rpc.Status message field. A length below 128 takes one
    // byte.
    const text = new TextDecoder().decode(bytes.subarray(bytes[1]! < 128 ? 2 : 3));
    const discarded = server.samples(/^loki_discarded_samples/).join();
    return { status: response.status, text, discarded };
  };
  const discardMetric = (reason: string) =>
    `loki_discarded_samples_total{reason="${reason}",tenant="t"} 1`;
  assert.equal((await send({ maxLineSize: 4 }, "four")).status, 204);
  assert.deepEqual(await send({ maxLineSize: 4 }, "fives"), {
    status: 400,
    text: `Max entry size '4' bytes exceeded for stream '{service_name="shop"}' while adding an entry with length '5' bytes; see limits_config.max_line_size`,
    discarded: discardMetric("line_too_long"),
  });
  assert.deepEqual(await send({ blockIngestionUntilMs: until }, "line"), {
    status: BLOCKED_STATUS,
    text: "ingestion blocked for user 't' until '2023-11-14T22:14:20Z' with status code '260'; see limits_config.block_ingestion_until",
    discarded: discardMetric("blocked_ingestion"),
  });
  assert.deepEqual(
    await send(limitsWithPolicies({ blockedUntilMs: new Map([["*", until]]) }), "line"),
    {
      status: BLOCKED_STATUS,
      text: "ingestion blocked for user 't' until '2023-11-14T22:14:20Z' with status code '260' (policy: ''); see limits_config.block_ingestion_policy_until",
      discarded: discardMetric("blocked_ingestion_policy"),
    },
  );
  const rate = { ingestionRateBytes: 0, ingestionBurstBytes: 1 };
  // An empty line has no bytes, so it fits any rate limit.
  assert.deepEqual([(await send(rate, "line")).status, (await send(rate, "")).status], [429, 204]);
});
