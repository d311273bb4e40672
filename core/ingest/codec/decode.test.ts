/**
 * Tests the push decoders: random pushes must round-trip, and corrupt bodies must either decode or
 * throw BadRequest.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { ProtoWriter } from "../../lib/bytes/proto.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { BadRequest } from "../../model/errors.ts";
import { decodeJson } from "../distributor/testing/bodies.ts";
import { decodeProto } from "./decode-proto.ts";
import type { RawStream } from "./raw-stream.ts";
import { setTime } from "./timestamp-column.ts";

type Metadata = Record<string, string>;
type Row = [time: bigint, line: string, metadata?: Metadata];
type Stream = [labels: string, rows: Row[]];

const SECOND = 1_000_000_000n;
const INT64_RANGE = { min: -(2n ** 63n), max: 2n ** 63n - 1n };
/** Generates names that metadata normalization leaves unchanged. */
const nameArbitrary = fc.stringMatching(/^_?[a-z][a-z0-9]{0,3}_?$/);
const metadata = fc.dictionary(nameArbitrary, fc.string({ unit: "binary", maxLength: 6 }), {
  maxKeys: 3,
});
const rowArbitrary: fc.Arbitrary<Row> = fc.oneof(
  fc.tuple(fc.bigInt(INT64_RANGE), fc.string({ unit: "binary" })),
  fc.tuple(fc.bigInt(INT64_RANGE), fc.string({ unit: "binary" }), metadata),
);
const pushArbitrary = fc.array(
  fc.tuple(fc.dictionary(nameArbitrary, fc.string()), fc.array(rowArbitrary)),
  { maxLength: 5 },
);

test("decodeJsonInSteps() reads what JSON.stringify writes", async () => {
  await fc.assert(
    fc.property(pushArbitrary, fc.constantFrom(undefined, 1, "\t"), (streams, space) => {
      // `other` and `hash` are unknown members, which the decoder must skip.
      const body = {
        other: [{ deep: [1.5e3, true, null, "\u2028"] }],
        streams: streams.map(([stream, rows]) => ({
          stream,
          hash: -12,
          values: rows.map(([time, ...rest]) => [String(time), ...rest]),
        })),
      };
      const decoded = decodeJson(utf8(JSON.stringify(body, null, space)));
      assert.deepEqual(
        decoded.map(({ rows }) => toRows(rows)),
        streams.map(([, rows]) => normalizeRows(rows)),
      );
    }),
    { seed: 2 },
  );
});

test("decodeProto() reads what a client writes", async () => {
  const labels = fc.dictionary(nameArbitrary, fc.string()).map((object) => JSON.stringify(object));
  await fc.assert(
    fc.property(fc.array(fc.tuple(labels, fc.array(rowArbitrary))), (streams) => {
      const decoded = decodeProto(encodeProtoPush(streams)).map(({ labelText, rows }) => [
        labelText,
        toRows(rows),
      ]);
      assert.deepEqual(
        decoded,
        streams.map(([text, rows]) => [text, normalizeRows(rows)]),
      );
    }),
    { seed: 3 },
  );
});

test("decodeProto() returns views of the body instead of copies", () => {
  const body = encodeProtoPush([["{}", [[5n, "hello"]]]]);
  assert.equal(decodeProto(body)[0]!.rows.text, body);
});

test("setTime() matches 64-bit arithmetic and clamps at its bounds", async () => {
  const check = (seconds: number, nanos: number) => {
    const times = new BigInt64Array(1);
    setTime(new Uint32Array(times.buffer), 0, seconds, nanos);
    const exact = BigInt(seconds) * 1_000_000_000n + BigInt(nanos);
    const expected =
      exact > INT64_RANGE.max ? INT64_RANGE.max : exact < INT64_RANGE.min ? INT64_RANGE.min : exact;
    assert.equal(times[0], expected, `${seconds} s ${nanos} ns`);
  };
  // The int64 range is -9,223,372,036.854775808 to 9,223,372,036.854775807 seconds.
  check(9_223_372_036, 854_775_807);
  check(9_223_372_036, 854_775_808);
  check(-9_223_372_036, -854_775_808);
  check(-9_223_372_037, 0);
  // These three cases surround the minimum, written with positive nanos as in protobuf.
  check(-9_223_372_037, 145_224_191);
  check(-9_223_372_037, 145_224_192);
  check(-9_223_372_037, 145_224_193);
  check(-9_223_372_038, 999_999_999);
  // This is Go's zero time, in the year 1.
  check(-62_135_596_800, 0);
  check(2 ** 62, 0);
  check(0, -1);
  const seconds = fc.integer({ min: -9_223_372_036, max: 9_223_372_036 });
  await fc.assert(fc.property(seconds, fc.integer({ min: -(10 ** 9), max: 10 ** 9 }), check), {
    seed: 4,
    numRuns: 500,
  });
});

