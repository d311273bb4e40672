/** Opens the data of a 0.4.0 server that was killed while it merged chunks. Its marks are all due. */
import assert from "node:assert/strict";
import { cp, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { STORED_ROUNDS, UNFLUSHED_BATCHES } from "../../fixtures/stored/mid-merge/lines.ts";
import { inFolder, lokits, startServer } from "../testing/process.ts";

const FIXTURE = join(import.meta.dirname, "../../fixtures/stored/mid-merge-0.4.0");
const STORE = "lokits-data/chunks";
const EXPECTED_LINES = [...STORED_ROUNDS.flat(), ...UNFLUSHED_BATCHES]
  .flatMap(({ lines }) => lines.map(([, line]) => line))
  .sort();

test("a store left in the middle of a merge opens whole, and its marks are swept", async () => {
  await inFolder(async (cwd) => {
    await cp(FIXTURE, join(cwd, "lokits-data"), { recursive: true });
    await assertWhole(cwd);
    await compact(cwd);
    assert.ok(!(await readdir(join(cwd, STORE, "lokits"))).includes("marks"));
    await compact(cwd, "verify");
    await assertWhole(cwd);
  });
});

test("its marks delete no line while the index is missing", async () => {
  await inFolder(async (cwd) => {
    await cp(FIXTURE, join(cwd, "lokits-data"), { recursive: true });
    await rm(join(cwd, STORE, "index"), { recursive: true });
    // The pass may report the missing index, so any exit code is right.
    await lokits(["compact", "--store", STORE], { cwd });
    await cp(join(FIXTURE, "chunks/index"), join(cwd, STORE, "index"), { recursive: true });
    await assertWhole(cwd);
  });
});

async function compact(cwd: string, ...args: string[]): Promise<void> {
  const { code, stdout, stderr } = await lokits(["compact", ...args, "--store", STORE], { cwd });
  assert.equal(code, 0, stdout + stderr);
}

async function assertWhole(cwd: string): Promise<void> {
  const server = await startServer(["-querier.query-ingesters-within=0"], { cwd });
  try {
    const range = ["--from=2025-06-01T00:00:00Z", "--to=2025-06-11T00:00:00Z", "--limit=0"];
    const query = ["query", '{app=~".+"}', "--addr", server.url, "--strict", "-o", "raw"];
    const { code, stdout, stderr } = await lokits([...query, ...range]);
    assert.equal(code, 0, stderr);
    assert.deepEqual(stdout.trimEnd().split("\n").sort(), EXPECTED_LINES);
  } finally {
    await server.stop();
  }
}
