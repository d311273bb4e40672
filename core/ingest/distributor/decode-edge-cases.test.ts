/**
 * Tests unusual but valid push bodies and the rows they decode to. An expected stream is written as
 * `[labels, ...rows]`, and a row as `[nanoseconds, line, ...metadata names and values]`. The test
 * decoders give OTLP records without a timestamp the time 7.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ProtoWriter } from "../../lib/bytes/proto.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import {
  type BodyFormat,
  DECODERS,
  otlpJsonRequest,
  otlpProtoRequest,
  protoField,
  surround,
} from "./testing/bodies.ts";

type Row = readonly [time: bigint, line: string, ...pairs: string[]];

function testAccepts(
  name: string,
  kind: BodyFormat,
  body: Uint8Array | string,
  want: readonly (readonly [labels: string, ...rows: Row[]])[],
) {
  test(`${kind}: accepts ${name}`, () => {
    const decoded = DECODERS[kind](typeof body === "string" ? utf8(body) : body);
    const got = decoded.map(({ labelText, rows }) => [
      labelText,
      ...Array.from({ length: rows.rows }, (_, row) => {
        const { metadata } = rows;
        const pairs =
          metadata === undefined
            ? []
            : Array.from(
                metadata.pairs.subarray(
                  2 * metadata.pairStarts[row]!,
                  2 * metadata.pairStarts[row + 1]!,
                ),
                (index) => metadata.symbols[index]!,
              );
        return [rows.times[row], fromUtf8(rows.text, rows.starts[row]!, rows.ends[row]!), ...pairs];
      }),
    ]);
    assert.deepEqual(got, want);
  });
}

const jsonPush = (values: string, labels = '{"a":"b"}') =>
  `{"streams":[{"stream":${labels},"values":[${values}]}]}`;
const LABELS = '{a="b"}';
testAccepts(
  "a duplicate member, keeping the last",
  "json",
  '{"streams":[{"stream":{"a":"x"},"values":[["1","no"]],"stream":{"a":"y","a":"b"},"values":[["2","yes"]]}]}',
  [[LABELS, [2n, "yes"]]],
);
testAccepts(
  "a duplicate streams member, keeping the last",
  "json",
  `{"streams":[{"stream":{"a":"x"},"values":[["1","no"]]}],${jsonPush('["2","yes"]').slice(1)}`,
  [[LABELS, [2n, "yes"]]],
);
testAccepts("an unpaired surrogate", "json", jsonPush('["1","a\\ud800b\\udc00\\ud83d\\ude00"]'), [
  [LABELS, [1n, "a\ufffdb\ufffd\u{1f600}"]],
]);
testAccepts("NUL in a line", "json", jsonPush('["1","a\\u0000b"]'), [[LABELS, [1n, "a\0b"]]]);
testAccepts(
  "a line with invalid UTF-8",
  "json",
  surround('{"streams":[{"stream":{"a":"b"},"values":[["1","', Uint8Array.of(0xff, 0x41), '"]]}]}'),
  [[LABELS, [1n, "\ufffdA"]]],
);
for (const [value, want] of [
  ["12", "12"],
  ["1.50", "1.50"],
  ["true", "true"],
  ["null", "null"],
  ['["a"]', '[\\"a\\"]'],
  ['{"b": "\\n"}', '{\\"b\\": \\"\\\\n\\"}'],
] as const) {
  testAccepts(`${value} as a label's value`, "json", jsonPush('["1","x"]', `{"a":${value}}`), [
    [`{a="${want}"}`, [1n, "x"]],
  ]);
}
testAccepts(
  "a label value with invalid UTF-8",
  "json",
  surround(
    '{"streams":[{"stream":{"a":"caf',
    Uint8Array.of(0xe9),
    '.log"},"values":[["1","x"]]}]}',
  ),
  [['{a="caf\\ufffd.log"}', [1n, "x"]]],
);
testAccepts("a timestamp before 1970", "json", jsonPush('["-1","x"]'), [[LABELS, [-1n, "x"]]]);
testAccepts("the largest 64-bit timestamp", "json", jsonPush('["9223372036854775807","x"]'), [
  [LABELS, [2n ** 63n - 1n, "x"]],
]);
testAccepts("an empty metadata name", "json", jsonPush('["1","x",{"":"v"}]'), [
  [LABELS, [1n, "x", "_", "v"]],
]);
testAccepts(
  "__proto__ as an ordinary name",
  "json",
  jsonPush('["1","x",{"__proto__":"v"}]', '{"__proto__":"b"}'),
  [['{__proto__="b"}', [1n, "x", "__proto__", "v"]]],
);

/** Encodes a push with one stream and one entry, which consists of the given fields. */
const protoPush = (...fields: Uint8Array[]) =>
  protoField(
    1,
    Uint8Array.from([
      ...new ProtoWriter().string(1, LABELS).take(),
      ...protoField(2, Uint8Array.from(fields.flatMap((bytes) => [...bytes]))),
    ]),
  );
