/** Tests the parsing of S3 URLs and settings, and opening buckets on local S3 servers. */
import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { MockS3 } from "../../scripts/integration/mock-s3.ts";
import { TEST_KEYS } from "../../scripts/integration/s3-service.ts";
import { UsageError } from "../terminal/flags.ts";
import { openS3, openS3Options, readS3Options } from "./s3.ts";
import { readS3Address } from "./s3-address.ts";

test("readS3Address() takes bucket, prefix and parameters", () => {
  assert.deepEqual(readS3Address("s3://logs"), {
    options: { bucketnames: "logs", s3forcepathstyle: false },
    prefix: "",
    name: "s3://logs/",
  });
  assert.deepEqual(readS3Address("s3://logs/a/b?region=eu-west-1&endpoint=http://h:1&sse=SSE-S3"), {
    options: {
      bucketnames: "logs",
      s3forcepathstyle: true,
      region: "eu-west-1",
      endpoint: "http://h:1",
      sse: { type: "SSE-S3" },
    },
    prefix: "a/b/",
    name: "s3://logs/a/b/",
  });
});

test("readS3Address() passes Loki's URL forms through, and omits credentials from the name", () => {
  const s3 = "s3://KEY:SE/CRET@eu-west-1/logs";
  assert.deepEqual(readS3Address(s3), { options: { s3 }, prefix: "", name: "s3://eu-west-1/logs" });
  assert.equal(readS3Address("inmemory:///logs").name, "inmemory");
});

test("readS3Address() rejects a missing bucket and unknown parameters", () => {
  assert.throws(() => readS3Address("s3://?region=x"), UsageError);
  assert.throws(() => readS3Address("s3:///logs"), /names no bucket, want s3:..bucket.prefix/);
  assert.throws(
    () => readS3Address("s3://logs?regoin=x"),
    /"regoin", want one of: region, endpoint/,
  );
});

test("readS3Options() reads a block, and treats Loki's default retry count as unset", () => {
  const block: Record<string, string | bigint | number | boolean> = {
    bucketnames: "a,b",
    insecure: true,
    "sse.type": "SSE-KMS",
    "http_config.timeout": 5_000_000_000n,
    "backoff_config.min_period": 100_000_000n,
    "backoff_config.max_retries": 5,
  };
  const options = readS3Options((key) => block[key]);
  assert.equal(options.bucketnames, "a,b");
  assert.equal(options.insecure, true);
  assert.equal(options.sse?.type, "SSE-KMS");
  assert.equal(options.http_config?.timeout, 5000);
  assert.deepEqual(options.backoff_config, { min_period: 100, max_period: 0 });
  block["backoff_config.max_retries"] = 7;
  assert.equal(readS3Options((key) => block[key]).backoff_config?.max_retries, 7);
});

test("inmemory:// opens a new, empty in-memory store", async () => {
  const { objects, form } = await openS3("inmemory:///bucket");
  await objects.put("a", new Uint8Array(1));
  assert.equal((await objects.get("a"))?.length, 1);
  assert.equal(form, "plain");
  assert.equal(await (await openS3Options({ s3: "inmemory:///x" })).get("a"), undefined);
});

const service = await new MockS3("S3").listen();
after(() => service.close());
await service.makeBucket("logs");
const keys = {
  AWS_ACCESS_KEY_ID: TEST_KEYS.accessKeyId,
  AWS_SECRET_ACCESS_KEY: TEST_KEYS.secretAccessKey,
};

test("openS3() opens the part of a bucket below a prefix", async () => {
  const query = `endpoint=${encodeURIComponent(service.endpoint)}&region=us-east-1`;
  const { objects } = await openS3(`s3://logs/eu/prod?${query}`, keys);
  await objects.put("fake/a", new Uint8Array(2));
  assert.equal((await objects.get("fake/a"))?.length, 2);
  assert.deepEqual((await objects.folders("")).folders, ["fake"]);
  const whole = (await openS3(`s3://logs?${query}`, keys)).objects;
  const listed = await Array.fromAsync(whole.list(""), ({ key }) => key);
  assert.deepEqual(listed, ["eu/prod/fake/a"]);
});

