/**
 * Tests every ingestion limit just under, at and over its value, checking the status, Loki's
 * message and the discard metrics.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  createPushServer,
  type PushedStream,
  type PushServer,
  SECOND,
  START,
  stream,
} from "../../../fixtures/http/push-server.ts";
import type { Limits } from "../../model/limits.ts";

const filler = (size: number) => "x".repeat(size);
const now = String(START);
/** Builds a push with one line of `size` bytes. */
const singleLinePush = (size: number) => [stream({ app: "x" }, [now, filler(size)])];
const numberedLabels = (prefix: string, count: number) =>
  Object.fromEntries(Array.from({ length: count }, (_, index) => [`${prefix}${index}`, "v"]));
const multiStreamPush = (count: number) =>
  Array.from({ length: count }, (_, index) => stream({ app: `a${index}` }, [now, "l"]));

/**
 * The test case for one limit. `push(size)` builds a push in which the limited quantity (bytes,
 * streams, seconds of age, missing labels, and so on) equals `size`. `status`, `text` and the
 * discard `reason` are expected at `maxAccepted + 1`.
 */
interface LimitCase {
  readonly limits: Partial<Limits>;
  readonly cluster?: Parameters<typeof createPushServer>[1];
  /** Runs before the push under test. */
  readonly before?: (server: PushServer) => Promise<unknown>;
  readonly push: (size: number) => PushedStream[];
  /** The largest accepted size. */
  readonly maxAccepted: number;
  readonly status: number;
  readonly text: string;
  readonly reason: string;
  /** The lines and bytes that are discarded when the size exceeds the limit by one. */
  readonly discarded: { readonly lines: number; readonly bytes: number };
}

const rateLimitMessage = ({ limit, bytes }: { limit: number; bytes: number }) =>
  `Ingestion rate limit exceeded for user t (limit: ${limit} bytes/sec) while attempting to ingest '1' lines totaling '${bytes}' bytes, reduce log volume or contact your Loki administrator to see if the limit can be increased; see limits_config.ingestion_rate_mb`;
const streamLimitMessage = (key: string) =>
  `Maximum active stream limit exceeded, reduce the number of active streams (reduce labels or reduce label values), or contact your Loki administrator to see if the limit can be increased, user: 't'; see limits_config.${key}`;
const streamRateMessage = (size: number) =>
  `entry with timestamp 2023-11-14 22:13:20 +0000 UTC ignored, reason: 'Per stream rate limit exceeded (limit: 10B/sec) while attempting to ingest for stream '{app="x"}' totaling ${size}B, consider splitting a stream via additional labels or contact your Loki administrator to see if the limit can be increased',\nuser 't', total ignored: 1 out of 1 for stream: {app="x"}; see limits_config.per_stream_rate_limit`;
const secondsAfter = (seconds: number) => String(START + BigInt(seconds) * SECOND);

/** Uses up the burst, then advances the clock by one second. */
async function exhaustBurst({ push, clock }: PushServer): Promise<void> {
  assert.equal((await push(...singleLinePush(100))).status, 204);
  await clock.advance(1000);
}

/** Uses one byte of the burst, because a full bucket admits a push of any size. */
async function useOneByte({ push }: PushServer): Promise<void> {
  assert.equal((await push(...singleLinePush(1))).status, 204);
}

