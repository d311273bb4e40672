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
    (_tenant, _stream, { times }) => void observed.push(Array.from(times, Number)),
    SINGLE_TENANT,
    [{ stream, rows }],
    new SimClock(),
  );
  assert.deepEqual(observed.flat(), all);
  assert.ok(observed.every(({ length }) => length < all.length / 2));
});
