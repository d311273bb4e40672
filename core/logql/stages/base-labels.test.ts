/**
 * Tests that looking up a stream's labels stays fast when a query has seen many distinct label
 * names.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { BaseLabels } from "./base-labels.ts";
import { NameTable } from "./name-table.ts";

/** A name table that counts how often an ID is converted back to a name. */
class CountingNameTable extends NameTable {
  lookups = 0;

  override text(id: number): string {
    this.lookups++;
    return super.text(id);
  }
}

test("label lookup does not scan the names of all other streams", () => {
  const names = new CountingNameTable();
  const streamCount = 5000;
  for (let streamIndex = 0; streamIndex < streamCount; streamIndex++) {
    const base = new BaseLabels(
      [
        ["app", "a"],
        [`k${streamIndex}`, `v${streamIndex}`],
      ],
      names,
    );
    const values = ["app", `k${streamIndex}`, `k${streamIndex - 1}`].map((name) =>
      base.get(names.id(name)),
    );
    assert.deepEqual(values, ["a", `v${streamIndex}`, undefined]);
  }
  // Each stream looks up at most 256 names to fill its cache, and a few more directly.
  assert.ok(names.lookups < 300 * streamCount, `${names.lookups} lookups`);
});
