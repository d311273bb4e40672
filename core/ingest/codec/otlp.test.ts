/**
 * Tests how OpenTelemetry (OTLP) log requests, in protobuf and JSON, are decoded into Loki streams.
 * An expected stream is written as `[labels, [timestamp, line, metadata], …]`.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { toRowTuples } from "../../../fixtures/push/rows.ts";
import { ProtoWriter } from "../../lib/bytes/proto.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { runStepsSync, type Steps } from "../../lib/concurrency/steps.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { BadRequest } from "../../model/errors.ts";
import type { OtlpConfig } from "../../model/limits.ts";
import { decodeOtlpJsonInSteps } from "./otlp-json.ts";
import { decodeOtlpProtoInSteps } from "./otlp-proto.ts";
import { compileOtlpRules } from "./otlp-rules.ts";
import { MAX_RECORDS, OtlpStreamsBuilder } from "./otlp-streams.ts";

const NOW = 1_700_000_000_000_000_000n;
const TIME = 1_763_880_372_123_456_789n;

type Decode = (body: Uint8Array, into: OtlpStreamsBuilder) => Steps;
type DecodedStream = readonly [labels: string, ...rows: ReturnType<typeof toRowTuples>];

function decodeStreams(decode: Decode, body: Uint8Array, config: OtlpConfig = DEFAULT_LIMITS.otlp) {
  const into = new OtlpStreamsBuilder(compileOtlpRules(config), NOW);
  runStepsSync(decode(body, into));
  return into.take().map((stream): DecodedStream => [stream.labelText, ...toRowTuples(stream)]);
}

const decodeJson = (value: unknown, config?: OtlpConfig) =>
  decodeStreams(
    decodeOtlpJsonInSteps,
    utf8(typeof value === "string" ? value : JSON.stringify(value)),
    config,
  );
const decodeProto = (message: ProtoWriter, config?: OtlpConfig) =>
  decodeStreams(decodeOtlpProtoInSteps, message.take(), config);

// Builders for OTLP protobuf messages. The numbers are field numbers.
const stringValue = (value: string) => new ProtoWriter().string(1, value);
const keyValue = (key: string, value: ProtoWriter) =>
  new ProtoWriter().string(1, key).message(2, value);
const resource = (...attributes: ProtoWriter[]) => appendRepeated(new ProtoWriter(), 1, attributes);
const scopeLogs = (...records: ProtoWriter[]) => appendRepeated(new ProtoWriter(), 2, records);
const request = (...resourceLogs: ProtoWriter[]) =>
  appendRepeated(new ProtoWriter(), 1, resourceLogs);

function appendRepeated(
  into: ProtoWriter,
  field: number,
  messages: readonly ProtoWriter[],
): ProtoWriter {
  for (const message of messages) into.message(field, message);
  return into;
}

/** Writes a fixed64 field by passing its bits as a double, which has the same wire type. */
function appendFixed64(into: ProtoWriter, field: number, value: bigint): ProtoWriter {
  return into.double(field, new Float64Array(BigUint64Array.of(value).buffer)[0]!);
}

test("every field of a protobuf record is mapped", () => {
  // The record's fields are: 1 time, 2 severity number, 3 severity text, 5 body, 6 attribute, 7
  // dropped count, 9 trace ID, 10 span ID and 11 observed time.
  const record = appendFixed64(new ProtoWriter(), 1, TIME)
    .uint(2, 9)
    .string(3, "Information")
    .message(5, stringValue("the line"))
    .message(6, keyValue("http.status", new ProtoWriter().int64(3, 200n)))
    .message(6, keyValue("ok", new ProtoWriter().bool(2, true)))
    .message(6, keyValue("ratio", new ProtoWriter().double(4, 0.5)))
    .uint(7, 3)
    .bytes(9, Uint8Array.fromHex("5b8efff798038103d269b633813fc60c"))
    .bytes(10, Uint8Array.fromHex("eee19b7ec3c1b174"));
  appendFixed64(record, 11, TIME + 1n);
  // The scope's fields are: 1 name, 2 version, 3 attribute and 4 dropped count.
  const scope = new ProtoWriter().string(1, "my.lib").string(2, "1.2").uint(4, 7);
  scope.message(3, keyValue("scope.attr", stringValue("s")));
  const service = keyValue("service.name", stringValue("shop"));
  // Field 1 is the resource, 2 a scope with its records, and 3 a schema URL, which is ignored.
  const logs = new ProtoWriter()
    .message(1, resource(service, keyValue("host.name", stringValue("h1"))).uint(2, 5))
    .message(2, new ProtoWriter().message(1, scope).message(2, record).string(3, "https://schema"))
    .string(3, "https://schema");
  const metadata = {
    resource_dropped_attributes_count: "5",
    host_name: "h1",
    scope_name: "my.lib",
    scope_version: "1.2",
    scope_dropped_attributes_count: "7",
    scope_attr: "s",
    http_status: "200",
    ok: "true",
    ratio: "0.5",
    observed_timestamp: String(TIME + 1n),
    severity_number: "9",
    severity_text: "Information",
    trace_id: "5b8efff798038103d269b633813fc60c",
    span_id: "eee19b7ec3c1b174",
    dropped_attributes_count: "3",
  };
  assert.deepEqual(decodeProto(request(logs)), [
    ['{service_name="shop"}', [TIME, "the line", metadata]],
  ]);
});

