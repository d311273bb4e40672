/**
 * Loki 3 can also configure storage in a Thanos-style `object_store` block. These tests check that
 * it is translated to the per-provider blocks that lokits reads, such as `storage_config.aws`.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Config } from "./config.ts";
import { type LoadedConfig, loadConfig } from "./load.ts";

async function load(store: string, text: string): Promise<LoadedConfig> {
  const schema = `
schema_config:
  configs:
    - {from: 2023-01-01, store: tsdb, object_store: ${store}, schema: v13, index: {prefix: index_, period: 24h}}
`;
  const readFile = async () => text + schema;
  return await loadConfig({ args: ["-config.file=x"], readFile, env: {} });
}

function readAwsSettings(config: Config, ...names: string[]): unknown[] {
  return names.map((name) => config.value(`storage_config.aws.${name}`));
}

const BUCKET = `
      bucket_name: logs
      endpoint: minio:9000
      access_key_id: id
      secret_access_key: secret
      insecure: true`;

test("an S3 bucket maps to storage_config.aws and overrides it", async () => {
  const { config } = await load(
    "s3",
    `storage_config:
  use_thanos_objstore: true
  aws: {bucketnames: old, region: old}
  object_store:
    storage_prefix: loki
    s3:${BUCKET}
      max_retries: 3
      sse: {type: SSE-KMS, kms_key_id: k}
`,
  );
  assert.deepEqual(
    readAwsSettings(config, "bucketnames", "endpoint", "region", "insecure", "sse.kms_key_id"),
    ["logs", "minio:9000", "", true, "k"],
  );
  assert.deepEqual(readAwsSettings(config, "backoff_config.max_retries", "s3forcepathstyle"), [
    3,
    true,
  ]);
  assert.equal(config.text("storage_config.object_prefix"), "loki/");
});

test("the block under common applies when storage_config has none", async () => {
  const { config, warnings } = await load(
    "s3",
    `common: {storage: {object_store: {s3: {bucket_name: logs, endpoint: s3.eu-west-1.amazonaws.com}}}}
storage_config: {use_thanos_objstore: true}
`,
  );
  assert.deepEqual(readAwsSettings(config, "bucketnames", "s3forcepathstyle"), ["logs", false]);
  assert.equal(warnings.filter((text) => text.includes("object_store")).length, 0);
});

test("the storage prefix is appended to the filesystem directory", async () => {
  const text = (extraKeys: string) =>
    `common: {path_prefix: /p}\nstorage_config: {use_thanos_objstore: true, object_store: {filesystem: {dir: /data}${extraKeys}}}\n`;
  const folder = async (extraKeys: string) =>
    (await load("filesystem", text(extraKeys))).config.text("storage_config.filesystem.directory");
  assert.equal(await folder(""), "/data");
  assert.equal(await folder(", storage_prefix: a1"), "/data/a1");
});

test("named stores are translated", async () => {
  const { config } = await load(
    "cold",
    "storage_config: {use_thanos_objstore: true, object_store: {named_stores: {s3: {cold: {bucket_name: b}}, filesystem: {warm: {dir: /w}}}}}\n",
  );
  const [buckets, folders] = ["aws", "filesystem"].map(
    (kind) => config.value(`storage_config.named_stores.${kind}`) as Record<string, object>,
  );
  assert.equal((buckets!["cold"] as Record<string, unknown>)["bucketnames"], "b");
  assert.deepEqual(folders, { warm: { directory: "/w" } });
});

test("an unused object_store block causes a warning", async () => {
  const { warnings } = await load(
    "filesystem",
    "storage_config: {object_store: {filesystem: {dir: /d}}}\n",
  );
  assert.match(
    warnings.join("\n"),
    /storage_config\.object_store has no effect: storage_config\.use_thanos_objstore is false/,
  );
});

test("a missing bucket, an invalid prefix and an invalid lookup type are rejected", async () => {
  const assertRejected = async (store: string, expected: RegExp) =>
    await assert.rejects(
      load("s3", `storage_config: {use_thanos_objstore: true, object_store: {${store}}}\n`),
      expected,
    );
  await assertRejected("s3: {region: a}", /s3\.bucket_name is not set/);
  await assertRejected(
    "storage_prefix: a.b, s3: {bucket_name: b}",
    /storage prefix contains invalid/,
  );
  await assertRejected(
    "s3: {bucket_name: b, bucket_lookup_type: dns}",
    /want auto, path or virtual-host/,
  );
});

test("GCS, Azure, Alibaba and Baidu stores are translated", async () => {
  const assertTranslated = async (name: string, block: string, want: Record<string, unknown>) => {
    const text = `storage_config: {use_thanos_objstore: true, object_store: {storage_prefix: loki, ${block}}}`;
    const { config, warnings } = await load(name, text);
    const found = Object.keys(want).map((key) => config.value(`storage_config.${name}.${key}`));
    assert.deepEqual(found, Object.values(want));
    assert.equal(config.text("storage_config.object_prefix"), "loki/");
    assert.deepEqual(
      warnings.filter((warning) => warning.includes("object_store")),
      [],
    );
  };
  await assertTranslated("gcs", "gcs: {bucket_name: logs, service_account: '{}'}", {
    bucket_name: "logs",
    service_account: "{}",
  });
  await assertTranslated(
    "azure",
    "azure: {account_name: a, account_key: k, container_name: logs}",
    {
      account_name: "a",
      account_key: "k",
      container_name: "logs",
      use_managed_identity: false,
    },
  );
  await assertTranslated(
    "azure",
    "azure: {account_name: a, container_name: logs, user_assigned_id: u}",
    {
      use_managed_identity: true,
      user_assigned_id: "u",
    },
  );
  await assertTranslated("azure", "azure: {account_name: a, container_name: logs}", {
    use_managed_identity: false,
    use_default_credentials: true,
  });
  await assertTranslated(
    "alibabacloud",
    "alibaba: {bucket: logs, endpoint: e, access_key_secret: s}",
    {
      bucket: "logs",
      secret_access_key: "s",
    },
  );
  await assertTranslated("bos", "bos: {bucket: logs, endpoint: e, access_key: i, secret_key: s}", {
    bucket_name: "logs",
    access_key_id: "i",
    secret_access_key: "s",
  });
});
