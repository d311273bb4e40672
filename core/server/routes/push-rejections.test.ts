/**
 * Tests rejected pushes: the order of checks, how errors are combined, what is still stored, and
 * the metrics.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  createPushServer,
  type PushedStream,
  SECOND,
  START,
  stream,
} from "../../../fixtures/http/push-server.ts";
import type { Limits } from "../../model/limits.ts";

const now = String(START);
const filler = (size: number) => "x".repeat(size);
const secondsAgo = (seconds: number) => String(START - BigInt(seconds) * SECOND);
const tooLongMessage = (name: string, size: number) =>
  `Max entry size '8' bytes exceeded for stream '{app="${name}"}' while adding an entry with length '${size}' bytes; see limits_config.max_line_size`;
const NO_LABELS_MESSAGE = "error at least one label pair is required per stream";

const PUSH_METRICS = /^loki_(discarded|distributor_(lines|bytes))/;

test("unparsable labels reject the whole push before anything is counted", async () => {
  const server = createPushServer({});
  assert.deepEqual(
    await server.push(stream({ app: "x" }, [now, "good"]), stream({ "a-b": "x" }, [now, "bad"])),
    {
      status: 400,
      text: "couldn't parse labels: 1:3: parse error: unexpected character inside braces: '-'\n",
    },
  );
  assert.deepEqual([server.stored(), server.samples(PUSH_METRICS)], [{}, []]);
});

test("an empty push succeeds, as do empty streams with any labels", async () => {
  const server = createPushServer({ maxLabelNamesPerSeries: 1 });
  for (const streams of [[], [stream({})], [stream({ a: "1", b: "2" })]]) {
    assert.deepEqual(await server.push(...streams), { status: 204, text: "" });
  }
  assert.deepEqual([server.stored(), server.samples(PUSH_METRICS)], [{}, []]);
});

/** Input that violates several limits, and the reason that must be reported. */
const PRECEDENCE_CASES: Readonly<
  Record<string, { limits: Partial<Limits>; pushed: PushedStream; reason: string }>
> = {
  "label count before label name length": {
    limits: { maxLabelNamesPerSeries: 1, maxLabelNameLength: 2 },
    pushed: stream({ abc: "1", d: "2" }, [now, "l"]),
    reason: "max_label_names_per_series",
  },
  "label name length before label value length": {
    limits: { maxLabelNameLength: 2, maxLabelValueLength: 2 },
    pushed: stream({ abc: "123" }, [now, "l"]),
    reason: "label_name_too_long",
  },
  "an earlier label before a later one": {
    limits: { maxLabelNameLength: 2, maxLabelValueLength: 2 },
    pushed: stream({ a: "123", bcd: "1" }, [now, "l"]),
    reason: "label_value_too_long",
  },
  "a value's length before labels that are missing": {
    limits: { maxLabelValueLength: 2, enforcedLabels: ["team"] },
    pushed: stream({ a: "123" }, [now, "l"]),
    reason: "label_value_too_long",
  },
  "a stream's labels before its lines": {
    limits: { maxLabelValueLength: 2, maxLineSize: 2 },
    pushed: stream({ a: "123" }, [now, "lines"]),
    reason: "label_value_too_long",
  },
  "too old before too long": {
    limits: { maxLineSize: 2 },
    // The default maximum age is seven days.
    pushed: stream({ a: "1" }, [secondsAgo(8 * 86_400), "line"]),
    reason: "greater_than_max_sample_age",
  },
  "too new before too long": {
    limits: { maxLineSize: 2 },
    pushed: stream({ a: "1" }, [secondsAgo(-3600), "line"]),
    reason: "too_far_in_future",
  },
  "too long before metadata that is not allowed": {
    limits: { maxLineSize: 2 },
    pushed: stream({ a: "1" }, [now, "line", { k: "v" }]),
    reason: "line_too_long",
  },
  "metadata that is not allowed before its size": {
    limits: { maxStructuredMetadataSize: 1 },
    pushed: stream({ a: "1" }, [now, "line", { k: "value" }]),
    reason: "disallowed_structured_metadata",
  },
  "the size of metadata before its count": {
    limits: {
      allowStructuredMetadata: true,
      maxStructuredMetadataSize: 1,
      maxStructuredMetadataEntriesCount: 1,
    },
    pushed: stream({ a: "1" }, [now, "line", { k: "v", l: "w" }]),
    reason: "structured_metadata_too_large",
  },
};

