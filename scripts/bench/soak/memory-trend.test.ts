import assert from "node:assert/strict";
import { test } from "node:test";
import { findRisingSeries } from "./memory-trend.ts";

test("a soak tells leaks from warm-ups and cycles", () => {
  const byMinute = (getMib: (minute: number) => number) =>
    Array.from({ length: 120 }, (_, minute) => getMib(minute));
  const samples = new Map([
    ["resident", byMinute((minute) => 100 + minute)],
    ["cache", byMinute((minute) => Math.min(minute, 40))],
    ["chunks", byMinute((minute) => 10 * (minute % 5))],
    ["heap", byMinute((minute) => 40 + minute / 5)],
    ["queries", byMinute((minute) => minute / 10)],
  ]);
  assert.deepEqual(findRisingSeries(samples), [
    "heap rose from 55.0 to 61.0 MiB",
    "queries rose from 7.5 to 10.5 MiB",
  ]);
});