const timestamp = (seconds: number, nano: number) =>
  protoField(1, new ProtoWriter().uint(1, seconds).uint(2, nano).take());
const line = (text: string) => new ProtoWriter().string(2, text).take();
testAccepts(
  "duplicate timestamp and line fields, keeping the last",
  "proto",
  protoPush(timestamp(1, 1), line("no"), timestamp(2, 5), line("yes")),
  [[LABELS, [2_000_000_005n, "yes"]]],
);
testAccepts(
  "unknown fields and groups",
  "proto",
  protoPush(
    // Group 15 contains group 14, which contains a varint.
    Uint8Array.of(0x7b, 0x73, 0x08, 0x01, 0x74, 0x7c),
    new ProtoWriter().uint(15, 1).take(),
    // Field 14 is a fixed64, and field 13 a fixed32.
    Uint8Array.of(0x71, 1, 2, 3, 4, 5, 6, 7, 8, 0x6d, 1, 2, 3, 4),
    line("x"),
    timestamp(0, 7),
  ),
  [[LABELS, [7n, "x"]]],
);
testAccepts(
  "overlong varints for a tag and a length",
  "proto",
  // The line's tag (0x12) and length (1) are padded to three bytes each. 0x78 is "x".
  protoPush(Uint8Array.of(0x92, 0x80, 0x00, 0x81, 0x80, 0x00, 0x78), timestamp(0, 7)),
  [[LABELS, [7n, "x"]]],
);
testAccepts(
  "a timestamp after 2262, clamped to the maximum",
  "proto",
  protoPush(timestamp(99_999_999_999, 0), line("x")),
  [[LABELS, [2n ** 63n - 1n, "x"]]],
);
testAccepts(
  "Go's zero time, clamped to the minimum",
  "proto",
  protoPush(
    // The seconds field is -62,135,596,800, the start of the year 1.
    protoField(1, Uint8Array.of(0x08, 0x80, 0x92, 0xb8, 0xc3, 0x98, 0xfe, 0xff, 0xff, 0xff, 0x01)),
    line("x"),
  ),
  [[LABELS, [-(2n ** 63n), "x"]]],
);
testAccepts("an entry without a timestamp", "proto", protoPush(line("x")), [[LABELS, [0n, "x"]]]);

const UNKNOWN_SERVICE_LABELS = '{service_name="unknown_service"}';
testAccepts("an empty record", "otlp json", otlpJsonRequest("{}"), [
  [UNKNOWN_SERVICE_LABELS, [7n, ""]],
]);
testAccepts(
  "a duplicate attribute name, keeping the last",
  "otlp json",
  otlpJsonRequest(
    '{"attributes":[{"key":"a.b","value":{"stringValue":"no"}},{"key":"a.b","value":{"stringValue":"yes"}}],"timeUnixNano":"1"}',
  ),
  [[UNKNOWN_SERVICE_LABELS, [1n, "", "a_b", "yes"]]],
);
testAccepts(
  "names that collide when normalized, keeping the last",
  "otlp json",
  otlpJsonRequest(
    '{"attributes":[{"key":"a.b","value":{"stringValue":"no"}},{"key":"a-b","value":{"stringValue":"yes"}}],"timeUnixNano":"1"}',
  ),
  [[UNKNOWN_SERVICE_LABELS, [1n, "", "a_b", "yes"]]],
);
testAccepts(
  "the largest 64-bit integer",
  "otlp json",
  otlpJsonRequest('{"body":{"intValue":"9223372036854775807"},"timeUnixNano":"1"}'),
  [[UNKNOWN_SERVICE_LABELS, [1n, "9223372036854775807"]]],
);
testAccepts(
  "a time past 2262",
  "otlp json",
  otlpJsonRequest('{"body":{"stringValue":"x"},"timeUnixNano":"18446744073709551615"}'),
  [[UNKNOWN_SERVICE_LABELS, [2n ** 63n - 1n, "x"]]],
);
testAccepts(
  "unknown groups",
  "otlp proto",
  otlpProtoRequest(
    Uint8Array.of(
      // These six bytes open group 31, add a varint field, and close the group.
      0xfb,
      0x01,
      0x08,
      0x01,
      0xfc,
      0x01,
      ...protoField(5, new ProtoWriter().string(1, "x").take()),
    ),
  ),
  [[UNKNOWN_SERVICE_LABELS, [7n, "x"]]],
);
