/**
 * Tests that the fast path for structured metadata in protobuf pushes agrees with the general
 * decoder.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ProtoWriter } from "../../lib/bytes/proto.ts";
import { utf8Size } from "../../lib/bytes/text.ts";
import { BadRequest } from "../../model/errors.ts";
import { Random } from "../../sim/random.ts";
import { getRowPairs, pairsToStrings } from "../../storage/chunk/deduplicate.ts";
import { metadataBytes } from "../../storage/chunk/metadata-bytes.ts";
import { decodeProto } from "./decode-proto.ts";

/**
 * The texts include near-duplicates, names that normalize alike, and lengths that put a pair near
 * the 127-byte limit of a one-byte size.
 */
const TEXTS = [
  "",
  "a",
  "b",
  "ab",
  "a.b",
  "a_b",
  "level",
  "levem",
  "mevel",
  "größe",
  "x".repeat(118),
  "x".repeat(130),
];
/** Prepending this unknown field to a pair forces the general decoder. */
const UNKNOWN_FIELD = [0x78, 0];

/**
 * Encodes and decodes a push. `streams[stream][entry]` lists an entry's encoded metadata pairs, and
 * `prefix` is prepended to each pair. Returns the names and values of each entry, or the error
 * message.
 */
function decode(streams: Uint8Array[][][], prefix: number[]): string[][][] | string {
  const body = new ProtoWriter();
  for (const entries of streams) {
    const stream = new ProtoWriter();
    for (const pairs of entries) {
      const entry = new ProtoWriter().string(2, "line");
      for (const pair of pairs) entry.bytes(3, Uint8Array.of(...prefix, ...pair));
      stream.message(2, entry);
    }
    body.message(1, stream);
  }
  try {
    return decodeProto(body.take()).map(({ rows: { rows, metadata } }) =>
      Array.from({ length: rows }, (_, row) => {
        const texts = [...pairsToStrings(getRowPairs(metadata, row))];
        if (metadata) assert.equal(metadataBytes(metadata, row), utf8Size(texts.join("")));
        return texts;
      }),
    );
  } catch (error) {
    if (error instanceof BadRequest) return error.message;
    throw error;
  }
}

test("the fast path and the general decoder agree on repeated, similar and damaged pairs", () => {
  const random = new Random(4);
  const list = <T>(max: number, make: () => T) => Array.from({ length: random.int(1, max) }, make);
  const pick = <T>(items: T[]) => items[random.int(0, items.length)]!;
  let accepted = 0;
  for (let round = 0; round < 400; round++) {
    const texts = list(6, () => pick(TEXTS));
    const pair = () => {
      const bytes = new ProtoWriter().string(1, pick(texts)).string(2, pick(texts)).take();
      // One pair in 30 gets a random byte.
      return random.int(0, 30) > 0
        ? bytes
        : bytes.with(random.int(0, bytes.length), random.int(0, 256));
    };
    // Every hundredth round may exceed the 128 pairs per entry that the fast path caches.
    const streams = list(4, () => list(6, () => list(round % 100 === 0 ? 200 : 5, pair)));
    const result = decode(streams, []);
    assert.deepEqual(result, decode(streams, UNKNOWN_FIELD), `round ${round}`);
    if (typeof result !== "string") accepted++;
  }
  assert.ok(accepted > 200 && accepted < 400, `${accepted} were accepted`);
});

test("both agree on a push with more changing values than are appended without a lookup", () => {
  const pairs = ["a", "b", "c"].map((value) =>
    new ProtoWriter().string(1, "name").string(2, value).take(),
  );
  const entries = Array.from({ length: 400 }, (_, row) => new Array(100).fill(pairs[row % 3]));
  assert.deepEqual(decode([entries], []), decode([entries], UNKNOWN_FIELD));
});
