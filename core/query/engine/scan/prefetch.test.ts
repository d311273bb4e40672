import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryPool } from "../../../lib/concurrency/memory-pool.ts";
import { MemoryExhausted } from "../../../model/errors.ts";
import type { Span } from "../../../ports/log-source.ts";
import { FETCH_BOUNDS, Prefetcher } from "./prefetch.ts";

const MB = 1 << 20;

function spansOf(count: number, bytes: number) {
  let opened = 0;
  const open = async () => {
    opened++;
    return [];
  };
  const spans: Span[] = Array.from({ length: count }, () => {
    return { minTime: 0n, maxTime: 1n, bytes, open };
  });
  return { spans, opened: () => opened };
}

test("what is fetched counts in the memory of all queries, and less is fetched ahead when that is scarce", async () => {
  const { spans, opened } = spansOf(20, 4 * MB);
  const pool = new MemoryPool(64 * MB);
  const share = pool.share();
  const ahead = new Prefetcher(spans, FETCH_BOUNDS, share);
  await ahead.take(spans[0]!);
  // Half of the memory, and not the 48 MB that one scan may have.
  assert.equal(opened(), 8);
  for (const span of spans.slice(1)) await ahead.take(span);
  assert.equal(opened(), 20);
  share.close();
  assert.equal(pool.held, 0);
});

test("a span that others leave no room for ends the query, which then waits for its turn", async () => {
  const { spans } = spansOf(2, 16 * MB);
  const pool = new MemoryPool(64 * MB);
  pool.share().hold(48 * MB);
  const ahead = new Prefetcher(spans, FETCH_BOUNDS, pool.share());
  await assert.rejects(ahead.take(spans[0]!), MemoryExhausted);
});