const CASES: Readonly<Record<string, LimitCase>> = {
  ingestion_burst_size_mb: {
    limits: { ingestionRateBytes: 10, ingestionBurstBytes: 101 },
    before: useOneByte,
    push: singleLinePush,
    maxAccepted: 100,
    status: 429,
    text: rateLimitMessage({ limit: 10, bytes: 101 }),
    reason: "rate_limited",
    discarded: { lines: 1, bytes: 101 },
  },
  "ingestion_rate_mb, local": {
    limits: {
      ingestionRateBytes: 50,
      ingestionBurstBytes: 100,
      ingestionRateStrategy: "local",
    },
    cluster: { distributors: 2 },
    before: exhaustBurst,
    push: singleLinePush,
    maxAccepted: 50,
    status: 429,
    text: rateLimitMessage({ limit: 50, bytes: 51 }),
    reason: "rate_limited",
    discarded: { lines: 1, bytes: 51 },
  },
  "ingestion_rate_mb, global: each of two distributors has half of it": {
    limits: { ingestionRateBytes: 50, ingestionBurstBytes: 100 },
    cluster: { distributors: 2 },
    before: exhaustBurst,
    push: singleLinePush,
    maxAccepted: 25,
    status: 429,
    text: rateLimitMessage({ limit: 25, bytes: 26 }),
    reason: "rate_limited",
    discarded: { lines: 1, bytes: 26 },
  },
  "ingestion_rate_mb counts metadata where it is allowed": {
    limits: { ingestionRateBytes: 10, ingestionBurstBytes: 101, allowStructuredMetadata: true },
    before: useOneByte,
    // The line and the name `k` take 91 bytes, and the value makes up the rest.
    push: (size) => [stream({ app: "x" }, [now, filler(90), { k: filler(size - 91) }])],
    maxAccepted: 100,
    status: 429,
    text: rateLimitMessage({ limit: 10, bytes: 101 }),
    reason: "rate_limited",
    discarded: { lines: 1, bytes: 101 },
  },
  per_stream_rate_limit_burst: {
    limits: { perStreamRateLimit: 10, perStreamRateLimitBurst: 101 },
    before: useOneByte,
    push: singleLinePush,
    maxAccepted: 100,
    status: 429,
    text: streamRateMessage(101),
    reason: "per_stream_rate_limit",
    discarded: { lines: 1, bytes: 101 },
  },
  per_stream_rate_limit: {
    limits: { perStreamRateLimit: 10, perStreamRateLimitBurst: 100 },
    before: exhaustBurst,
    push: singleLinePush,
    maxAccepted: 10,
    status: 429,
    text: streamRateMessage(11),
    reason: "per_stream_rate_limit",
    discarded: { lines: 1, bytes: 11 },
  },
  max_streams_per_user: {
    limits: { maxStreamsPerUser: 3 },
    push: multiStreamPush,
    maxAccepted: 3,
    status: 429,
    text: streamLimitMessage("max_streams_per_user"),
    reason: "stream_limit",
    discarded: { lines: 1, bytes: 1 },
  },
  max_global_streams_per_user: {
    limits: { maxGlobalStreamsPerUser: 4 },
    push: multiStreamPush,
    maxAccepted: 4,
    status: 429,
    text: streamLimitMessage("max_global_streams_per_user"),
    reason: "stream_limit",
    discarded: { lines: 1, bytes: 1 },
  },
  "max_global_streams_per_user, shared by four ingesters with three replicas": {
    limits: { maxGlobalStreamsPerUser: 8 },
    cluster: { ingesters: 4, replicationFactor: 3 },
    push: multiStreamPush,
    // Each ingester's share is 8 streams × 3 replicas / 4 ingesters.
    maxAccepted: 6,
    status: 429,
    text: streamLimitMessage("max_global_streams_per_user"),
    reason: "stream_limit",
    discarded: { lines: 1, bytes: 1 },
  },
  "max_streams_per_user below the share of the global limit": {
    limits: { maxStreamsPerUser: 2, maxGlobalStreamsPerUser: 8 },
    push: multiStreamPush,
    maxAccepted: 2,
    status: 429,
    text: streamLimitMessage("max_streams_per_user"),
    reason: "stream_limit",
    discarded: { lines: 1, bytes: 1 },
  },
  max_label_name_length: {
    limits: { maxLabelNameLength: 8 },
    push: (size) => [stream({ [filler(size)]: "v" }, [now, "line"])],
    maxAccepted: 8,
    status: 400,
    text: `stream '{xxxxxxxxx="v"}' has label name too long: 'xxxxxxxxx'; see limits_config.max_label_name_length`,
    reason: "label_name_too_long",
    discarded: { lines: 1, bytes: 4 },
  },
  "max_label_value_length, in bytes": {
    limits: { maxLabelValueLength: 8 },
    // "é" takes two bytes.
    push: (size) => [stream({ app: `é${filler(size - 2)}` }, [now, "line"], [now, "two"])],
    maxAccepted: 8,
    status: 400,
    text: `stream '{app="éxxxxxxx"}' has label value too long: 'éxxxxxxx'; see limits_config.max_label_value_length`,
    reason: "label_value_too_long",
    discarded: { lines: 2, bytes: 7 },
  },
  max_label_names_per_series: {
    limits: { maxLabelNamesPerSeries: 2 },
    push: (count) => [stream(numberedLabels("l", count), [now, "line"])],
    maxAccepted: 2,
    status: 400,
    text: `entry for stream '{l0="v", l1="v", l2="v"}' has 3 label names; limit 2; see limits_config.max_label_names_per_series`,
    reason: "max_label_names_per_series",
    discarded: { lines: 1, bytes: 4 },
  },
  "max_label_names_per_series does not count the service name that we add": {
    limits: { maxLabelNamesPerSeries: 2, discoverServiceName: ["l0"] },
    push: (count) => [stream(numberedLabels("l", count), [now, "line"])],
    maxAccepted: 2,
    status: 400,
    text: `entry for stream '{l0="v", l1="v", l2="v", service_name="v"}' has 3 label names; limit 2; see limits_config.max_label_names_per_series`,
    reason: "max_label_names_per_series",
    discarded: { lines: 1, bytes: 4 },
  },
  max_line_size: {
    limits: { maxLineSize: 64 },
    push: singleLinePush,
    maxAccepted: 64,
    status: 400,
    text: `Max entry size '64' bytes exceeded for stream '{app="x"}' while adding an entry with length '65' bytes; see limits_config.max_line_size`,
    reason: "line_too_long",
    discarded: { lines: 1, bytes: 65 },
  },
  reject_old_samples_max_age: {
    limits: { rejectOldSamplesMaxAgeMs: 60_000 },
    push: (age) => [stream({ app: "x" }, [secondsAfter(-age), "line"])],
    maxAccepted: 60,
    status: 400,
    text: `entry for stream '{app="x"}' has timestamp too old: 2023-11-14T22:12:19Z, oldest acceptable timestamp is: 2023-11-14T22:12:20Z; see reject_old_samples and reject_old_samples_max_age in limits_config`,
    reason: "greater_than_max_sample_age",
    discarded: { lines: 1, bytes: 4 },
  },
  creation_grace_period: {
    limits: { creationGracePeriodMs: 60_000 },
    push: (ahead) => [stream({ app: "x" }, [secondsAfter(ahead), "line"])],
    maxAccepted: 60,
    status: 400,
    text: `entry for stream '{app="x"}' has timestamp too new: 2023-11-14T22:14:21Z; see limits_config.creation_grace_period`,
    reason: "too_far_in_future",
    discarded: { lines: 1, bytes: 4 },
  },
  allow_structured_metadata: {
    limits: { allowStructuredMetadata: false },
    push: (count) => [
      stream({ app: "x" }, [now, "line", Object.fromEntries(count > 0 ? [["k", "v"]] : [])]),
    ],
    maxAccepted: 0,
    status: 400,
    text: "stream '{app=\"x\"}' includes structured metadata, but this feature is disallowed. Please see `limits_config.allow_structured_metadata` or contact your Loki administrator to enable it",
    reason: "disallowed_structured_metadata",
    discarded: { lines: 1, bytes: 4 },
  },
  max_structured_metadata_size: {
    limits: { allowStructuredMetadata: true, maxStructuredMetadataSize: 16 },
    // The name `key` counts for three of the bytes.
    push: (size) => [stream({ app: "x" }, [now, "line", { key: filler(size - 3) }])],
    maxAccepted: 16,
    status: 400,
    text: "stream '{app=\"x\"}' has structured metadata too large: '17' bytes, limit: '16' bytes. Please see `limits_config.max_structured_metadata_size` or contact your Loki administrator to increase it",
    reason: "structured_metadata_too_large",
    discarded: { lines: 1, bytes: 4 },
  },
  max_structured_metadata_entries_count: {
    limits: { allowStructuredMetadata: true, maxStructuredMetadataEntriesCount: 2 },
    push: (count) => [stream({ app: "x" }, [now, "line", numberedLabels("k", count)])],
    maxAccepted: 2,
    status: 400,
    text: "stream '{app=\"x\"}' has too many structured metadata labels: '3', limit: '2'. Please see `limits_config.max_structured_metadata_entries_count` or contact your Loki administrator to increase it",
    reason: "structured_metadata_too_many",
    discarded: { lines: 1, bytes: 4 },
  },
  "a line's lag behind the newest line (half of ingester.max_chunk_age)": {
    limits: {},
    before: ({ push }) => push(stream({ app: "x" }, [now, "newest"])),
    push: (seconds) => [stream({ app: "x" }, [secondsAfter(-seconds), "line"])],
    maxAccepted: 3600,
    status: 400,
    text: `entry with timestamp 2023-11-14 21:13:19 +0000 UTC ignored, reason: 'entry too far behind, oldest acceptable timestamp is: 2023-11-14T21:13:20Z',\nuser 't', total ignored: 1 out of 1 for stream: {app="x"}; to accept late lines, set ingester.accept_late_lines: true`,
    reason: "too_far_behind",
    discarded: { lines: 1, bytes: 4 },
  },
  "unordered_writes: false": {
    limits: { unorderedWrites: false },
    before: ({ push }) => push(stream({ app: "x" }, [now, "newest"])),
    push: (seconds) => [stream({ app: "x" }, [secondsAfter(-seconds), "line"])],
    maxAccepted: 0,
    status: 400,
    text: `entry with timestamp 2023-11-14 22:13:19 +0000 UTC ignored, reason: 'entry out of order',\nuser 't', total ignored: 1 out of 1 for stream: {app="x"}; to accept them, set limits_config.unordered_writes: true`,
    reason: "out_of_order",
    discarded: { lines: 1, bytes: 4 },
  },
  enforced_labels: {
    limits: { enforcedLabels: ["app", "team", "zone"] },
    push: (missing) => [
      stream(
        Object.fromEntries(["app", "team", "zone"].slice(missing).map((name) => [name, "v"])),
        [now, "line"],
      ),
    ],
    maxAccepted: 0,
    status: 400,
    text: `missing required labels 'app' for user 't' for stream '{team="v", zone="v"}' (policy: ''); see limits_config.enforced_labels`,
    reason: "missing_enforced_labels",
    discarded: { lines: 1, bytes: 4 },
  },
};