for (const [name, { limits, pushed, reason }] of Object.entries(PRECEDENCE_CASES)) {
  test(`validation order: ${name}`, async () => {
    const server = createPushServer(limits);
    assert.equal((await server.push(pushed)).status, 400);
    assert.deepEqual(server.samples(/^loki_discarded_samples/), [
      `loki_discarded_samples_total{reason="${reason}",tenant="t"} 1`,
    ]);
  });
}

test("equal errors are grouped across streams in order of first occurrence", async () => {
  const server = createPushServer({ maxLineSize: 8 });
  const bad = stream(
    { app: "a" },
    [now, filler(9)],
    [now, "good"],
    [now, filler(10)],
    [now, filler(9)],
  );
  assert.deepEqual(await server.push(bad, stream({}, [now, "a"], [now, "b"]), bad), {
    status: 400,
    text: `4 errors like: ${tooLongMessage("a", 9)}; 2 errors like: ${tooLongMessage("a", 10)}; 1 errors like: ${NO_LABELS_MESSAGE}\n`,
  });
  assert.deepEqual(
    (await server.push(stream({ app: "a" }, [now, filler(9)]))).text,
    `${tooLongMessage("a", 9)}\n`,
  );
});

test("discarded lines and bytes are counted by reason and tenant", async () => {
  const server = createPushServer({ maxLineSize: 8, maxStreamsPerUser: 1, maxLabelValueLength: 4 });
  const streams = [
    stream({ app: "a" }, [now, "good"], [now, filler(9)], [secondsAgo(8 * 86_400), "old"]),
    stream({ app: "value" }, [now, "12"], [now, "345"]),
    stream({ app: "more" }, [now, "one"]),
  ];
  assert.equal((await server.pushAs("t", ...streams)).status, 429);
  assert.equal((await server.pushAs("u", streams[1]!)).status, 400);
  const discardMetrics = (
    reason: string,
    tenant: string,
    { bytes, lines }: { bytes: number; lines: number },
  ) => [
    `loki_discarded_bytes_total{reason="${reason}",tenant="${tenant}"} ${bytes}`,
    `loki_discarded_samples_total{reason="${reason}",tenant="${tenant}"} ${lines}`,
  ];
  assert.deepEqual(
    server.samples(/^loki_discarded/).sort(),
    [
      ...discardMetrics("line_too_long", "t", { bytes: 9, lines: 1 }),
      ...discardMetrics("greater_than_max_sample_age", "t", { bytes: 3, lines: 1 }),
      ...discardMetrics("label_value_too_long", "t", { bytes: 5, lines: 2 }),
      ...discardMetrics("stream_limit", "t", { bytes: 3, lines: 1 }),
      ...discardMetrics("label_value_too_long", "u", { bytes: 5, lines: 2 }),
    ].sort(),
  );
  assert.deepEqual([server.stored("t"), server.stored("u")], [{ '{app="a"}': 1 }, {}]);
});

test("received bytes are counted before validation, by retention period", async () => {
  const selector = [{ name: "app", op: "=", value: "short" }] as const;
  const server = createPushServer({
    maxLineSize: 8,
    retentionPeriodMs: 744 * 3_600_000,
    retentionStream: [{ selector, priority: 1, periodMs: 24 * 3_600_000 }],
  });
  await server.push(
    stream({ app: "short" }, [now, "1234"], [now, filler(9)]),
    stream({ app: "long" }, [now, "12"]),
  );
  assert.deepEqual(server.samples(/^loki_distributor_(lines|bytes)/).sort(), [
    'loki_distributor_bytes_received_total{tenant="t",retention_hours="24"} 13',
    'loki_distributor_bytes_received_total{tenant="t",retention_hours="744"} 2',
    'loki_distributor_lines_received_total{tenant="t"} 3',
  ]);
});

