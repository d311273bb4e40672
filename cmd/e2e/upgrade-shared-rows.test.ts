/** Opens the data directory of a 0.6.0 server that was killed with spilled parts and shared rows. */
import assert from "node:assert/strict";
import { cp, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { ROUNDS } from "../../fixtures/stored/shared-rows/lines.ts";
import { inFolder, lokits, startServer } from "../testing/process.ts";

const FIXTURE = join(import.meta.dirname, "../../fixtures/stored/shared-rows-0.6.0");
const EXPECTED_LINES = ROUNDS.flat()
  .flatMap(({ lines }) => lines.map(([, line]) => line))
  .sort();
const RANGE = ["--from=2025-06-10T00:00:00Z", "--to=2025-06-11T00:00:00Z", "--limit=0"];
const QUERY = ["query", '{app=~".+"}', "-o", "raw", ...RANGE];

test("a killed server of 0.6.0 opens whole, and its stop stores every line", async () => {
  await inFolder(async (cwd) => {
    const assertWhole = async (...source: string[]) => {
      const { code, stdout, stderr } = await lokits([...QUERY, ...source], { cwd });
      assert.equal(code, 0, stderr);
      assert.deepEqual(stdout.trimEnd().split("\n").sort(), EXPECTED_LINES);
    };
    await cp(FIXTURE, join(cwd, "lokits-data"), { recursive: true });
    const server = await startServer([], { cwd });
    await assertWhole("--addr", server.url).finally(() => server.stop());
    assert.doesNotMatch(server.log(), /level=error|damage/);
    await rm(join(cwd, "lokits-data/wal"), { recursive: true });
    await assertWhole("--store", "lokits-data/chunks");
  });
});

test("damage in a WAL of 0.6.0 fails the queries that it may affect", async () => {
  await inFolder(async (cwd) => {
    await cp(FIXTURE, join(cwd, "lokits-data"), { recursive: true });
    const segment = join(cwd, "lokits-data/wal/00000002");
    const bytes = await readFile(segment);
    bytes[bytes.length >> 1]! ^= 1;
    await writeFile(segment, bytes);
    const server = await startServer([], { cwd });
    const { code, stderr } = await lokits([...QUERY, "--addr", server.url]).finally(() =>
      server.stop("SIGKILL"),
    );
    assert.equal(code, 1);
    assert.match(stderr, /may be lost.*affects lines up to/);
  });
});