for (const [name, testCase] of Object.entries(CASES)) {
  const { limits, cluster, before, push, maxAccepted, status, text, reason, discarded } = testCase;
  test(`${name}: accepted up to the limit and rejected above it`, async () => {
    const send = async (size: number) => {
      const server = createPushServer(limits, cluster);
      await before?.(server);
      const response = await server.push(...push(size));
      return { response, discards: server.samples(/^loki_discarded/) };
    };
    for (const size of [maxAccepted - 1, maxAccepted].filter((item) => item >= 0)) {
      const { response, discards } = await send(size);
      assert.deepEqual([response, discards], [{ status: 204, text: "" }, []], `size ${size}`);
    }
    const { response, discards } = await send(maxAccepted + 1);
    assert.deepEqual(response, { status, text: `${text}\n` });
    const labels = `{reason="${reason}",tenant="t"}`;
    assert.deepEqual(discards, [
      `loki_discarded_bytes_total${labels} ${discarded.bytes}`,
      `loki_discarded_samples_total${labels} ${discarded.lines}`,
    ]);
  });
}

for (const [name, limits] of Object.entries({
  tenant: { ingestionRateBytes: 100, ingestionBurstBytes: 200 },
  stream: { perStreamRateLimit: 100, perStreamRateLimitBurst: 200 },
})) {
  test(`a ${name}'s full bucket admits one push above its burst, and the rate still holds`, async () => {
    const server = createPushServer(limits);
    let line = 0;
    // Each line lists its stream again, as some clients do.
    const push1000Bytes = async () => {
      const streams = Array.from({ length: 10 }, () =>
        stream({ app: "x" }, [String(START + BigInt(line++)), filler(100)]),
      );
      return (await server.push(...streams)).status;
    };
    assert.equal(await push1000Bytes(), 204);
    await server.clock.advance(9900);
    assert.equal(await push1000Bytes(), 429);
    await server.clock.advance(100);
    assert.equal(await push1000Bytes(), 204);
    assert.deepEqual(server.stored(), { '{app="x"}': 20 });
  });
}

