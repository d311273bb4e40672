/**
 * Tests "bombs": push bodies that are small on the wire but large, deep or slow to decode. Each
 * must be rejected with an error that names the limit.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ProtoWriter } from "../../lib/bytes/proto.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { snappyEncodeBlock } from "../../lib/compress/snappy.ts";
import { BadRequest } from "../../model/errors.ts";
import { openBody } from "../codec/body.ts";
import {
  type BodyFormat,
  DECODERS,
  nestedProtoFields,
  otlpJsonRequest,
  otlpProtoAttribute,
  otlpProtoRequest,
  protoField,
  repeatBytes,
  surround,
} from "./testing/bodies.ts";

/**
 * Registers a test that decoding the body throws BadRequest with this HTTP status and a short,
 * matching message.
 */
function testRejects(
  name: string,
  format: BodyFormat,
  createBody: () => Uint8Array,
  status: number,
  text: RegExp,
) {
  test(`${format}: ${name} is rejected with ${status}`, () => {
    assert.throws(
      () => DECODERS[format](createBody()),
      (error) => {
        assert.ok(error instanceof BadRequest, String(error));
        assert.equal(error.status, status, error.message);
        assert.match(error.message, text);
        assert.ok(error.message.length < 500, `${error.message.length} characters`);
        return true;
      },
    );
  });
}

/** A protobuf field without content, which takes two bytes. */
const emptyField = (fieldNumber: number) => protoField(fieldNumber, new Uint8Array(0));

const limitErrorPattern = (max: number, what: string) =>
  new RegExp(`^push has more than ${max} ${what}, split it into smaller pushes$`);

testRejects(
  "a flood of two-byte streams",
  "proto",
  () => repeatBytes(100_001, emptyField(1)),
  413,
  limitErrorPattern(100_000, "streams"),
);
testRejects(
  "a flood of empty streams",
  "json",
  () => surround('{"streams":[', repeatBytes(100_001, "{},"), "{}]}"),
  413,
  limitErrorPattern(100_000, "streams"),
);
testRejects(
  "an oversized label set",
  "json",
  () => {
    const pairs = Array.from({ length: 300_000 }, (_, index) => `"a${index}":""`);
    return utf8(`{"streams":[{"stream":{${pairs.join(",")}}}]}`);
  },
  413,
  limitErrorPattern(262_144, "members of a label"),
);
testRejects(
  "an oversized label set",
  "proto",
  () => protoField(1, protoField(1, surround('{a="', repeatBytes(1 << 24, "x"), '"}'))),
  413,
  limitErrorPattern(1 << 24, "characters of labels"),
);
testRejects(
  "a flood of two-byte entries",
  "proto",
  () => protoField(1, repeatBytes((1 << 22) + 1, emptyField(2))),
  413,
  limitErrorPattern(1 << 22, "lines"),
);
testRejects(
  "a flood of empty resources",
  "otlp proto",
  () => repeatBytes(500_001, emptyField(1)),
  413,
  limitErrorPattern(500_000, "resources and scopes"),
);
testRejects(
  "a flood of empty resources",
  "otlp json",
  () => surround('{"resourceLogs":[', repeatBytes(500_001, "{},"), "{}]}"),
  413,
  limitErrorPattern(500_000, "resources and scopes"),
);
testRejects(
  "a flood of empty records",
  "otlp proto",
  () => nestedProtoFields([1, 2], repeatBytes(500_001, emptyField(2))),
  413,
  limitErrorPattern(500_000, "records"),
);
testRejects(
  "a flood of empty attributes",
  "otlp proto",
  // Each record is exactly at the per-record limit, and 16 of them reach the per-push limit.
  () => repeatBytes(17, otlpProtoRequest(repeatBytes(1 << 18, emptyField(6)))),
  413,
  limitErrorPattern(1 << 22, "attributes and values"),
);
testRejects(
  "a flood of empty array elements",
  "otlp json",
  () =>
    surround(
      '{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"body":{"arrayValue":{"values":[',
      repeatBytes((1 << 18) + 1, "{},"),
      "{}]}}}]}]}]}",
    ),
  413,
  limitErrorPattern(1 << 18, "attributes and values in one record"),
);
testRejects(
  "a flood of records followed by corrupt data",
  "otlp proto",
  () => nestedProtoFields([1, 2], surround("", repeatBytes(500_001, emptyField(2)), "\0")),
  413,
  limitErrorPattern(500_000, "records"),
);
testRejects(
  "an array that grows when escaped",
  "otlp proto",
  // The nested fields are the body, its array, one item, and that item's string of NUL bytes.
  () => otlpProtoRequest(nestedProtoFields([5, 5, 1, 1], new Uint8Array((1 << 22) + 1))),
  413,
  limitErrorPattern(1 << 22, "characters in one array or map"),
);
testRejects(
  "a huge label",
  "json",
  () => utf8(`{"streams":[{"stream":{"a":"${"x".repeat(1 << 21)}"}}]}`),
  413,
  limitErrorPattern(1 << 21, "characters of labels in one stream"),
);
testRejects(
  "a huge attribute name",
  "otlp proto",
  () => otlpProtoRequest(otlpProtoAttribute("a.".repeat(1 << 18), protoField(1, utf8("v")))),
  413,
  limitErrorPattern(1 << 18, "characters in one metadata name"),
);

