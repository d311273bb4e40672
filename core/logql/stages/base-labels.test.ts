/**
 * Tests that looking up a stream's labels stays fast when a query has seen many distinct label
 * names.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { BaseLabels } from "./base-labels.ts";
import { NameTable } from "./name-table.ts";

class CountedNames extends NameTable {
  lookups = 0;

  override text(id: number): string {
    this.lookups++;
    return super.text(id);
  }
}

test("label lookup does not scan the names of all other streams", () => {
  const names = new CountedNames();
  const count = 5000;
  for (let at = 0; at < count; at++) {
    const base = new BaseLabels(
      [
        ["app", "a"],
        [`k${at}`, `v${at}`],
      ],
      names,
    );
    const values = ["app", `k${at}`, `k${at - 1}`].map((name) => base.get(names.id(name)));
    assert.deepEqual(values, ["a", `v${at}`, undefined]);
  }
  assert.ok(names.lookups < 300 * count, `${names.lookups} looks`);
});
