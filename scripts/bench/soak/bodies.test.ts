/**
 * Tests that the soak test's precompressed push bodies stay valid when their timestamps are
 * rewritten.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeProto } from "../../../core/ingest/codec/decode-proto.ts";
import { fromUtf8 } from "../../../core/lib/bytes/text.ts";
import { snappyDecodeBlock, snappyEncodeBlock } from "../../../core/lib/compress/snappy.ts";
import { corpus } from "../corpus.ts";
import { LOAD } from "../load.ts";
import { buildPushBodies, restampBody } from "./bodies.ts";

const LINES = 2000;

test("a restamped push body keeps its lines and a realistic compressed size", () => {
  const body = buildPushBodies(1, LINES)[0]!;
  const expectedLines = [...corpus({ ...LOAD, lines: LINES })].map(({ line }) => line).sort();
  for (const nowMs of [1_700_000_000_000, 1_800_000_123_999]) {
    const bytes = snappyDecodeBlock(restampBody(body, nowMs), body.size);
    const blocks = decodeProto(bytes).map(({ rows }) => rows);
    const lines = blocks.flatMap(({ text, starts, ends }) =>
      Array.from(starts, (start, row) => fromUtf8(text, start, ends[row]!)),
    );
    assert.deepEqual(lines.sort(), expectedLines);
    assert.deepEqual(
      blocks.flatMap(({ times }) => [...times]),
      expectedLines.map((_, row) => BigInt(nowMs) * 1_000_000n + BigInt(row)),
    );
    // Leaving the timestamps uncompressed must cost less than 30% compared with normal compression.
    assert.ok(body.compressed.length < 1.3 * snappyEncodeBlock(bytes).length);
  }
});
