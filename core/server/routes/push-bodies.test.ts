/**
 * Tests hostile push bodies: wrong type or encoding, excess size, decompression bombs, huge label
 * counts, stalled clients and overload.
 */
import assert from "node:assert/strict";
import { cpuUsage } from "node:process";
import { test } from "node:test";
import { deflateRawSync, gzipSync } from "node:zlib";
import { testServices } from "../../../fixtures/http/fakes.ts";
import { ProtoReader, ProtoWriter } from "../../lib/bytes/proto.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { lz4EncodeFrame } from "../../lib/compress/lz4.ts";
import { snappyEncodeBlock } from "../../lib/compress/snappy.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import type { Limits } from "../../model/limits.ts";
import type { PushStream } from "../../model/push.ts";
import { SimClock } from "../../sim/clock.ts";
import { DEFAULT_HTTP_SETTINGS, type HttpSettings } from "../http/services.ts";
import { Metrics } from "../telemetry/metrics.ts";
import { createHttpApp } from "./app.ts";

const JSON_TYPE = "application/json";
const PROTO_TYPE = "application/x-protobuf";
const OTLP_PATH = "/otlp/v1/logs";

interface PushInput {
  readonly path?: string;
  readonly type?: string;
  readonly encoding?: string;
  readonly body: string | Uint8Array | ReadableStream<Uint8Array>;
}

/**
 * Creates an app with a fake ingester. `push` sends a body, `stored` collects the accepted streams,
 * and setting `ingester.blockedUntil` keeps pushes in flight.
 */
function createPushApp(settings: Partial<HttpSettings> = {}, limits: Partial<Limits> = {}) {
  const clock = new SimClock();
  const metrics = new Metrics();
  const stored: PushStream[] = [];
  /** Pushes block until this promise resolves. */
  const ingester = { blockedUntil: Promise.resolve() };
  const pusher = {
    push: async (_: unknown, streams: readonly PushStream[]) => {
      await ingester.blockedUntil;
      stored.push(...streams);
    },
  };
  const services = {
    clock,
    metrics,
    pusher,
    limits: { forTenant: () => ({ ...DEFAULT_LIMITS, ...limits }) },
  };
  const app = createHttpApp(testServices(services, settings), {
    ...DEFAULT_HTTP_SETTINGS,
    ...settings,
  });
  const push = async (input: PushInput) => {
    const { path = "/loki/api/v1/push", type = JSON_TYPE, encoding, body } = input;
    const bytes = typeof body === "string" ? utf8(body) : body;
    const response = await app.fetch(
      new Request(`http://loki${path}`, {
        method: "POST",
        headers: {
          "Content-Type": type,
          "X-Scope-OrgID": "t",
          ...(encoding === undefined ? {} : { "Content-Encoding": encoding }),
          ...(bytes instanceof Uint8Array ? { "Content-Length": String(bytes.length) } : {}),
        },
        body: bytes as BodyInit,
        duplex: "half",
      } as RequestInit),
    );
    return { status: response.status, text: await readMessage(response), response };
  };
  return { push, clock, metrics, stored, ingester };
}

/** Reads the response text, unwrapping a google.rpc.Status. */
async function readMessage(response: Response): Promise<string> {
  const bytes = new Uint8Array(await response.arrayBuffer());
  if (response.headers.get("content-type") !== "application/octet-stream") {
    return new TextDecoder().decode(bytes);
  }
  const field = new ProtoReader(bytes);
  // Field 2 is the status message.
  assert.ok(field.next() && field.number === 2);
  return field.string();
}

const snappy = (bytes: Uint8Array) => snappyEncodeBlock(bytes);
/** Wraps a stream in a push request. In a stream, field 1 has the labels and field 2 an entry. */
const encodePush = (stream: ProtoWriter) => new ProtoWriter().message(1, stream).take();
const otlpBody = (record: string) =>
  `{"resourceLogs":[{"scopeLogs":[{"logRecords":[${record}]}]}]}`;
const VALID_BODY = '{"streams":[]}';
/** Generates bytes with xorshift32. */
const randomBytes = (size: number, seed: number) => {
  let state = seed | 1;
  return Uint8Array.from({ length: size }, () => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return state & 0xff;
  });
};

