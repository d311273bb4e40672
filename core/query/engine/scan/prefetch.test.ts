import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryPool } from "../../../lib/concurrency/memory-pool.ts";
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
  const pool = new MemoryPool(64 * MB);
  const share = pool.share();
  const prefetcher = new Prefetcher(spans, FETCH_BOUNDS, share);
  await prefetcher.take(spans[0]!);
  // Half of the memory, and not the 48 MB that one scan may have.
  assert.equal(opened(), 8);
  for (const span of spans.slice(1)) await prefetcher.take(span);
  assert.equal(opened(), 20);
  share.close();
  assert.equal(pool.held, 0);
});

test("taking a span that does not fit in the pool throws MemoryShort", async () => {
  const { spans } = createSpans(2, 16 * MB);
  const pool = new MemoryPool(64 * MB);
  pool.share().hold(48 * MB);
  const prefetcher = new Prefetcher(spans, FETCH_BOUNDS, pool.share());
  await assert.rejects(prefetcher.take(spans[0]!), MemoryExhausted);
});
