/**
 * Tests that an ingester stops reporting recently uploaded chunks to queriers in time. A processed
 * delete request filters queries for only an hour, so reporting a replaced chunk for longer would
 * expose deleted lines.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DAY_MS, type Schema } from "../../../model/schema.ts";
import { SINGLE_TENANT as tenant } from "../../../model/tenant.ts";
import { SimClock } from "../../../sim/clock.ts";
import { UploadedChunks } from "./uploaded-chunks.ts";

test("an idle ingester stops reporting an uploaded chunk within an hour", async () => {
  const clock = new SimClock();
  const schema: Schema = [
    {
      fromMs: 0,
      schema: "v13",
      store: "tsdb",
      objectStore: "s3",
      indexPrefix: "i_",
      tableMs: DAY_MS,
    },
  ];
  const uploaded = new UploadedChunks(
    { put: async () => {}, uploadIndex: async () => {} },
    { clock, schema },
  );
  const ref = { fromMs: 0, throughMs: 1, checksum: 1, kb: 1, entries: 1 };
  await uploaded.put({ tenant, labels: [], fingerprint: 1n, ref, object: new Uint8Array() });
  await uploaded.uploadIndex();
  const select = { tenant, matchers: [], from: 0n, through: 1n };
  assert.equal(uploaded.names(select).length, 1);
  await clock.advance(3_600_000);
  assert.deepEqual(uploaded.names(select), []);
});
