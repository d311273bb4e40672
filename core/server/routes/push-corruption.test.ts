/**
 * Truncates and corrupts every byte of each push format. This must never cause a server error, a
 * fully rejected push must store nothing, and the next push must succeed.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { deflateRawSync, gzipSync } from "node:zlib";
import { testServices } from "../../../fixtures/http/fakes.ts";
import { ProtoWriter } from "../../lib/bytes/proto.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { lz4EncodeFrame } from "../../lib/compress/lz4.ts";
import { snappyEncodeBlock } from "../../lib/compress/snappy.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import type { PushStream } from "../../model/push.ts";
import { DEFAULT_HTTP_SETTINGS } from "../http/services.ts";
import { createHttpApp } from "./app.ts";

const NOW_SECONDS = 1_700_000_000;

interface BodyFormat {
  readonly path: string;
  readonly type: string;
  readonly encoding?: string;
  readonly bytes: Uint8Array;
  /** Whether every truncation is detectable. A protobuf cut between two fields is still valid. */
  readonly detectsTruncation: boolean;
}

function createPushApp() {
  const stored: PushStream[] = [];
  const pusher = {
    push: async (_: unknown, streams: readonly PushStream[]) => void stored.push(...streams),
  };
  const limits = {
    ...DEFAULT_LIMITS,
    rejectOldSamples: false,
    // A corrupted timestamp may lie far in the future, and must still be accepted.
    creationGracePeriodMs: 1e15,
    allowStructuredMetadata: true,
  };
  const app = createHttpApp(
    testServices({ pusher, limits: { forTenant: () => limits } }),
    DEFAULT_HTTP_SETTINGS,
  );
  const push = async ({ path, type, encoding }: BodyFormat, bytes: Uint8Array) => {
    stored.length = 0;
    const headers: Record<string, string> = { "Content-Type": type, "X-Scope-OrgID": "t" };
    if (encoding !== undefined) headers["Content-Encoding"] = encoding;
    // Copy the bytes, because a decoder may modify its input.
    const body = bytes.slice() as Uint8Array<ArrayBuffer>;
    const response = await app.fetch(
      new Request(`http://loki${path}`, { method: "POST", headers, body }),
    );
    return { status: response.status, text: await response.text() };
  };
  const storedLines = () =>
    stored.flatMap(({ rows }) =>
      Array.from({ length: rows.rows }, (_, row) =>
        fromUtf8(rows.text, rows.starts[row]!, rows.ends[row]!),
      ),
    );
  return { push, storedLines };
}

/** Encodes an entry's timestamp (field 1, seconds and nanoseconds), line (2) and metadata (3). */
const encodeProtoEntry = (line: string) =>
  new ProtoWriter()
    .message(1, new ProtoWriter().uint(1, NOW_SECONDS).uint(2, 5))
    .string(2, line)
    .message(3, new ProtoWriter().string(1, "k").string(2, "v"));
const encodeProtoStream = (labels: string, line: string) =>
  new ProtoWriter().string(1, labels).message(2, encodeProtoEntry(line));
const PROTOBUF_BODY = new ProtoWriter()
  .message(1, encodeProtoStream('{a="b"}', "first"))
  .message(1, encodeProtoStream('{a="c", d="é"}', "second"))
  .take();
const JSON_BODY = utf8(
  `{"streams":[{"stream":{"a":"b"},"values":[["${NOW_SECONDS}000000005","first",{"k":"v"}]]},{"stream":{"a":"\\u0063"},"values":[["${NOW_SECONDS}000000005","sec\\u006fnd"]]}]}`,
);
const LEGACY_JSON_BODY = utf8(
  '{"streams":[{"labels":"{a=\\"b\\"}","entries":[{"ts":"2023-11-14T22:13:20.000000005Z","line":"first"}]},{"labels":"{a=\\"c\\"}","entries":[{"ts":"2023-11-14T22:13:20+01:00","line":"second"}]}]}',
);
const OTLP_JSON_TIME = `"timeUnixNano":"${NOW_SECONDS}000000005"`;
const OTLP_JSON_BODY = utf8(
  `{"resourceLogs":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"s"}}]},"scopeLogs":[{"scope":{"name":"n"},"logRecords":[{${OTLP_JSON_TIME},"severityNumber":9,"body":{"stringValue":"first"},"attributes":[{"key":"m","value":{"kvlistValue":{"values":[{"key":"i","value":{"intValue":"7"}}]}}}]},{${OTLP_JSON_TIME},"traceId":"00ff","body":{"arrayValue":{"values":[{"boolValue":true}]}}}]}]}]}`,
);
const OTLP_PROTOBUF_BODY = encodeOtlpRequest();

/** Encodes one log record with many kinds of values. The numbers are OTLP's field numbers. */
function encodeOtlpRequest(): Uint8Array {
  const attribute = (key: string, value: ProtoWriter) =>
    new ProtoWriter().string(1, key).message(2, value);
  const stringValue = (text: string) => new ProtoWriter().string(1, text);
  const intValue = new ProtoWriter().uint(3, 7);
  const arrayValue = new ProtoWriter().message(5, new ProtoWriter().message(1, intValue));
  const recordField = { severityText: 3, body: 5, attributes: 6, traceId: 9 };
  const record = prependTimestamp(
    new ProtoWriter()
      .string(recordField.severityText, "INFO")
      .message(recordField.body, stringValue("first"))
      .message(recordField.attributes, attribute("m", arrayValue))
      .bytes(recordField.traceId, Uint8Array.of(1, 2)),
  );
  const resource = new ProtoWriter().message(1, attribute("service.name", stringValue("s")));
  const scope = new ProtoWriter().string(1, "n");
  const scopeLogs = new ProtoWriter().message(1, scope).bytes(2, record);
  const resourceLogs = new ProtoWriter().message(1, resource).message(2, scopeLogs);
  return new ProtoWriter().message(1, resourceLogs).take();
}