// The 100 kB name would prefix each of a thousand nested names.
const LONG_NAME = "n".repeat(100_000);
testRejects(
  "a long attribute name with many nested attributes",
  "otlp json",
  () => {
    const inner = Array.from(
      { length: 1000 },
      (_, index) => `{"key":"${index}","value":{"intValue":1}}`,
    );
    return utf8(
      otlpJsonRequest(
        `{"attributes":[{"key":"${LONG_NAME}","value":{"kvlistValue":{"values":[${inner}]}}}]}`,
      ),
    );
  },
  413,
  limitErrorPattern(1 << 26, "characters of names of nested attributes"),
);
testRejects(
  "a long attribute name with many nested attributes",
  "otlp proto",
  () => {
    // Each pair is a map entry with the integer value 1.
    const pairs = Array.from({ length: 1000 }, (_, index) =>
      protoField(
        1,
        new ProtoWriter()
          .string(1, String(index))
          .bytes(2, new ProtoWriter().uint(3, 1).take())
          .take(),
      ),
    );
    const map = protoField(6, Uint8Array.from(pairs.flatMap((bytes) => [...bytes])));
    return otlpProtoRequest(otlpProtoAttribute(LONG_NAME, map));
  },
  413,
  limitErrorPattern(1 << 26, "characters of names of nested attributes"),
);

testRejects(
  "a deeply nested array",
  "json",
  () => surround('{"x":', repeatBytes(100_000, "["), ""),
  400,
  /nested deeper than 100$/,
);
testRejects(
  "a deeply nested object",
  "json",
  () => surround('{"x":', repeatBytes(100_000, '{"x":'), ""),
  400,
  /nested deeper than 100$/,
);
testRejects(
  "a deeply nested array",
  "otlp json",
  () => surround('{"x":', repeatBytes(100_000, "["), ""),
  400,
  /nested deeper than 100$/,
);
testRejects(
  "a deeply nested value",
  "otlp json",
  () =>
    surround(
      '{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"body":',
      repeatBytes(100_000, '{"arrayValue":{"values":['),
      `${"]}}".repeat(100_000)}}]}]}]}`,
    ),
  400,
  /a value nested at most 64 deep/,
);
testRejects(
  "a well-formed, deeply nested value",
  "otlp json",
  () => {
    const open = '{"arrayValue":{"values":[';
    return utf8(otlpJsonRequest(`{"body":${open.repeat(100)}${"]}}".repeat(100)}}`));
  },
  400,
  /a value nested at most 64 deep/,
);
testRejects(
  "a deeply nested value",
  "otlp proto",
  () => {
    let value = new Uint8Array(0);
    // Each level is an array (field 5) with one item (field 1).
    for (let depth = 0; depth < 5000; depth++)
      value = new Uint8Array(protoField(5, protoField(1, value)));
    return otlpProtoRequest(protoField(5, value));
  },
  400,
  /nested deeper than 64$/,
);
testRejects(
  "a deeply nested group",
  "proto",
  // 0x7b opens a group with the unknown field number 15.
  () => repeatBytes(1_000_000, Uint8Array.of(0x7b)),
  400,
  /^unexpected EOF$/,
);
testRejects(
  "a deeply nested group",
  "otlp proto",
  () => repeatBytes(1_000_000, Uint8Array.of(0x7b)),
  400,
  /^proto: /,
);
testRejects(
  "an unmatched end-group tag",
  "proto",
  () => Uint8Array.of(0x7c),
  400,
  /^proto: wiretype end group for non-group$/,
);
testRejects(
  "a varint of eleven bytes",
  "proto",
  () => Uint8Array.of(...repeatBytes(10, Uint8Array.of(0xff)), 1),
  400,
  /^proto: integer overflow$/,
);
testRejects("field number 0", "proto", () => Uint8Array.of(2, 0), 400, /^proto: illegal tag 0/);
/** Encodes a push with one entry whose timestamp has only a nanos field. */
const pushWithNanos = (count: number) =>
  protoField(1, protoField(2, protoField(1, new ProtoWriter().uint(2, count).take())));
