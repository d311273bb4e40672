/**
 * End-to-end tests of the boltdb-shipper index, both as the active index and as an older schema
 * period that is followed by TSDB.
 */
import assert from "node:assert/strict";
import { readdir, readFile, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { bbolt, WITHOUT_BBOLT } from "../../scripts/integration/bbolt.ts";
import { inFolder, lokits, pushLines, startServer } from "../testing/process.ts";

const MIXED_CONFIG_PATH = resolve(
  import.meta.dirname,
  "../../fixtures/serving/boltdb-past-period/config.yaml",
);
const EXTRA_CONFIG = `
limits_config: {reject_old_samples: false, max_query_length: 0}
`;
/**
 * MIXED_CONFIG has a boltdb-shipper period followed by a TSDB period. BOLT_CONFIG has only the
 * boltdb-shipper period.
 */
const MIXED_CONFIG = await readFile(MIXED_CONFIG_PATH, "utf8");
const BOLT_CONFIG = MIXED_CONFIG.replace(/^.*from: 2024.*\n?/m, "").trimEnd();

const NS_PER_MS = 1_000_000n;
/** One minute before midnight, so that a short stream spans two daily index tables. */
const BEFORE_MIDNIGHT_MS = Date.UTC(2023, 5, 1, 23, 59);

/** Lists the stored index files, sorted, as paths relative to the index directory. */
async function listIndexFiles(cwd: string): Promise<string[]> {
  const folder = join(cwd, "scratch/chunks/index");
  const files = await readdir(folder, { recursive: true, withFileTypes: true });
  return files
    .filter((file) => file.isFile())
    .map((file) => join(file.parentPath, file.name).slice(folder.length + 1))
    .sort();
}

async function queryLines(url: string, start: string, end: string): Promise<string[]> {
  const query = new URLSearchParams({ query: '{app=~".+"}', start, end });
  const response = await fetch(`${url}/loki/api/v1/query_range?${query}`);
  const { data } = (await response.json()) as {
    data: { result: { values: [string, string][] }[] };
  };
  return data.result.flatMap(({ values }) => values.map(([, line]) => line)).sort();
}

test("an active boltdb-shipper index supports writes, restarts, compaction and retention, and logs a migration hint", async () => {
  await inFolder(async (cwd) => {
    await writeFile(join(cwd, "boltdb.yaml"), BOLT_CONFIG + EXTRA_CONFIG);
    const nowMs = Date.now();
    const start = `${nowMs - 3_600_000}000000`;
    const end = `${nowMs + 60_000}000000`;
    // Each run of the server uploads one index file when it stops.
    for (const line of ["first", "second"]) {
      const server = await startServer(["-config.file=boltdb.yaml"], { cwd });
      const migrationHintCount = server.log().split("to move on add this period").length - 1;
      assert.equal(migrationHintCount, 1);
      await pushLines(server.url, { app: line, team: 'a"b' }, [[BigInt(nowMs) * NS_PER_MS, line]]);
      await server.stop();
    }
    const files = await listIndexFiles(cwd);
    assert.equal(files.length, 2);
    // The name of an uploaded file ends with two timestamps, in nanoseconds and in seconds.
    for (const file of files) assert.match(file, /^index_\d{5}\/.+-\d{19}-\d{10}\.gz$/);
    const compacted = await lokits(["compact", "--config.file", "boltdb.yaml"], { cwd });
    assert.equal(compacted.code, 0, compacted.stderr);
    // Compaction merges both files into one for the default tenant, "fake".
    assert.match((await listIndexFiles(cwd)).join(), /^index_\d{5}\/fake\/compactor-\d{10}\.gz$/);

    const server = await startServer(["-config.file=boltdb.yaml"], { cwd });
    assert.deepEqual(await queryLines(server.url, start, end), ["first", "second"]);
    const values = await fetch(`${server.url}/loki/api/v1/label/team/values?start=${start}`);
    assert.deepEqual(((await values.json()) as { data: string[] }).data, ['a"b']);
    await server.stop();

    // Retention applies only to {app="first"}, so it removes that stream's old chunk and nothing
    // else.
    const retention = `
compactor: {retention_enabled: true, retention_confirm: true, delete_request_store: filesystem}
limits_config: {retention_stream: [{selector: '{app="first"}', priority: 1, period: 24h}]}`;
    await pushOldLines(cwd);
    await writeFile(join(cwd, "retention.yaml"), BOLT_CONFIG + retention);
    const expired = await lokits(["compact", "--config.file", "retention.yaml"], { cwd });
    assert.equal(expired.code, 0, expired.stderr);
    assert.match(expired.stdout, /1 chunk removed/);
    const found = await lokits(
      [
        "query",
        '{app=~".+"}',
        "--store",
        `file://${cwd}/scratch/chunks`,
        "--limit",
        "0",
        "--output",
        "raw",
      ],
      { cwd },
    );
    assert.deepEqual(found.stdout.trim().split("\n").sort(), ["first", "old second", "second"]);
  });
});

/** Pushes old lines on both sides of midnight. */
async function pushOldLines(cwd: string): Promise<void> {
  const server = await startServer(["-config.file=boltdb.yaml"], { cwd });
  await pushLines(server.url, { app: "first" }, [
    [BigInt(BEFORE_MIDNIGHT_MS) * NS_PER_MS, "old first"],
    [BigInt(BEFORE_MIDNIGHT_MS + 120_000) * NS_PER_MS, "after midnight"],
  ]);
  await pushLines(server.url, { app: "second" }, [
    [BigInt(BEFORE_MIDNIGHT_MS) * NS_PER_MS, "old second"],
  ]);
  await server.stop();
}

test("queries span boltdb-shipper and TSDB periods, with or without a configuration", async () => {
  await inFolder(async (cwd) => {
    await writeFile(join(cwd, "mixed.yaml"), MIXED_CONFIG + EXTRA_CONFIG);
    const server = await startServer(["-config.file=mixed.yaml"], { cwd });
    assert.ok(!/cannot be read|to move on/.test(server.log()));
    const periodBoundaryMs = Date.UTC(2024, 0, 1);
    await pushLines(server.url, { app: "a" }, [
      [BigInt(periodBoundaryMs - 60_000) * NS_PER_MS, "before"],
      [BigInt(periodBoundaryMs + 60_000) * NS_PER_MS, "after"],
    ]);
    await server.stop();
    const files = await listIndexFiles(cwd);
    // Tables are numbered by days since 1970: 19722 is 2023-12-31 (boltdb), and 19723 is 2024-01-01
    // (TSDB).
    assert.match(files.join(" "), /^index_19722\/\S+-\d{10}\.gz index_19723\/\S+\.tsdb\.gz$/);
    const restarted = await startServer(["-config.file=mixed.yaml"], { cwd });
    const time = ["2023-12-31T00:00:00Z", "2024-01-02T00:00:00Z"] as const;
    assert.deepEqual(await queryLines(restarted.url, ...time), ["after", "before"]);
    await restarted.stop();
    const args = ["--store", `file://${cwd}/scratch/chunks`, "--limit", "0", "--output", "raw"];
    const found = await lokits(["query", '{app="a"}', ...args], { cwd });
    assert.equal(found.stdout, "after\nbefore\n");
  });
});

test("the index files that the server writes pass `bbolt check`", {
  skip: WITHOUT_BBOLT,
}, async () => {
  await inFolder(async (cwd) => {
    await writeFile(join(cwd, "boltdb.yaml"), BOLT_CONFIG + EXTRA_CONFIG);
    await pushOldLines(cwd);
    const files = await listIndexFiles(cwd);
    // There is one file for each side of midnight.
    assert.equal(files.length, 2);
    for (const file of files) {
      const compressed = await readFile(join(cwd, "scratch/chunks/index", file));
      await writeFile(join(cwd, "index.db"), gunzipSync(compressed));
      assert.equal(bbolt("check", join(cwd, "index.db")), "OK\n");
    }
  });
});
