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
  const odd = all.filter((row) => row % 2 === 1);
  const stream = { labels: [], fingerprint: 1n };
  const groups = [{ rows }, { rows, selection: Uint32Array.from(odd) }];
  const observed: number[][] = [];
  await observeAcceptedRows(
    (_tenant, _stream, { times }, accepted) =>
      void observed.push(Array.from(accepted ?? times.keys(), (row) => Number(times[row]))),
    { tenant: SINGLE_TENANT, logged: [stream, stream], groups },
    new SimClock(),
  );
  assert.deepEqual(observed.flat(), [...all, ...odd]);
  assert.ok(observed.every(({ length }) => length < odd.length));
});

test("observeAcceptedRows() builds no columns for an unwanted stream", async () => {
  const built: number[] = [];
  const groups = [0, 1].map((index) => ({
    get rows() {
      built.push(index);
      return blockOf([{ time: 1n, line: "x", metadata: [] }]);
    },
  }));
  const logged = [0n, 1n].map((fingerprint) => ({ labels: [], fingerprint }));
  await observeAcceptedRows(
    () => {},
    { tenant: SINGLE_TENANT, logged, groups, isWanted: (stream) => stream === logged[1] },
    new SimClock(),
  );
  assert.deepEqual(built, [1]);
});