/** Prepends an OTLP log record's timestamp, which is field 1 of type fixed64. */
function prependTimestamp(record: ProtoWriter): Uint8Array {
  const tag = (1 << 3) | 1;
  const bytes = new Uint8Array(8);
  new DataView(bytes.buffer).setBigUint64(0, BigInt(NOW_SECONDS) * 1_000_000_000n, true);
  return Uint8Array.of(tag, ...bytes, ...record.take());
}

const PUSH_PATH = "/loki/api/v1/push";
const OTLP_PATH = "/otlp/v1/logs";
const JSON_TYPE = "application/json";
const PROTO_TYPE = "application/x-protobuf";
const withEncoding = (format: BodyFormat, encoding: string, bytes: Uint8Array): BodyFormat => ({
  ...format,
  encoding,
  bytes,
  detectsTruncation: true,
});
const BASE_FORMATS: Readonly<Record<string, BodyFormat>> = {
  json: { path: PUSH_PATH, type: JSON_TYPE, bytes: JSON_BODY, detectsTruncation: true },
  "legacy json": {
    path: "/api/prom/push",
    type: JSON_TYPE,
    bytes: LEGACY_JSON_BODY,
    detectsTruncation: true,
  },
  protobuf: {
    path: PUSH_PATH,
    type: PROTO_TYPE,
    bytes: snappyEncodeBlock(PROTOBUF_BODY),
    detectsTruncation: true,
  },
  "otlp json": { path: OTLP_PATH, type: JSON_TYPE, bytes: OTLP_JSON_BODY, detectsTruncation: true },
  "otlp protobuf": {
    path: OTLP_PATH,
    type: PROTO_TYPE,
    bytes: OTLP_PROTOBUF_BODY,
    detectsTruncation: false,
  },
};
/**
 * Every base format, alone and with two content encodings. Each body holds two lines, except for
 * OTLP protobuf, which holds one.
 */
const FORMATS: Readonly<Record<string, BodyFormat>> = {
  ...BASE_FORMATS,
  ...Object.fromEntries(
    // OTLP bodies use LZ4 as their second encoding. Its argument 4 selects blocks of 64 KiB.
    Object.entries(BASE_FORMATS).flatMap(([name, format]) => [
      [`gzip of ${name}`, withEncoding(format, "gzip", gzipSync(format.bytes))],
      format.path === OTLP_PATH
        ? [`lz4 of ${name}`, withEncoding(format, "lz4", lz4EncodeFrame(format.bytes, 4))]
        : [`deflate of ${name}`, withEncoding(format, "deflate", deflateRawSync(format.bytes))],
    ]),
  ),
};

for (const [name, format] of Object.entries(FORMATS)) {
  test(`${name}, cut at every byte, is rejected and stores nothing`, async () => {
    const { push, storedLines } = createPushApp();
    for (let size = 0; size < format.bytes.length; size++) {
      const { status, text } = await push(format, format.bytes.subarray(0, size));
      if (!format.detectsTruncation && status === 204) continue;
      assert.equal(status, 400, `${size} of ${format.bytes.length} bytes: ${text}`);
      assert.deepEqual(storedLines(), [], `${size} bytes`);
    }
    assert.equal((await push(format, format.bytes)).status, 204);
    assert.equal(storedLines()[0], "first");
  });

  test(`${name} with any byte changed causes no server error`, async () => {
    const { push, storedLines } = createPushApp();
    for (let offset = 0; offset < format.bytes.length; offset++) {
      // In text, these flips give a neighboring character, the other letter case and a non-ASCII
      // byte.
      for (const bits of [0x01, 0x20, 0x80]) {
        const bytes = format.bytes.map((byte, index) => (index === offset ? byte ^ bits : byte));
        const { status, text } = await push(format, bytes);
        const description = `byte ${offset} ^ ${bits}: ${status} ${text}`;
        assert.ok([204, 400, 413].includes(status), description);
        // A rejected push must store nothing, unless the error concerns a single stream.
        if (status !== 204 && !/stream '|required per stream/.test(text))
          assert.deepEqual(storedLines(), [], description);
      }
    }
    assert.equal((await push(format, format.bytes)).status, 204);
    assert.equal(storedLines().length, name.endsWith("otlp protobuf") ? 1 : 2);
  });
}

test("a body with the wrong content type is rejected or decoded as the declared type", async () => {
  const { push, storedLines } = createPushApp();
  const formats = Object.values(FORMATS);
  for (const format of formats) {
    for (const { bytes } of formats) {
      const { status, text } = await push(format, bytes);
      assert.ok([204, 400, 413].includes(status), `${status} ${text}`);
      if (status !== 204) assert.deepEqual(storedLines(), []);
    }
  }
});