test("an ingestion rate or burst of 0 admits no push above the burst", async () => {
  for (const limits of [
    { ingestionBurstBytes: 0 },
    { ingestionRateBytes: 0, ingestionBurstBytes: 1 },
  ])
    assert.equal((await createPushServer(limits).push(...singleLinePush(2))).status, 429);
});

test("a limit of 0 means unlimited", async () => {
  const unlimited = {
    maxLabelNameLength: 0,
    maxLabelValueLength: 0,
    maxLabelNamesPerSeries: 0,
    maxLineSize: 0,
    maxStreamsPerUser: 0,
    maxGlobalStreamsPerUser: 0,
    perStreamRateLimit: 0,
    maxStructuredMetadataSize: 0,
    maxStructuredMetadataEntriesCount: 0,
    allowStructuredMetadata: true,
    rejectOldSamples: false,
  };
  const labels = Object.fromEntries(
    Array.from({ length: 40 }, (_, i) => [`l${i}${filler(2000)}`, "v"]),
  );
  const metadata = Object.fromEntries(
    Array.from({ length: 200 }, (_, i) => [`k${i}`, filler(500)]),
  );
  const response = await createPushServer(unlimited).push(
    stream(labels, ["1", filler(300_000), metadata]),
    ...multiStreamPush(6000),
  );
  assert.deepEqual(response, { status: 204, text: "" });
});

