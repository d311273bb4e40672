/**
 * Tests how files without `schema_config`, and shortcut flags such as `--data-dir`, extend the
 * built-in configuration (the "default server").
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type LoadedConfig, loadConfig } from "./load.ts";

const SCHEMA =
  "schema_config: {configs: [{from: 2023-01-01, store: tsdb, object_store: filesystem, schema: v13, index: {prefix: i_, period: 24h}}]}";

function load(file: string | undefined, args: string[] = [], env = {}): Promise<LoadedConfig> {
  return loadConfig({
    args: [...(file === undefined ? [] : ["-config.file=x"]), ...args],
    readFile: async (name) => (name === "x" ? file : undefined),
    enablesDrilldown: true,
    env,
  });
}

const objectStoreName = ({ config }: LoadedConfig) =>
  config.items("schema_config.configs")[0]!["object_store"];

test("a file without a schema, shortcut flags and environment variables give the same configuration", async () => {
  const expected = await load(undefined, [
    "-common.path-prefix=/d",
    "-store.retention=30d",
    "-compactor.retention-enabled",
    "-server.http-listen-port=80",
  ]);
  for (const loaded of [
    await load(
      "common: {path_prefix: /d}\nlimits_config: {retention_period: 30d}\ncompactor: {retention_enabled: true}\nserver: {http_listen_port: 80}",
    ),
    await load(undefined, ["--data-dir", "/d", "--retention=30d", "--listen", "80"]),
    // The environment overrides the file's path, and the flag overrides the environment's port.
    await load("common: {path_prefix: /e}", ["--listen=80"], {
      LOKITS_DATA_DIR: "/d",
      LOKITS_RETENTION: "30d",
      LOKITS_LISTEN: "81",
    }),
  ]) {
    assert.equal(await loaded.text("diff"), await expected.text("diff"));
    assert.deepEqual(loaded.warnings, []);
  }
  assert.equal(expected.config.text("storage_config.filesystem.directory"), "/d/chunks");
});

test("a file with a schema keeps Loki's defaults", async () => {
  const { config } = await load(SCHEMA, ["--listen=[::1]:1"]);
  assert.equal(config.bool("auth_enabled"), true);
  assert.equal(config.text("server.http_listen_address"), "::1");
  await assert.rejects(load(SCHEMA, ["--store=s3://b"]), /--store cannot be combined/);
});

test("the default server uses the bucket that is configured", async () => {
  const s3 = await load(undefined, [
    "--store=s3://b/x/y?endpoint=http://minio:9000&region=r&sse=SSE-S3&insecure&storage_class=STANDARD",
  ]);
  assert.deepEqual(
    [
      objectStoreName(s3),
      ...["aws.bucketnames", "object_prefix", "aws.s3forcepathstyle"].map((key) =>
        s3.config.value(`storage_config.${key}`),
      ),
    ],
    ["s3", "b", "x/y/", true],
  );
  assert.deepEqual(s3.warnings, []);
  assert.equal(objectStoreName(await load(undefined, ["--store=gs://b?endpoint=http://e"])), "gcs");
  assert.equal(objectStoreName(await load(undefined, ["--store=azure://c?account=a"])), "azure");
  assert.equal(objectStoreName(await load("common: {storage: {s3: {bucketnames: b}}}")), "s3");
  assert.equal(objectStoreName(await load("storage_config: {gcs: {bucket_name: b}}")), "gcs");
  // Loki's own bucket flag does not change the default server's store.
  assert.equal(objectStoreName(await load(undefined, ["-s3.buckets=b"])), "filesystem");
  await assert.rejects(
    load("storage_config: {gcs: {bucket_name: b}}", ["--store=dir"]),
    /several stores/,
  );
});

test("an invalid shortcut flag is named in the error, which omits credentials", async () => {
  for (const flag of [
    "listen=host",
    "listen=:70000",
    "retention=soon",
    "data-dir=",
    "store=ftp://b",
    "store=s3://b?x=1",
    "store=s3://id:secret@b",
  ]) {
    await assert.rejects(
      load(undefined, [`--${flag}`]),
      new RegExp(`invalid value for --${flag.split("=")[0]}: (?!.*secret)`),
    );
  }
  await assert.rejects(
    load(undefined, ["--listen=1", "-server.http-listen-port=2"]),
    /contradicts/,
  );
});

test("a mistyped bucket address is not taken for a directory", async () => {
  for (const address of ["s3:/logs", "gs:logs", "s3//logs"])
    await assert.rejects(load(undefined, ["--store", address]), /invalid value for --store/);
});
