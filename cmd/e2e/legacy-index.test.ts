/**
 * Tests schemas with an unsupported legacy index: the server warns, and a rebuild makes the chunks
 * readable.
 */
import assert from "node:assert/strict";
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { test } from "node:test";
import { inFolder, lokits, pushLines, startServer } from "../testing/process.ts";

/** The fixture has a boltdb-shipper period, followed by a TSDB period from 2024-01-01. */
const CONFIG_PATH = resolve(
  import.meta.dirname,
  "../../fixtures/serving/boltdb-past-period/config.yaml",
);
/** `boltdb` is the original local-only index, which Loki never uploaded. */
const CONFIG_TEXT = (await readFile(CONFIG_PATH, "utf8")).replace("boltdb-shipper", "boltdb");

test("a past boltdb period is logged once, and queries that reach it get a warning", async () => {
  await inFolder(async (cwd) => {
    await writeFile(join(cwd, "boltdb.yaml"), CONFIG_TEXT);
    const server = await startServer(["-config.file=boltdb.yaml"], { cwd });
    const text = "lines before 2024-01-01 cannot be read yet";
    const timesLogged = server.log().split(text).length - 1;
    assert.equal(timesLogged, 1);
    const nowNs = BigInt(Date.now()) * 1_000_000n;
    await pushLines(server.url, { app: "a" }, [[nowNs, "new"]]);
    const queryWarnings = async (start: string) => {
      const query = new URLSearchParams({ query: '{app="a"}', start });
      const response = await fetch(`${server.url}/loki/api/v1/query_range?${query}`);
      assert.match(await response.text(), /"new"/);
      return response.headers.get("X-Lokits-Warnings") ?? "";
    };
    assert.equal(await queryWarnings(String(nowNs - 3_600_000_000_000n)), "");
    const legacyRange = new URLSearchParams({
      start: "2023-12-01T00:00:00Z",
      end: "2023-12-02T00:00:00Z",
      strict: "false",
    });
    const labels = await fetch(`${server.url}/loki/api/v1/labels?${legacyRange}`);
    assert.match(labels.headers.get("X-Lokits-Warnings") ?? "", new RegExp(text));
    await server.stop();
  });
});

test("an active boltdb period is rejected, and the suggested replacement starts", async () => {
  await inFolder(async (cwd) => {
    // Removing the TSDB period makes the boltdb period the active one.
    const legacyOnlyConfig = CONFIG_TEXT.replace(/^.*from: 2024.*\n?/m, "");
    await writeFile(join(cwd, "old.yaml"), legacyOnlyConfig);
    // Both a real start and a verification must fail with the suggestion.
    for (const flag of ["-server.http-listen-port=0", "-verify-config"]) {
      const rejected = await lokits(["serve", "-config.file=old.yaml", flag], { cwd });
      assert.equal(rejected.code, 1);
      const [, period] = /add this period at the end of schema_config\.configs: (- \{.*\})"/.exec(
        rejected.stderr,
      )!;
      await writeFile(join(cwd, "new.yaml"), `${legacyOnlyConfig.trimEnd()}\n    ${period}\n`);
    }
    const server = await startServer(["-config.file=new.yaml"], { cwd });
    assert.equal(await server.stop(), 0);
  });
});

test("a rebuild from chunks recovers the lines of a legacy index", async () => {
  await inFolder(async (cwd) => {
    const legacyPeriod =
      "store: boltdb, object_store: filesystem, schema: v11, index: {prefix: index_,";
    const rebuiltPeriod = legacyPeriod.replace("boltdb", "tsdb").replace("index_,", "index_late_,");
    assert.ok(CONFIG_TEXT.includes(legacyPeriod));
    const extraConfig = "limits_config: {reject_old_samples: false}\n";
    const writeConfig = async (name: string, schema: string) => {
      await writeFile(
        join(cwd, name),
        `${CONFIG_TEXT.replace(legacyPeriod, schema)}\n${extraConfig}`,
      );
      return `-config.file=${name}`;
    };
    // lokits cannot write this legacy index, so the chunks are written under a TSDB period.
    const first = await startServer(
      [await writeConfig("all.yaml", legacyPeriod.replace("boltdb", "tsdb"))],
      {
        cwd,
      },
    );
    const lineTimeMs = Date.UTC(2023, 5, 1, 12);
    await pushLines(first.url, { app: "a" }, [[BigInt(lineTimeMs) * 1_000_000n, "old"]]);
    await first.stop();
    // Recreate what an old Loki left behind: chunks and a BoltDB index.
    const table = join(cwd, `scratch/chunks/index/index_${Math.floor(lineTimeMs / 86_400_000)}`);
    await rm(table, { recursive: true });
    await mkdir(table);
    await writeFile(join(table, "ingester-0.db"), "bolt");

    const boltdbConfigFlag = await writeConfig("old.yaml", legacyPeriod);
    const tsdbConfigFlag = await writeConfig("new.yaml", rebuiltPeriod);
    const rebuilt = await lokits(["compact", "rebuild", "--config.file", "old.yaml"], { cwd });
    assert.equal(rebuilt.code, 0, rebuilt.stderr);
    // Both configurations find the line, but the one that names boltdb still warns.
    for (const [config, warning] of [
      [boltdbConfigFlag, "lines before 2024-01-01"],
      [tsdbConfigFlag, ""],
    ] as const) {
      const server = await startServer([config], { cwd });
      const query = new URLSearchParams({ query: '{app="a"}', start: "2023-06-01T00:00:00Z" });
      query.set("end", "2023-06-02T00:00:00Z");
      query.set("strict", "false");
      const response = await fetch(`${server.url}/loki/api/v1/query_range?${query}`);
      assert.match(await response.text(), /"old"/);
      const warnings = response.headers.get("X-Lokits-Warnings") ?? "";
      assert.ok(warning === "" ? warnings === "" : warnings.includes(warning), warnings);
      await server.stop();
    }
    assert.equal(await readFile(join(table, "ingester-0.db"), "utf8"), "bolt");
  });
});
