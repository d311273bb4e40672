import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes/text.ts";
import { LineBounds } from "../logfile/line-splitter.ts";
import { areJsonRecords } from "../logfile/record-pieces.ts";
import { RecordMarker } from "./record-marker.ts";

function areStarts(lines: readonly string[]): boolean {
  const text = utf8(`${lines.join("\n")}\n`);
  const bounds = new LineBounds();
  bounds.split(text);
  return areJsonRecords(text, bounds);
}

test("a batch of JSON records is marked as it would be line by line", () => {
  const trace = ["Error: no disk", "    at save (/app/a.js:1:2)", "    at run (/app/b.js:3:4)"];
  const json = ['{"level":"info"}', '{"logger":"db"}', '{"level":"error","msg":"failed"}'];
  const batches = [trace, json, trace.slice(1), json.slice(2), json, trace];
  const mark = (isQuick: boolean) => {
    const marker = new RecordMarker(false);
    const marked = batches.flatMap((batch) => {
      const lines = batch.map((line, number) => ({ source: "a", line, number, timeMs: 0 }));
      return isQuick && areStarts(batch) ? marker.addStarts(lines) : marker.add(lines);
    });
    return [...marked, ...marker.finish()];
  };
  assert.deepEqual(mark(true), mark(false));
  assert.ok(areStarts(json));
  assert.ok(!areStarts([...json, '{"log":"\\tat a.B.c(B.java:1)\\n"}']));
});