test("max_line_size_truncate: lines are cut, stored and counted", async () => {
  const server = createPushServer({ maxLineSize: 10, maxLineSizeTruncate: true });
  const response = await server.push(
    stream({ app: "x" }, [now, filler(10)], [now, filler(13)], [now, filler(30)]),
  );
  assert.equal(response.status, 204);
  // As in Loki, the label `truncated` holds the tenant.
  const labels = '{reason="line_too_long",truncated="t"}';
  // The two long lines lose 3 and 20 bytes.
  assert.deepEqual(server.samples(/^loki_(mutated|discarded)/), [
    `loki_mutated_bytes_total${labels} 23`,
    `loki_mutated_samples_total${labels} 2`,
  ]);
});

test("ingester and validation rejections are reported together", async () => {
  const server = createPushServer({ maxLineSize: 8, maxStreamsPerUser: 1 });
  const { status, text } = await server.push(
    stream({ app: "good" }, [now, "good"]),
    stream({ app: "long" }, [now, filler(9)]),
    stream({ app: "many" }, [now, "one"]),
  );
  assert.equal(status, 429);
  assert.equal(
    text,
    `${streamLimitMessage("max_streams_per_user")}\nMax entry size '8' bytes exceeded for stream '{app="long"}' while adding an entry with length '9' bytes; see limits_config.max_line_size\n`,
  );
});

