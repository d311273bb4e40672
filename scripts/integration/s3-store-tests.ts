/**
 * The tests that both S3 drivers (the AWS SDK and the built-in client) must pass against local S3
 * emulators. Each driver's test file calls `s3StoreTests`.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, test } from "node:test";
import { Unavailable } from "../../core/model/errors.ts";
import type { ObjectStore } from "../../core/ports/object-store.ts";
import { selectBucket } from "../../core/storage/objstore/bucket-sharding.ts";
import type { RemoteStoreDeps } from "../../core/storage/objstore/open.ts";
import {
  readS3Settings,
  type S3Options,
  type S3Settings,
} from "../../core/storage/objstore/s3-settings.ts";
import { startMinio, WITHOUT_MINIO } from "./minio.ts";
import { startMoto } from "./moto.ts";
import { assertSameBytes, remoteStoreTests, systemDeps } from "./remote-store-tests.ts";
import { type S3Service, TEST_KEYS } from "./s3-service.ts";

export type S3StoreFactory = (settings: S3Settings, deps: RemoteStoreDeps) => ObjectStore;

const MIB = 1024 * 1024;

/** Defines the tests of one adapter on each of `services`, which `startS3Services` starts. */
export function s3StoreTests(
  name: string,
  createStore: S3StoreFactory,
  services: readonly S3Service[],
): void {
  for (const service of services) {
    const newBucket = createBucketFactory(service);
    const open = (options: S3Options, deps = systemDeps) =>
      createStore(readS3Settings(options), deps);
    const title = `${name} on ${service.name}`;
    if (service.name === "moto") testObjectHeaders(title, service, open);

    remoteStoreTests({
      title,
      endpoint: service.endpoint,
      newBucket,
      open: (bucket, { endpoint = service.endpoint, retrySettings, deps = systemDeps } = {}) => {
        const settings = readS3Settings(optionsFor(service, bucket));
        const http = { ...settings.http, ...retrySettings?.http };
        const backoff = retrySettings?.backoff ?? settings.backoff;
        return createStore({ ...settings, endpoint, http, backoff }, deps);
      },
    });

    test(`${title}: a store that is sharded over several buckets lists all of its objects`, async () => {
      const buckets = [await newBucket(), await newBucket(), await newBucket()];
      const store = open(optionsFor(service, buckets.join(",")));
      const keys = Array.from({ length: 40 }, (_, index) => `f${index % 4}/${index}`).sort();
      await Promise.all(keys.map((key) => store.put(key, new TextEncoder().encode(key))));
      const listed = await Array.fromAsync(store.list(""), ({ key }) => key);
      assert.deepEqual(listed, keys);
      assert.deepEqual((await store.folders("")).folders, ["f0", "f1", "f2", "f3"]);
      for (const bucket of buckets) {
        const bucketStore = open(optionsFor(service, bucket));
        const expectedKeys = keys.filter((key) => selectBucket(key, buckets) === bucket);
        assert.ok(expectedKeys.length > 0);
        assert.deepEqual(
          await Array.fromAsync(bucketStore.list(""), ({ key }) => key),
          expectedKeys,
        );
      }
    });

    test(`${title}: objects recorded from Loki round-trip unchanged`, async () => {
      const store = open(optionsFor(service, await newBucket()));
      const objects = goldenObjects();
      for (const [key, bytes] of objects) await store.put(key, bytes);
      const keys = objects.map(([key]) => key);
      assert.deepEqual(await Array.fromAsync(store.list(""), ({ key }) => key), keys);
      for (const [key, bytes] of objects) assertSameBytes(await store.get(key), bytes);
      assert.deepEqual((await store.folders("index/")).folders, ["loki_index_19658"]);
    });

    test(`${title}: an unreachable store throws Unavailable with the key and error code`, async () => {
      const options = { ...optionsFor(service, "bucket"), endpoint: "http://127.0.0.1:1" };
      const store = open({ ...options, backoff_config: { ...FAST_BACKOFF, max_retries: 2 } });
      await assert.rejects(store.get("fake/a"), (error: unknown) => {
        assert.ok(error instanceof Unavailable, String(error));
        assert.match(error.message, /^get fake\/a in bucket bucket: \w+/);
        const { secretAccessKey } = service.keys ?? TEST_KEYS;
        assert.ok(!`${error.message} ${error.stack}`.includes(secretAccessKey), "the secret leaks");
        return true;
      });
    });

    // MinIO rejects requests with a skewed clock. moto does not, so this test passes trivially
    // there.
    test(`${title}: an hour of clock skew is corrected from the server's time`, async () => {
      const store = open(optionsFor(service, await newBucket()));
      const { now } = Date;
      Date.now = () => now() + 3_600_000;
      try {
        assert.equal(await store.put("fake/a", new Uint8Array(3)), true);
        assert.equal((await store.get("fake/a"))?.length, 3);
      } finally {
        Date.now = now;
      }
    });
  }
}

