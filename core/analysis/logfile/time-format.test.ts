import assert from "node:assert/strict";
import { test } from "node:test";
import { UTC } from "../../lib/go/zone.ts";
import { createTimeParser } from "./time-format.ts";

test("the names of inherited object members are not time formats", () => {
  for (const name of ["constructor", "toString", "__proto__"])
    assert.equal(createTimeParser(name, { zone: UTC, nearMs: 0 }), undefined, name);
});
