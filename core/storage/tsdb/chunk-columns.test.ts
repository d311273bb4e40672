/**
 * Tests the sorting and deduplication of ChunkColumns against a simple implementation on objects.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { ChunkColumns } from "./chunk-columns.ts";

const chunk: fc.Arbitrary<ChunkRef> = fc.record({
  fromMs: fc.nat(3),
  throughMs: fc.nat(3),
  checksum: fc.nat(1),
  kb: fc.nat(1000),
  entries: fc.nat(1000),
});

test("sortUnique() sorts by start, end and checksum and keeps the first duplicate", async () => {
  const property = fc.property(fc.array(chunk, { maxLength: 40 }), (chunks) => {
    const columns = new ChunkColumns();
    columns.addAll(chunks);
    columns.sortUnique();
    const byKey = new Map<string, ChunkRef>();
    for (const ref of chunks) if (!byKey.has(sortKey(ref))) byKey.set(sortKey(ref), ref);
    const expected = [...byKey].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, ref]) => ({ ...ref }));
    assert.deepEqual(columns.refs(), expected);
  });
  await fc.assert(property, { seed: 20231207, numRuns: 1000 });
});

/** All generated key fields have one digit, so string order equals numeric order. */
function sortKey({ fromMs, throughMs, checksum }: ChunkRef): string {
  return `${fromMs} ${throughMs} ${checksum}`;
}
