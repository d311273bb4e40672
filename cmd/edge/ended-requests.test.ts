/**
 * Tests that a request to the serverless worker does not hang on I/O that another request started.
 * Cloudflare cancels a request's pending I/O when that request ends.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { WITHOUT_WORKERD as skip } from "../../scripts/integration/miniflare.ts";
import { MockS3 } from "../../scripts/integration/mock-s3.ts";
import { buildS3Bindings, type WorkerClient, withWorker } from "./testing/worker-harness.ts";

/** A delay that makes the mock store respond only after the worker has sent its response. */
const SLOW_MS = 100;

test(
  "a background refresh of the index listing completes after the response has been sent",
  { skip },
  () =>
    withS3Worker(async (worker, s3) => {
      const values = [[`${Date.now() - 1000}000000`, "paid"] as const];
      const pushed = [{ stream: { app: "shop" }, values }];
      await worker.push(pushed);
      await worker.triggerCron("store");
      assert.deepEqual(await worker.queryStreams({ query: '{app="shop"}' }), pushed);
      // Hide the index file from listings. The refresh then needs a second request, which looks the
      // file up by name.
      s3.transformListing = (keys) => keys.filter((key) => !key.endsWith(".tsdb.gz"));
      let lookups = 0;
      // This hook injects no error. It only counts lookups and delays each response.
      s3.fault = async ({ key }) => {
        if (key.endsWith(".tsdb.gz")) lookups++;
        await Bun.sleep(SLOW_MS);
        return undefined;
      };
      // A second lookup shows that the first refresh ended and another one began.
      while (lookups < 2) {
        assert.deepEqual(await worker.queryStreams({ query: '{app="shop"}' }), pushed);
        await Bun.sleep(2 * SLOW_MS);
      }
    }),
);

test("a worker starts although its first client disconnects", { skip }, () =>
  withS3Worker(async (worker, s3) => {
    const first = new AbortController();
    // Disconnect the client while the starting worker waits for the store.
    s3.fault = async () => {
      first.abort();
      await Bun.sleep(SLOW_MS);
      return undefined;
    };
    await assert.rejects(worker.request("/loki/api/v1/labels", { signal: first.signal }));
    await Bun.sleep(2 * SLOW_MS);
    assert.equal((await worker.request("/loki/api/v1/labels")).status, 200);
  }),
);

async function withS3Worker(
  run: (worker: WorkerClient, s3: MockS3) => Promise<void>,
): Promise<void> {
  const s3 = await new MockS3("S3").listen();
  await s3.makeBucket("logs");
  const bindings = buildS3Bindings(s3, "logs");
  await withWorker({ bindings }, (worker) => run(worker, s3)).finally(() => s3.close());
}
