/** Tests that the compactor reports corruption in index files that it has no need to merge. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DAY_MS } from "../../model/schema.ts";
import type { Logger } from "../../ports/logger.ts";
import { runPass } from "./pass.ts";
import { Compactor } from "./service.ts";
import { CompactorTestEnv, DAY_0 } from "./testing/test-env.ts";

const MINUTE_MS = 60_000;

/** Creates a table with one file for each of two tenants, and corrupts the file of `t`. */
async function setUp(corrupt: (bytes: Uint8Array) => Uint8Array) {
  const env = new CompactorTestEnv({ nowMs: DAY_0 + DAY_MS });
  const chunk = (tenant: string) => ({
    tenant,
    labels: { app: "x" },
    lines: [{ timeMs: DAY_0, line: "a line" }],
  });
  await env.storeChunks([chunk("t"), chunk("u")]);
  await runPass(env.passOptions());
  const key = (await Array.fromAsync(env.objects.list("index/index_19658/t/")))[0]!.key;
  await env.objects.put(key, corrupt((await env.objects.get(key))!));
  return { env, key };
}

/** The offsets are arbitrary positions inside the file. */
const CORRUPTIONS: Record<string, (bytes: Uint8Array) => Uint8Array> = {
  truncated: (bytes) => bytes.slice(0, 200),
  empty: () => new Uint8Array(0),
  "with a flipped bit": (bytes) => bytes.map((byte, offset) => (offset === 40 ? byte ^ 4 : byte)),
};

for (const [name, corrupt] of Object.entries(CORRUPTIONS)) {
  test(`real and dry passes report a tenant's only index file when it is ${name}`, async () => {
    const { env, key } = await setUp(corrupt);
    for (const dryRun of [true, false]) {
      const options = env.passOptions({ enabled: false }, { dryRun, verifyAllIndexes: true });
      const { failures, tables } = (await runPass(options)).compaction;
      assert.equal(tables, 0);
      assert.deepEqual(
        failures.map(({ table }) => table),
        ["index_19658"],
      );
      const { message } = failures[0]!.error as Error;
      assert.ok(message.startsWith(`index file ${key}: `), message);
    }
  });
}

test("a table outside the schema is skipped, and reported if corrupt", async () => {
  const { env, key } = await setUp((bytes) => bytes);
  const bytes = (await env.objects.get(key))!;
  const foreign = key.replace("index_", "other_");
  await env.objects.put(foreign, bytes);
  const options = env.passOptions({ enabled: false }, { verifyAllIndexes: true });
  assert.deepEqual((await runPass(options)).compaction.failures, []);
  await env.objects.put(foreign, bytes.slice(1));
  const { failures } = (await runPass(options)).compaction;
  assert.deepEqual(
    failures.map(({ table, error }) => [table, (error as Error).message.includes(foreign)]),
    [["other_19658", true]],
  );
});

test("a corrupt file does not block compaction for other tenants", async () => {
  const { env } = await setUp(() => new Uint8Array(3));
  const later = { timeMs: DAY_0 + 1, line: "later" };
  await env.storeChunks([{ tenant: "u", labels: { app: "x" }, lines: [later] }]);
  const report = await runPass(env.passOptions({ enabled: false }, { verifyAllIndexes: true }));
  assert.equal(report.compaction.failures.length, 1);
  const { objects, folders } = await env.objects.folders("index/index_19658/");
  // The new multi-tenant file was merged, so only the tenant folders remain.
  assert.deepEqual([objects, folders], [[], ["t", "u"]]);
});

test("the compactor service verifies a damaged table in every pass, and an intact one no more", async () => {
  const { env, key } = await setUp((bytes) => bytes.slice(0, 200));
  const logs: string[] = [];
  const logger: Logger = {
    log: (_, message, fields) => void logs.push(`${message} ${String(fields?.err)}`),
  };
  const compactor = new Compactor({
    ...env.passOptions({ enabled: false }, { logger }),
    holder: "a",
    compactionIntervalMs: 10 * MINUTE_MS,
    retentionIntervalMs: 0,
  });
  compactor.start();
  await env.clock.advance(35 * MINUTE_MS);
  await env.objects.delete(key);
  await env.clock.advance(10 * MINUTE_MS);
  env.objects.faults.add({ op: "get", path: "index/*" });
  await env.clock.advance(20 * MINUTE_MS);
  await compactor.stop();
  const failures = logs.filter((text) => text.startsWith("failed to compact table"));
  assert.equal(failures.length, 3);
  assert.ok(failures[0]!.includes(key));
});
