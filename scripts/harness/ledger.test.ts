import assert from "node:assert/strict";
import { test } from "node:test";
import { Ledger } from "./ledger.ts";

test("a ledger finds lost, doubled, altered and unsent lines, and allows unacknowledged ones", () => {
  const ledger = new Ledger(2);
  ledger.acknowledge([{ stream: {}, values: ledger.createEntries(3, 0).slice(1) }]);
  assert.deepEqual(ledger.compare(["1 ", "2 "]), { lost: 0, spurious: 0 });
  assert.deepEqual(ledger.compare(["0 ", "1 "], 1), { lost: 0, spurious: 0 });
  assert.deepEqual(ledger.compare(["1 ", "1 ", "2", "3 "]), { lost: 1, spurious: 3 });
});
