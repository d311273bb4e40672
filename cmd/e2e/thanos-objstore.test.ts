/**
 * Tests that a server stores its lines where `storage_config.object_store` says. That block is Loki
 * 3's second syntax for configuring storage, and `use_thanos_objstore` enables it.
 */
import assert from "node:assert/strict";
import { readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { MockS3 } from "../../scripts/integration/mock-s3.ts";
import { TEST_KEYS } from "../../scripts/integration/s3-service.ts";
import { inFolder, lokits, pushLines, startServer } from "../testing/process.ts";

function buildConfig(cwd: string, store: string, storeYaml: string): string {
  return `auth_enabled: false
server: {http_listen_address: 127.0.0.1}
common: {path_prefix: ${cwd}/data, replication_factor: 1, ring: {kvstore: {store: inmemory}}}
schema_config:
  configs:
    - {from: 2024-01-01, store: tsdb, object_store: ${store}, schema: v13, index: {prefix: index_, period: 24h}}
storage_config:
  use_thanos_objstore: true
  object_store: {storage_prefix: logs, ${storeYaml}}
`;
}

/** Pushes a line, stops with a flush, and reads the line from the store alone. */
async function assertFlushes(cwd: string, store: string, storeYaml: string): Promise<string> {
  const file = join(cwd, "c.yaml");
  await writeFile(file, buildConfig(cwd, store, storeYaml));
  const server = await startServer([`-config.file=${file}`], { cwd });
  await pushLines(server.url, { app: "a" }, [[BigInt(Date.now()) * 1_000_000n, "kept"]]);
  assert.equal(await server.stop(), 0);
  const query = ["query", '{app="a"}', "--config.file", file, "-o", "raw"];
  const { stdout, stderr } = await lokits(query);
  assert.equal(stdout, "kept\n", stderr);
  return file;
}

test("lines are flushed into the bucket that object_store.s3 names", async () => {
  const s3 = await new MockS3("S3").listen();
  try {
    await s3.makeBucket("logs");
    await inFolder(async (cwd) => {
      const { accessKeyId: id, secretAccessKey: secret } = TEST_KEYS;
      const { host } = new URL(s3.endpoint);
      const keys = `access_key_id: ${id}, secret_access_key: ${secret}`;
      await assertFlushes(
        cwd,
        "s3",
        `s3: {bucket_name: logs, endpoint: "${host}", region: eu-west-1, insecure: true, ${keys}}`,
      );
    });
  } finally {
    await s3.close();
  }
});

test("lines are flushed into the folder that object_store.filesystem names", async () => {
  await inFolder(async (cwd) => {
    await assertFlushes(cwd, "filesystem", `filesystem: {dir: ${cwd}/store}`);
    assert.ok((await readdir(join(cwd, "store/logs"))).includes("index"));
  });
});
