import assert from "node:assert/strict";
import { test } from "node:test";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { blockOf } from "../../query/engine/scan/memory-scanner.ts";
import { SimClock } from "../../sim/clock.ts";
import { observeAll } from "./observe.ts";

test("the rows that were taken of a large push are shown once each, some at a time", async () => {
  const all = Array.from({ length: 10_000 }, (_, row) => row);
  const rows = blockOf(all.map((row) => ({ time: BigInt(row), line: "x", metadata: [] })));
  const odd = all.filter((row) => row % 2 === 1);
  const stream = { labels: [], fingerprint: 1n };
  const groups = [{ rows }, { rows, selection: Uint32Array.from(odd) }];
  const shown: number[][] = [];
  await observeAll(
    (_tenant, _stream, { times }, taken) =>
      void shown.push(Array.from(taken ?? times.keys(), (row) => Number(times[row]))),
    { tenant: SINGLE_TENANT, logged: [stream, stream], groups },
    new SimClock(),
  );
  assert.deepEqual(shown.flat(), [...all, ...odd]);
  assert.ok(shown.every(({ length }) => length < odd.length));
});