/** Tests the encryption and storage class headers, which only moto stores without further setup. */
function testObjectHeaders(
  title: string,
  service: S3Service,
  open: (options: S3Options) => ObjectStore,
): void {
  test(`${title}: single and multipart uploads set encryption and storage class`, async () => {
    const bucket = await createBucketFactory(service)();
    const sse = { type: "SSE-KMS", kms_key_id: "our-key", kms_encryption_context: '{"a":"b"}' };
    const store = open({ ...optionsFor(service, bucket), sse, storage_class: "STANDARD_IA" });
    // moto requires an Authorization header but does not verify it.
    const authorization =
      "AWS4-HMAC-SHA256 Credential=x/20231101/us-east-1/s3/aws4_request, SignedHeaders=host, Signature=x";
    const sendRequest = (path: string, method: string) =>
      fetch(`${service.endpoint}/${bucket}${path}`, { method, headers: { authorization } });
    for (const [key, size] of [
      ["whole", 10],
      ["parts", 9 * MIB],
    ] as const) {
      await store.put(key, new Uint8Array(size));
      assert.equal((await store.get(key))?.length, size);
      const { headers } = await sendRequest(`/${key}`, "HEAD");
      assert.equal(headers.get("x-amz-server-side-encryption"), "aws:kms", key);
      assert.match(headers.get("x-amz-server-side-encryption-aws-kms-key-id") ?? "", /our-key/);
    }
    const xml = await (await sendRequest("?list-type=2", "GET")).text();
    assert.equal(xml.match(/<StorageClass>STANDARD_IA</g)?.length, 2);
  });
}

/** Starts moto and MinIO, and stops them after the tests. Registers a skipped test for a missing one. */
export async function startS3Services(): Promise<S3Service[]> {
  const [moto, minio] = await Promise.all([startMoto(), startMinio()]);
  if (moto === undefined) test("moto", { skip: "moto is not installed (.ci/run installs it)" });
  if (minio === undefined) test("MinIO", { skip: WITHOUT_MINIO });
  const services = [moto, minio].filter((service) => service !== undefined);
  after(() => Promise.all(services.map((service) => service.close())));
  return services;
}

const FAST_BACKOFF = { min_period: 5, max_period: 50 };

export function optionsFor(service: S3Service, buckets: string): S3Options {
  return {
    endpoint: service.endpoint,
    region: "us-east-1",
    bucketnames: buckets,
    access_key_id: (service.keys ?? TEST_KEYS).accessKeyId,
    secret_access_key: (service.keys ?? TEST_KEYS).secretAccessKey,
    backoff_config: FAST_BACKOFF,
  };
}

/** Returns a function that creates a uniquely named bucket on each call. */
export function createBucketFactory(service: S3Service): () => Promise<string> {
  let count = 0;
  return async () => {
    const name = `bucket-${crypto.randomUUID().slice(0, 8)}-${count++}`;
    await service.makeBucket(name);
    return name;
  };
}

/**
 * Returns the objects in fixtures/s3, sorted by key. Their file names have "_" in place of each
 * colon.
 */
function goldenObjects(): [key: string, bytes: Uint8Array][] {
  const folder = new URL("../../fixtures/s3/", import.meta.url);
  const keys = JSON.parse(readFileSync(new URL("keys.json", folder), "utf8")) as string[];
  return keys.map((key) => {
    const file = new URL(`s3-v12-snappy/${key.replaceAll(":", "_")}`, folder);
    return [key, new Uint8Array(readFileSync(file))];
  });
}
