/**
 * The tests that both S3 drivers (the AWS SDK and the built-in client) must pass against providers
 * that are only partly compatible with S3. A mock server imitates each provider's gaps.
 */
import assert from "node:assert/strict";
import { after, test } from "node:test";
import type { Clock } from "../../core/ports/clock.ts";
import type { Logger } from "../../core/ports/logger.ts";
import { objectStoreContract } from "../../core/ports/object-store.contract.ts";
import type { ObjectStore } from "../../core/ports/object-store.ts";
import { Random } from "../../core/sim/random.ts";
import type { RemoteStoreDeps } from "../../core/storage/objstore/open.ts";
import { readS3Settings } from "../../core/storage/objstore/s3-settings.ts";
import { CLAIM_WINDOW_MS } from "../../core/storage/objstore/writer.ts";
import { failure, type MockCapabilities, MockS3 } from "./mock-s3.ts";
import { systemDeps } from "./remote-store-tests.ts";
import { createBucketFactory, optionsFor, type S3StoreFactory } from "./s3-store-tests.ts";

const MIB = 1024 * 1024;

const SERVICES: Readonly<Record<string, MockCapabilities>> = {
  "like Backblaze B2": { conditionalWrites: "rejected", checksums: "rejected" },
  "like OVH": { conditionalWrites: "rejected", checksums: "ignored" },
  "like an older MinIO": { conditionalWrites: "ignored", checksums: "ignored" },
  "with SSE-KMS by default": { etags: "kms", checksums: "ignored" },
  "whose ETags are not MD5 hashes": { etags: "random", checksums: "ignored" },
};