test("only valid lines consume the rate limit, and a rate-limited push stores nothing", async () => {
  const server = createPushServer({
    ingestionRateBytes: 1,
    ingestionBurstBytes: 8,
    maxLineSize: 8,
  });
  const bad = stream({ app: "bad" }, [now, filler(1000)]);
  // The valid line uses 6 of the 8 burst bytes, so the next push of 3 bytes does not fit.
  assert.equal((await server.push(stream({ app: "a" }, [now, filler(6)]), bad)).status, 400);
  const over = await server.push(stream({ app: "b" }, [now, "a"], [now, "bc"]), bad);
  assert.deepEqual(over, {
    status: 429,
    text: "Ingestion rate limit exceeded for user t (limit: 1 bytes/sec) while attempting to ingest '2' lines totaling '3' bytes, reduce log volume or contact your Loki administrator to see if the limit can be increased; see limits_config.ingestion_rate_mb\n",
  });
  assert.deepEqual(server.stored(), { '{app="a"}': 1 });
  assert.deepEqual(server.samples(/^loki_discarded_bytes/), [
    'loki_discarded_bytes_total{reason="line_too_long",tenant="t"} 2000',
    'loki_discarded_bytes_total{reason="rate_limited",tenant="t"} 3',
  ]);
  // Another tenant has a rate of its own.
  assert.equal((await server.pushAs("u", stream({ app: "b" }, [now, "abc"]))).status, 204);
});

test("the error lists a stream's first ten rejected lines and their total count", async () => {
  const server = createPushServer({ perStreamRateLimit: 1, perStreamRateLimitBurst: 140 });
  // What is left of the burst fits the first two of these 14 lines.
  await server.push(stream({ app: "x" }, [String(START - 1n), filler(120)]));
  const lines = Array.from(
    { length: 14 },
    (_, i) => [String(START + BigInt(i)), filler(10)] as const,
  );
  const { status, text } = await server.push(stream({ app: "x" }, ...lines));
  assert.equal(status, 429);
  const listed = text.split("\n").filter((line) => line.startsWith("entry with timestamp"));
  assert.equal(listed.length, 10);
  assert.match(
    listed[0]!,
    /^entry with timestamp 2023-11-14 22:13:20.000000002 \+0000 UTC ignored/,
  );
  assert.match(
    text,
    /user 't', total ignored: 12 out of 14 for stream: \{app="x"\}; see limits_config.per_stream_rate_limit\n$/,
  );
  assert.deepEqual(server.stored(), { '{app="x"}': 1 + 2 });
});

test("every stream that the ingester rejects is reported, last first", async () => {
  const server = createPushServer({ perStreamRateLimit: 1, perStreamRateLimitBurst: 4 });
  // A full bucket would admit a push of any size.
  await server.push(stream({ app: "a" }, [now, "1"]), stream({ app: "c" }, [now, "1"]));
  const { status, text } = await server.push(
    stream({ app: "a" }, [now, filler(5)]),
    stream({ app: "good" }, [now, "good"]),
    stream({ app: "c" }, [now, filler(6)]),
  );
  assert.equal(status, 429);
  // Each error has two lines: the rejected entry's size, and then its stream.
  assert.match(
    text,
    /^entry [^\n]* totaling 6B[^\n]*\n[^\n]*\{app="c"\}; see \S+\nentry [^\n]* totaling 5B[^\n]*\n[^\n]*\{app="a"\}; see \S+\n$/,
  );
  assert.deepEqual(server.stored()['{app="good"}'], 1);
});

test("truncation with max_line_size_truncate_identifier is accepted and counted", async () => {
  const server = createPushServer({
    maxLineSize: 8,
    maxLineSizeTruncate: true,
    maxLineSizeTruncateIdentifier: "[cut]",
  });
  assert.equal(
    (await server.push(stream({ app: "a" }, [now, filler(8)], [now, filler(9)]))).status,
    204,
  );
  // Only the byte above the limit is counted. The label `truncated` holds the tenant.
  assert.deepEqual(server.samples(/^loki_mutated/), [
    'loki_mutated_bytes_total{reason="line_too_long",truncated="t"} 1',
    'loki_mutated_samples_total{reason="line_too_long",truncated="t"} 1',
  ]);
});