test("flags are read as fixed32, all-zero IDs are omitted, and unknown fields are skipped", () => {
  const record = appendFixed64(new ProtoWriter(), 1, TIME)
    .message(5, stringValue("x"))
    .bytes(9, new Uint8Array(16));
  const bytes = record.uint(99, 1).string(98, "new").double(97, 1).take();
  // 0x45 is the tag of the flags (field 8, fixed32). The little-endian value 1 follows.
  const flagged = Uint8Array.of(...bytes, 0x45, 1, 0, 0, 0);
  const scope = new ProtoWriter().bytes(2, flagged);
  const body = request(new ProtoWriter().message(2, scope));
  assert.deepEqual(decodeProto(body), [
    ['{service_name="unknown_service"}', [TIME, "x", { flags: "1" }]],
  ]);
});

test("a resource and a scope apply regardless of field order", () => {
  const record = appendFixed64(new ProtoWriter(), 1, TIME).message(5, stringValue("x"));
  // In both messages, the children (field 2) precede the scope or resource (field 1).
  const scope = new ProtoWriter().message(2, record).message(1, new ProtoWriter().string(1, "lib"));
  const service = resource(keyValue("service.name", stringValue("late")));
  const expected = [['{service_name="late"}', [TIME, "x", { scope_name: "lib" }]]];
  assert.deepEqual(
    decodeProto(request(new ProtoWriter().message(2, scope).message(1, service))),
    expected,
  );
  const late = {
    scopeLogs: [
      {
        logRecords: [{ timeUnixNano: String(TIME), body: { stringValue: "x" } }],
        scope: { name: "lib" },
      },
    ],
    resource: { attributes: [{ key: "service.name", value: { stringValue: "late" } }] },
  };
  assert.deepEqual(decodeJson({ resourceLogs: [late] }), expected);
});

test("JSON accepts camelCase and snake_case names, and integers as strings or numbers", () => {
  const camel = {
    timeUnixNano: String(TIME),
    observedTimeUnixNano: "1",
    severityNumber: "SEVERITY_NUMBER_WARN2",
    severityText: "warn",
    body: { stringValue: 'a "quoted" line' },
    attributes: [
      { key: "n", value: { intValue: "9007199254740993" } },
      { key: "f", value: { doubleValue: 1e21 } },
      { key: "b", value: { bytesValue: "AQI=" } },
    ],
    droppedAttributesCount: 2,
    flags: 1,
    traceId: "5B8EFFF798038103D269B633813FC60C",
    spanId: "eee19b7ec3c1b174",
    unknown: { deep: [1, { a: null }] },
  };
  const rows = [
    TIME,
    'a "quoted" line',
    {
      n: "9007199254740993",
      f: "1e+21",
      b: "AQI=",
      observed_timestamp: "1",
      severity_number: "14",
      severity_text: "warn",
      trace_id: "5b8efff798038103d269b633813fc60c",
      span_id: "eee19b7ec3c1b174",
      flags: "1",
      dropped_attributes_count: "2",
    },
  ];
  const expected = [['{service_name="unknown_service"}', rows]];
  assert.deepEqual(
    decodeJson({ resourceLogs: [{ scopeLogs: [{ logRecords: [camel] }] }] }),
    expected,
  );
  const snake = JSON.stringify({ resource_logs: [{ scope_logs: [{ log_records: [camel] }] }] })
    .replace("timeUnixNano", "time_unix_nano")
    .replace("observedTimeUnixNano", "observed_time_unix_nano")
    .replace('"SEVERITY_NUMBER_WARN2"', "14")
    .replace(`"${TIME}"`, String(TIME))
    .replace('"9007199254740993"', "9007199254740993")
    .replace("stringValue", "string_value")
    .replace("droppedAttributesCount", "dropped_attributes_count");
  assert.deepEqual(decodeJson(snake), expected);
});