export async function testS3Compatibility(
  name: string,
  createStore: S3StoreFactory,
): Promise<void> {
  for (const [description, capabilities] of Object.entries(SERVICES)) {
    const service = await new MockS3(description, capabilities).listen();
    after(() => service.close());
    const newBucket = createBucketFactory(service);
    objectStoreContract(`${name} on a service ${description}`, async () => {
      const options = optionsFor(service, await newBucket());
      return openWithClaimClock((clock) =>
        createStore(readS3Settings(options), { ...systemDeps, clock }),
      );
    });
  }

  /**
   * Starts a mock provider and opens a store on it. `takeRequests` returns the requests since its
   * previous call. Each line of `logs` ends with the provider's response.
   */
  async function setUp(capabilities: MockCapabilities) {
    const service = await new MockS3("a service", capabilities).listen();
    await service.makeBucket("b");
    const logs: string[] = [];
    const logger: Logger = {
      log: (level, message, fields) => void logs.push(`${level} ${message}: ${fields?.["answer"]}`),
    };
    const createDeps = (clock: Clock): RemoteStoreDeps => ({ ...systemDeps, clock, logger });
    const store = openWithClaimClock((clock) =>
      createStore(readS3Settings(optionsFor(service, "b")), createDeps(clock)),
    );
    const takeRequests = () =>
      service.requests.splice(0).map(({ method, key }) => `${method} ${key}`);
    return { service, store, logs, takeRequests, [Symbol.asyncDispose]: () => service.close() };
  }
  const bytes = new Random(3).bytes(100);

  test(`${name}: a truncated listing without a token continues by marker`, async () => {
    await using fixture = await setUp({ listObjectsVersion: 1 });
    const { service, store } = fixture;
    // The mock returns 50 entries per page, so this needs three pages.
    const folders = Array.from({ length: 120 }, (_, index) => `f${index}`).sort();
    const keys = folders.map((folder) => `${folder}/a`);
    // Include the empty placeholder objects that web consoles create for folders.
    service.transformListing = () => [...keys, "f1/", "f2/"];
    const list = (startAfter: string) =>
      Array.fromAsync(store.list("", { startAfter }), ({ key }) => key);
    assert.deepEqual(await list(""), keys);
    assert.deepEqual(await list(keys[60]!), keys.slice(61));
    assert.deepEqual(await store.folders(""), { folders, objects: [] });
  });

  test(`${name}: a listing that is malformed or does not advance is an error`, async () => {
    await using fixture = await setUp({});
    const page = (content: string) =>
      `<ListBucketResult><IsTruncated>true</IsTruncated>${content}</ListBucketResult>`;
    for (const body of [
      page(""),
      page("<Contents><Key>a</Key><Size>1</Size></Contents>"),
      page("<NextContinuationToken>same</NextContinuationToken>"),
      "<html><body>Welcome</body></html>",
    ]) {
      fixture.service.fault = () => ({ status: 200, body });
      await assert.rejects(fixture.store.folders(""), /Incomplete(Listing|Body)/);
    }
  });

  test(`${name}: a redirect to the bucket's region is followed`, async () => {
    await using fixture = await setUp({});
    const moved = {
      ...failure(301, "PermanentRedirect"),
      headers: { "x-amz-bucket-region": "eu-west-3" },
    };
    fixture.service.fault = ({ headers }) =>
      headers.authorization?.includes("/eu-west-3/") ? undefined : moved;
    await fixture.store.put("a", bytes);
    assert.deepEqual(await fixture.store.get("a"), bytes);
  });

  test(`${name}: an unsupported feature is detected once, logged once and then avoided`, async () => {
    await using fixture = await setUp({ conditionalWrites: "rejected", checksums: "rejected" });
    const { store, logs, takeRequests } = fixture;
    await store.put("a", bytes, { ifAbsent: true });
    await store.get("a");
    // Without the rejected attempts there would be four requests: HEAD, PUT, HEAD and GET.
    assert.ok(takeRequests().length > 4);
    assert.deepEqual(logs, [
      "info the object store does not support checksum headers: InvalidArgument: Unsupported header 'x-amz-checksum-crc32c' received for this API call.",
      "warn the object store has no conditional writes: leases are written, waited for and read back: NotImplemented: Conditional object PUTs are not supported.",
    ]);
    await store.put("b", bytes, { ifAbsent: true });
    await store.put("c", bytes);
    await store.get("c");
    // The emulated conditional put checks that the object is absent, writes it, and checks who won.
    assert.deepEqual(takeRequests(), ["HEAD b", "PUT b", "HEAD b", "PUT c", "GET c"]);
    assert.equal(logs.length, 2);
  });

  test(`${name}: support for If-None-Match is probed only once`, async () => {
    await using fixture = await setUp({});
    const { store, logs, takeRequests } = fixture;
    assert.equal(await store.put("a", bytes, { ifAbsent: true }), true);
    // The second PUT is the probe: a provider that enforces the condition must reject it.
    assert.deepEqual(takeRequests(), ["HEAD a", "PUT a", "PUT a"]);
    assert.equal(await store.put("b", bytes, { ifAbsent: true }), true);
    assert.equal(await store.put("b", bytes, { ifAbsent: true }), false);
    assert.deepEqual(takeRequests(), ["HEAD b", "PUT b", "HEAD b"]);
    assert.deepEqual(logs, []);
  });

  test(`${name}: only one of several conditional multipart uploads succeeds`, async () => {
    await using fixture = await setUp({ conditionalWrites: "rejected" });
    const { store } = fixture;
    // Objects above 8 MiB are uploaded in parts.
    const large = new Random(1).bytes(9 * MIB);
    const results = await Promise.all(
      [1, 2, 3].map(() => store.put("big", large, { ifAbsent: true })),
    );
    assert.equal(results.filter(Boolean).length, 1);
    assert.equal(await store.put("big", large, { ifAbsent: true }), false);
  });

  test(`${name}: writes still succeed after a bucket switches to SSE-KMS`, async () => {
    await using fixture = await setUp({ checksums: "ignored" });
    const { service, store, takeRequests } = fixture;
    await store.put("before", bytes);
    for (const etags of ["kms", "random"] as const) {
      service.capabilities = { etags, checksums: "ignored" };
      await store.put(etags, bytes);
      assert.deepEqual(await store.get(etags), bytes);
    }
    const large = new Random(1).bytes(9 * MIB);
    await store.put("big", large);
    assert.equal(Buffer.compare((await store.get("big"))!, large), 0);
    // The write is retried if the response does not explain why its ETag is no longer an MD5.
    assert.deepEqual(takeRequests().slice(0, 5), [
      "PUT before",
      "PUT kms",
      "GET kms",
      "PUT random",
      "PUT random",
    ]);
  });

  test(`${name}: a flipped bit is detected without provider checksums or MD5 ETags`, async () => {
    await using fixture = await setUp({ etags: "kms", checksums: "rejected" });
    const { service, store } = fixture;
    await store.put("a", bytes);
    const [, stored] = [...service.buckets.get("b")!][0]!;
    let flips = 0;
    service.fault = ({ method }) => {
      if (method !== "GET" || flips++ > 0) return undefined;
      const body = Buffer.from(stored.bytes);
      body[50]! ^= 4;
      return { status: 200, headers: stored.headers, body };
    };
    assert.deepEqual(await store.get("a"), bytes);
    // Only the first download was corrupted, so the store must have downloaded the object again.
    assert.ok(flips > 1);
  });

  test(`${name}: an upload with a checksum mismatch is retried`, async () => {
    await using fixture = await setUp({});
    const { service, store } = fixture;
    await store.put("a", bytes);
    let count = 0;
    service.fault = ({ method }) => {
      if (method !== "PUT" || count++ > 0) return undefined;
      return {
        status: 200,
        headers: { etag: `"${"0".repeat(32)}"`, "x-amz-checksum-crc32c": "AAAAAA==" },
      };
    };
    await store.put("b", bytes);
    assert.equal(count, 2);
    assert.deepEqual(await store.get("b"), bytes);
  });

  for (const code of ["ConditionalRequestConflict", "OperationAborted"]) {
    test(`${name}: an upload that fails with ${code} is restarted`, async () => {
      await using fixture = await setUp({});
      const { service, store } = fixture;
      let conflicts = 0;
      service.fault = ({ method, query }) =>
        method === "POST" && query.has("uploadId") && conflicts++ < 2
          ? failure(409, code, "Try again.")
          : undefined;
      const large = new Random(1).bytes(9 * MIB);
      assert.equal(await store.put("big", large, { ifAbsent: true }), true);
      assert.equal(Buffer.compare((await store.get("big"))!, large), 0);
      const countPosts = (parameter: string) =>
        service.requests.filter(({ method, query }) => method === "POST" && query.has(parameter))
          .length;
      // After two conflicts, the upload has been started three times, with one completion request
      // each.
      assert.deepEqual([countPosts("uploads"), countPosts("uploadId")], [3, 3]);
    });
  }

  test(`${name}: completing a multipart upload treats a 200 with an error body as a failure`, async () => {
    await using fixture = await setUp({});
    const { service, store } = fixture;
    let completions = 0;
    service.fault = ({ method, query }) =>
      method === "POST" && query.has("uploadId") && completions++ < 2
        ? { ...failure(200, "InternalError", "We encountered an internal error."), status: 200 }
        : undefined;
    const large = new Random(1).bytes(9 * MIB);
    assert.equal(await store.put("big", large), true);
    assert.equal(completions, 3);
    assert.equal(Buffer.compare((await store.get("big"))!, large), 0);
    service.fault = ({ method, query }) =>
      method === "POST" && query.has("uploadId") ? failure(200, "AccessDenied") : undefined;
    await assert.rejects(store.put("other", large), /AccessDenied/);
  });

  test(`${name}: a 404 for an object that the index refers to is retried`, async () => {
    await using fixture = await setUp({});
    const { service, store, takeRequests } = fixture;
    await store.put("a", bytes);
    let attempts = 0;
    service.fault = ({ method }) =>
      method === "GET" && attempts++ < 2 ? failure(404, "NoSuchKey") : undefined;
    // `named` says that the index refers to the object, so it is expected to exist.
    assert.deepEqual(await store.get("a", { named: true }), bytes);
    // Discard the requests so far.
    takeRequests();
    assert.equal(await store.get("b", { named: true }), undefined);
    // An object that is really missing costs one attempt and three retries.
    assert.deepEqual(takeRequests(), Array(4).fill("GET b"));
    assert.equal(await store.get("b"), undefined);
    assert.equal(takeRequests().length, 1);
  });

  test(`${name}: requests use no AWS-only streaming encodings or trailers`, async () => {
    await using fixture = await setUp({ checksums: "rejected" });
    const { service, store } = fixture;
    await store.put("a", bytes);
    await store.put("big", new Uint8Array(9 * MIB));
    await store.get("a");
    for (const { headers } of service.requests) {
      assert.doesNotMatch(headers["content-encoding"] ?? "", /aws-chunked/);
      assert.equal(headers["x-amz-trailer"], undefined);
      assert.doesNotMatch(String(headers["x-amz-content-sha256"]), /STREAMING/);
      assert.equal(headers["x-amz-sdk-checksum-algorithm"], undefined);
    }
  });
}

