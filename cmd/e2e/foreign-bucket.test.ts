/** Tests the default server on buckets that Loki wrote. */
import assert from "node:assert/strict";
import { cpSync, existsSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { DiskObjectStore } from "../../adapters/disk/object-store.ts";
import { until } from "../../adapters/runtime/bun/testing/until.ts";
import { msToNs } from "../../core/model/time.ts";
import { listKeys } from "../../core/storage/store/objects/list-keys.ts";
import { GOLDEN } from "../../fixtures/golden/recordings.ts";
import {
  inFolder,
  lokits,
  pushLines,
  type RunningServer,
  startServer,
} from "../testing/process.ts";

async function withServer(
  cwd: string,
  args: string[],
  run: (server: RunningServer) => Promise<unknown>,
) {
  const server = await startServer(
    ["--store=bucket", "-compactor.compaction-interval=100ms", ...args],
    { cwd },
  );
  await run(server).finally(() => server.stop());
}

async function countLines({ url }: RunningServer): Promise<number> {
  const query = encodeURIComponent('sum(count_over_time({app=~".+"}[9d]))');
  const response = await fetch(
    `${url}/loki/api/v1/query?strict=true&time=2023-11-01T00:00:00Z&query=${query}`,
  );
  const { data } = (await response.json()) as { data: { result: { value: string[] }[] } };
  return Number(data.result[0]?.value[1] ?? 0);
}

async function storeLine({ url }: RunningServer): Promise<void> {
  await pushLines(url, { app: "new" }, [[msToNs(Date.UTC(2023, 9, 28, 12)), "level=info pushed"]]);
  await fetch(`${url}/flush`, { method: "POST" });
}

function waitForLog(server: RunningServer, text: string) {
  return until(text, () => server.log().includes(text));
}

for (const [recording, indexFolder, lines] of [
  ["buckets/v12-snappy", "index", 900],
  ["buckets/v13-snappy", "tsdb", 900],
  ["boltdb/buckets/boltdb-v11", "index", 1500],
] as const) {
  test(`${recording} with its index in ${indexFolder}/ is served, and compacted only when handed over`, () =>
    inFolder(async (cwd) => {
      const bucket = join(cwd, "bucket");
      cpSync(join(GOLDEN, recording), bucket, { recursive: true });
      renameSync(join(bucket, "index"), join(bucket, indexFolder));
      const keys = await listKeys(new DiskObjectStore(bucket), "");
      await withServer(cwd, [], async (server) => {
        assert.equal(await countLines(server), lines);
        await storeLine(server);
      });
      // Neither the stored line, a new disk nor the chart's retention of 0 makes the bucket ours.
      await withServer(cwd, ["--data-dir=other", "--retention=0"], async (server) => {
        await waitForLog(server, "-compactor.take-over-bucket");
        await sleep(500);
      });
      assert.deepEqual(
        keys.filter((key) => !existsSync(join(bucket, key))),
        [],
      );
      for (const args of [["-compactor.take-over-bucket"], []]) {
        await withServer(cwd, args, async (server) => {
          await waitForLog(server, "finished compacting table");
          assert.equal(await countLines(server), lines + 1);
        });
      }
    }));
}

test("retention leaves Loki's bucket alone until it is confirmed, and warns with the amount", () =>
  inFolder(async (cwd) => {
    const bucket = join(cwd, "bucket");
    cpSync(join(GOLDEN, "buckets/v13-snappy"), bucket, { recursive: true });
    const keys = await listKeys(new DiskObjectStore(bucket), "");
    await withServer(cwd, ["--retention=2d"], async (server) => {
      await waitForLog(server, "will delete these lines");
      assert.match(server.log(), /will delete these lines.* lines=900 .*retention-confirm/);
      await sleep(500);
    });
    assert.ok(keys.every((key) => existsSync(join(bucket, key))));
    await withServer(cwd, ["--retention=2d", "-compactor.retention-confirm"], async (server) => {
      await waitForLog(server, "applied retention");
      await until("the lines are gone", async () => !existsSync(join(bucket, "index/index_19658")));
    });
  }));

test("neither a handover, Loki's file nor a pass of the command confirms retention", () =>
  inFolder(async (cwd) => {
    const period = `{from: 2020-01-01, store: tsdb, object_store: filesystem, schema: v13, index: {prefix: loki_index_, period: 24h}}`;
    const file = `{auth_enabled: false, common: {path_prefix: data, replication_factor: 1, ring: {kvstore: {store: inmemory}}}, storage_config: {filesystem: {directory: bucket}},
 compactor: {retention_enabled: true, compaction_interval: 100ms}, limits_config: {retention_period: 48h}, schema_config: {configs: [${period}]}}`;
    writeFileSync(join(cwd, "loki.yaml"), file);
    const compact = (...flags: string[]) =>
      lokits(["compact", "--store=bucket", ...flags], { cwd });
    const waitForPass = (server: RunningServer) => waitForLog(server, "for ever becomes 48h");
    const firstContacts = [
      () => withServer(cwd, ["--retention=2d", "-compactor.take-over-bucket"], waitForPass),
      async () => {
        const server = await startServer(["-config.file=loki.yaml"], { cwd });
        await waitForPass(server).finally(() => server.stop());
      },
      () => compact(),
      async () => {},
    ];
    for (const run of firstContacts) {
      for (const name of ["bucket", "data", "lokits-data"])
        rmSync(join(cwd, name), { recursive: true, force: true });
      cpSync(join(GOLDEN, "buckets/v13-snappy"), join(cwd, "bucket"), { recursive: true });
      await run();
      assert.equal((await compact("--config.file=loki.yaml")).code, 4);
      const { stdout } = await compact("--config.file=loki.yaml", "--confirm");
      assert.match(stdout, /retention: 900 lines/);
    }
  }));

for (const writer of ["a server", "lokits ingest"]) {
  test(`a bucket that ${writer} wrote needs no confirmation`, () =>
    inFolder(async (cwd) => {
      if (writer === "a server") {
        await withServer(cwd, ["-compactor.compaction-interval=1h"], storeLine);
      } else {
        const stdin = "2023-10-28T12:00:00Z line\n";
        const { code, stderr } = await lokits(["ingest", "--store=bucket", "--label=app=a", "-"], {
          cwd,
          stdin,
        });
        assert.equal(code, 0, stderr);
      }
      await withServer(cwd, [], (server) => waitForLog(server, "finished compacting table"));
    }));
}

test("a bucket that is restored into the data directory keeps its detected schema", () =>
  inFolder(async (cwd) => {
    cpSync(join(GOLDEN, "buckets/v12-snappy"), join(cwd, "bucket"), { recursive: true });
    await withServer(cwd, [], async () => {});
    renameSync(join(cwd, "bucket"), join(cwd, "lokits-data/chunks"));
    const server = await startServer([], { cwd });
    assert.equal(await countLines(server).finally(() => server.stop()), 900);
  }));

test("query --store hides the lines of a request that Loki has not processed yet", () =>
  inFolder(async (cwd) => {
    // The request is for `{app="a"} |= "secret"` of the tenant t, around this time.
    const time = new Date(1_798_514_560_000).toISOString();
    const location = ["--store=bucket", "--org-id=t"];
    const stdin = `${time} secret\n${time} other\n`;
    await lokits(["ingest", ...location, "--label=app=a", "-"], { cwd, stdin });
    cpSync(
      join(import.meta.dirname, "../../fixtures/loki-compactor/delete_requests.gz"),
      join(cwd, "bucket/index/delete_requests/delete_requests.gz"),
    );
    const { stdout } = await lokits(["query", '{app="a"}', ...location, "-o", "raw"], { cwd });
    assert.equal(stdout, `${time} other\n`);
  }));

test("a first period waits for confirmation if the store has lines, unless it applied from the start", () =>
  inFolder(async (cwd) => {
    const withoutPass = "-compactor.compaction-interval=1h";
    const compact = () => lokits(["compact", "--store=bucket", "--retention=2d"], { cwd });
    const stdin = "2023-10-28T12:00:00Z line\n";
    const startAndStore = (...args: string[]) =>
      withServer(cwd, [withoutPass, ...args], async (server) => {
        await until("it is recorded", () => existsSync(join(cwd, "bucket/lokits/retention.json")));
        await storeLine(server);
      });
    for (const [fill, code] of [
      [() => lokits(["ingest", "--store=bucket", "--label=app=a", "-"], { cwd, stdin }), 4],
      [() => startAndStore(), 4],
      [() => startAndStore("--retention=2d"), 0],
    ] as const) {
      for (const name of ["bucket", "lokits-data"])
        rmSync(join(cwd, name), { recursive: true, force: true });
      await fill();
      assert.equal((await compact()).code, code);
    }
  }));