/** Decodes a push of one JSON record, and returns its time, line and metadata. */
const decodeRecord = (fields: object) => {
  const rows = decodeJson({ resourceLogs: [{ scopeLogs: [{ logRecords: [fields] }] }] });
  return rows[0]![1] as ReturnType<typeof toRowTuples>[number];
};

test("a missing timestamp falls back to the observed time, then to the current time", () => {
  assert.equal(decodeRecord({ timeUnixNano: "5", observedTimeUnixNano: "7" })[0], 5n);
  assert.equal(decodeRecord({ timeUnixNano: "0", observedTimeUnixNano: "7" })[0], 7n);
  assert.equal(decodeRecord({})[0], NOW);
  // A timestamp beyond the int64 range is clamped to the maximum.
  assert.equal(decodeRecord({ timeUnixNano: "18446744073709551615" })[0], 2n ** 63n - 1n);
});

test("a non-string body is formatted as JSON", () => {
  const line = (body: object) => decodeRecord({ body })[1];
  assert.equal(line({ intValue: "-7" }), "-7");
  assert.equal(line({ boolValue: false }), "false");
  assert.equal(line({ doubleValue: 2.5 }), "2.5");
  assert.equal(line({ doubleValue: "NaN" }), "NaN");
  assert.equal(line({ bytesValue: "aGk=" }), "aGk=");
  assert.equal(line({}), "");
  assert.equal(
    line({
      kvlistValue: {
        values: [
          { key: "b", value: { stringValue: "<x>" } },
          { key: "a", value: { arrayValue: { values: [{ intValue: 1 }, { stringValue: "y" }] } } },
        ],
      },
    }),
    '{"a":[1,"y"],"b":"<x>"}',
  );
});

test("map attributes are flattened and names are normalized", () => {
  const map = {
    values: [
      { key: "in.ner", value: { kvlistValue: { values: [{ key: "z", value: { intValue: 1 } }] } } },
    ],
  };
  const [, , metadata] = decodeRecord({
    attributes: [
      { key: "out", value: { kvlistValue: map } },
      { key: "1st", value: { stringValue: "a" } },
      { key: "list", value: { arrayValue: { values: [{ stringValue: "a" }] } } },
      { key: "täg", value: { stringValue: "b" } },
    ],
  });
  assert.deepEqual(metadata, { out_in_ner_z: "1", key_1st: "a", list: '["a"]', t_g: "b" });
});

test("tenant rules make an attribute a label or metadata, or drop it", () => {
  const attributes = ["service.name", "host.name", "k8s.pod.uid", "team", "secret"].map((key) => {
    return { key, value: { stringValue: `${key}!` } };
  });
  const team = attributes.find(({ key }) => key === "team");
  const secret = attributes.find(({ key }) => key === "secret");
  const body = {
    resourceLogs: [
      {
        resource: { attributes },
        scopeLogs: [
          {
            scope: { attributes: [secret] },
            logRecords: [
              {
                timeUnixNano: "1",
                severityText: "INFO",
                attributes: [secret, team],
              },
              { timeUnixNano: "2", severityText: "WARN" },
              { timeUnixNano: "3", severityText: "INFO" },
              {
                timeUnixNano: "4",
                severityText: "WARN",
                attributes: [{ key: "zone", value: { stringValue: "a" } }],
              },
            ],
          },
        ],
      },
    ],
  };
  const drop = [{ action: "drop", attributes: ["secret"], regex: "" }] as const;
  const config: OtlpConfig = {
    resource: [
      { action: "index_label", attributes: ["team"], regex: "" },
      { action: "drop", attributes: [], regex: "k8s\\..*|sec" },
      ...drop,
    ],
    scope: drop,
    log: [...drop, { action: "index_label", attributes: ["zone"], regex: "" }],
    severityTextAsLabel: true,
  };
  const resourceMetadata = { service_name: "service.name!", host_name: "host.name!" };
  const info = { severity_text: "INFO", ...resourceMetadata };
  assert.deepEqual(decodeJson(body, config), [
    ['{severity_text="INFO", team="team!"}', [1n, "", { team: "team!", ...info }], [3n, "", info]],
    [
      '{severity_text="WARN", team="team!"}',
      [2n, "", { severity_text: "WARN", ...resourceMetadata }],
    ],
    [
      '{severity_text="WARN", team="team!", zone="a"}',
      [4n, "", { severity_text: "WARN", ...resourceMetadata }],
    ],
  ]);
});

