/** Compares the encoders of pushes with a plain one, which nests a writer for each message. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ProtoWriter } from "../../lib/bytes/proto.ts";
import { fingerprint } from "../../lib/labels/fingerprint.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import type { Block } from "../../model/block.ts";
import { Corrupt } from "../../model/errors.ts";
import type { PushStream } from "../../model/push.ts";
import { BatchStream } from "../../model/push.ts";
import { Random } from "../../sim/random.ts";
import { encodePush } from "./encode-proto.ts";
import { decodeColumns, encodeColumns } from "./push-columns.ts";

const SECOND = 1_000_000_000n;
const TIMES = [
  0n,
  1n,
  -1n,
  SECOND,
  -SECOND,
  127n * SECOND,
  2n ** 28n * SECOND,
  2n ** 63n - 1n,
  -(2n ** 63n),
];
const SYMBOLS = [
  "",
  "a",
  "pod",
  "é",
  "\ud800",
  "😀",
  "x".repeat(64),
  "y".repeat(127),
  "é".repeat(9000),
];

function generateStream(random: Random): PushStream {
  const labels = createLabels({ app: random.pick(SYMBOLS), id: `${random.int(0, 1000)}` });
  const rows = random.int(0, 40);
  const text = Uint8Array.from({ length: 300 }, () => random.int(0, 256));
  const starts = Uint32Array.from({ length: rows }, () => random.int(0, 150));
  const ends = starts.map((start) => start + (random.int(0, 4) === 0 ? 0 : random.int(0, 150)));
  const times = BigInt64Array.from({ length: rows }, () =>
    random.int(0, 3) === 0
      ? random.pick(TIMES)
      : BigInt(random.int(0, 2e9)) * SECOND + BigInt(random.int(0, 1e9)),
  );
  const symbols = Array.from({ length: 1 + random.int(0, 5) }, () => random.pick(SYMBOLS));
  // A slice of a block has pairs before its first row, and an index may be past the table.
  const pairStarts = new Uint32Array(rows + 1).fill(random.int(0, 3));
  for (let row = 0; row < rows; row++) pairStarts[row + 1] = pairStarts[row]! + random.int(0, 5);
  const pairs = Uint32Array.from({ length: 2 * pairStarts[rows]! }, () =>
    random.int(0, symbols.length + 2),
  );
  const metadata = random.int(0, 4) > 0 && { metadata: { symbols, pairStarts, pairs } };
  return {
    labels,
    labelText: printLabels(labels),
    rows: { rows, times, text, starts, ends, ...metadata },
  };
}

function encodeEntry({ times, text, starts, ends, metadata }: Block, row: number): ProtoWriter {
  const nanos = ((times[row]! % SECOND) + SECOND) % SECOND;
  const seconds = (times[row]! - nanos) / SECOND;
  const time = new ProtoWriter();
  if (seconds !== 0n) time.int64(1, seconds);
  if (nanos !== 0n) time.int64(2, nanos);
  const entry = new ProtoWriter().message(1, time);
  if (ends[row]! > starts[row]!) entry.bytes(2, text.subarray(starts[row], ends[row]));
  if (metadata === undefined) return entry;
  const { symbols, pairStarts, pairs } = metadata;
  for (let index = pairStarts[row]!; index < pairStarts[row + 1]!; index++) {
    const pair = new ProtoWriter();
    for (const field of [1, 2]) {
      const symbol = symbols[pairs[2 * index + field - 1]!];
      if (symbol) pair.string(field, symbol);
    }
    entry.message(3, pair);
  }
  return entry;
}

function encodePlainly(streams: readonly PushStream[]): Uint8Array {
  const request = new ProtoWriter();
  for (const { labels, labelText, rows } of streams) {
    const stream = new ProtoWriter().string(1, labelText);
    for (let row = 0; row < rows.rows; row++) stream.message(2, encodeEntry(rows, row));
    request.message(1, stream.int64(3, fingerprint(labels)));
  }
  return request.take();
}

test("generated pushes are encoded as a plain encoder does", () => {
  for (let seed = 1; seed <= 60; seed++) {
    const random = new Random(seed);
    const streams = Array.from({ length: random.int(0, 6) }, () => generateStream(random));
    // The repeated streams have cached fingerprints.
    const push = [...streams, ...streams.slice(0, 1)];
    assert.deepEqual(encodePush(push).slice(), encodePlainly(push), `seed ${seed}`);
  }
});

test("generated pushes survive the columns, also as ranges of a batch", () => {
  for (let seed = 1; seed <= 60; seed++) {
    const random = new Random(seed);
    const whole = Array.from({ length: random.int(0, 6) }, () => generateStream(random));
    const ranges = whole.map(({ rows: batch, labels, labelText }) => {
      const first = random.int(0, batch.rows + 1);
      const end = random.int(first, batch.rows + 1);
      return new BatchStream({ batch, first, end }, labels, labelText);
    });
    const push = [...ranges, ...whole];
    // A message begins at any offset of its frame.
    const received = Uint8Array.from([0, ...encodeColumns(push)]).subarray(1);
    const decoded = decodeColumns(received).map(
      (rows, index) => new BatchStream(rows, push[index]!.labels, rows.labelText),
    );
    assert.deepEqual(encodePlainly(decoded), encodePlainly(push), `seed ${seed}`);
  }
});

test("damaged columns are rejected, or stay within their bounds", () => {
  const random = new Random(1);
  const bytes = encodeColumns([generateStream(random), generateStream(random)]);
  for (let size = 0; size < bytes.length; size += 1 + (size >> 4))
    assert.throws(() => decodeColumns(bytes.subarray(0, size)), Corrupt);
  for (let offset = 0; offset < Math.min(bytes.length, 2000); offset++) {
    const damaged = bytes.slice();
    damaged[offset]! ^= random.int(1, 256);
    try {
      for (const { batch, first, end } of decodeColumns(damaged)) {
        const { starts, ends, text, metadata } = batch;
        assert.ok(first <= end && end <= batch.rows);
        assert.ok(ends.every((stop, row) => starts[row]! <= stop && stop <= text.length));
        assert.ok(metadata?.pairStarts.every((at) => 2 * at <= metadata.pairs.length) ?? true);
        assert.ok(metadata?.pairs.every((symbol) => symbol < metadata.symbols.length) ?? true);
      }
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
    }
  }
});
