/**
 * Whoever takes the rows of a stream goes through their symbols. With those of the whole push for each stream, 5,000 streams of 20
 * lines with trace ids would take gigabytes.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes/text.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import type { Block } from "../../model/block.ts";
import { getRowPairs, pairsToStrings } from "../../storage/chunk/entry-equality.ts";
import { decodeProto } from "../codec/decode-proto.ts";
import { encodePush } from "../codec/encode-proto.ts";
import { decodeJson } from "./testing/bodies.ts";
import { divideByTime } from "./time-shards.ts";

const HOUR_MS = 3_600_000;

/** Each line is an hour after the one before, and its trace is called as it is. */
function pushed(streams: number, lines: number) {
  const of = (stream: number) => ({
    stream: { app: `${stream}` },
    values: Array.from({ length: lines }, (_, line) => [
      `${(line + 1) * HOUR_MS}000000`,
      `${stream}-${line}`,
      { "trace.id": `${stream}-${line}`, zone: "a" },
    ]),
  });
  const body = { streams: Array.from({ length: streams }, (_, stream) => of(stream)) };
  return decodeJson(utf8(JSON.stringify(body))).map((raw) => ({
    ...raw,
    labels: createLabels({}),
  }));
}

function assertOwn({ rows, text, starts, ends, metadata }: Block): void {
  assert.equal(metadata!.symbols.length, 3 + rows);
  for (let row = 0; row < rows; row++) {
    const line = new TextDecoder().decode(text.subarray(starts[row], ends[row]));
    assert.deepEqual(pairsToStrings(getRowPairs(metadata, row)), ["trace_id", line, "zone", "a"]);
  }
}

test("a stream of a push has its own symbols and no others, from JSON and from protobuf", () => {
  const streams = pushed(30, 4);
  for (const { rows } of [...streams, ...decodeProto(encodePush(streams))]) assertOwn(rows);
});

test("so has each part of a stream that is divided", () => {
  const parts = divideByTime(pushed(1, 30)[0]!, { recentMs: 99 * HOUR_MS, lengthMs: 2 * HOUR_MS });
  assert.equal(parts.length, 16);
  for (const { rows } of parts) assertOwn(rows);
});
