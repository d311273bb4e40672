/** What both S3 adapters are put to on services that are not quite S3. */
import assert from "node:assert/strict";
import { after, test } from "node:test";
import type { Clock } from "../../core/ports/clock.ts";
import type { Journal } from "../../core/ports/logger.ts";
import { objectStoreContract } from "../../core/ports/object-store.contract.ts";
import type { ObjectStore } from "../../core/ports/object-store.ts";
import { Random } from "../../core/sim/random.ts";
import type { RemoteWorld } from "../../core/storage/objstore/open.ts";
import { readS3Settings } from "../../core/storage/objstore/s3-settings.ts";
import { CLAIM_MS } from "../../core/storage/objstore/writer.ts";
import { failure, type Manner, MockS3 } from "./mock-s3.ts";
import { world } from "./remote-store-tests.ts";
import { bucketMaker, type MakeStore, optionsFor } from "./s3-store-tests.ts";

const MIB = 1024 * 1024;

const SERVICES: Readonly<Record<string, Manner>> = {
  "like Backblaze B2": { conditions: "refused", checksums: "refused" },
  "like OVH": { conditions: "refused", checksums: "ignored" },
  "like an older MinIO": { conditions: "ignored", checksums: "ignored" },
  "with SSE-KMS by default": { etags: "kms", checksums: "ignored" },
  "whose ETags are no MD5": { etags: "random", checksums: "ignored" },
};

