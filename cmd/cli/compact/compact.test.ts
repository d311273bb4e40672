/** End-to-end tests of `lokits compact`: output, effects and exit codes. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { readdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { inFolder, lokits } from "../../testing/process.ts";

const HOUR_MS = 3_600_000;

function buildConfig(
  cwd: string,
  { period, extraCompactorSettings = "" }: { period: string; extraCompactorSettings?: string },
): string {
  return `
common: {path_prefix: ${cwd}/data, replication_factor: 1, instance_addr: 127.0.0.1, ring: {kvstore: {store: inmemory}}}
storage_config: {filesystem: {directory: ${cwd}/bucket}}
schema_config:
  configs: [{from: 2020-01-01, store: tsdb, object_store: filesystem, schema: v13, index: {prefix: index_, period: 24h}}]
limits_config: {retention_period: ${period}}
compactor: {retention_enabled: true, delete_request_store: filesystem, retention_delete_delay: 0s${extraCompactorSettings}}
`;
}

test("compact applies retention, requires --confirm to shorten it, and reports what it removed", async () => {
  await inFolder(async (cwd) => {
    const file = join(cwd, "config.yaml");
    const store = `file://${cwd}/bucket`;
    const compact = (...flags: string[]) =>
      lokits(["compact", "--config.file", file, ...flags], { cwd });
    const remainingLines = async () =>
      (
        await lokits(["query", '{app="a"}', "--store", store, "-o", "raw", "--limit", "0"], { cwd })
      ).stdout
        .trim()
        .split("\n");
    const lines = [100, 60, 10].map((hours) => ({
      time: new Date(Date.now() - hours * HOUR_MS).toISOString(),
      message: `${hours} hours ago`,
    }));
    await writeFile(join(cwd, "lines.json"), lines.map((line) => JSON.stringify(line)).join("\n"));
    const ingested = await lokits(
      [
        ...["ingest", "lines.json", "--store", store, "--label", "app=a"],
        ...["--timestamp-field", "time"],
      ],
      { cwd },
    );
    assert.equal(ingested.code, 0, ingested.stderr);
    assert.equal((await remainingLines()).length, 3);

    await writeFile(file, buildConfig(cwd, { period: "72h" }));
    // Retention of 72 hours removes only the line that is 100 hours old.
    const dryRun = await compact("--dry-run", "--confirm", "--output", "jsonl");
    assert.equal(dryRun.code, 0, dryRun.stderr);
    assert.equal(JSON.parse(dryRun.stdout).retention.losses.total.lines, 1);
    assert.equal((await remainingLines()).length, 3);
    for (const flags of [["--dry-run"], []]) {
      const { code, stdout } = await compact(...flags);
      assert.equal(code, 4, "the first period needs a confirmation too");
      assert.match(stdout, /retention: 1 line, .* would be removed with --confirm/);
    }
    assert.equal((await remainingLines()).length, 3);
    const applied = await compact("--confirm");
    assert.equal(applied.code, 0, applied.stderr);
    assert.match(applied.stdout, /retention: 1 line, .* removed\n {2}tenant fake: 1 line/);
    assert.match(applied.stderr, /msg="finished compacting table" table-name=index_/);
    assert.equal((await remainingLines()).length, 2);

    // Shortening it to 48 hours removes the next line, but only after confirmation.
    await writeFile(file, buildConfig(cwd, { period: "48h" }));
    const unconfirmed = await compact();
    assert.equal(unconfirmed.code, 4);
    assert.match(
      unconfirmed.stdout,
      /tenant fake: 72h becomes 48h\nretention: 1 line, .* would be removed with --confirm/,
    );
    assert.equal((await remainingLines()).length, 2);
    assert.equal((await compact("--confirm")).code, 0);
    assert.equal((await remainingLines()).length, 1);
    // The delete delay is zero, so the next pass sweeps the marked chunks.
    await compact("--quiet");
    assert.equal(existsSync(join(cwd, "bucket/lokits/marks")), false);

    // A bucket that retention has emptied is still valid.
    await writeFile(file, buildConfig(cwd, { period: "1h" }));
    const confirmed = await compact("--confirm", "-q");
    assert.equal(confirmed.code, 0);
    assert.match(confirmed.stdout, /^retention: 1 line/m);
    const emptied = await compact("-q");
    assert.deepEqual([emptied.code, emptied.stderr], [0, ""]);
    assert.equal((await compact("-q")).stdout, "", "a quiet pass that changes nothing is silent");

    const invalid = await compact("--streams=-3");
    assert.deepEqual([invalid.code, invalid.stdout], [2, ""]);
    assert.match(
      invalid.stderr,
      /^lokits compact: --streams is "-3", want a whole number[^\n]*\n$/,
    );
  });
});

test("compact requires a bucket, and exits with 3 while another compactor holds the lease", async () => {
  await inFolder(async (cwd) => {
    assert.equal((await lokits(["compact"], { cwd })).code, 2);
    const store = `file://${cwd}/bucket`;
    await lokits(["ingest", "--store", store, "--label", "app=a"], { cwd, stdin: "a line\n" });
    await lokits(["compact", "--store", store, "-q"], { cwd });
    // Lease files are numbered. Writing the next one simulates a takeover by another compactor.
    const folder = join(cwd, "bucket/lokits/lease");
    const last = (await readdir(folder)).sort().at(-1)!;
    const next = String(Number(last) + 1).padStart(12, "0");
    const foreignLease = { holder: "someone", atMs: Date.now(), endMs: Date.now() + 60_000 };
    await writeFile(join(folder, next), JSON.stringify(foreignLease));
    const { code, stderr } = await lokits(["compact", "--store", store], { cwd });
    assert.equal(code, 3);
    assert.match(stderr, /another compactor, someone, holds the lease until/);
  });
});

test("a failure to update index segments is reported and exits with 1", async () => {
  await inFolder(async (cwd) => {
    const store = `file://${cwd}/bucket`;
    await writeFile(join(cwd, "lines.txt"), "one line\n");
    await lokits(["ingest", "lines.txt", "--store", store, "--label", "app=a"], { cwd });
    // A file in place of the folder makes every write of a segment fail.
    const folder = join(cwd, "bucket/lokits/segments/fake");
    await rm(folder, { recursive: true });
    await writeFile(folder, "");
    const { code, stdout } = await lokits(["compact", "--store", store, "--output", "jsonl"], {
      cwd,
    });
    assert.equal(code, 1);
    assert.equal(JSON.parse(stdout).failures.length, 1);
  });
});
