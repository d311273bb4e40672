/**
 * Tests that uploaded index files get unique names, which matters because readers cache files by
 * name.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { portableCodecs as codecs } from "../../lib/compress/codecs.ts";
import { SINGLE_TENANT as tenant } from "../../model/tenant.ts";
import { SimClock } from "../../sim/clock.ts";
import { SIM_SCHEMA } from "../../sim/schema.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import { tablesFor } from "../tsdb/table.ts";
import { uploadIndex } from "./index-io.ts";

for (const format of ["tsdb", "boltdb-shipper"] as const) {
  test(`a ${format} file rewritten several times in one second gets a new name each time`, async () => {
    const clock = new SimClock();
    const deps = {
      store: new MemoryObjectStore(),
      prefix: "index/",
      clock,
      codecs,
      logger: { log() {} },
    };
    const table = tablesFor(
      [{ ...SIM_SCHEMA[0]!, store: format }],
      clock.nowMs(),
      clock.nowMs(),
    )[0]!;
    const compressed = {
      stored: new Uint8Array(1),
      bounds: { fromMs: 1, throughMs: 2, checksum: 3 },
    };
    const keys: string[] = [];
    while (keys.length < 4)
      keys.push(
        await uploadIndex({ table, tenant, existingKeys: keys.slice(-1), compressed }, deps),
      );
    assert.equal(new Set(keys).size, 4);
  });
}
