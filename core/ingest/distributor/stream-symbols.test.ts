/**
 * Tests that the `rows` of a decoded stream have their own metadata strings (symbols). Readers iterate
 * over the whole table, so with one table per push, 5,000 streams of 20 lines with trace IDs would
 * take gigabytes.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes/text.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import type { Block } from "../../model/block.ts";
import { getRowPairs, pairsToStrings } from "../../storage/chunk/deduplicate.ts";
import { decodeProto } from "../codec/decode-proto.ts";
import { encodePush } from "../codec/encode-proto.ts";
import { shardByTime } from "./shard-streams.ts";
import { decodeJson } from "./testing/bodies.ts";

const HOUR_MS = 3_600_000;

/** Lines are an hour apart, and each line's trace ID equals its text. */
function createStreams(streams: number, lines: number) {
  const jsonStream = (stream: number) => ({
    stream: { app: `${stream}` },
    values: Array.from({ length: lines }, (_, line) => [
      `${(line + 1) * HOUR_MS}000000`,
      `${stream}-${line}`,
      { "trace.id": `${stream}-${line}`, zone: "a" },
    ]),
  });
  const body = { streams: Array.from({ length: streams }, (_, stream) => jsonStream(stream)) };
  return decodeJson(utf8(JSON.stringify(body))).map((raw) => ({
    labelText: raw.labelText,
    rows: raw.rows,
    labels: createLabels({}),
  }));
}

function assertOwnSymbols({ rows, text, starts, ends, metadata }: Block): void {
  // Besides one trace ID per row, there are the three symbols "trace_id", "zone" and "a".
  assert.equal(metadata!.symbols.length, 3 + rows);
  for (let row = 0; row < rows; row++) {
    const line = new TextDecoder().decode(text.subarray(starts[row], ends[row]));
    assert.deepEqual(pairsToStrings(getRowPairs(metadata, row)), ["trace_id", line, "zone", "a"]);
  }
}

test("each stream decoded from JSON or protobuf has only its own symbols", () => {
  const streams = createStreams(30, 4);
  for (const { rows } of [...streams, ...decodeProto(encodePush(streams))]) assertOwnSymbols(rows);
});

test("each time shard of a stream has only its own symbols", () => {
  const shards = shardByTime(createStreams(1, 30)[0]!, {
    recentMs: 99 * HOUR_MS,
    lengthMs: 2 * HOUR_MS,
  });
  // The lines are at hours 1 to 30, so they fall into the two-hour shards 0 to 15.
  assert.equal(shards.length, 16);
  for (const { rows } of shards) assertOwnSymbols(rows);
});