test("openS3() finds endpoint, region and keys in the environment", async () => {
  const env = { ...keys, AWS_ENDPOINT_URL_S3: service.endpoint, AWS_REGION: "us-east-1" };
  const { objects } = await openS3("s3://logs/other", env);
  assert.equal(await objects.get("fake/a"), undefined);
});

/** Runs `work` with the given environment variables set and all other AWS_* variables removed. */
async function withEnv(env: Record<string, string>, work: () => Promise<void>): Promise<void> {
  const before = { ...process.env };
  for (const name of Object.keys(before)) if (name.startsWith("AWS_")) delete process.env[name];
  Object.assign(process.env, env, { AWS_EC2_METADATA_DISABLED: "true" });
  try {
    await work();
  } finally {
    for (const name of Object.keys(process.env)) delete process.env[name];
    Object.assign(process.env, before);
  }
}

test("the region and keys come from AWS variables and profiles, with AWS's precedence", async () => {
  const folder = await mkdtemp(join(tmpdir(), "lokits-aws-"));
  const mock = await new MockS3("mock").listen();
  await mock.makeBucket("logs");
  const files = {
    AWS_CONFIG_FILE: join(folder, "config"),
    AWS_SHARED_CREDENTIALS_FILE: join(folder, "credentials"),
  };
  await writeFile(
    files.AWS_CONFIG_FILE,
    "[default]\nregion = eu-central-1\n\n[profile ops]\nregion=ap-south-1\n",
  );
  await writeFile(
    files.AWS_SHARED_CREDENTIALS_FILE,
    "[default]\naws_access_key_id = ANN\naws_secret_access_key = a\n" +
      "[ops]\naws_access_key_id = OPS\naws_secret_access_key = o\n",
  );
  const signingKeyAndRegion = async (env: Record<string, string>, query = "") => {
    let scope = "";
    await withEnv({ ...files, ...env }, async () => {
      const { objects } = await openS3(`s3://logs?endpoint=${mock.endpoint}${query}`);
      await objects.get("a");
      const { authorization } = mock.requests.at(-1)!.headers;
      // Extract the key ID and the region from `Credential=<key ID>/<date>/<region>/...`.
      scope = authorization?.replace(/^.*Credential=(\w+)\/\d+\/([\w-]+)\/.*$/, "$1 $2") ?? "";
    });
    return scope;
  };
  try {
    assert.equal(await signingKeyAndRegion({}), "ANN eu-central-1");
    assert.equal(await signingKeyAndRegion({ AWS_PROFILE: "ops" }), "OPS ap-south-1");
    assert.equal(await signingKeyAndRegion({ AWS_DEFAULT_REGION: "eu-west-3" }), "ANN eu-west-3");
    const both = { AWS_REGION: "us-west-2", AWS_DEFAULT_REGION: "eu-west-3", AWS_PROFILE: "ops" };
    assert.equal(await signingKeyAndRegion(both), "OPS us-west-2");
    assert.equal(await signingKeyAndRegion(both, "&region=sa-east-1"), "OPS sa-east-1");
    const withoutConfig = { ...keys, AWS_CONFIG_FILE: join(folder, "none") };
    assert.equal(await signingKeyAndRegion(withoutConfig), `${keys.AWS_ACCESS_KEY_ID} us-east-1`);
  } finally {
    await mock.close();
    await rm(folder, { recursive: true });
  }
});

test("a bucket is reached through the proxy of the environment, unless it is on loopback", async () => {
  // The host does not resolve, so the request can only succeed through the proxy.
  const proxy = await new MockS3("proxy").listen();
  await proxy.makeBucket("logs");
  const proxiedUrl = "s3://logs?endpoint=http://s3.invalid:9000&region=us-east-1";
  try {
    const { objects } = await openS3(proxiedUrl, { ...keys, HTTP_PROXY: proxy.endpoint });
    await objects.put("fake/a", new Uint8Array(3));
    assert.equal((await objects.get("fake/a"))?.length, 3);
    assert.equal(proxy.requests.at(-1)!.headers.host, "s3.invalid:9000");
    const { length } = proxy.requests;
    const env = { ...keys, http_proxy: proxy.endpoint };
    const direct = await openS3(`s3://logs?endpoint=${service.endpoint}&region=us-east-1`, env);
    assert.equal(await direct.objects.get("fake/none"), undefined);
    assert.equal(proxy.requests.length, length);
  } finally {
    await proxy.close();
  }
});
