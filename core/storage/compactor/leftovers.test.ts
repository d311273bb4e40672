/** What a pass must not leave behind, and what it must not take too early. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Inbox, inboxBarrier } from "../../ingest/inbox/inbox.ts";
import { PUSHES } from "../../ingest/inbox/push-object.ts";
import { encodeVersionedJson } from "../../lib/bytes/versioned-json.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { DAY_MS } from "../../model/schema.ts";
import { literalTenant } from "../../model/tenant.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { runPass } from "./pass.ts";
import { RULES } from "./places.ts";
import { DAY_0, World } from "./testing/world.ts";

const NOW = DAY_0 + 3 * DAY_MS;

function store(world: World, tenant: string): Promise<void> {
  return world.store([{ tenant, labels: { app: "x" }, lines: [{ timeMs: DAY_0, line: "line" }] }]);
}

function retain(world: World, days: number, { confirmed = false, oneDayFor = "nobody" } = {}) {
  const of = (tenant: string) => ({
    ...DEFAULT_LIMITS,
    retentionPeriodMs: DAY_MS * (tenant === oneDayFor ? 1 : days),
  });
  return runPass(
    world.options(
      { confirmed },
      { tenantLimits: { of, overridden: () => [literalTenant(oneDayFor)] } },
    ),
  );
}

for (const record of ["this release", "this release, in an empty bucket", "an earlier release"]) {
  test(`shorter retention is held back for a new tenant, after a pass of ${record}`, async () => {
    const world = new World({ nowMs: NOW });
    if (!record.includes("empty")) await store(world, "old");
    await retain(world, 31);
    if (record.includes("earlier")) {
      await world.objects.put(
        RULES,
        encodeVersionedJson({
          tenants: { old: { periodMs: 31 * DAY_MS, streams: [] } },
          sizeBytes: 0,
        }),
      );
    }
    await store(world, "new");
    const before = await world.lines();
    assert.notDeepEqual((await retain(world, 1)).retention?.shrinkages, []);
    assert.deepEqual(await world.lines(), before);
    await retain(world, 1, { confirmed: true });
    assert.deepEqual(await world.lines(), []);
  });
}

test("an override that was there before a tenant's first line needs no confirmation", async () => {
  const world = new World({ nowMs: NOW });
  await retain(world, 31);
  await retain(world, 31, { oneDayFor: "new" });
  await store(world, "new");
  assert.deepEqual((await retain(world, 31, { oneDayFor: "new" })).retention?.shrinkages, []);
  assert.deepEqual(await world.lines(), []);
});

test("a pass deletes the skip file of a chunk that another compactor removed", async () => {
  const world = new World({ nowMs: NOW });
  await store(world, "t");
  const key = `lokits/skip/t/1/${DAY_0.toString(16)}:${DAY_0.toString(16)}:1`;
  await world.objects.put(key, Uint8Array.of(1));
  await runPass(world.options({ enabled: false }, { dryRun: true }));
  assert.ok(await world.objects.get(key));
  await runPass(world.options({ enabled: false }));
  assert.equal(await world.objects.get(key), undefined);
});

test("a delete request waits for earlier pushes to an edge worker", async () => {
  const world = new World({ nowMs: NOW });
  const { objects } = world;
  const options = world.options();
  const push = () => new Inbox({ ...options, objects }).push(literalTenant("t"), []);
  const deletes = { ...options.deletes!, barrier: inboxBarrier(objects, NOOP_LOGGER) };
  await push();
  await world.delete({ tenant: "t", id: "00000001", query: '{app="x"}', startMs: 0, endMs: NOW });
  await world.clock.advance(2 * DAY_MS);
  assert.equal((await runPass({ ...options, deletes })).retention?.finished.length, 0);
  for await (const { key } of objects.list(PUSHES)) await objects.delete(key);
  await push();
  assert.equal((await runPass({ ...options, deletes })).retention?.finished.length, 1);
});
