/**
 * Tests the start of a tail: history comes in order, and lines that arrive meanwhile appear once.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { rowsToBlock } from "../../../fixtures/chunk/rows.ts";
import { fingerprint } from "../../lib/labels/fingerprint.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import type { LogExpr } from "../../logql/syntax/ast.ts";
import { parseQuery } from "../../logql/syntax/parse.ts";
import type { ResultStream } from "../../model/result.ts";
import { checkTenant } from "../../model/tenant.ts";
import { SimClock } from "../../sim/clock.ts";
import { type TailSubscription, tail } from "./tail.ts";

const STREAM_A = createLabels({ app: "a" });
const STREAM_B = createLabels({ app: "b" });

/** Builds a stream of a backward query's result. */
const createHistory = (labels: typeof STREAM_A, ...lines: [bigint, string][]): ResultStream => ({
  labels,
  entries: lines.map(([time, line]) => ({ time, line })),
});

const createLiveLine = (labels: typeof STREAM_A, time: bigint, line: string) => ({
  stream: { labels, fingerprint: fingerprint(labels) },
  block: rowsToBlock([[time, line]]),
});

/**
 * Runs a tail with this history and one batch of live lines. Returns each output line as "<app
 * label> <text>".
 */
async function runTail(
  streams: ResultStream[],
  rows: ReturnType<typeof createLiveLine>[],
): Promise<string[]> {
  const stop = new AbortController();
  let rounds = 0;
  const subscription: TailSubscription = {
    acceptOnly: () => {},
    take: () => ({ rows, dropped: [] }),
    wait: async () => {
      // The first wait delivers the live lines, and the second ends the tail.
      if (++rounds > 1) stop.abort();
    },
    close: () => {},
  };
  const batches = tail({
    tenant: checkTenant("t"),
    expr: parseQuery('{app=~".+"}') as LogExpr,
    request: { query: "", start: 0n, limit: 100, delayMs: 0 },
    follow: () => subscription,
    history: async () => ({ kind: "streams", streams }),
    clock: new SimClock(),
    signal: stop.signal,
  });
  const lines: string[] = [];
  for await (const { entries } of batches)
    for (const { labels, line } of entries) lines.push(`${labels[0]![1]} ${line}`);
  return lines;
}

test("history is oldest first, with equal timestamps in arrival order", async () => {
  // A backward result has a stream's equal timestamps in reverse arrival order.
  const backwardResult = [
    createHistory(STREAM_A, [3n, "last"], [2n, "two"], [2n, "one"]),
    createHistory(STREAM_B, [1n, "first"]),
  ];
  assert.deepEqual(await runTail(backwardResult, []), ["b first", "a one", "a two", "a last"]);
});

test("a live line is deduplicated against the history of its own stream only", async () => {
  const rows = [createLiveLine(STREAM_A, 2n, "x"), createLiveLine(STREAM_B, 2n, "x")];
  assert.deepEqual(await runTail([createHistory(STREAM_A, [2n, "x"])], rows), ["a x", "b x"]);
});