test("decodeJsonInSteps() accepts the irregular bodies that Loki accepts", () => {
  const check = (text: string, expected: [string, ReturnType<typeof toRows>][]) =>
    assert.deepEqual(
      decodeJson(utf8(text)).map(({ labelText, rows }) => [labelText, toRows(rows)]),
      expected,
      text,
    );
  check("{}", []);
  check(" null ", []);
  check('{"streams":null}', []);
  check('{"streams":[]}', []);
  check('{"streams":[{"stream":{"a":"b"},"values":null}]}', [['{a="b"}', []]]);
  check('{"streams":[{"stream":null}]}', [["{}", []]]);
  check('{"streams":[{"values":[["1"]],"stream":{"b":"2","a":"1"}}]}', [
    ['{a="1", b="2"}', [[1n, ""]]],
  ]);
  check('{"streams":[{"stream":{},"values":[["-7","x",{},[1,{"a":null}]]]}]}', [
    ["{}", [[-7n, "x"]]],
  ]);
  check('{"streams":[{"stream":{},"values":[["1","x",null],["2","y",{"k":"v"}]]}]}', [
    [
      "{}",
      [
        [1n, "x"],
        [2n, "y", { k: "v" }],
      ],
    ],
  ]);
  // The line holds a valid surrogate pair and two lone surrogates.
  check('{"streams":[{"stream":{},"values":[["1","\\ud83d\\ude00\\ud83dx\\udE00\\/\\t"]]}]}', [
    ["{}", [[1n, "😀\ufffdx\ufffd/\t"]]],
  ]);
  check(
    '{"streams":[{"labels":"{a=\\"b\\"}","entries":[{"ts":"2023-10-28T03:00:00.5Z","line":"x"}]}]}',
    [['{a="b"}', [[1698462000_500000000n, "x"]]]],
  );
  check('{"streams":[{"stream":{},"values":[["1","x"]],"values":[["2","y"]]}]}', [
    ["{}", [[2n, "y"]]],
  ]);
});

test("decodeJsonInSteps() reports the offset and the expected token", () => {
  const check = (text: string, expected: string) =>
    assert.throws(
      () => decodeJson(utf8(text)),
      (error) =>
        error instanceof BadRequest && error.message === `invalid push body at ${expected}`,
      text,
    );
  const values = (tuple: string) => `{"streams":[{"stream":{},"values":[${tuple}]}]}`;
  check("", "byte 0: expected { of a push, the body ends there");
  check("hello", 'byte 0: expected { of a push, found "hello"');
  check('{"streams":"x"}', 'byte 11: expected [ of the streams, found "\\"x\\"}"');
  check(values('[1,"a"]'), 'byte 36: expected a string for the timestamp, found "1,\\"a\\"]]}]}"');
  check(values('["abc","a"]'), 'byte 37: expected decimal nanoseconds, found "abc\\",\\"a\\"]]}]"');
  check(values('["",""]'), 'byte 37: expected decimal nanoseconds, found "\\",\\"\\"]]}]}"');
  check(
    values('["9223372036854775808","a"]'),
    'byte 37: expected nanoseconds of at most 64 bits, found "922337203685"',
  );
  check(values('["1",5]'), 'byte 40: expected a string for the line, found "5]]}]}"');
  check(values('["1","a",5]'), 'byte 44: expected { of structured metadata, found "5]]}]}"');
  check(values("[]"), 'byte 36: expected a string for the timestamp, found "]]}]}"');
  check(values('["1","a",]'), 'byte 44: expected { of structured metadata, found "]]}]}"');
  check(values('["1","\\x"]'), 'byte 41: expected a JSON escape sequence, found "\\\\x\\"]]}]}"');
  check(
    values('["1","a",{"k":1}]'),
    'byte 49: expected a string for the value of structured metadata, found "1}]]}]}"',
  );
  check('{"streams":[{"stream":{"a":01}}]}', 'byte 27: expected a value, found "01}}]}"');
  check('{"streams":[{"stream":{"a":[,]}}]}', 'byte 28: expected a value, found ",]}}]}"');
  check('{"streams":[]}{', 'byte 14: expected nothing after the end, found "{"');
  check('{"a":01}', 'byte 5: expected a value, found "01}"');
  check(`{"a":${"[".repeat(200)}`, "byte 106: values nested deeper than 100");
  check(
    '{"streams":[{"stream":{"app":"x"},"values":[["1',
    'byte 47: expected the closing ", the body ends there',
  );
});

