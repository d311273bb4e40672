/** Tests that chunk prefetching stays within the shared memory pool. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBudget } from "../../../lib/concurrency/memory-budget.ts";
import { MemoryExhausted } from "../../../model/errors.ts";
import type { Span } from "../../../ports/log-source.ts";
import { FETCH_BOUNDS, Prefetcher } from "./prefetch.ts";

const MB = 1 << 20;

function createSpans(count: number, bytes: number) {
  let opened = 0;
  const open = async () => {
    opened++;
    return [];
  };
  const spans: Span[] = Array.from({ length: count }, () => {
    return { kind: "remote", minTime: 0n, maxTime: 1n, bytes, open };
  });
  return { spans, opened: () => opened };
}

test("prefetching is charged to the shared pool and shrinks when memory is scarce", async () => {
  const { spans, opened } = createSpans(20, 4 * MB);
  const pool = new MemoryBudget(64 * MB).holder("queries");
  const reservation = pool.createReservation("ordinary");
  const prefetcher = new Prefetcher(spans, FETCH_BOUNDS, reservation);
  await prefetcher.take(spans[0]!);
  // Prefetching stops at half of the pool (8 spans of 4 MB), below the per-scan limit of 48 MB.
  assert.equal(opened(), 8);
  for (const span of spans.slice(1)) await prefetcher.take(span);
  assert.equal(opened(), 20);
  reservation.close();
  assert.equal(pool.usedBytes, 0);
});

test("taking a span that does not fit in the pool throws MemoryExhausted", async () => {
  const { spans } = createSpans(2, 16 * MB);
  const pool = new MemoryBudget(64 * MB).holder("queries");
  pool.createReservation("ordinary").reserve(48 * MB);
  const prefetcher = new Prefetcher(spans, FETCH_BOUNDS, pool.createReservation("ordinary"));
  await assert.rejects(prefetcher.take(spans[0]!), MemoryExhausted);
});
