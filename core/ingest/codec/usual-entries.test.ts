/** What the small loop takes, the reader of every form reads the same. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ProtoWriter } from "../../lib/bytes/proto.ts";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import type { Block } from "../../model/block.ts";
import { Random } from "../../sim/random.ts";
import { message } from "../distributor/testing/bodies.ts";
import { decodeProto } from "./decode-proto.ts";
import { RowsBuilder } from "./rows-builder.ts";
import { readUsualEntries } from "./usual-entries.ts";

function entryOf(seconds: number, nanos: number, lineSize: number): Uint8Array {
  const time = new ProtoWriter().int64(1, BigInt(seconds));
  if (nanos > 0) time.int64(2, BigInt(nanos));
  return new ProtoWriter().message(1, time).string(2, "x".repeat(lineSize)).take();
}

const firstOf = ({ rows, times, text, starts, ends }: Block) =>
  rows === 0 ? undefined : [times[0], fromUtf8(text, starts[0], ends[0])];

function usual(entry: Uint8Array) {
  const body = message(2, entry);
  const rows = new RowsBuilder(1);
  const at = readUsualEntries(body, 0, body.length, rows);
  assert.equal(at, rows.rows === 0 ? 0 : body.length);
  return firstOf(rows.take(body));
}

/** A field that nobody knows, in front, makes it no usual one. */
function general(entry: Uint8Array) {
  const body = message(1, message(2, Uint8Array.of(0x78, 0, ...entry)));
  return firstOf(decodeProto(body)[0]!.rows);
}

test("entries of today with lines up to 16 kB are usual, others are left", () => {
  for (const nanos of [0, 1, 128, 999_999_999])
    for (const size of [1, 110, 127, 128, 16_000]) {
      const want = [1_800_000_000n * 1_000_000_000n + BigInt(nanos), "x".repeat(size)];
      assert.deepEqual(usual(entryOf(1_800_000_000, nanos, size)), want);
    }
  const others = [
    [5, 0, 9],
    [2 ** 31, 0, 9],
    [-1, 0, 9],
    [1.8e9, 1e9, 9],
    [1.8e9, 1, 17_000],
  ] as const;
  for (const [seconds, nanos, size] of others)
    assert.equal(usual(entryOf(seconds, nanos, size)), undefined);
});

test("whatever byte is changed, an entry is left or read as every other", () => {
  const random = new Random(9);
  let taken = 0;
  for (let round = 0; round < 5000; round++) {
    const whole = entryOf(
      random.int(1e9, 2e9),
      random.int(0, 2 ** random.int(0, 30)),
      random.int(1, 200),
    );
    const entry = whole.with(random.int(0, Math.min(18, whole.length)), random.int(0, 256));
    const read = usual(entry);
    if (read === undefined) continue;
    taken++;
    assert.deepEqual(read, general(entry), `round ${round}`);
  }
  assert.ok(taken > 500, `${taken} were usual`);
});
