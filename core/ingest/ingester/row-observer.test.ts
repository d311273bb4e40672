/** Tests that the ingester passes accepted rows to an observer such as the pattern detector. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { blockOf } from "../../query/engine/scan/memory-scanner.ts";
import { SimClock } from "../../sim/clock.ts";
import { observeAcceptedRows } from "./row-observer.ts";

test("observeAcceptedRows() passes each accepted row once, in slices", async () => {
  const all = Array.from({ length: 10_000 }, (_, row) => row);
  const rows = blockOf(all.map((row) => ({ time: BigInt(row), line: "x", metadata: [] })));
  const stream = { labels: [], fingerprint: 1n };
  const observed: number[][] = [];
  await observeAcceptedRows(
    (_tenant, _stream, { times }, first, end) =>
      void observed.push(Array.from(times.slice(first, end), Number)),
    SINGLE_TENANT,
    [{ stream, batch: rows, first: 5, end: rows.rows }],
    new SimClock(),
  );
  assert.deepEqual(observed.flat(), all.slice(5));
  assert.ok(observed.every(({ length }) => length < all.length / 2));
});
