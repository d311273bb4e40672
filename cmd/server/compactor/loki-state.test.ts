/** A server takes over the pending delete requests and retention marks of Loki's compactor. */
import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { DiskObjectStore } from "../../../adapters/disk/object-store.ts";
import { literalTenant } from "../../../core/model/tenant.ts";
import { Metrics } from "../../../core/server/telemetry/metrics.ts";
import { decodeMarks, formatChunkName } from "../../../core/storage/compactor/marks.ts";
import { buildFixtureConfig } from "../../../fixtures/stored/settings.ts";
import { inFolder } from "../../testing/process.ts";
import { type AppSettings, loadSettings } from "../config.ts";
import { openDeletes } from "./deletes.ts";

const BOLT = "chunks/index/delete_requests/delete_requests.gz";
const SQLITE = "chunks/index/delete_requests/delete_requests.sqlite.gz";
const TENANT = literalTenant("t");

function fixture(name: string): Promise<Uint8Array> {
  return readFile(join(import.meta.dirname, "../../../fixtures/loki-compactor", name));
}

/** Starts and stops the server's deletes; optionally cancels a request in between. */
async function start(folder: string, { config = "", cancel = "" } = {}) {
  await writeFile(`${folder}/config.yaml`, buildFixtureConfig({ folder }, config));
  const settings = (await loadSettings([`-config.file=${folder}/config.yaml`])) as AppSettings;
  const errors: string[] = [];
  const deletes = await openDeletes(settings, {
    metrics: new Metrics(),
    logger: {
      log: (level, text, fields) =>
        void (level === "error" && errors.push(`${text} ${fields?.["err"]}`)),
    },
  });
  const applied = (await deletes.filters!.of(TENANT))?.requests ?? [];
  if (cancel) await deletes.requests!.cancel(TENANT, cancel);
  await deletes.close();
  return { applied, ids: applied.map(({ id }) => id), errors };
}

test("a pending request of a BoltDB store is applied from the start, and stays cancelled", async () => {
  await inFolder(async (folder) => {
    await new DiskObjectStore(folder).put(BOLT, await fixture("delete_requests.gz"));
    assert.deepEqual(
      (await start(folder)).applied.map(({ id, query, startMs, endMs, status }) => [
        id,
        query,
        startMs,
        endMs,
        status,
      ]),
      [["cbb858bf", '{app="a"} |= "secret"', 1_798_514_555_000, 1_798_514_590_000, "received"]],
    );
    assert.deepEqual((await start(folder, { cancel: "cbb858bf" })).ids, ["cbb858bf"]);
    assert.deepEqual(await start(folder), { applied: [], ids: [], errors: [] });
  });
});

test("the bucket's SQLite store is read, and a request that Loki no longer has is cancelled", async () => {
  await inFolder(async (folder) => {
    const disk = new DiskObjectStore(folder);
    await disk.put(BOLT, await fixture("delete_requests.gz"));
    await start(folder);
    await disk.put(SQLITE, await fixture("delete_requests.sqlite.gz"));
    assert.deepEqual(
      (await start(folder, { config: "delete_request_store_db_type: sqlite" })).ids,
      ["bf5d6f99"],
    );
  });
});

test("marker files become marks of the same time; damaged files are reported and stay", async () => {
  await inFolder(async (folder) => {
    const disk = new DiskObjectStore(folder);
    const keys = (prefix: string) => Array.fromAsync(disk.list(prefix), ({ key }) => key);
    const markers = "compactor/retention/filesystem/markers/";
    const file = gunzipSync(await fixture("marker-1798514650858145714.gz"));
    await disk.put(`${markers}1798514650858145714`, file);
    await disk.put(`${markers}1798514650000000000`, file.subarray(0, 100));
    await disk.put(BOLT, file.subarray(0, 100));
    assert.match(
      (await start(folder)).errors.join(),
      /marker file is damaged.*delete_requests\.gz/,
    );
    assert.deepEqual(await keys(markers), [`${markers}1798514650000000000`]);
    const [mark] = await keys("chunks/lokits/marks/1798514650858-");
    assert.deepEqual(decodeMarks((await disk.get(mark!))!).map(formatChunkName), [
      "t/ad4b285083278519/1a2a6119fab:1a2a6119fab:70cd761e",
    ]);
  });
});