testRejects(
  "a nanos field of a whole second",
  "proto",
  () => pushWithNanos(1e9),
  400,
  /^timestamp: nanos are 1000000000, not in range \[0, 1e9\)$/,
);

test("a false snappy size is rejected before that size is allocated", async () => {
  // Builds a block that declares the given size but holds only the one-byte literal "a".
  const snappyWithSizeVarint = (...size: number[]) => Uint8Array.of(...size, 0, 0x61);
  const assertRejects = async (bytes: Uint8Array, status: number, text: RegExp) => {
    const reserved: number[] = [];
    const body = {
      bytes,
      contentType: "application/x-protobuf",
      contentEncoding: "",
      hold: (size: number) => void reserved.push(size),
    };
    // The decompressed size is limited to 1000 bytes.
    await assert.rejects(openBody(body, portableCodecs, 1000), (error) => {
      assert.ok(error instanceof BadRequest, String(error));
      assert.deepEqual([error.status, text.test(error.message)], [status, true], error.message);
      return true;
    });
    assert.ok(
      reserved.every((size) => size <= 1000),
      String(reserved),
    );
  };
  const CORRUPT = /^snappy: corrupt input$/;
  // The first four cases declare 2^32 - 1, 2^31 - 1, 2^64 - 1, and a size that overflows 64 bits.
  await assertRejects(
    snappyWithSizeVarint(0xff, 0xff, 0xff, 0xff, 0x0f),
    400,
    /^received message larger than max \(4294967295 vs 2147483647\)$/,
  );
  await assertRejects(snappyWithSizeVarint(0xff, 0xff, 0xff, 0xff, 0x07), 400, CORRUPT);
  await assertRejects(
    snappyWithSizeVarint(0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01),
    400,
    /^(snappy: corrupt input|received message larger)/,
  );
  await assertRejects(
    snappyWithSizeVarint(0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x01),
    400,
    CORRUPT,
  );
  await assertRejects(snappyWithSizeVarint(2), 400, CORRUPT);
  await assertRejects(snappyWithSizeVarint(0), 400, CORRUPT);
  await assertRejects(
    snappyEncodeBlock(new Uint8Array(1001)),
    413,
    /^request body too large: 1001 bytes decompressed, limit 1000 \(distributor\.max_decompressed_size\)$/,
  );
});

test("thousands of resource attributes that normalize to one name add one pair per record", () => {
  // Each name is "a" and a different sequence of dots and dashes, so all normalize to "a_".
  const names = Array.from(
    { length: 1 << 12 },
    (_, index) =>
      `a${index.toString(2).padStart(12, "0").replaceAll("0", ".").replaceAll("1", "-")}`,
  );
  const attributes = names.map((key) => `{"key":"${key}","value":{"stringValue":"v"}}`);
  const rows = new Array(20_000).fill('{"timeUnixNano":"1"}');
  const [stream] = DECODERS["otlp json"](
    utf8(
      `{"resourceLogs":[{"resource":{"attributes":[${attributes}]},"scopeLogs":[{"logRecords":[${rows}]}]}]}`,
    ),
  );
  assert.equal(stream!.rows.rows, 20_000);
  assert.equal(stream!.rows.metadata!.pairs.length, 2 * 20_000);
});
