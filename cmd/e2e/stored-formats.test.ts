/**
 * Tests that data stored by earlier releases (fixtures/stored) opens completely and gives the
 * recorded results.
 */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { cp, readdir, readFile, rename, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { fetchDeleteRequests, fetchQueryResults } from "../../fixtures/stored/queries.ts";
import { buildFixtureConfig, type FixtureLocation } from "../../fixtures/stored/settings.ts";
import { startMoto } from "../../scripts/integration/moto.ts";
import { TEST_KEYS } from "../../scripts/integration/s3-service.ts";
import { openS3 } from "../stores/s3.ts";
import { inFolder, lokits, type RunningServer, startServer } from "../testing/process.ts";

const FIXTURE_DIR = join(import.meta.dirname, "../../fixtures/stored");
const FORMATS = (await readdir(FIXTURE_DIR)).filter((name) => /^format-\d+$/.test(name));

process.env["AWS_ACCESS_KEY_ID"] = TEST_KEYS.accessKeyId;
process.env["AWS_SECRET_ACCESS_KEY"] = TEST_KEYS.secretAccessKey;

/** Keeps the server's compactor idle, so that the test controls compaction. */
const IDLE_COMPACTOR_SETTING = "compaction_interval: 100h";

for (const format of FORMATS) {
  test(`a folder of ${format} gives the recorded results`, async () => {
    await inFolder(async (folder) => {
      await cp(join(FIXTURE_DIR, format, "folder"), folder, { recursive: true });
      for (const name of await readdir(folder, { recursive: true }))
        if (name.includes("%3A"))
          await rename(join(folder, name), join(folder, name.replaceAll("%3A", ":")));
      await assertCompatible({ folder }, await readExpected(`${format}/folder.json`));
      // Format 3 has words of the deleted lines there.
      const files = await readdir(folder, { recursive: true, withFileTypes: true });
      assert.ok(!files.some((file) => file.isFile() && file.parentPath.includes("lokits/skip")));
    });
  });

  test(`a bucket of ${format} gives the recorded results`, async (t) => {
    const s3 = await startMoto();
    if (s3 === undefined) {
      t.skip("moto (PyPI) is not installed");
      return;
    }
    await s3.makeBucket("stored");
    const { objects } = await openS3(`s3://stored?endpoint=${s3.endpoint}&region=us-east-1`);
    const bucket = join(FIXTURE_DIR, format, "bucket");
    for (const item of await readdir(bucket, { recursive: true, withFileTypes: true })) {
      if (!item.isFile()) continue;
      const path = join(item.parentPath, item.name);
      // The fixture's file names have `%3A` for each colon of the object key.
      const key = path.slice(bucket.length + 1).replaceAll("%3A", ":");
      await objects.put(key, await readFile(path));
    }
    const expected = await readExpected(`${format}/bucket.json`);
    await inFolder(async (folder) => {
      await cp(join(FIXTURE_DIR, format, "bucket-folder"), folder, { recursive: true });
      await assertCompatible({ folder, endpoint: s3.endpoint }, expected);
    });
    // A new node without local state must load the delete requests from the bucket.
    await inFolder(async (folder) => {
      await withServer({ folder, endpoint: s3.endpoint }, async ({ url }) => {
        assert.deepEqual(await fetchQueryResults(url), expected.answers);
      });
    });
    await s3.close();
  });
}

/**
 * Asserts that queries give the recorded results after startup, after a flush and after a
 * compaction that applies deletes. A shorter retention period must remove nothing until it is
 * confirmed.
 */
async function assertCompatible(location: FixtureLocation, expected: Expected): Promise<void> {
  await withServer(location, async ({ url }) => {
    assert.deepEqual(await fetchDeleteRequests(url), expected.deletes);
    assert.deepEqual(await fetchQueryResults(url), expected.answers);
    const metrics = await (await fetch(`${url}/metrics`)).text();
    assert.match(metrics, /^lokits_segments_damaged_total 0$/m);
    if (expected.hasSegments)
      assert.match(metrics, /^lokits_segment_lookups_total\{result="covered"\} [1-9]/m);
    await flushAndWait(url);
    assert.deepEqual(await fetchQueryResults(url), expected.answers);
  });
  const file = await writeConfig(location);
  // A delete request is processed only when the replaced chunks are swept.
  const immediateSweepConfig = buildFixtureConfig(location, "retention_delete_delay: 0s");
  await writeFile(file, immediateSweepConfig);
  let compacted = await lokits(["compact", "--config.file", file]);
  // From format 5 on, a folder has the time of its last pass, and no other clock vouches for the years since.
  if (
    existsSync(join(location.folder, "chunks/lokits/retention-clock.json")) &&
    compacted.code !== 0
  ) {
    assert.match(compacted.stderr, /the clock has jumped/);
    compacted = await lokits(["compact", "--config.file", file, "--confirm"]);
  }
  assert.equal(compacted.code, 0, compacted.stderr);
  assert.match(compacted.stdout, /delete request/);
  // The last applied retention rules are stored, so shortening the fixture's 100 years (876000h)
  // needs confirmation.
  await writeFile(file, immediateSweepConfig.replace("876000h", "24h"));
  const shorter = await lokits(["compact", "--config.file", file]);
  assert.match(shorter.stdout + shorter.stderr, /--confirm/);
  const verified = await lokits(["compact", "verify", "--config.file", file]);
  assert.equal(verified.code, 0, verified.stdout);
  await withServer(location, async ({ url }) => {
    assert.deepEqual(await fetchQueryResults(url), expected.answers);
    // No delete request is still pending.
    assert.doesNotMatch(JSON.stringify(await fetchDeleteRequests(url)), /"received"/);
  });
}

interface Expected {
  /**
   * Whether the fixture contains index segments. Their use is checked through metrics, because a
   * fallback to scanning chunks would give the same results.
   */
  readonly hasSegments: boolean;
  /** The recorded list of delete requests. */
  readonly deletes: unknown;
  /** The recorded query results. */
  readonly answers: unknown;
}

async function readExpected(name: string): Promise<Expected> {
  const hasSegments = existsSync(join(FIXTURE_DIR, dirname(name), "bucket/lokits/segments"));
  return { ...JSON.parse(await readFile(join(FIXTURE_DIR, name), "utf8")), hasSegments };
}

async function writeConfig(location: FixtureLocation): Promise<string> {
  const file = join(location.folder, "config.yaml");
  await writeFile(file, buildFixtureConfig(location, IDLE_COMPACTOR_SETTING));
  return file;
}

async function withServer(
  location: FixtureLocation,
  use: (server: RunningServer) => Promise<void>,
): Promise<void> {
  const file = await writeConfig(location);
  const server = await startServer([`-config.file=${file}`], { cwd: location.folder });
  try {
    await use(server);
  } finally {
    await server.stop();
  }
}

/** Flushes and waits until every chunk is stored and indexed. */
async function flushAndWait(url: string): Promise<void> {
  await fetch(`${url}/flush`, { method: "POST" });
  const hasChunks = async () =>
    /^loki_ingester_memory_chunks [1-9]/m.test(await (await fetch(`${url}/metrics`)).text());
  for (let attempt = 0; attempt < 600 && (await hasChunks()); attempt++) await Bun.sleep(50);
  assert.equal(await hasChunks(), false);
}
