/** Backs up and repairs a store whose compactor was in the middle of merging chunks. */
import assert from "node:assert/strict";
import { cp, rm } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import {
  type Batch,
  STORED_ROUNDS,
  UNFLUSHED_BATCHES,
} from "../../fixtures/stored/mid-merge/lines.ts";
import { inFolder, lokits } from "../testing/process.ts";

const STORE = join(import.meta.dirname, "../../fixtures/stored/mid-merge-0.4.0/chunks");

test("a backup verifies, has every line, and is never overwritten", async () => {
  await inFolder(async (folder) => {
    const backUp = () => lokits(["compact", "backup", "--store", STORE, "--to", folder]);
    assert.match((await backUp()).stdout, /written; the backup is complete\n$/);
    const repeated = await backUp();
    assert.notEqual(repeated.code, 0);
    assert.match(repeated.stderr, /the target is not empty/);
    await assertWhole(folder, UNFLUSHED_BATCHES);
  });
});

test("verify reports the marked chunks of a lost index, and rebuild recovers them", async () => {
  await inFolder(async (folder) => {
    await cp(STORE, folder, { recursive: true });
    await rm(join(folder, "index"), { recursive: true });
    const { code, stdout } = await verify(folder);
    assert.equal(code, 1);
    assert.doesNotMatch(stdout, /marked for deletion/);
    await lokits(["compact", "rebuild", "--store", folder, "--without-marked"]);
    await assertWhole(folder);
  });
});

function verify(store: string) {
  return lokits(["compact", "verify", "--store", store, "--grace", "0s"]);
}

async function assertWhole(store: string, unflushed: readonly Batch[] = []): Promise<void> {
  assert.match((await verify(store)).stdout, /no problems found/);
  const range = ["--from=2025-06-01T00:00:00Z", "--to=2025-06-11T00:00:00Z", "--limit=0"];
  const { stdout } = await lokits([
    "query",
    '{app=~".+"}',
    "--store",
    store,
    "--strict",
    "-o",
    "raw",
    ...range,
  ]);
  const expected = [...STORED_ROUNDS.flat(), ...unflushed].flatMap(({ lines }) =>
    lines.map(([, line]) => line),
  );
  assert.deepEqual(stdout.trimEnd().split("\n").sort(), expected.sort());
}
