/** Runs the object store contract on the `fetch` driver, against third-party S3 servers. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { openS3Options } from "../../../cmd/stores/s3.ts";
import type { ObjectStore } from "../../../core/ports/object-store.ts";
import { Random } from "../../../core/sim/random.ts";
import { staticCredentials } from "../../../core/storage/objstore/s3-credentials.ts";
import { testS3Compatibility } from "../../../scripts/integration/s3-compatibility-tests.ts";
import {
  createBucketFactory,
  optionsFor,
  type S3StoreFactory,
  s3StoreTests,
  startS3Services,
} from "../../../scripts/integration/s3-store-tests.ts";
import { makeFetchS3Store } from "./object-store.ts";

const make: S3StoreFactory = (settings, deps) =>
  makeFetchS3Store(settings, { ...deps, credentials: staticCredentials(settings.keys!) });

const services = await startS3Services();
s3StoreTests("fetch-s3", make, services);
await testS3Compatibility("fetch-s3", make);

const minio = services.find(({ name }) => name === "MinIO");
if (minio !== undefined) {
  test("on MinIO, which checks signatures, both clients agree on generated keys and ranges", async () => {
    const options = optionsFor(minio, await createBucketFactory(minio)());
    const fetchStore = await openS3Options(options, {});
    const sdkStore = await openS3Options(options, { LOKITS_S3_CLIENT: "sdk" });
    const random = new Random(5);
    const letters = [..."aZ9 +%&=?#:;,@$!'()*<>\"[]{}|^~-_ü日😀"];
    const word = () =>
      Array.from({ length: 6 }, () => letters[random.int(0, letters.length)]).join("");
    for (let round = 0; round < 30; round++) {
      const prefix = `p${word()}/`;
      const key = `${prefix}${word()}k`;
      // The first factor makes empty objects common. The range's size below does the same.
      const bytes = random.bytes(random.int(0, 4) * random.int(0, 9000));
      // Upload from shared memory too, because that is where worker threads put encoded chunks. The
      // view starts at an offset of 3, so that it differs from its buffer.
      const shared = new Uint8Array(new SharedArrayBuffer(bytes.length + 3), 3);
      shared.set(bytes);
      await (round % 2 === 0 ? fetchStore.put(key, shared) : sdkStore.put(key, bytes));
      const range = { offset: random.int(0, 9000), size: random.int(0, 3) * random.int(0, 9000) };
      const read = async (store: ObjectStore) => ({
        whole: await store.get(key),
        part: await store.get(key, { range }),
        absent: await store.get(`${key}x`),
        listed: await Array.fromAsync(store.list(prefix)),
      });
      const found = await read(fetchStore);
      assert.deepEqual(found, await read(sdkStore), key);
      assert.deepEqual([found.whole, found.listed[0]?.key], [bytes, key]);
    }
    assert.deepEqual(await fetchStore.folders(""), await sdkStore.folders(""));
    const unauthorized = await openS3Options({ ...options, secret_access_key: "wrong" }, {});
    await assert.rejects(unauthorized.get("a"), /SignatureDoesNotMatch/);
  });
}