test("decodeProto() rejects with the error texts of Go's protobuf", () => {
  const check = (bytes: number[] | Uint8Array, expected: string) =>
    assert.throws(
      () => decodeProto(Uint8Array.from(bytes)),
      (error) => error instanceof BadRequest && error.message === expected,
    );
  check(utf8("garbage garbage"), "proto: illegal wireType 7"); // Recorded, fixtures/push/README.md.
  // 0x0a is the tag of a stream, and the stream's size follows it.
  check([0x0a, 0x05, 0x0a], "unexpected EOF");
  check([0x0a], "unexpected EOF");
  check([0x08, 0x01], "proto: wrong wireType = 0 for field 1");
  check([0x00, 0x01], "proto: illegal tag 0 (wire type 0)");
  check([0x0a, ...Array.from({ length: 11 }, () => 0xff)], "proto: integer overflow");
});

test("a damaged body either decodes or throws BadRequest", () => {
  const rows: Row[] = [
    [1n, "one\n"],
    [2n, "two", { k: "é" }],
  ];
  const json = utf8(
    JSON.stringify({
      streams: [
        { stream: { a: "b\n" }, values: rows.map(([time, ...rest]) => [String(time), ...rest]) },
      ],
    }),
  );
  for (const [decode, valid] of [
    [decodeJson, json],
    [decodeProto, encodeProtoPush([["{}", rows]])],
  ] as const) {
    for (let size = 0; size < valid.length; size++)
      assertDecodesOrRejects(() => decode(valid.slice(0, size)));
    for (let bit = 0; bit < 8 * valid.length; bit++) {
      const damaged = valid.slice();
      damaged[bit >> 3]! ^= 1 << (bit & 7);
      assertDecodesOrRejects(() => decode(damaged));
    }
  }
});

function assertDecodesOrRejects(decode: () => RawStream[]): void {
  try {
    for (const { rows } of decode()) toRows(rows);
  } catch (error) {
    assert.ok(error instanceof BadRequest, String(error));
  }
}

function toRows({ rows, times, text, starts, ends, metadata }: RawStream["rows"]): Row[] {
  return Array.from({ length: rows }, (_, index): Row => {
    assert.ok(starts[index]! <= ends[index]! && ends[index]! <= text.length);
    const line = fromUtf8(text, starts[index], ends[index]);
    if (metadata === undefined) return [times[index]!, line];
    const { symbols, pairStarts, pairs } = metadata;
    const object: Metadata = {};
    for (let pair = pairStarts[index]!; pair < pairStarts[index + 1]!; pair++) {
      object[symbols[pairs[2 * pair]!]!] = symbols[pairs[2 * pair + 1]!]!;
    }
    return Object.keys(object).length === 0 ? [times[index]!, line] : [times[index]!, line, object];
  });
}

/** Returns the rows as decoded, without empty metadata values. */
function normalizeRows(rows: Row[]): Row[] {
  return rows.map(([time, line, object = {}]) => {
    const pairs = Object.entries(object).filter(([, value]) => value !== "");
    return pairs.length === 0 ? [time, line] : [time, line, Object.fromEntries(pairs)];
  });
}

/** Encodes a `logproto.PushRequest` independently of the production encoder. */
function encodeProtoPush(streams: readonly Stream[]): Uint8Array {
  const request = new ProtoWriter();
  for (const [labels, rows] of streams) {
    const stream = new ProtoWriter().string(1, labels);
    for (const [time, line, object = {}] of rows) {
      // The nanos field is never negative, even for timestamps before 1970.
      const nanos = ((time % SECOND) + SECOND) % SECOND;
      const timestamp = new ProtoWriter().int64(1, (time - nanos) / SECOND).int64(2, nanos);
      const entry = new ProtoWriter().message(1, timestamp).string(2, line);
      for (const [key, value] of Object.entries(object)) {
        entry.message(3, new ProtoWriter().string(1, key).string(2, value));
      }
      stream.message(2, entry);
    }
    // The decoder must skip the stream's hash (field 3) and the unknown field 9.
    request.message(1, stream.uint(3, 7)).uint(9, 1);
  }
  return request.take();
}
