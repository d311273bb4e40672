/**
 * Tests that a server imports the pending delete requests and retention markers of Loki's
 * compactor.
 */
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

const BOLT_KEY = "chunks/index/delete_requests/delete_requests.gz";
const SQLITE_KEY = "chunks/index/delete_requests/delete_requests.sqlite.gz";
const TENANT = literalTenant("t");

/**
 * Reads a file that Loki wrote. The BoltDB file has the pending request cbb858bf, and the SQLite
 * file has bf5d6f99.
 */
function readLokiFixture(name: string): Promise<Uint8Array> {
  return readFile(join(import.meta.dirname, "../../../fixtures/loki-compactor", name));
}

/**
 * Simulates a server run by opening and closing the deletes module, optionally cancelling one
 * request. Returns the active requests and the logged errors.
 */
async function runServerOnce(folder: string, { config = "", cancel = "" } = {}) {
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
  const applied = (await deletes.filters!.getFilter(TENANT))?.requests ?? [];
  if (cancel) await deletes.requests!.cancel(TENANT, cancel);
  await deletes.close();
  return { applied, ids: applied.map(({ id }) => id), errors };
}

test("a pending request in Loki's BoltDB file applies at startup, and is not imported again after it is cancelled", async () => {
  await inFolder(async (folder) => {
    await new DiskObjectStore(folder).put(BOLT_KEY, await readLokiFixture("delete_requests.gz"));
    assert.deepEqual(
      (await runServerOnce(folder)).applied.map(({ id, query, startMs, endMs, status }) => [
        id,
        query,
        startMs,
        endMs,
        status,
      ]),
      [["cbb858bf", '{app="a"} |= "secret"', 1_798_514_555_000, 1_798_514_590_000, "received"]],
    );
    // This run lists the request before it cancels it.
    assert.deepEqual((await runServerOnce(folder, { cancel: "cbb858bf" })).ids, ["cbb858bf"]);
    assert.deepEqual(await runServerOnce(folder), { applied: [], ids: [], errors: [] });
  });
});

test("the bucket's SQLite store is read, and a request that Loki no longer has is cancelled", async () => {
  await inFolder(async (folder) => {
    const disk = new DiskObjectStore(folder);
    await disk.put(BOLT_KEY, await readLokiFixture("delete_requests.gz"));
    await runServerOnce(folder);
    await disk.put(SQLITE_KEY, await readLokiFixture("delete_requests.sqlite.gz"));
    assert.deepEqual(
      (await runServerOnce(folder, { config: "delete_request_store_db_type: sqlite" })).ids,
      ["bf5d6f99"],
    );
  });
});

test("marker files are imported with their timestamps, and damaged files are logged and kept", async () => {
  await inFolder(async (folder) => {
    const disk = new DiskObjectStore(folder);
    const keys = (prefix: string) => Array.fromAsync(disk.list(prefix), ({ key }) => key);
    const markers = "compactor/retention/filesystem/markers/";
    const file = gunzipSync(await readLokiFixture("marker-1798514650858145714.gz"));
    await disk.put(`${markers}1798514650858145714`, file);
    // Add a truncated marker file and an invalid file of delete requests.
    await disk.put(`${markers}1798514650000000000`, file.subarray(0, 100));
    await disk.put(BOLT_KEY, file.subarray(0, 100));
    assert.match(
      (await runServerOnce(folder)).errors.join(),
      /marker file is damaged.*delete_requests\.gz/,
    );
    assert.deepEqual(await keys(markers), [`${markers}1798514650000000000`]);
    // The mark's name starts with the marker file's timestamp in milliseconds.
    const [mark] = await keys("chunks/lokits/marks/1798514650858-");
    assert.deepEqual(decodeMarks((await disk.get(mark!))!).map(formatChunkName), [
      "t/ad4b285083278519/1a2a6119fab:1a2a6119fab:70cd761e",
    ]);
  });
});
