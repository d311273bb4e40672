/**
 * Tests both S3 adapters with EKS web identity credentials (IRSA), for a role that may only list,
 * put, get and delete objects.
 */

import assert from "node:assert/strict";
import { mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { Unavailable } from "../../core/model/errors.ts";
import type { Clock } from "../../core/ports/clock.ts";
import type { ObjectStore } from "../../core/ports/object-store.ts";
import { SimClock } from "../../core/sim/clock.ts";
import { Random } from "../../core/sim/random.ts";
import { readS3Settings, type S3Settings } from "../../core/storage/objstore/s3-settings.ts";
import { createBucketRole, enforcePermissions, ROLE_ARN, startStsProxy } from "./aws-account.ts";
import { startMoto } from "./moto.ts";

export interface WebIdentityTestOptions {
  readonly roleArn: string;
  readonly tokenFile: string;
  readonly stsEndpoint: string;
  /** The clock that determines when credentials are refreshed. */
  readonly clock: Clock;
}

export function webIdentityTests(
  name: string,
  createStore: (settings: S3Settings, identity: WebIdentityTestOptions) => ObjectStore,
): void {
  test(`${name}: all operations work with a role, a token file and four permissions`, async (t) => {
    const moto = await startMoto();
    if (moto === undefined) return t.skip("moto is not installed (.ci/run installs it)");
    const sts = await startStsProxy(moto);
    try {
      await moto.makeBucket("my-logs");
      await moto.makeBucket("not-mine");
      await createBucketRole(moto, "my-logs");
      const tokenFile = join(await mkdtemp(join(tmpdir(), "lokits-irsa-")), "token");
      await writeFile(tokenFile, "token-1");
      const clock = new SimClock(BigInt(Date.now()) * 1_000_000n);
      const identity = { roleArn: ROLE_ARN, tokenFile, stsEndpoint: sts.endpoint, clock };
      const open = (bucketnames: string) => {
        const options = { endpoint: moto.endpoint, region: "us-east-1", bucketnames };
        const backoff_config = { min_period: 5, max_period: 50, max_retries: 3 };
        return createStore(readS3Settings({ ...options, backoff_config }), identity);
      };
      const store = open("my-logs");
      const forbiddenStore = open("not-mine");

      // Credentials are refreshed shortly before they expire, with the current token from the file.
      sts.credentialLifetimeMs = 10 * 60_000;
      assert.equal(await store.get("fake/a"), undefined);
      assert.deepEqual([...new Set(sts.tokens)], ["token-1"]);
      sts.credentialLifetimeMs = undefined;
      await writeFile(tokenFile, "token-2\n");
      await clock.advance(9 * 60_000);
      const requestCount = sts.tokens.length;
      assert.equal(await store.get("fake/a"), undefined);
      assert.deepEqual(
        sts.tokens.slice(requestCount).map((token) => token.trim()),
        ["token-2"],
      );
      // The policy is not enforced yet, so this store can still list its bucket.
      assert.deepEqual(await forbiddenStore.folders(""), { folders: [], objects: [] });
      assert.deepEqual(await Array.fromAsync(store.list("")), []);

      // Do not list objects after this point. moto 5.2 mistakes a listing's query for its body and
      // rejects the signature.
      await enforcePermissions(moto);
      const big = new Random(1).bytes(9 * 1024 * 1024);
      assert.equal(await store.put("fake/a", new Uint8Array(3)), true);
      assert.equal(await store.put("lease", new Uint8Array(1), { ifAbsent: true }), true);
      assert.equal(await store.put("lease", new Uint8Array(1), { ifAbsent: true }), false);
      assert.equal(await store.put("fake/big", big), true);
      assert.equal((await store.get("fake/big"))?.length, big.length);
      assert.equal((await store.get("fake/a", { range: { offset: 1, size: 9 } }))?.length, 2);
      assert.equal(await store.get("fake/none"), undefined);
      await store.delete("fake/a");
      assert.equal(await store.get("fake/a"), undefined);

      // The policy is enforced.
      await assert.rejects(forbiddenStore.put("fake/a", big.subarray(0, 9)), (error: unknown) => {
        assert.ok(error instanceof Unavailable, String(error));
        assert.match(
          error.message,
          /^put fake\/a in bucket not-mine: AccessDenied.*\(status 403\)$/,
        );
        return true;
      });
    } finally {
      await sts.close();
      await moto.close();
    }
  });
}