test("resources with equal labels are one stream", () => {
  const logs = (line: string, host: string) => ({
    resource: {
      attributes: [
        { key: "service.name", value: { stringValue: "a" } },
        { key: "host", value: { stringValue: host } },
      ],
    },
    scopeLogs: [{ logRecords: [{ timeUnixNano: "1", body: { stringValue: line } }] }],
  });
  assert.deepEqual(decodeJson({ resourceLogs: [logs("x", "h1"), logs("y", "h2")] }), [
    ['{service_name="a"}', [1n, "x", { host: "h1" }], [1n, "y", { host: "h2" }]],
  ]);
});

test("null, an empty body and an empty request produce no streams", () => {
  assert.deepEqual(decodeJson("{}"), []);
  assert.deepEqual(decodeJson('{"resourceLogs":null}'), []);
  assert.deepEqual(decodeJson('{"resourceLogs":[{"scopeLogs":null,"resource":null}]}'), []);
  assert.deepEqual(decodeStreams(decodeOtlpProtoInSteps, new Uint8Array(0)), []);
});

test("invalid JSON is rejected with an error that names the expected token", () => {
  const assertRejects = (body: string, expected: RegExp) =>
    assert.throws(() => decodeJson(body), { name: "BadRequest", message: expected }, body);
  const withRecord = (rest: string) =>
    `{"resourceLogs":[{"scopeLogs":[{"logRecords":[{${rest}}]}]}]}`;
  assertRejects("", /expected \{ of a request, the body ends there/);
  assertRejects("[]", /expected \{ of a request/);
  assertRejects('{"resourceLogs":{}}', /expected \[ of resourceLogs/);
  assertRejects('{"resourceLogs":[{"scopeLogs":[', /the body ends there/);
  assertRejects(withRecord('"timeUnixNano":"12x"'), /expected decimal nanoseconds, found "12x/);
  assertRejects(withRecord('"timeUnixNano":-5'), /expected decimal nanoseconds/);
  assertRejects(withRecord('"timeUnixNano":1e18'), /expected decimal nanoseconds/);
  assertRejects(withRecord('"severityNumber":"LOUD"'), /expected a severity's number/);
  assertRejects(withRecord('"traceId":"xyz"'), /expected a trace id in hexadecimal/);
  assertRejects(withRecord('"body":"text"'), /expected \{ of a body/);
  assertRejects(withRecord('"body":{"bytesValue":"!"}'), /expected bytes in base64/);
  assertRejects(withRecord('"attributes":[{"key":5}]'), /expected a string for a key/);
  const deep = `${'{"arrayValue":{"values":['.repeat(80)}{}${"]}}".repeat(80)}`;
  assertRejects(withRecord(`"body":${deep}`), /nested at most 64 deep/);
});

test("truncated or corrupted protobuf throws only BadRequest", () => {
  const record = appendFixed64(new ProtoWriter(), 1, TIME).message(5, stringValue("x"));
  record.message(
    6,
    keyValue("k", new ProtoWriter().message(5, new ProtoWriter().message(1, stringValue("y")))),
  );
  const bytes = request(new ProtoWriter().message(2, scopeLogs(record))).take();
  const damagedBodies = [...bytes.keys()].map((at) => bytes.slice(0, at));
  for (let bit = 0; bit < 8 * bytes.length; bit++) {
    const changed = bytes.slice();
    changed[bit >> 3]! ^= 1 << (bit & 7);
    damagedBodies.push(changed);
  }
  let rejected = 0;
  for (const body of damagedBodies) {
    try {
      decodeStreams(decodeOtlpProtoInSteps, body);
    } catch (error) {
      assert.ok(error instanceof BadRequest, String(error));
      rejected++;
    }
  }
  assert.ok(rejected > bytes.length, `${rejected} of ${damagedBodies.length}`);
  // A body of 80 nested arrays exceeds the depth limit.
  let deep = stringValue("x");
  for (let depth = 0; depth < 80; depth++) {
    deep = new ProtoWriter().message(5, new ProtoWriter().message(1, deep));
  }
  const nested = request(
    new ProtoWriter().message(2, scopeLogs(new ProtoWriter().message(5, deep))),
  );
  assert.throws(() => decodeProto(nested), /nested deeper than 64/);
});

test("too many empty records are rejected, naming the limit", () => {
  const records = new Uint8Array(2 * (MAX_RECORDS + 1));
  // An empty record takes two bytes: the tag 0x12 and the size 0.
  for (let at = 0; at < records.length; at += 2) records[at] = 0x12;
  const body = request(new ProtoWriter().bytes(2, records)).take();
  assert.throws(() => decodeStreams(decodeOtlpProtoInSteps, body), {
    name: "LimitExceeded",
    status: 413,
    message: `push has more than ${MAX_RECORDS} records, split it into smaller pushes`,
  });
});
