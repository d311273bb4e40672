/**
 * Tests the compact hash set with which the repair tools compare an index and a listing.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { WRITTEN_MS } from "../../../fixtures/repair/small-bucket.ts";
import type { ChunkName } from "../chunk/keys.ts";
import { ChunkRefTable } from "./ref-table.ts";

test("ChunkRefTable finds exactly the added chunks after growing", () => {
  const table = new ChunkRefTable();
  const id = (index: number): ChunkName => ({
    tenant: `t${index % 3}`,
    // The moduli are distinct primes, so the IDs share field values but do not repeat within this
    // test.
    fingerprint: BigInt(index % 7) << 40n,
    fromMs: WRITTEN_MS + (index % 11),
    throughMs: WRITTEN_MS + 100 + (index % 13),
    checksum: index % 17,
  });
  const distinct = 3 * 7 * 11 * 13 * 17;
  for (let index = 0; index < 6000; index++) {
    assert.equal(table.add(id(index), { kb: index, entries: 2 * index }), index);
  }
  assert.ok(6000 < distinct);
  for (let index = 0; index < 6000; index++) {
    assert.equal(table.find(id(index)), index);
    assert.equal(table.add(id(index), { kb: 0, entries: 0 }), index);
    assert.deepEqual(table.idAt(index), id(index));
    assert.deepEqual(table.sizeAt(index), { kb: index, entries: 2 * index });
  }
  for (let index = 6000; index < 12_000; index++) assert.equal(table.find(id(index)), undefined);
  table.setListed(17);
  assert.deepEqual([table.isListed(17), table.isListed(18)], [true, false]);
});
