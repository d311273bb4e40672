/** Which pushes count as a repeat. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes/text.ts";
import { literalTenant } from "../../model/tenant.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { KnownBatches } from "./known-batches.ts";

test("a repeat has the tenant, the key and the bytes of a push that was stored", async () => {
  const known = new KnownBatches(NOOP_METER);
  const first = { tenant: literalTenant("a"), id: "b1" as string | null, bytes: utf8("lines") };
  const isStored = async (other: Partial<typeof first>) => {
    let calls = 0;
    await known.once({ ...first, ...other }, async () => calls++);
    return calls === 1;
  };
  const refused = () =>
    assert.rejects(
      known.once(first, () => Promise.reject(new Error("full"))),
      /full/,
    );
  await Promise.all([refused(), refused()]);
  assert.deepEqual(await Promise.all([isStored({}), isStored({})]), [true, false]);
  assert.equal(await isStored({}), false);
  for (const other of [
    { tenant: literalTenant("b") },
    { id: "b2" },
    { bytes: utf8("other") },
    { id: null },
    { id: null },
  ])
    assert.equal(await isStored(other), true);
});
