/**
 * Tests when a compactor pass may remove data: under shortened retention for a new tenant, for
 * leftover files of earlier releases, and for deletes while pushes are still queued.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Inbox, inboxBarrier } from "../../ingest/inbox/inbox.ts";
import { PUSHES_PREFIX } from "../../ingest/inbox/push-object.ts";
import { encodeVersionedJson } from "../../lib/bytes/versioned-json.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { DAY_MS } from "../../model/schema.ts";
import { literalTenant } from "../../model/tenant.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { RETENTION_POLICY_KEY } from "./keys.ts";
import { runPass } from "./pass.ts";
import { CompactorTestEnv, DAY_0 } from "./testing/test-env.ts";

const NOW = DAY_0 + 3 * DAY_MS;

function storeOneLine(env: CompactorTestEnv, tenant: string): Promise<void> {
  return env.storeChunks([
    { tenant, labels: { app: "x" }, lines: [{ timeMs: DAY_0, line: "line" }] },
  ]);
}

/** Runs a pass with a retention of `days`. The tenant `oneDayFor` has an override of one day. */
function runPassWithRetention(
  env: CompactorTestEnv,
  days: number,
  { confirmed = false, oneDayFor = "nobody" } = {},
) {
  const getLimits = (tenant: string) => ({
    ...DEFAULT_LIMITS,
    retentionPeriodMs: DAY_MS * (tenant === oneDayFor ? 1 : days),
  });
  return runPass(
    env.passOptions(
      { confirmed },
      { tenantLimits: { forTenant: getLimits, overridden: () => [literalTenant(oneDayFor)] } },
    ),
  );
}

for (const savedBy of ["this release", "this release, in an empty bucket", "an earlier release"]) {
  test(`shortened retention needs confirmation for a new tenant (policy saved by ${savedBy})`, async () => {
    const env = new CompactorTestEnv({ nowMs: NOW });
    if (!savedBy.includes("empty")) await storeOneLine(env, "old");
    await runPassWithRetention(env, 31);
    // The policy of an earlier release lists only the tenants that existed then.
    if (savedBy.includes("earlier")) {
      await env.objects.put(
        RETENTION_POLICY_KEY,
        encodeVersionedJson({
          tenants: { old: { periodMs: 31 * DAY_MS, streams: [] } },
          sizeBytes: 0,
        }),
      );
    }
    await storeOneLine(env, "new");
    const before = await env.indexedLines();
    assert.notDeepEqual((await runPassWithRetention(env, 1)).retention?.unconfirmedReductions, []);
    assert.deepEqual(await env.indexedLines(), before);
    await runPassWithRetention(env, 1, { confirmed: true });
    assert.deepEqual(await env.indexedLines(), []);
  });
}

test("an override that was there before a tenant's first line needs no confirmation", async () => {
  const env = new CompactorTestEnv({ nowMs: NOW });
  await runPassWithRetention(env, 31);
  await runPassWithRetention(env, 31, { oneDayFor: "new" });
  await storeOneLine(env, "new");
  assert.deepEqual(
    (await runPassWithRetention(env, 31, { oneDayFor: "new" })).retention?.unconfirmedReductions,
    [],
  );
  assert.deepEqual(await env.indexedLines(), []);
});

test("a pass deletes the skip files of format 3, unless it is a dry run", async () => {
  const env = new CompactorTestEnv({ nowMs: NOW });
  await storeOneLine(env, "t");
  const key = `lokits/skip/t/1/${DAY_0.toString(16)}:${DAY_0.toString(16)}:1`;
  await env.objects.put(key, Uint8Array.of(1));
  await runPass(env.passOptions({ enabled: false }, { dryRun: true }));
  assert.ok(await env.objects.get(key));
  await runPass(env.passOptions({ enabled: false }));
  assert.equal(await env.objects.get(key), undefined);
});

test("a delete request waits for earlier pushes to an edge worker", async () => {
  const env = new CompactorTestEnv({ nowMs: NOW });
  const { objects } = env;
  const options = env.passOptions();
  const push = () => new Inbox({ ...options, objects }).push(literalTenant("t"), []);
  const deletes = { ...options.deletes!, barrier: inboxBarrier(objects, NOOP_LOGGER) };
  await push();
  await env.requestDelete({
    tenant: "t",
    id: "00000001",
    query: '{app="x"}',
    startMs: 0,
    endMs: NOW,
  });
  await env.clock.advance(2 * DAY_MS);
  assert.equal((await runPass({ ...options, deletes })).retention?.finished.length, 0);
  // Empties the inbox. The next push is newer than the delete request, so it does not delay it.
  for await (const { key } of objects.list(PUSHES_PREFIX)) await objects.delete(key);
  await push();
  assert.equal((await runPass({ ...options, deletes })).retention?.finished.length, 1);
});
