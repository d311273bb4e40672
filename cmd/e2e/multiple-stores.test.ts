/**
 * Tests a schema that moves from the filesystem to S3: lines go to their period's store, remote
 * index files are cached on disk, and responses name damaged objects.
 */
import assert from "node:assert/strict";
import { readdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { until } from "../../adapters/runtime/bun/testing/until.ts";
import { STATE_PREFIX } from "../../core/storage/compactor/keys.ts";
import { startMoto } from "../../scripts/integration/moto.ts";
import { type S3Service, TEST_KEYS } from "../../scripts/integration/s3-service.ts";
import { openS3 } from "../stores/s3.ts";
import {
  inFolder,
  lokits,
  pushLines,
  type RunningServer,
  startServer,
} from "../testing/process.ts";

process.env["AWS_ACCESS_KEY_ID"] = TEST_KEYS.accessKeyId;
process.env["AWS_SECRET_ACCESS_KEY"] = TEST_KEYS.secretAccessKey;

const SECOND_NS = 1_000_000_000n;
/** The start of the second (S3) schema period, in nanoseconds. */
const BOUNDARY_NS = BigInt(Date.UTC(2023, 10, 15)) * 1_000_000n;

function buildConfig(folder: string, s3: S3Service): string {
  const period = (from: string, store: string) =>
    `    - {from: ${from}, store: tsdb, object_store: ${store}, schema: v13, index: {prefix: loki_index_, period: 24h}}\n`;
  return `auth_enabled: false
common: {path_prefix: ${folder}, replication_factor: 1, ring: {kvstore: {store: inmemory}}}
server: {http_listen_address: 127.0.0.1}
limits_config: {reject_old_samples: false, max_query_length: 0}
ingester: {max_chunk_age: 1000h}
schema_config:
  configs:
${period("2020-01-01", "filesystem")}${period("2023-11-15", "s3")}
storage_config:
  filesystem: {directory: ${folder}/chunks}
  aws: {endpoint: "${s3.endpoint}", region: us-east-1, bucketnames: logs, s3forcepathstyle: true,
        access_key_id: ${TEST_KEYS.accessKeyId}, secret_access_key: ${TEST_KEYS.secretAccessKey}}
  tsdb_shipper: {cache_location: ${folder}/cache}
`;
}

async function queryLines(server: RunningServer, extraParams = ""): Promise<Response> {
  const query = encodeURIComponent('{app=~".+"}');
  const start = BOUNDARY_NS - 7200n * SECOND_NS;
  const end = BOUNDARY_NS + 7200n * SECOND_NS;
  const url = `${server.url}/loki/api/v1/query_range?query=${query}&start=${start}&end=${end}${extraParams}`;
  return await fetch(url);
}

/** Lists the files under `folder`, except lokits' own state such as index segments and leases. */
async function listFiles(folder: string): Promise<string[]> {
  const all = await readdir(folder, { recursive: true, withFileTypes: true }).catch(() => []);
  const files = all.filter((item) => item.isFile()).map((item) => join(item.parentPath, item.name));
  return files.filter((file) => !file.includes(`/chunks/${STATE_PREFIX}`));
}

test("queries span filesystem and S3 periods, cache remote index files and report damaged objects", async (t) => {
  const s3 = await startMoto();
  if (s3 === undefined) {
    t.skip("moto (PyPI) is not installed");
    return;
  }
  await s3.makeBucket("logs");
  const { objects } = await openS3(`s3://logs?endpoint=${s3.endpoint}&region=us-east-1`);
  await inFolder(async (cwd) => {
    await writeFile(join(cwd, "config.yaml"), buildConfig(cwd, s3));
    const args = ["-config.file=config.yaml"];
    let server = await startServer(args, { cwd });
    await pushLines(server.url, { app: "old" }, [[BOUNDARY_NS - 3600n * SECOND_NS, "before"]]);
    await pushLines(server.url, { app: "new" }, [[BOUNDARY_NS + 3600n * SECOND_NS, "after"]]);
    await fetch(`${server.url}/flush`, { method: "POST" });
    const listS3Keys = async () =>
      (await Array.fromAsync(objects.list(""), ({ key }) => key)).filter(
        (key) => !key.startsWith(STATE_PREFIX),
      );
    await until(
      "the chunk and its index file are in S3",
      async () => (await listS3Keys()).length === 2,
    );
    const local = await listFiles(join(cwd, "chunks"));
    // Tables are numbered by days since 1970: 19675 is the day before the boundary, and 19676
    // begins at it.
    assert.equal(local.filter((file) => file.includes("/loki_index_19675/")).length, 1);
    assert.equal(local.length, 2);
    assert.ok((await listS3Keys()).some((key) => key.startsWith("index/loki_index_19676/")));
    await server.stop();

    // The command line reads both stores, and compacts both.
    const query = [
      "query",
      '{app=~".+"}',
      "--config.file",
      "config.yaml",
      "--forward",
      "-o",
      "raw",
    ];
    const all = ["--since", "100000h", "--limit", "0"];
    const result = await lokits([...query, ...all, "--strict"], { cwd });
    assert.deepEqual([result.stdout, result.code], ["before\nafter\n", 0], result.stderr);
    const compacted = await lokits(["compact", "--config.file", "config.yaml"], { cwd });
    assert.equal(compacted.code, 0, compacted.stderr);
    for (const keys of [await listS3Keys(), await listFiles(join(cwd, "chunks"))]) {
      assert.ok(
        keys.some((key) => /loki_index_1967[56]\/fake\/.*\.tsdb\.gz$/.test(key)),
        String(keys),
      );
    }

    // A new process caches the S3 index file. The local one needs no copy.
    server = await startServer(args, { cwd });
    const body = await (await queryLines(server)).text();
    assert.ok(body.includes("before") && body.includes("after"), body);
    assert.ok(!body.includes("warnings"), body);
    const [cached, ...others] = await listFiles(join(cwd, "cache"));
    assert.match(cached ?? "", /\/loki_index_19676\/fake\/[^/]+\.tsdb\.[0-9a-f]{8}$/);
    assert.equal(others.length, 0);
    assert.match(server.log(), /msg="downloaded file" table-name=loki_index_19676/);
    const metrics = await (await fetch(`${server.url}/metrics`)).text();
    for (const series of [
      'loki_s3_request_duration_seconds_count{operation="S3.GetObject",status_code="200"}',
      'loki_boltdb_shipper_request_duration_seconds_count{operation="GetObject",status_code="200"}',
      'loki_store_chunks_downloaded_total{status="success"} 2',
    ]) {
      assert.ok(metrics.includes(series), series);
    }
    await server.stop("SIGKILL");

    // A truncated cached file is downloaded again.
    await writeFile(cached!, (await readFile(cached!)).subarray(0, 60));
    server = await startServer(args, { cwd });
    assert.ok((await (await queryLines(server)).text()).includes("after"));
    assert.match(server.log(), /cached index file is damaged, fetching it again/);
    assert.deepEqual(await listFiles(join(cwd, "cache")), [cached]);

    // A truncated chunk gives a partial result and a warning. Restart first to clear the chunk
    // cache.
    await server.stop();
    const chunk = (await listS3Keys()).find((key) => key.startsWith("fake/"))!;
    await objects.put(chunk, (await objects.get(chunk))!.slice(0, 40));
    server = await startServer(args, { cwd });
    const response = await queryLines(server, "&strict=false");
    assert.equal(response.status, 200);
    // The header starts with the number of warnings.
    assert.ok(response.headers.get("X-Lokits-Warnings")?.startsWith(`1; chunk ${chunk}: `));
    assert.ok((await response.text()).includes("before"));
    const strict = await queryLines(server);
    assert.equal(strict.status, 500);
    assert.ok((await strict.text()).includes(chunk));
    await server.stop();
    const partial = await lokits([...query, ...all], { cwd });
    assert.deepEqual([partial.stdout, partial.code], ["before\n", 1]);
    assert.ok(partial.stderr.includes(`warning: chunk ${chunk}`), partial.stderr);
    assert.equal((await lokits([...query, ...all, "--no-strict"], { cwd })).code, 0);
  });
  await s3.close();
});