/** Bodies that must be rejected, by case name. `text` matches the expected error message. */
const INVALID_BODIES: Readonly<Record<string, PushInput & { readonly text: RegExp }>> = {
  "json: an empty body": { body: "", text: /the body ends there/ },
  "json: a string": { body: '"x"', text: /expected \{ of a push/ },
  "json: an array": { body: "[]", text: /expected \{ of a push/ },
  "json: two values": {
    body: `${VALID_BODY}${VALID_BODY}`,
    text: /expected nothing after the end/,
  },
  "json: a trailing comma": { body: '{"streams":[],}', text: /expected a string for the name/ },
  "json: a BOM": { body: `\ufeff${VALID_BODY}`, text: /expected \{ of a push/ },
  "json: UTF-16": {
    body: Uint8Array.from([...VALID_BODY].flatMap((char) => [char.charCodeAt(0), 0])),
    text: /expected /,
  },
  "json: bytes of a protobuf push": {
    body: snappy(encodePush(new ProtoWriter().string(1, "{}"))),
    text: /expected \{ of a push/,
  },
  "json: gzip without Content-Encoding": {
    body: gzipSync(VALID_BODY),
    text: /expected \{ of a push/,
  },
  "json: plain text declared as gzip": {
    body: VALID_BODY,
    encoding: "gzip",
    text: /^gzip: invalid header\n$/,
  },
  "json: gzip cut short": {
    body: gzipSync(VALID_BODY).subarray(0, 20),
    encoding: "gzip",
    text: /^unexpected EOF\n$/,
  },
  "json: gzip cut in its header": {
    body: gzipSync(VALID_BODY).subarray(0, 9),
    encoding: "gzip",
    text: /^unexpected EOF\n$/,
  },
  "json: gzip with a wrong checksum": {
    // A gzip body ends with a 4-byte checksum and a 4-byte size.
    body: gzipSync(VALID_BODY).map((byte, index, { length }) =>
      index === length - 8 ? byte ^ 1 : byte,
    ),
    encoding: "gzip",
    text: /^gzip body: /,
  },
  "json: empty gzip": { body: "", encoding: "gzip", text: /^EOF/ },
  "json: invalid deflate data": { body: "\xff\xff", encoding: "deflate", text: /^deflate body: / },
  "json: the unsupported encoding zstd": {
    body: VALID_BODY,
    encoding: "zstd",
    text: /"zstd" not supported/,
  },
  "json: two encodings": {
    body: VALID_BODY,
    encoding: "gzip, gzip",
    text: /"gzip, gzip" not supported/,
  },
  "json: values that are not an array": {
    body: '{"streams":[{"stream":{"a":"b"},"values":{"1":"x"}}]}',
    text: /expected \[ of the values/,
  },
  "json: an empty entry": {
    body: '{"streams":[{"stream":{"a":"b"},"values":[[]]}]}',
    text: /a string for the timestamp/,
  },
  "json: a time of 20 digits": {
    body: '{"streams":[{"stream":{"a":"b"},"values":[["99999999999999999999","x"]]}]}',
    text: /at most 64 bits/,
  },
  "json: metadata that is a list": {
    body: '{"streams":[{"stream":{"a":"b"},"values":[["1","x",["a"]]]}]}',
    text: /expected \{ of structured metadata/,
  },
  "json: an incomplete escape": {
    body: '{"streams":[{"stream":{"a":"\\u12"},"values":[]}]}',
    text: /four hex digits/,
  },
  "json: excessive nesting": { body: `{"x":${"[".repeat(200)}`, text: /nested deeper than 100/ },
  "json: a label without a name": {
    body: '{"streams":[{"stream":{"":"b"},"values":[["1","x"]]}]}',
    text: /^couldn't parse labels: 1:2: parse error: /,
  },
  "json: NUL in the name of a label": {
    body: '{"streams":[{"stream":{"a\\u0000":"b"},"values":[["1","x"]]}]}',
    text: /^couldn't parse labels: 1:3: parse error: /,
  },
  "json: a time that is a number": {
    body: '{"streams":[{"stream":{"a":"b"},"values":[[1,"x"]]}]}',
    text: /a string for the timestamp/,
  },
  "json: a time with a fraction": {
    body: '{"streams":[{"stream":{"a":"b"},"values":[["1.5","x"]]}]}',
    text: /decimal nanoseconds/,
  },
  "legacy json: an invalid date": {
    path: "/api/prom/push",
    body: '{"streams":[{"labels":"{a=\\"b\\"}","entries":[{"ts":"2023-02-30T00:00:00Z","line":"x"}]}]}',
    text: /a time in RFC 3339/,
  },
  "legacy json: labels as an object": {
    path: "/api/prom/push",
    body: '{"streams":[{"labels":{"a":"b"}}]}',
    text: /a string for the labels/,
  },
  "protobuf: invalid UTF-8 in labels": {
    type: PROTO_TYPE,
    // The labels are `{a="…"}`, with the byte 0xff as the value.
    body: snappy(
      encodePush(
        new ProtoWriter().bytes(1, Uint8Array.of(0x7b, 0x61, 0x3d, 0x22, 0xff, 0x22, 0x7d)),
      ),
    ),
    text: /^couldn't parse labels: 1:4: parse error: invalid UTF-8 rune/,
  },
  "otlp json: two resources for the same records": {
    path: OTLP_PATH,
    body: '{"resourceLogs":[{"resource":{},"scopeLogs":[],"resource":{}}]}',
    text: /expected only one resource/,
  },
  "otlp json: a negative timestamp": {
    path: OTLP_PATH,
    body: otlpBody('{"timeUnixNano":"-1"}'),
    text: /decimal nanoseconds/,
  },
  "otlp json: an id that is not hexadecimal": {
    path: OTLP_PATH,
    body: otlpBody('{"traceId":"xyz"}'),
    text: /a trace id in hexadecimal/,
  },
  "otlp json: a fractional intValue": {
    path: OTLP_PATH,
    body: otlpBody('{"body":{"intValue":"1.5"}}'),
    text: /a whole number/,
  },
  "otlp json: invalid base64": {
    path: OTLP_PATH,
    body: otlpBody('{"body":{"bytesValue":"*"}}'),
    text: /bytes in base64/,
  },
  "protobuf: an empty body": { type: PROTO_TYPE, body: "", text: /^snappy: corrupt input/ },
  "protobuf: JSON": {
    type: PROTO_TYPE,
    body: VALID_BODY,
    text: /^snappy: corrupt input, the body is JSON/,
  },
  "protobuf: an uncompressed body": {
    type: PROTO_TYPE,
    body: encodePush(new ProtoWriter().string(1, '{a="b"}')),
    text: /^snappy: corrupt input/,
  },
  "protobuf: a truncated body": {
    type: PROTO_TYPE,
    body: snappy(encodePush(new ProtoWriter().string(1, '{a="b"}'))).subarray(0, 6),
    text: /^snappy: corrupt input/,
  },
  "protobuf: compressed garbage": {
    type: PROTO_TYPE,
    body: snappy(randomBytes(50, 7)),
    text: /^(proto: |unexpected EOF)/,
  },
  "protobuf: a wrong wire type": {
    type: PROTO_TYPE,
    body: snappy(new ProtoWriter().uint(1, 5).take()),
    text: /wrong wireType = 0 for field 1/,
  },
  "protobuf: a length past the end": {
    type: PROTO_TYPE,
    // Field 1 declares 127 bytes, but only one follows.
    body: snappy(Uint8Array.of(0x0a, 0x7f, 0x0a)),
    text: /^unexpected EOF/,
  },
  "protobuf: malformed labels": {
    type: PROTO_TYPE,
    body: snappy(encodePush(new ProtoWriter().string(1, "a=b"))),
    text: /^couldn't parse labels: /,
  },
  "otlp: an unknown content type": {
    path: OTLP_PATH,
    type: "text/json",
    body: "{}",
    text: /^content type: text\/json is not supported/,
  },
  "otlp json: resourceLogs as an object": {
    path: OTLP_PATH,
    body: '{"resourceLogs":{"streams":[]}}',
    text: /expected \[ of resourceLogs/,
  },
  "otlp json: a record that is a string": {
    path: OTLP_PATH,
    body: otlpBody('"x"'),
    text: /expected \{ of a log record/,
  },
  "otlp json: a truncated body": {
    path: OTLP_PATH,
    body: otlpBody("{").slice(0, -8),
    text: /the body ends there|expected/,
  },
  "otlp protobuf: JSON": { path: OTLP_PATH, type: PROTO_TYPE, body: "{}", text: /^proto: / },
  "otlp protobuf: snappy": {
    path: OTLP_PATH,
    type: PROTO_TYPE,
    encoding: "snappy",
    body: "x",
    text: /^unsupported content encoding snappy: only gzip, lz4 and zstd are supported/,
  },
  "otlp: plain text declared as zstd": {
    path: OTLP_PATH,
    body: "{}",
    encoding: "zstd",
    text: /^zstd body: /,
  },
  "otlp: plain text declared as lz4": {
    path: OTLP_PATH,
    body: "{}",
    encoding: "lz4",
    text: /^lz4 body: /,
  },
  "a blank content type": { type: " ", body: VALID_BODY, text: /^mime: no media type/ },
  "a content type without a subtype": {
    type: "application/",
    body: VALID_BODY,
    text: /^mime: expected token after slash/,
  },
};

for (const [name, { text, ...input }] of Object.entries(INVALID_BODIES)) {
  test(`${name} is rejected with 400`, async () => {
    const { push, stored } = createPushApp();
    const reply = await push(input);
    assert.equal(reply.status, 400, reply.text);
    assert.match(reply.text, text);
    assert.equal(stored.length, 0);
  });
}

test("size limits apply to compressed and decompressed bodies in every encoding", async () => {
  const body = `{"x":"${"a".repeat(100_000)}"}`;
  const otlp = { path: OTLP_PATH };
  const zstd = Uint8Array.from(ZSTD_OF_ZEROS);
  const cases: readonly (PushInput & { readonly size: number })[] = [
    { body: gzipSync(body), encoding: "gzip", size: body.length },
    { body: deflateRawSync(body), encoding: "deflate", size: body.length },
    { ...otlp, body: gzipSync(body), encoding: "gzip", size: body.length },
    // The 4 selects LZ4 blocks of 64 KiB.
    { ...otlp, body: lz4EncodeFrame(utf8(body), 4), encoding: "lz4", size: body.length },
  ];
  for (const { size, ...input } of cases) {
    const atLimit = await createPushApp({ maxDecompressedPushBytes: size }).push(input);
    assert.equal(atLimit.status, 204, `${input.encoding}: ${atLimit.text}`);
    const overLimit = await createPushApp({ maxDecompressedPushBytes: size - 1 }).push(input);
    const text = `request body too large: over ${size - 1} bytes decompressed, limit ${size - 1} (distributor.max_decompressed_size)`;
    assert.deepEqual([overLimit.status, overLimit.text.trim()], [413, text], `${input.encoding}`);
  }
  // This frame expands to 65,536 bytes, one more than the limit.
  const bomb = { ...otlp, body: zstd, encoding: "zstd" };
  assert.equal((await createPushApp({ maxDecompressedPushBytes: 65_535 }).push(bomb)).status, 413);

  // The unknown field 9 pads the message, and the decoder skips it.
  const message = encodePush(new ProtoWriter().string(1, '{a="b"}').string(9, "z".repeat(5000)));
  const proto = { type: PROTO_TYPE, body: snappy(message) };
  assert.equal(
    (await createPushApp({ maxDecompressedPushBytes: message.length }).push(proto)).status,
    204,
  );
  const overLimit = await createPushApp({ maxDecompressedPushBytes: message.length - 1 }).push(
    proto,
  );
  assert.equal(overLimit.status, 413);
  assert.match(overLimit.text, /request body too large: \d+ bytes decompressed, limit \d+/);

  const plain = await createPushApp({ maxPushBytes: VALID_BODY.length }).push({ body: VALID_BODY });
  assert.equal(plain.status, 204);
  const large = await createPushApp({ maxPushBytes: VALID_BODY.length - 1 }).push({
    body: VALID_BODY,
  });
  assert.deepEqual(
    [large.status, large.text],
    [
      413,
      `request body too large: ${VALID_BODY.length} bytes, limit ${VALID_BODY.length - 1} (distributor.max_recv_msg_size)\n`,
    ],
  );
});

const ZSTD_MAGIC = [0x28, 0xb5, 0x2f, 0xfd];
/** A single segment of 65,536 bytes. The size is stored minus 256. */
const ZSTD_FRAME_HEADER = [0x60, 0x00, 0xff];
/** The last block of a frame, which repeats the following byte 65,536 times. */
const ZSTD_RUN_HEADER = [0x03, 0x00, 0x08];
const ZSTD_OF_ZEROS = [...ZSTD_MAGIC, ...ZSTD_FRAME_HEADER, ...ZSTD_RUN_HEADER, 0x00];

test("a stream with 100,000 labels is rejected quickly, with a short error message", async () => {
  const labels = Object.fromEntries(Array.from({ length: 100_000 }, (_, i) => [`label_${i}`, "v"]));
  const body = JSON.stringify({ streams: [{ stream: labels, values: [["1", "x"]] }] });
  const { push } = createPushApp();
  const start = cpuUsage();
  const { status, text } = await push({ body });
  assert.equal(status, 400);
  assert.match(text, /^entry for stream '\{label_0="v", label_1="v", label_10="v"/);
  assert.ok(text.length < 20_000, `${text.length} characters`);
  const { user, system } = cpuUsage(start);
  assert.ok(user + system < 5_000_000, `${user + system} µs`);
});

test("an OTLP record with 100,000 attributes is rejected, and the other record is stored", async () => {
  const value = { stringValue: "v" };
  const attributes = Array.from({ length: 100_000 }, (_, i) => ({ key: `attribute.${i}`, value }));
  const record = JSON.stringify({ timeUnixNano: "1", body: { stringValue: "x" }, attributes });
  const limits = { rejectOldSamples: false, allowStructuredMetadata: true };
  const { push, stored } = createPushApp({}, limits);
  const plain = '{"timeUnixNano":"2","body":{"stringValue":"y"}}';
  const { status, text } = await push({ path: OTLP_PATH, body: otlpBody(`${record},${plain}`) });
  assert.equal(status, 200, text);
  assert.match(text, /"rejectedLogRecords":"1","errorMessage":"stream .* structured metadata/);
  assert.ok(text.length < 2000, `${text.length} characters`);
  assert.deepEqual(
    stored.map(({ rows }) => [...rows.times]),
    [[2n]],
  );
});

test("a push of 100,000 mostly invalid streams gets an error message of bounded size", async () => {
  // Every stream except the one at index 5 has a label name that is one character too long.
  const streams = Array.from({ length: 100_000 }, (_, i) => {
    return {
      stream: { app: `a${i}`, [i === 5 ? "ok" : "x".repeat(20)]: "v" },
      values: [["1", "l"]],
    };
  });
  const { push, stored } = createPushApp({}, { maxLabelNameLength: 19, rejectOldSamples: false });
  const { status, text } = await push({ body: JSON.stringify({ streams }) });
  assert.equal(status, 400);
  // Of the 99,999 errors, only 100 are spelled out.
  assert.match(text, /; 99899 other errors\n$/);
  assert.equal(stored.length, 1);
});

test("randomly corrupted bodies never cause a server error", async () => {
  const stream = new ProtoWriter().string(1, '{a="b"}');
  const timestamp = new ProtoWriter().uint(1, 1_700_000_000);
  stream.message(2, new ProtoWriter().message(1, timestamp).string(2, "a line of some length"));
  const logRecord = new ProtoWriter().message(5, new ProtoWriter().string(1, "x"));
  const scopeLogs = new ProtoWriter().message(2, logRecord);
  const resourceLogs = new ProtoWriter().message(2, scopeLogs);
  const bodies: PushInput[] = [
    { body: '{"streams":[{"stream":{"a":"b"},"values":[["1700000000000000000","x",{"k":"v"}]]}]}' },
    { type: PROTO_TYPE, body: snappy(encodePush(stream)) },
    {
      path: OTLP_PATH,
      body: otlpBody('{"timeUnixNano":"1","body":{"kvlistValue":{"values":[]}},"traceId":"00ff"}'),
    },
    {
      path: OTLP_PATH,
      type: PROTO_TYPE,
      body: new ProtoWriter().message(1, resourceLogs).take(),
    },
  ];
  const { push } = createPushApp({}, { rejectOldSamples: false, allowStructuredMetadata: true });
  const seed = 20_231_114;
  for (const input of bodies) {
    const bytes =
      typeof input.body === "string" ? utf8(input.body) : (input.body as Uint8Array<ArrayBuffer>);
    for (let round = 0; round < 400; round++) {
      // Every fourth body is truncated. Then up to four of its bytes are replaced.
      const noise = randomBytes(8, seed + 31 * round);
      const changed = bytes.slice(0, round % 4 === 0 ? noise[0]! % bytes.length : bytes.length);
      for (let edit = 1; edit <= round % 5; edit++) {
        // The prime factor scatters the offsets over the body.
        const offset = (noise[edit]! * 7919) % changed.length;
        changed[offset] = noise[edit + 1]!;
      }
      const { status, text } = await push({ ...input, body: changed });
      assert.ok(status < 500, `${status} ${text} of round ${round}, seed ${seed}`);
    }
  }
});

test("a client that stops sending is cut off, and its connection closed", async () => {
  const form = "application/x-www-form-urlencoded";
  for (const [path, type] of [
    ["/loki/api/v1/push", JSON_TYPE],
    [OTLP_PATH, JSON_TYPE],
    ["/loki/api/v1/format_query", form],
    ["/loki/api/v1/format_query", JSON_TYPE],
    ["/log_level", form],
  ] as const) {
    const { push, clock, metrics } = createPushApp({ readTimeoutMs: 5000 });
    let sent = false;
    const body = new ReadableStream<Uint8Array>({
      pull(controller) {
        if (sent) return new Promise(() => {});
        sent = true;
        controller.enqueue(utf8('{"streams":['));
      },
    });
    const reply = push({ path, type, body });
    // Wait for the timeout to be scheduled before advancing the clock.
    while (clock.sleepers === 0) await new Promise((resolve) => setImmediate(resolve));
    await clock.advance(5000);
    const { status, text, response } = await reply;
    assert.equal(status, 503);
    assert.match(
      text,
      /^the body of the request did not come within 5s \(server.http_server_read_timeout\)/,
    );
    assert.equal(response.headers.get("connection"), "close");
    assert.doesNotMatch(metrics.print(), /^lokits_inflight_pushes [1-9]/m);
  }
});

test("pushes over the in-flight limit get 503 until there is capacity again", async () => {
  const { push, ingester, metrics } = createPushApp(
    { maxInflightPushes: 2 },
    { rejectOldSamples: false },
  );
  let release = () => {};
  ingester.blockedUntil = new Promise((resolve) => {
    release = resolve;
  });
  const body = '{"streams":[{"stream":{"a":"b"},"values":[["1","x"]]}]}';
  const inFlight = [push({ body }), push({ body })];
  const third = await push({ body });
  assert.deepEqual(
    [third.status, third.text],
    [503, "too many pushes in flight: 2, limit 2 (distributor.max_inflight_pushes)\n"],
  );
  release();
  for (const { status } of await Promise.all(inFlight)) assert.equal(status, 204);
  assert.equal((await push({ body })).status, 204);
  assert.match(metrics.print(), /lokits_pushes_refused_total\{limit="max_inflight_pushes"\} 1/);
});

test("in-flight bytes are limited for plain, compressed and chunked bodies", async () => {
  const line = "x".repeat(1000);
  const body = `{"streams":[{"stream":{"a":"b"},"values":[["1","${line}"]]}]}`;
  // The limit fits two plain bodies, and the compressed form of a third.
  const maxBytes = 2 * body.length + 100;
  const { push, ingester } = createPushApp(
    { maxInflightPushBytes: maxBytes },
    { rejectOldSamples: false },
  );
  let release = () => {};
  ingester.blockedUntil = new Promise((resolve) => {
    release = resolve;
  });
  const inFlight = [push({ body }), push({ body })];
  await new Promise((resolve) => setTimeout(resolve, 0));
  const rejected = new RegExp(
    `^pushes in flight use too much memory: ${2 * body.length} bytes and \\d+ more, limit ${maxBytes} \\(distributor.max_inflight_push_bytes\\)`,
  );
  const chunkedBody = new ReadableStream<Uint8Array>({
    start: (controller) => {
      controller.enqueue(utf8(body));
      controller.close();
    },
  });
  const compressed = gzipSync(body);
  assert.ok(compressed.length < 100);
  for (const input of [{ body }, { body: chunkedBody }, { path: OTLP_PATH, body }]) {
    const { status, text } = await push(input);
    assert.equal(status, 503, text);
    assert.match(text, rejected);
  }
  // This body fits only while it is compressed.
  const bomb = await push({ body: compressed, encoding: "gzip" });
  assert.deepEqual([bomb.status, /use too much memory/.test(bomb.text)], [503, true]);
  release();
  for (const { status } of await Promise.all(inFlight)) assert.equal(status, 204);
  // These would fail if earlier pushes had not released their bytes.
  for (let round = 0; round < 5; round++) assert.equal((await push({ body })).status, 204);
});
