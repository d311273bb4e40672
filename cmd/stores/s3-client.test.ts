/**
 * Tests the S3 client against local mock servers. It has two drivers, a fast one built on `fetch`
 * and the AWS SDK. The tests cover the choice between them, concurrency, object naming and TLS.
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { promisify } from "node:util";
import {
  TestCertificates,
  WITHOUT_OPENSSL,
} from "../../adapters/runtime/bun/testing/certificates.ts";
import { selectBucket } from "../../core/storage/objstore/bucket-sharding.ts";
import { readS3Settings, type S3Options } from "../../core/storage/objstore/s3-settings.ts";
import { openConfiguredStore } from "../../scripts/integration/configured-store.ts";
import { MockS3 } from "../../scripts/integration/mock-s3.ts";
import { openS3Options } from "./s3.ts";
import { needsSdk } from "./s3-client.ts";

const BASE_OPTIONS = {
  bucketnames: "logs",
  region: "eu-west-1",
  access_key_id: "id",
  secret_access_key: "s",
};
const folder = mkdtempSync(join(tmpdir(), "lokits-s3-client-"));
const mockS3 = await new MockS3("mock").listen();
const { endpoint } = mockS3;
after(async () => {
  await mockS3.close();
  rmSync(folder, { recursive: true });
});

test("the SDK is chosen for buckets and endpoints that the fetch driver does not support", () => {
  const noAwsProfiles = { AWS_CONFIG_FILE: "/dev/null", AWS_SHARED_CREDENTIALS_FILE: "/dev/null" };
  const choosesSdk = (options: S3Options, env = {}) =>
    needsSdk(readS3Settings({ ...BASE_OPTIONS, ...options }), { ...noAwsProfiles, ...env });
  assert.ok(!choosesSdk({}) && !choosesSdk({ endpoint, region: "any" }));
  // These are an access point ARN, a directory bucket and a name that is not valid in DNS.
  for (const bucketnames of [
    "arn:aws:s3:eu-west-1:1:accesspoint/a",
    "a--euw1-az1--x-s3",
    "Old_Name",
  ])
    assert.ok(choosesSdk({ bucketnames }), bucketnames);
  // This region's endpoint is not under amazonaws.com.
  assert.ok(choosesSdk({ region: "eusc-de-east-1" }));
  assert.ok(choosesSdk({}, { AWS_USE_FIPS_ENDPOINT: "true" }));
  writeFileSync(join(folder, "config"), `[default]\nendpoint_url = ${endpoint}\n`);
  assert.ok(choosesSdk({}, { AWS_CONFIG_FILE: join(folder, "config") }));
  assert.throws(() => choosesSdk({}, { LOKITS_S3_CLIENT: "skd" }), /want auto or sdk/);
});

test("128 requests are in flight at once", async () => {
  const store = await openS3Options({ ...BASE_OPTIONS, endpoint }, {});
  const { promise, resolve } = Promise.withResolvers<void>();
  let arrived = 0;
  // The mock holds back every response until all 128 requests have arrived.
  mockS3.fault = async () => {
    if (++arrived === 128) resolve();
    await promise;
    return { status: 200, body: "x" };
  };
  await Promise.all(Array.from({ length: 128 }, (_, index) => store.get(`k${index}`)));
  mockS3.fault = () => undefined;
  assert.equal(arrived, 128);
});

test("objects are named as in Loki, and the bucket is chosen before chunk_delimiter is applied", async () => {
  const buckets = ["one", "two", "three"];
  for (const bucket of buckets) await mockS3.makeBucket(bucket);
  const aws = { ...BASE_OPTIONS, endpoint, bucketnames: buckets.join(), chunk_delimiter: "-" };
  const store = await openConfiguredStore("s3", { aws, object_prefix: "/loki" });
  for (let index = 0; index < 10; index++) {
    // Alternate between the two chunk key formats, which have "/" or ":" after the fingerprint.
    const key = `fake/c3a8d9ab${"/:"[index % 2]}18b:18c:${index}`;
    await store.put(key, new Uint8Array(1));
    const { bucket, key: stored } = mockS3.requests.at(-1)!;
    assert.deepEqual(
      [bucket, stored],
      [selectBucket(`loki/${key}`, buckets), `loki/${key.replaceAll(":", "-")}`],
    );
  }
  const s3 = {
    endpoint,
    bucket_name: "one",
    region: "r",
    access_key_id: "id",
    secret_access_key: "s",
  };
  const thanos = await openConfiguredStore("s3", {
    use_thanos_objstore: true,
    object_store: { s3, storage_prefix: "loki-prod" },
  });
  await thanos.get("a");
  assert.equal(mockS3.requests.at(-1)!.key, "loki-prod/a");
});

test("both clients honour private authorities and client certificates", {
  skip: WITHOUT_OPENSSL,
}, async () => {
  const certificates = new TestCertificates(folder);
  certificates.createAuthority("ca");
  for (const name of ["server", "client"]) certificates.issue(name, "ca");
  await using server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    tls: {
      ...certificates.readKeyPair("server"),
      ca: certificates.text("ca.pem"),
      requestCert: true,
      rejectUnauthorized: true,
    },
    fetch: () => new Response("abc"),
  });
  const ca = { ca_file: join(folder, "ca.pem") };
  const client = { cert_file: join(folder, "client.pem"), key_file: join(folder, "client.key") };
  const options = {
    ...BASE_OPTIONS,
    endpoint: `https://127.0.0.1:${server.port}`,
    backoff_config: { max_retries: 1 },
  };
  for (const LOKITS_S3_CLIENT of ["auto", "sdk"]) {
    const downloadSize = async (http_config: object) => {
      const store = await openS3Options({ ...options, http_config }, { LOKITS_S3_CLIENT });
      return (await store.get("a"))?.length;
    };
    assert.equal(await downloadSize({ ...ca, ...client, server_name: "localhost" }), "abc".length);
    assert.equal(await downloadSize({ ...client, insecure_skip_verify: true }), "abc".length);
    await assert.rejects(downloadSize(ca));
    await assert.rejects(downloadSize(client), /UNABLE_TO_VERIFY|SELF_SIGNED/);
    await assert.rejects(downloadSize({ ...ca, ...client, server_name: "other" }), /ALTNAME/);
  }

  // Test a CA directory as Kubernetes mounts it, without OpenSSL's hash links. This needs a child
  // process, because each process loads its CAs only once.
  const mounted = join(folder, "mounted");
  mkdirSync(mounted);
  copyFileSync(ca.ca_file, join(mounted, "company.crt"));
  writeFileSync(
    join(mounted, "broken.crt"),
    "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n",
  );
  const script = `
    const { openS3Options } = await import("./s3.ts");
    for (const LOKITS_S3_CLIENT of ["auto", "sdk"]) {
      const store = await openS3Options(${JSON.stringify({ ...options, http_config: client })}, { LOKITS_S3_CLIENT });
      console.log((await store.get("a")).length);
    }`;
  const childOptions = { cwd: import.meta.dirname, env: { SSL_CERT_DIR: `/nowhere:${mounted}` } };
  assert.equal(
    (await promisify(execFile)(process.execPath, ["-e", script], childOptions)).stdout,
    "3\n3\n",
  );
});
