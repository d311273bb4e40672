/** Tests that the fast path for protobuf push entries agrees with the general decoder. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ProtoWriter } from "../../lib/bytes/proto.ts";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import type { Block } from "../../model/block.ts";
import { Random } from "../../sim/random.ts";
import { protoField } from "../distributor/testing/bodies.ts";
import { decodeProto, readEntriesFast } from "./decode-proto.ts";
import { RowsBuilder } from "./rows-builder.ts";

function encodeEntry(seconds: number, nanos: number, lineSize: number): Uint8Array {
  const time = new ProtoWriter().int64(1, BigInt(seconds));
  if (nanos > 0) time.int64(2, BigInt(nanos));
  return new ProtoWriter().message(1, time).string(2, "x".repeat(lineSize)).take();
}

const firstRow = ({ rows, times, text, starts, ends }: Block) =>
  rows === 0 ? undefined : [times[0], fromUtf8(text, starts[0], ends[0])];

/**
 * Returns `[timestamp, line]`, or undefined if the fast path leaves the entry to the general
 * decoder.
 */
function decodeFast(entry: Uint8Array) {
  const body = protoField(2, entry);
  const rows = new RowsBuilder(1);
  const at = readEntriesFast(body, 0, body.length, rows);
  assert.equal(at, rows.rows === 0 ? 0 : body.length);
  return firstRow(rows.take(body));
}

/** A leading unknown field disables the fast path. */
function decodeGeneral(entry: Uint8Array) {
  const body = protoField(1, protoField(2, Uint8Array.of(0x78, 0, ...entry)));
  return firstRow(decodeProto(body)[0]!.rows);
}

test("the fast path handles only timestamps from 1978 to 2038 and lines up to 16 kB", () => {
  for (const nanos of [0, 1, 128, 999_999_999])
    for (const size of [1, 110, 127, 128, 16_000]) {
      const want = [1_800_000_000n * 1_000_000_000n + BigInt(nanos), "x".repeat(size)];
      assert.deepEqual(decodeFast(encodeEntry(1_800_000_000, nanos, size)), want);
    }
  const supported = { seconds: 1.8e9, nanos: 0, size: 9 };
  const unsupported = [
    { ...supported, seconds: 5 }, // Before 1978.
    { ...supported, seconds: 2 ** 31 }, // After 2038.
    { ...supported, seconds: -1 },
    { ...supported, nanos: 1e9 },
    { ...supported, nanos: 1, size: 17_000 },
  ];
  for (const { seconds, nanos, size } of unsupported)
    assert.equal(decodeFast(encodeEntry(seconds, nanos, size)), undefined);
});

test("the fast path skips a mutated entry or agrees with the general decoder", () => {
  const random = new Random(9);
  let handled = 0;
  for (let round = 0; round < 5000; round++) {
    const intact = encodeEntry(
      random.int(1e9, 2e9),
      random.int(0, 2 ** random.int(0, 30)),
      random.int(1, 200),
    );
    // One of the first 18 bytes is changed, since the tags, sizes and timestamp are there.
    const entry = intact.with(random.int(0, Math.min(18, intact.length)), random.int(0, 256));
    const read = decodeFast(entry);
    if (read === undefined) continue;
    handled++;
    assert.deepEqual(read, decodeGeneral(entry), `round ${round}`);
  }
  assert.ok(handled > 500, `${handled} took the fast path`);
});
