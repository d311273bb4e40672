import assert from "node:assert/strict";
import { test } from "node:test";
import { Names } from "./names.ts";
import { StreamBase } from "./stream-base.ts";

class CountedNames extends Names {
  looks = 0;

  override text(id: number): string {
    this.looks++;
    return super.text(id);
  }
}

test("a stream finds its labels among the names of many others without going through them all", () => {
  const names = new CountedNames();
  const count = 5000;
  for (let at = 0; at < count; at++) {
    const base = new StreamBase(
      [
        ["app", "a"],
        [`k${at}`, `v${at}`],
      ],
      names,
    );
    const values = ["app", `k${at}`, `k${at - 1}`].map((name) => base.get(names.id(name)));
    assert.deepEqual(values, ["a", `v${at}`, undefined]);
  }
  assert.ok(names.looks < 300 * count, `${names.looks} looks`);
});
