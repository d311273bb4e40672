/**
 * Tests that accepted lines can be queried after a flush even if they are older than the first
 * period of the storage schema. New users often set that period's start date to today.
 */
import assert from "node:assert/strict";
import { readdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import {
  inFolder,
  lokits,
  pushLines,
  type RunningServer,
  startServer,
} from "../testing/process.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
/** The ages fall on four different days, all within the week that `queryLines` covers. */
const AGES_HOURS = [0, 30, 72, 150];

function buildConfig(cwd: string, from: string): string {
  return `
auth_enabled: false
server: {http_listen_address: 127.0.0.1}
common:
  path_prefix: ${cwd}
  replication_factor: 1
  ring: {kvstore: {store: inmemory}}
  storage: {filesystem: {chunks_directory: ${cwd}/chunks, rules_directory: ${cwd}/rules}}
schema_config:
  configs:
    - {from: ${from}, store: tsdb, object_store: filesystem, schema: v13, index: {prefix: index_, period: 24h}}
`;
}

async function queryLines({ url }: RunningServer): Promise<string[]> {
  const query = `query_range?query=${encodeURIComponent('{app="a"}')}&since=168h`;
  const response = await fetch(`${url}/loki/api/v1/${query}`);
  const { data } = (await response.json()) as { data: { result: { values: string[][] }[] } };
  return data.result.flatMap(({ values }) => values.map(([, line]) => line!)).sort();
}

for (const days of [0, 1]) {
  const from = new Date(Date.now() + days * DAY_MS).toISOString().slice(0, 10);
  test(`old lines survive a flush when the only schema period begins ${days === 0 ? "today" : "tomorrow"}`, async () => {
    await inFolder(async (cwd) => {
      const file = join(cwd, "config.yaml");
      await writeFile(file, buildConfig(cwd, from));
      const lines = AGES_HOURS.map((hours) => `${hours} hours old`).sort();
      const first = await startServer([`-config.file=${file}`], { cwd });
      for (const hours of AGES_HOURS) {
        const ns = BigInt(Date.now() - hours * HOUR_MS) * 1_000_000n;
        await pushLines(first.url, { app: "a", age: `${hours}` }, [[ns, `${hours} hours old`]]);
      }
      assert.deepEqual(await queryLines(first), lines);
      await first.stop();
      const second = await startServer([`-config.file=${file}`], { cwd });
      assert.deepEqual(await queryLines(second), lines);
      await second.stop();

      // An earlier release did not index chunks older than the first period. Simulate that by
      // removing their tables, then repair the index.
      const indexDir = join(cwd, "chunks/index");
      const oldTables = (await readdir(indexDir)).sort().slice(0, -1);
      assert.equal(oldTables.length, 3);
      for (const table of oldTables) await rm(join(indexDir, table), { recursive: true });
      const verified = await lokits(["compact", "verify", "--config.file", file]);
      assert.equal(verified.code, 1);
      assert.equal(verified.stdout.match(/^orphaned .*no index file names it/gm)?.length, 3);
      const rebuilt = await lokits(["compact", "rebuild", "--config.file", file]);
      assert.equal(rebuilt.code, 0, rebuilt.stderr);
      const third = await startServer([`-config.file=${file}`], { cwd });
      assert.deepEqual(await queryLines(third), lines);
      await third.stop();
    });
  });
}