test("block_ingestion_until rejects pushes until that time, or silently discards them with status 200", async () => {
  const until = { blockIngestionUntilMs: Number(START / 1_000_000n) + 60_000 };
  const server = createPushServer(until);
  const text = `ingestion blocked for user 't' until '2023-11-14T22:14:20Z' with status code '260'; see limits_config.block_ingestion_until\n`;
  // 260 is the default status for blocked ingestion.
  assert.deepEqual(await server.push(...singleLinePush(7)), { status: 260, text });
  await server.clock.advance(59_999);
  assert.equal((await server.push(...singleLinePush(7))).status, 260);
  await server.clock.advance(1);
  assert.equal((await server.push(...singleLinePush(7))).status, 204);
  assert.deepEqual(server.samples(/^loki_discarded_bytes/), [
    'loki_discarded_bytes_total{reason="blocked_ingestion",tenant="t"} 14',
  ]);
  const silent = createPushServer({ ...until, blockIngestionStatusCode: 200 });
  assert.deepEqual(await silent.push(...singleLinePush(7)), { status: 204, text: "" });
  assert.deepEqual(silent.samples(/^loki_ingester_streams_created/), []);
});

test("simulated_push_latency delays the response", async () => {
  const { push, clock } = createPushServer({ simulatedPushLatencyMs: 500 });
  let responded = false;
  const response = push(...singleLinePush(1)).then(() => {
    responded = true;
  });
  await clock.advance(499);
  assert.equal(responded, false);
  await clock.advance(1);
  await response;
});

test("good streams of a push are stored, and each bad one is reported", async () => {
  const server = createPushServer({
    maxLineSize: 8,
    maxStreamsPerUser: 2,
    perStreamRateLimit: 1,
    perStreamRateLimitBurst: 12,
  });
  const bad = { "bad-1": filler(9), "bad-2": filler(10) };
  const response = await server.push(
    stream({ app: "bad-1" }, [now, bad["bad-1"]]),
    stream({ app: "good" }, [now, "good"]),
    stream({}, [now, "none"]),
    stream({ app: "bad-2" }, [now, bad["bad-2"]], [now, "kept"]),
  );
  assert.equal(response.status, 400);
  const tooLong = (name: string, size: number) =>
    `Max entry size '8' bytes exceeded for stream '{app="${name}"}' while adding an entry with length '${size}' bytes; see limits_config.max_line_size`;
  const NO_LABELS_MESSAGE = "error at least one label pair is required per stream";
  assert.equal(
    response.text,
    `1 errors like: ${tooLong("bad-1", 9)}; 1 errors like: ${NO_LABELS_MESSAGE}; 1 errors like: ${tooLong("bad-2", 10)}\n`,
  );
  assert.deepEqual(server.samples(/^loki_ingester_streams_created/), [
    'loki_ingester_streams_created_total{tenant="t"} 2',
  ]);
  // The ingester rejects both streams. The last stream's error is listed first, because it is the
  // only one that Loki reports.
  const later = await server.push(
    stream({ app: "third" }, [now, "new"]),
    // After the 4 bytes of "good", the 12-byte burst has room for only one of these lines.
    stream({ app: "good" }, [now, "aaaaaa"], [now, "bbbbbb"]),
  );
  assert.equal(later.status, 429);
  assert.match(
    later.text,
    /^entry with timestamp .*'Per stream rate limit exceeded .*\nuser 't', total ignored: 1 out of 2 for stream: \{app="good"\}; see limits_config.per_stream_rate_limit\nMaximum active stream limit exceeded/s,
  );
  const count = (reason: string) =>
    server.samples(new RegExp(`^loki_discarded_samples_total\\{reason="${reason}"`));
  assert.match(count("line_too_long")[0]!, / 2$/);
  assert.match(count("missing_labels")[0]!, / 1$/);
  assert.match(count("stream_limit")[0]!, / 1$/);
  assert.match(count("per_stream_rate_limit")[0]!, / 1$/);
});
