/**
 * Tests that when the compactor's state objects are corrupt or from a later release, nothing is
 * wrongly deleted and other work continues.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { DAY_MS } from "../../model/schema.ts";
import type { Logger } from "../../ports/logger.ts";
import { DELETE_BATCH_KEY, DELETE_PROGRESS_PREFIX, RETENTION_POLICY_KEY } from "./keys.ts";
import { runPass } from "./pass.ts";
import { CompactorTestEnv, DAY_0, HOUR_MS } from "./testing/test-env.ts";

const NOW = DAY_0 + 41 * DAY_MS;

async function runPassCollectingErrors(
  env: CompactorTestEnv,
  retention: { enabled?: boolean; confirmed?: boolean } = {},
) {
  const errors: string[] = [];
  const logger: Logger = {
    log: (level, message, fields) => {
      if (level === "error") errors.push(`${message}: ${fields?.["err"] ?? fields?.["change"]}`);
    },
  };
  const report = await runPass(env.passOptions(retention, { logger }));
  return { errors, retention: report.retention! };
}

const oneLineChunk = (day: number, text: string) => ({
  tenant: "t",
  labels: { app: "x" },
  lines: [{ timeMs: DAY_0 + day * DAY_MS + HOUR_MS, line: text }],
});

/**
 * Applies 30 days of retention, then configures 10 days. Such a reduction needs the operator's
 * confirmation.
 */
async function setUpReducedRetention(): Promise<CompactorTestEnv> {
  const env = new CompactorTestEnv({ nowMs: NOW }).setLimits("t", {
    retentionPeriodMs: 30 * DAY_MS,
  });
  await env.storeChunks([
    oneLineChunk(20, "old"),
    oneLineChunk(39, "secret"),
    oneLineChunk(40, "new"),
  ]);
  await runPassCollectingErrors(env);
  return env.setLimits("t", { retentionPeriodMs: 10 * DAY_MS });
}

const NEWER_VERSION = /unsupported format version 2, this release supports 1: retention is paused/;

test("an unreadable policy record suspends retention until confirmed, while deletes continue", async () => {
  const valid = fromUtf8(
    (await (await setUpReducedRetention()).objects.get(RETENTION_POLICY_KEY))!,
  );
  for (const [text, reason] of [
    ["", /invalid JSON/],
    [valid.slice(0, valid.length / 2), /invalid JSON/],
    ["null", /not an object/],
    ['{"tenants":[],"sizeBytes":0}', /tenants: \[\] is not an object/],
    ['{"tenants":{"t":{"period":5,"streams":[]}},"sizeBytes":0}', /periodMs is undefined/],
    // Alters the stored period of 30 days (2592000000 ms) without updating the checksum.
    [valid.replace("2592", "1592"), /its checksum is/],
    ['{"version":2,"rules":[{"tenant":"*","keep":"744h"}]}', NEWER_VERSION],
  ] as const) {
    assert.notEqual(text, valid);
    const env = await setUpReducedRetention();
    await env.objects.put(RETENTION_POLICY_KEY, utf8(text));
    await env.requestDelete({
      tenant: "t",
      id: "1",
      query: '{app="x"} |= "secret"',
      startMs: 0,
      endMs: NOW,
    });
    await env.clock.advance(25 * HOUR_MS);
    const { errors, retention } = await runPassCollectingErrors(env);
    assert.equal(errors.length, 1, text);
    assert.match(errors[0]!, reason);
    // The line "old" waits for confirmation, and only "secret" is deleted.
    assert.equal(retention.withheldRemovals.total.lines, 1);
    assert.equal(retention.finished.length, 1);
    assert.equal((await env.indexedLines()).length, 2);
    assert.equal(fromUtf8((await env.objects.get(RETENTION_POLICY_KEY))!), text);

    // Confirming lets "old" expire, unless a later release wrote the record.
    const { errors: errorsAfterConfirm } = await runPassCollectingErrors(env, { confirmed: true });
    assert.equal(errorsAfterConfirm.length, reason === NEWER_VERSION ? 1 : 0);
    assert.equal((await env.indexedLines()).length, reason === NEWER_VERSION ? 2 : 1);
  }
});

test("deletes continue if their progress is corrupt, and wait if a later release wrote it", async () => {
  for (const [key, text, expectedFinished] of [
    [DELETE_BATCH_KEY, "", 1],
    [DELETE_BATCH_KEY, '{"requests":"t/1/0"}', 1],
    [`${DELETE_PROGRESS_PREFIX}1700000000000-0123456789abcdef`, '{"chunk":7}\n\0\n', 1],
    [DELETE_BATCH_KEY, '{"version":2,"runs":[]}', 0],
  ] as const) {
    const env = new CompactorTestEnv({ nowMs: NOW }).setLimits("t", {
      retentionPeriodMs: 30 * DAY_MS,
    });
    await env.storeChunks([
      oneLineChunk(1, "old"),
      oneLineChunk(39, "secret"),
      oneLineChunk(40, "new"),
    ]);
    await env.requestDelete({
      tenant: "t",
      id: "1",
      query: '{app="x"} |= "secret"',
      startMs: 0,
      endMs: NOW,
    });
    await env.clock.advance(25 * HOUR_MS);
    await env.objects.put(key, utf8(text));
    const { errors, retention } = await runPassCollectingErrors(env);
    assert.ok(errors.length > 0);
    assert.equal(retention.finished.length, expectedFinished, text);
    // Retention is not blocked.
    assert.equal((await env.indexedLines()).length, expectedFinished === 1 ? 1 : 2);
  }
});