export async function mannerTests(name: string, make: MakeStore): Promise<void> {
  for (const [like, manner] of Object.entries(SERVICES)) {
    const service = await new MockS3(like, manner).listen();
    after(() => service.close());
    const newBucket = bucketMaker(service);
    objectStoreContract(`${name} on a service ${like}`, async () => {
      const options = optionsFor(service, await newBucket());
      return claiming((clock) => make(readS3Settings(options), { ...world, clock }));
    });
  }

  /** A service, a store on it, and what the store says of it. */
  async function given(manner: Manner) {
    const service = await new MockS3("a service", manner).listen();
    await service.makeBucket("b");
    const said: string[] = [];
    const journal: Journal = {
      log: (level, message, fields) => void said.push(`${level} ${message}: ${fields?.["answer"]}`),
    };
    const around = (clock: Clock): RemoteWorld => ({ ...world, clock, journal });
    const store = claiming((clock) =>
      make(readS3Settings(optionsFor(service, "b")), around(clock)),
    );
    const requests = () => service.asked.splice(0).map(({ method, key }) => `${method} ${key}`);
    return { service, store, said, requests, [Symbol.asyncDispose]: () => service.close() };
  }
  const bytes = new Random(3).bytes(100);

  test(`${name}: a truncated listing without a token goes on by marker`, async () => {
    await using parts = await given({ listings: 1 });
    const { service, store } = parts;
    const folders = Array.from({ length: 120 }, (_, index) => `f${index}`).sort();
    const keys = folders.map((folder) => `${folder}/a`);
    // With the empty objects that consoles create for folders.
    service.listed = () => [...keys, "f1/", "f2/"];
    const list = (startAfter: string) =>
      Array.fromAsync(store.list("", { startAfter }), ({ key }) => key);
    assert.deepEqual(await list(""), keys);
    assert.deepEqual(await list(keys[60]!), keys.slice(61));
    assert.deepEqual(await store.folders(""), { folders, objects: [] });
  });

  test(`${name}: a listing that does not advance, or is none, is an error`, async () => {
    await using parts = await given({});
    const page = (inside: string) =>
      `<ListBucketResult><IsTruncated>true</IsTruncated>${inside}</ListBucketResult>`;
    for (const body of [
      page(""),
      page("<Contents><Key>a</Key><Size>1</Size></Contents>"),
      page("<NextContinuationToken>same</NextContinuationToken>"),
      "<html><body>Welcome</body></html>",
    ]) {
      parts.service.fault = () => ({ status: 200, body });
      await assert.rejects(parts.store.folders(""), /Incomplete(Listing|Body)/);
    }
  });

  test(`${name}: a bucket in another region is followed there`, async () => {
    await using parts = await given({});
    const moved = {
      ...failure(301, "PermanentRedirect"),
      headers: { "x-amz-bucket-region": "eu-west-3" },
    };
    parts.service.fault = ({ headers }) =>
      headers.authorization?.includes("/eu-west-3/") ? undefined : moved;
    await parts.store.put("a", bytes);
    assert.deepEqual(await parts.store.get("a"), bytes);
  });

  test(`${name}: what a service does not take is found out once, said once and left out`, async () => {
    await using parts = await given({ conditions: "refused", checksums: "refused" });
    const { store, said, requests } = parts;
    await store.put("a", bytes, { ifAbsent: true });
    await store.get("a");
    assert.ok(requests().length > 4);
    assert.deepEqual(said, [
      "info the object store takes no checksum headers: InvalidArgument: Unsupported header 'x-amz-checksum-crc32c' received for this API call.",
      "warn the object store has no conditional writes: leases are written, waited for and read back: NotImplemented: Conditional object PUTs are not supported.",
    ]);
    await store.put("b", bytes, { ifAbsent: true });
    await store.put("c", bytes);
    await store.get("c");
    assert.deepEqual(requests(), ["HEAD b", "PUT b", "HEAD b", "PUT c", "GET c"]);
    assert.equal(said.length, 2);
  });

  test(`${name}: that a service keeps to If-None-Match is asked once, and costs nothing afterwards`, async () => {
    await using parts = await given({});
    const { store, said, requests } = parts;
    assert.equal(await store.put("a", bytes, { ifAbsent: true }), true);
    assert.deepEqual(requests(), ["HEAD a", "PUT a", "PUT a"]);
    assert.equal(await store.put("b", bytes, { ifAbsent: true }), true);
    assert.equal(await store.put("b", bytes, { ifAbsent: true }), false);
    assert.deepEqual(requests(), ["HEAD b", "PUT b", "HEAD b"]);
    assert.deepEqual(said, []);
  });

  test(`${name}: an object in parts is claimed like a small one`, async () => {
    await using parts = await given({ conditions: "refused" });
    const { store } = parts;
    const large = new Random(1).bytes(9 * MIB);
    const made = await Promise.all(
      [1, 2, 3].map(() => store.put("big", large, { ifAbsent: true })),
    );
    assert.equal(made.filter(Boolean).length, 1);
    assert.equal(await store.put("big", large, { ifAbsent: true }), false);
  });

  test(`${name}: a bucket that is encrypted with SSE-KMS from now on takes what is written`, async () => {
    await using parts = await given({ checksums: "ignored" });
    const { service, store, requests } = parts;
    await store.put("before", bytes);
    for (const etags of ["kms", "random"] as const) {
      service.manner = { etags, checksums: "ignored" };
      await store.put(etags, bytes);
      assert.deepEqual(await store.get(etags), bytes);
    }
    const large = new Random(1).bytes(9 * MIB);
    await store.put("big", large);
    assert.equal(Buffer.compare((await store.get("big"))!, large), 0);
    // Where the answer does not say why its ETag is none of the MD5s that came before, the write is tried again.
    assert.deepEqual(requests().slice(0, 5), [
      "PUT before",
      "PUT kms",
      "GET kms",
      "PUT random",
      "PUT random",
    ]);
  });

  test(`${name}: a flipped bit is found whatever the service says of its objects`, async () => {
    await using parts = await given({ etags: "kms", checksums: "refused" });
    const { service, store } = parts;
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
    assert.ok(flips > 1);
  });

  test(`${name}: an object that the service wrote otherwise than it was sent is written again`, async () => {
    await using parts = await given({});
    const { service, store } = parts;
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
    test(`${name}: an upload that ends in ${code} is begun anew`, async () => {
      await using parts = await given({});
      const { service, store } = parts;
      let conflicts = 0;
      service.fault = ({ method, query }) =>
        method === "POST" && query.has("uploadId") && conflicts++ < 2
          ? failure(409, code, "Try again.")
          : undefined;
      const large = new Random(1).bytes(9 * MIB);
      assert.equal(await store.put("big", large, { ifAbsent: true }), true);
      assert.equal(Buffer.compare((await store.get("big"))!, large), 0);
      const of = (wanted: string) =>
        service.asked.filter(({ method, query }) => method === "POST" && query.has(wanted)).length;
      assert.deepEqual([of("uploads"), of("uploadId")], [3, 3]);
    });
  }

  test(`${name}: a 200 that tells of an error is one: the parts are joined again`, async () => {
    await using parts = await given({});
    const { service, store } = parts;
    let late = 0;
    service.fault = ({ method, query }) =>
      method === "POST" && query.has("uploadId") && late++ < 2
        ? { ...failure(200, "InternalError", "We encountered an internal error."), status: 200 }
        : undefined;
    const large = new Random(1).bytes(9 * MIB);
    assert.equal(await store.put("big", large), true);
    assert.equal(late, 3);
    assert.equal(Buffer.compare((await store.get("big"))!, large), 0);
    service.fault = ({ method, query }) =>
      method === "POST" && query.has("uploadId") ? failure(200, "AccessDenied") : undefined;
    await assert.rejects(store.put("other", large), /AccessDenied/);
  });

  test(`${name}: what an index names is looked for again before it is taken for gone`, async () => {
    await using parts = await given({});
    const { service, store, requests } = parts;
    await store.put("a", bytes);
    let looks = 0;
    service.fault = ({ method }) =>
      method === "GET" && looks++ < 2 ? failure(404, "NoSuchKey") : undefined;
    assert.deepEqual(await store.get("a", { named: true }), bytes);
    requests();
    assert.equal(await store.get("b", { named: true }), undefined);
    assert.deepEqual(requests(), Array(4).fill("GET b"));
    assert.equal(await store.get("b"), undefined);
    assert.equal(requests().length, 1);
  });

  test(`${name}: nothing is sent in the manner that only S3 itself knows`, async () => {
    await using parts = await given({ checksums: "refused" });
    const { service, store } = parts;
    await store.put("a", bytes);
    await store.put("big", new Uint8Array(9 * MIB));
    await store.get("a");
    for (const { headers } of service.asked) {
      assert.doesNotMatch(headers["content-encoding"] ?? "", /aws-chunked/);
      assert.equal(headers["x-amz-trailer"], undefined);
      assert.doesNotMatch(String(headers["x-amz-content-sha256"]), /STREAMING/);
      assert.equal(headers["x-amz-sdk-checksum-algorithm"], undefined);
    }
  });
}

/**
 * A store on whose clock a claim has waited long enough when all who claim at that time have written, however
 * busy the machine is.
 */
function claiming(open: (clock: Clock) => ObjectStore): ObjectStore {
  let claims = { active: 0, waiting: [] as (() => void)[] };
  const check = () => {
    const { active, waiting } = claims;
    if (waiting.length === 0 || waiting.length < active) return;
    claims = { active: 0, waiting: [] };
    for (const wake of waiting) wake();
  };
  const store = open({
    now: world.clock.now,
    nowMs: world.clock.nowMs,
    ticksMs: () => 0,
    sleep: async (ms, signal) => {
      if (ms !== CLAIM_MS) return await world.clock.sleep(ms, signal);
      await new Promise<void>((wake) => {
        claims.waiting.push(wake);
        check();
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
      const own = claims;
      own.active++;
      try {
        return await store.put(key, bytes, options);
      } finally {
        own.active--;
        check();
      }
    },
  };
}
