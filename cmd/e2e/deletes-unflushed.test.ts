/**
 * Tests that a delete request also removes lines that have not reached the store yet. The compactor
 * only rewrites stored chunks, so lines in an ingester's memory or write-ahead log (WAL), and
 * cached results, could otherwise survive the deletion.
 */
import assert from "node:assert/strict";
import { readdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { DiskObjectStore } from "../../adapters/disk/object-store.ts";
import { until } from "../../adapters/runtime/bun/testing/until.ts";
import { SINGLE_TENANT } from "../../core/model/tenant.ts";
import { msToNs } from "../../core/model/time.ts";
import { NOOP_LOGGER } from "../../core/ports/logger.ts";
import { Metrics } from "../../core/server/telemetry/metrics.ts";
import { BucketDeleteRequests } from "../../core/storage/deletes/bucket-request-store.ts";
import { runtime } from "../platform/runtime.ts";
import { createCliFlushBarrier } from "../server/compactor/flush-barrier.ts";
import {
  openCacheGenerationLookup,
  openRemoteDeletes,
} from "../server/compactor/remote-deletes.ts";
import { type AppSettings, loadSettings } from "../server/config.ts";
import { inFolder, pushLines, startServer } from "../testing/process.ts";

const FIRST_LINE_MS = Date.now() - 600_000;

/**
 * Writes the server configuration and returns helpers for delete requests. The compactor has no
 * working directory, so it reads delete requests from the bucket. That lets a test add a request
 * whose cancellation period has already passed.
 */
async function setUp(cwd: string) {
  await writeFile(
    `${cwd}/loki.yaml`,
    `
auth_enabled: false
server: {http_listen_address: 127.0.0.1}
common:
  path_prefix: ${cwd}
  ring: {kvstore: {store: inmemory}}
  storage: {filesystem: {chunks_directory: ${cwd}/chunks, rules_directory: ${cwd}/rules}}
ingester: {chunk_encoding: none}
pattern_ingester: {enabled: true}
query_range: {cache_results: true}
schema_config:
  configs: [{from: 2020-01-01, store: tsdb, object_store: filesystem, schema: v13, index: {prefix: index_, period: 24h}}]
compactor: {working_directory: "", retention_enabled: true, delete_request_store: filesystem, delete_request_cancel_period: 1s, retention_delete_delay: 0s}
`,
  );
  const args = [`-config.file=${cwd}/loki.yaml`];
  const objects = new DiskObjectStore(`${cwd}/chunks`);
  const requests = new BucketDeleteRequests({
    objects,
    clock: runtime.clock,
    logger: NOOP_LOGGER,
  });
  const addDeleteRequest = (id: string, app: string) =>
    requests.add([
      {
        tenant: SINGLE_TENANT,
        id,
        part: 0,
        query: `{app="${app}"} |= "password"`,
        startMs: FIRST_LINE_MS,
        endMs: FIRST_LINE_MS + 1000,
        createdMs: FIRST_LINE_MS + 1000,
        status: "received",
      },
    ]);
  return { args, requests, addDeleteRequest, settings: (await loadSettings(args)) as AppSettings };
}

/** Pushes 100 lines. The last 50 contain a password and match the delete requests of `setUp`. */
function pushLinesWithPassword(url: string, app: string): Promise<void> {
  const line = (index: number) =>
    index < 50 ? "this one stays" : "login with the password swordfish failed";
  return pushLines(
    url,
    { app },
    Array.from({ length: 100 }, (_, index) => [msToNs(FIRST_LINE_MS + index), line(index)]),
  );
}

async function isOnDisk(folder: string, word: string): Promise<boolean> {
  for (const name of await readdir(folder, { recursive: true })) {
    if ((await readFile(join(folder, name)).catch(() => "")).includes(word)) return true;
  }
  return false;
}

test("deleting unflushed lines removes them from chunks, WAL and patterns", async () => {
  await inFolder(async (cwd) => {
    const { args, requests, addDeleteRequest, settings } = await setUp(cwd);
    const first = await startServer(args, { cwd });
    // The kill leaves these lines only in the WAL.
    await pushLinesWithPassword(first.url, "wal").finally(() => first.stop("SIGKILL"));
    await addDeleteRequest("00000001", "wal");
    await addDeleteRequest("00000002", "other");
    // The barrier holds back requests that match lines in the WAL.
    const flushBarrier = createCliFlushBarrier(settings, NOOP_LOGGER);
    const readyToProcess = await flushBarrier(await requests.list());
    assert.deepEqual(
      readyToProcess.map(({ id }) => id),
      ["00000002"],
    );
    // Simulate a compactor on another machine, which cannot see this WAL.
    await requests.process(SINGLE_TENANT, "00000001", 0, {
      processedMs: Date.now(),
      linesMatched: 0,
      linesRemoved: 0,
      chunksRemoved: 0,
      chunksRewritten: 0,
    });

    // This server replays the WAL and compacts continuously.
    const server = await startServer([...args, "-compactor.compaction-interval=200ms"], { cwd });
    try {
      const fetchPatterns = async (app: string) =>
        (await fetch(`${server.url}/loki/api/v1/patterns?query={app="${app}"}`)).text();
      await pushLinesWithPassword(server.url, "memory");
      assert.match(await fetchPatterns("memory"), /swordfish/);
      await addDeleteRequest("00000003", "memory");
      await until("all delete requests are processed", async () =>
        (await requests.list()).every(({ receipt }) => receipt),
      );
      // Requests 1 and 2 removed nothing, and request 3 removed 50 lines. The server repeated
      // request 1 for the 50 replayed lines that it missed, before and after flushing them.
      assert.deepEqual(
        (await requests.list()).map(({ receipt }) => receipt?.linesRemoved).sort(),
        [0, 0, 0, 50, 50],
      );
      assert.doesNotMatch(await fetchPatterns("memory"), /swordfish/);
      assert.match(await fetchPatterns("memory"), /this one stays/);
      await until(
        "the sweep is done",
        async () => !(await isOnDisk(cwd, "swordfish").catch(() => true)),
      );

      // A request hides patterns at once, before it is processed.
      await pushLinesWithPassword(server.url, "pending");
      await fetch(
        `${server.url}/loki/api/v1/delete?query={app="pending"}&start=${Math.floor(FIRST_LINE_MS / 1000)}`,
        { method: "POST" },
      );
      assert.match(await fetchPatterns("pending"), /"data":\[\]/);
    } finally {
      await server.stop();
    }
  });
});

test("without a compactor address, frontend and querier compute the same cache generation, which changes with each delete request", async () => {
  await inFolder(async (cwd) => {
    const { addDeleteRequest, settings } = await setUp(cwd);
    const metrics = new Metrics();
    const telemetry = {
      logger: NOOP_LOGGER,
      metrics,
      meter: metrics,
      signal: new AbortController().signal,
    };
    const generations = new Set<string>();
    for (const id of ["00000001", "00000002", "00000003"]) {
      const lookUpGeneration = await openCacheGenerationLookup(settings, telemetry);
      const frontendGeneration = await lookUpGeneration!([SINGLE_TENANT]);
      const querierDeletes = await openRemoteDeletes(settings, telemetry);
      assert.equal(await querierDeletes.generation?.([SINGLE_TENANT]), frontendGeneration);
      generations.add(frontendGeneration);
      await addDeleteRequest(id, "a");
    }
    assert.equal(generations.size, 3);
  });
});