/**
 * Opens a store whose emulated conditional writes do not depend on timing.
 *
 * If a provider has no conditional writes, `ifAbsent` makes a "claim": it writes, waits
 * CLAIM_WINDOW_MS and reads the object back. Here that wait ends as soon as all concurrent writers
 * are waiting.
 */
function openWithClaimClock(open: (clock: Clock) => ObjectStore): ObjectStore {
  // The current group of claims: the number of conditional puts in progress, and the callbacks that
  // wake those that are waiting.
  let claims = { active: 0, waiting: [] as (() => void)[] };
  const wakeIfAllWaiting = () => {
    const { active, waiting } = claims;
    if (waiting.length === 0 || waiting.length < active) return;
    claims = { active: 0, waiting: [] };
    for (const wake of waiting) wake();
  };
  const store = open({
    now: systemDeps.clock.now,
    nowMs: systemDeps.clock.nowMs,
    ticksMs: () => 0,
    sleep: async (ms, signal) => {
      if (ms !== CLAIM_WINDOW_MS) return await systemDeps.clock.sleep(ms, signal);
      await new Promise<void>((wake) => {
        claims.waiting.push(wake);
        wakeIfAllWaiting();
      });
    },
  });
  return {
    get: store.get.bind(store),
    list: store.list.bind(store),
    folders: store.folders.bind(store),
    delete: store.delete.bind(store),
    put: async (key, bytes, options) => {
      if (!options?.ifAbsent) return await store.put(key, bytes, options);
      const currentClaims = claims;
      currentClaims.active++;
      try {
        return await store.put(key, bytes, options);
      } finally {
        currentClaims.active--;
        wakeIfAllWaiting();
      }
    },
  };
}