test("the error points out timestamps that are not in nanoseconds", async () => {
  const entry = `entry for stream '{app="x"}' has timestamp too old: `;
  for (const [unit, factor] of Object.entries({
    seconds: 1_000_000_000n,
    milliseconds: 1_000_000n,
    microseconds: 1000n,
  })) {
    const { status, text } = await createPushServer({}).push(
      stream({ app: "x" }, [String(START / factor), "l"]),
    );
    assert.deepEqual([status, text.startsWith(entry)], [400, true], text);
    assert.ok(text.includes(` (nanoseconds expected, the number looks like ${unit}); see `), text);
  }
  // These times are too old, but do not look like a current time in another unit, so they get no
  // such hint.
  for (const time of ["1", secondsAgo(30 * 86_400)]) {
    const { text } = await createPushServer({}).push(stream({ app: "x" }, [time, "l"]));
    assert.match(
      text,
      /timestamp is: \d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ; see reject_old_samples and reject_old_samples_max_age in limits_config\n$/,
    );
  }
  const lenient = createPushServer({ rejectOldSamples: false });
  // The first 13 digits are the time in milliseconds.
  const { text } = await lenient.push(stream({ app: "x" }, [now, "l"], [now.slice(0, 13), "l"]));
  assert.match(
    text,
    /^entry .*too far behind, .*Z \(nanoseconds expected, the number looks like milli/,
  );
});

test("a JSON body with the wrong content type gets an error that names the required header", async () => {
  const body = JSON.stringify({ streams: [stream({ app: "x" }, [now, "l"])] });
  const headers = { "Content-Type": "application/x-www-form-urlencoded", "X-Scope-OrgID": "t" };
  const reply = await createPushServer({}).request("/loki/api/v1/push", {
    method: "POST",
    headers,
    body,
  });
  assert.equal(
    await reply.text(),
    "snappy: corrupt input, the body is JSON: it needs the header Content-Type: application/json\n",
  );
});

test("a partly rejected OTLP push is a partial success", async () => {
  const otlp = (...records: [time: string, line: string][]) => {
    const logRecords = records.map(([timeUnixNano, stringValue]) => {
      return { timeUnixNano, body: { stringValue } };
    });
    return JSON.stringify({ resourceLogs: [{ scopeLogs: [{ logRecords }] }] });
  };
  const server = createPushServer({ maxLineSize: 4 });
  const push = async (...records: [string, string][]) => {
    const headers = { "Content-Type": "application/json", "X-Scope-OrgID": "t" };
    const init = { method: "POST", headers, body: otlp(...records) };
    const response = await server.request("/otlp/v1/logs", init);
    return [response.status, await response.text()] as const;
  };
  assert.deepEqual(await push([now, "new"]), [204, ""]);
  // The distributor rejects the long line, and the ingester rejects the two-hour-old lines.
  const late = secondsAgo(2 * 3600);
  const [status, text] = await push([now, "more"], [late, "a"], [now, "too long"], [late, "b"]);
  const { partialSuccess } = JSON.parse(text);
  assert.deepEqual([status, partialSuccess.rejectedLogRecords], [200, "3"]);
  assert.match(
    partialSuccess.errorMessage,
    /too far behind[\s\S]*\nMax entry size '4' bytes exceeded/,
  );
  assert.deepEqual(server.stored(), { '{service_name="unknown_service"}': 2 });
  // The push fails if all records are rejected.
  assert.equal((await push([late, "a"]))[0], 400);
  assert.equal((await push([now, "too long"]))[0], 400);
});

test("the detected level does not count towards the metadata limits", async () => {
  // 128 pairs is the default limit on their number.
  const pairs = Object.fromEntries(Array.from({ length: 128 }, (_, index) => [`a${index}`, "v"]));
  const size = Object.entries(pairs).reduce(
    (sum, [name, value]) => sum + name.length + value.length,
    0,
  );
  const limits = { allowStructuredMetadata: true, discoverLogLevels: true };
  const server = createPushServer({ ...limits, maxStructuredMetadataSize: size });
  assert.deepEqual(await server.push(stream({ app: "x" }, [now, "l", pairs])), {
    status: 204,
    text: "",
  });
  const { text } = await server.push(stream({ app: "x" }, [now, "l", { ...pairs, one: "more" }]));
  // "one" and "more" add seven bytes.
  assert.match(text, new RegExp(`too large: '${size + 7}' bytes, limit: '${size}' bytes`));
});
