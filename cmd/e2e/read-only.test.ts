/** Tests `serve --read-only` on buckets that Loki wrote, with MinIO credentials that cannot write. */
import assert from "node:assert/strict";
import { cpSync, mkdirSync, readdirSync, renameSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { after, test } from "node:test";
import { DiskObjectStore } from "../../adapters/disk/object-store.ts";
import { until } from "../../adapters/runtime/bun/testing/until.ts";
import { fromFilesystemKey } from "../../core/storage/chunk/keys.ts";
import { GOLDEN } from "../../fixtures/golden/recordings.ts";
import { startFaultyProxy } from "../../scripts/integration/faulty-proxy.ts";
import { freePort } from "../../scripts/integration/free-port.ts";
import { MINIO_READER_KEYS, startMinio, WITHOUT_MINIO } from "../../scripts/integration/minio.ts";
import { openS3Options } from "../stores/s3.ts";
import { inFolder, lokits, type RunningServer, startServer } from "../testing/process.ts";

const minio = await startMinio({ hasReader: true });
const needsMinio = { skip: minio === undefined && WITHOUT_MINIO };
after(() => minio?.close());

/** Copies a recorded bucket to MinIO. Returns the reader's settings, whose requests are recorded. */
async function upload(recording: string, name: string) {
  const { endpoint, keys, makeBucket } = minio!;
  const settings = (url: string, { accessKeyId, secretAccessKey }: typeof keys) => ({
    endpoint: url,
    region: "us-east-1",
    bucketnames: name,
    s3forcepathstyle: true,
    access_key_id: accessKeyId,
    secret_access_key: secretAccessKey,
  });
  await makeBucket(name);
  const bucket = await openS3Options(settings(endpoint, keys), {});
  const source = new DiskObjectStore(join(GOLDEN, recording));
  for await (const { key } of source.list(""))
    await bucket.put(
      key.startsWith("index/") ? key : fromFilesystemKey(key),
      (await source.get(key))!,
    );
  const proxy = await startFaultyProxy(endpoint, { slowDown: 0, silence: 0, reset: 0, flip: 0 }, 1);
  return { aws: settings(proxy.endpoint, MINIO_READER_KEYS), proxy };
}

async function withTrial(
  cwd: string,
  args: string[],
  run: (server: RunningServer) => Promise<void>,
) {
  const server = await startServer(["--read-only", ...args], { cwd });
  try {
    await until("segments are built", () => server.log().includes("built local index segments"));
    await run(server);
    assert.doesNotMatch(server.log(), /level=error/);
  } finally {
    await server.stop();
  }
}

async function countLines({ url }: RunningServer, time = "2023-11-01T00:00:00Z", tenant = "fake") {
  const query = encodeURIComponent('sum(count_over_time({app=~".+"}[9d]))');
  const response = await fetch(`${url}/loki/api/v1/query?strict=true&time=${time}&query=${query}`, {
    headers: { "X-Scope-OrgID": tenant },
  });
  const { data } = (await response.json()) as { data: { result: { value: string[] }[] } };
  return Number(data.result[0]?.value[1] ?? 0);
}

const isWrite = (request: string) => !/^(GET|HEAD) /.test(request);
const isChunkRequest = (request: string) => /^\w+ \/[^/]+\/fake\//.test(request);

for (const [recording, lines] of [
  ["buckets/v12-snappy", 900],
  ["buckets/v13-zstd", 900],
  ["boltdb/buckets/boltdb-v11", 1500],
] as const) {
  test(`${recording} is counted from local segments, and no write is attempted`, needsMinio, () =>
    inFolder(async (cwd) => {
      const { aws, proxy } = await upload(recording, recording.split("/").at(-1)!);
      writeFileSync(join(cwd, "trial.yaml"), JSON.stringify({ storage_config: { aws } }));
      await withTrial(cwd, ["-config.file=trial.yaml"], async (server) => {
        assert.match(server.log(), /has not flushed.*will read chunks/s);
        const chunkReads = proxy.requests.filter(isChunkRequest).length;
        assert.ok(chunkReads > 0);
        assert.equal(await countLines(server), lines);
        assert.equal(proxy.requests.filter(isChunkRequest).length, chunkReads);
      }).finally(() => proxy.close());
      assert.deepEqual(proxy.requests.filter(isWrite), []);
    }),
  );
}

test("a cluster's file leads to none of its services, ports or folders", needsMinio, () =>
  inFolder(async (cwd) => {
    const { aws, proxy } = await upload("buckets/v13-snappy", "cluster");
    const port = await freePort();
    const address = `127.0.0.1:${port}`;
    let connections = 0;
    const cluster = createServer((socket) => {
      connections++;
      socket.destroy();
    }).listen(port, "127.0.0.1");
    const period = {
      from: "2020-01-01",
      store: "tsdb",
      object_store: "s3",
      schema: "v13",
      index: { prefix: "loki_index_", period: "24h" },
    };
    const config = {
      server: {
        http_listen_address: "127.0.0.1",
        grpc_listen_address: "127.0.0.1",
        grpc_listen_port: port,
      },
      common: {
        path_prefix: "loki",
        persist_tokens: true,
        compactor_grpc_address: address,
        ring: { kvstore: { store: "memberlist" } },
      },
      runtime_config: { file: "only-in-the-pod.yaml" },
      memberlist: { join_members: [address], bind_addr: ["127.0.0.1"], bind_port: port },
      frontend_worker: { scheduler_address: address },
      chunk_store_config: { chunk_cache_config: { memcached_client: { addresses: address } } },
      compactor: { retention_enabled: true, compaction_interval: "100ms" },
      limits_config: { retention_period: "24h" },
      schema_config: { configs: [period] },
      storage_config: {
        aws,
        tsdb_shipper: {
          cache_location: "cache",
          index_gateway_client: { server_address: address },
        },
      },
    };
    writeFileSync(join(cwd, "loki.yaml"), JSON.stringify(config));
    await withTrial(cwd, ["-config.file=loki.yaml", "-target=all"], async (server) => {
      assert.equal((await fetch(`${server.url}/ready`)).status, 200);
      assert.match(server.log(), /only-in-the-pod.yaml does not exist/);
      assert.equal(await countLines(server), 900);
    }).finally(() => Promise.all([proxy.close(), cluster.close()]));
    assert.deepEqual([connections, proxy.requests.filter(isWrite)], [0, []]);
    assert.deepEqual(readdirSync(cwd).sort(), ["loki.yaml", "lokits-data"]);
  }),
);

test("the lines of a delete request that is pending in Loki are hidden", () =>
  inFolder(async (cwd) => {
    // The recorded request deletes `{app="a"} |= "secret"` of tenant t around this time.
    const time = new Date(1_798_514_560_000).toISOString();
    const stdin = `${time} secret\n${time} public\n`;
    const { code, stderr } = await lokits(
      ["ingest", "--store=bucket", "--org-id=t", "--label=app=a", "-"],
      { cwd, stdin },
    );
    assert.equal(code, 0, stderr);
    cpSync(
      join(import.meta.dirname, "../../fixtures/loki-compactor/delete_requests.gz"),
      join(cwd, "bucket/index/delete_requests/delete_requests.gz"),
    );
    await withTrial(cwd, ["--store=bucket", "-auth.enabled"], async (server) => {
      assert.equal(await countLines(server, time, "t"), 1);
    });
  }));

test("lines without a segment are served when the size limit is reached", () =>
  inFolder(async (cwd) => {
    cpSync(join(GOLDEN, "buckets/v13-snappy"), join(cwd, "bucket"), { recursive: true });
    await withTrial(cwd, ["--store=bucket", "-store.local-segments-size=1KB"], async (server) => {
      assert.match(server.log(), /local-segments-size is reached/);
      assert.equal(await countLines(server), 900);
    });
  }));

test("each index prefix is read or named, and only recent results carry the note", () =>
  inFolder(async (cwd) => {
    const ago = (hours: number) => new Date(Date.now() - hours * 3_600_000).toISOString();
    const stdin = `${ago(96)} old\n${ago(24)} new\n`;
    await lokits(["ingest", "--store=bucket", "--label=app=a", "-"], { cwd, stdin });
    const inBucket = (...names: string[]) => join(cwd, "bucket", ...names);
    const newest = readdirSync(inBucket("index")).sort().at(-1)!;
    mkdirSync(inBucket("tsdb"));
    renameSync(inBucket("index", newest), inBucket("tsdb", newest));
    for (const copy of ["copy", "other/index"])
      cpSync(inBucket("index"), inBucket(copy), { recursive: true });
    await withTrial(cwd, ["--store=bucket"], async (server) => {
      assert.equal(await countLines(server, ago(0)), 2);
      // The second request of each pair may be served from a cache.
      for (const hours of [0, 0, 4, 4]) {
        const params = `query=sum(rate({app="a"}[1h]))&step=1h&start=${ago(99)}&end=${ago(hours)}`;
        const response = await fetch(`${server.url}/loki/api/v1/query_range?strict=true&${params}`);
        const { warnings } = (await response.json()) as { warnings: string[] };
        assert.deepEqual(
          warnings
            .join()
            .match(/not flushed|\S+ is not read/g)
            ?.sort(),
          [
            "copy/ is not read",
            ...(hours === 0 ? ["not flushed"] : []),
            "other/index/ is not read",
          ],
        );
      }
    });
  }));
