/**
 * Cloudflare drops a request's work when the request ends. Other requests that share that work must
 * still complete.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { withoutWorkerd as skip } from "../../scripts/integration/miniflare.ts";
import { MockS3 } from "../../scripts/integration/mock-s3.ts";
import { bindingsFor, type WorkerClient, withWorker } from "./testing/worker-harness.ts";

/** Long enough for the store to respond after the worker has. */
const SLOW_MS = 100;

test("a two-step listing refresh completes after the response was sent", { skip }, () =>
  withS3Worker(async (worker, s3) => {
    const values = [[`${Date.now() - 1000}000000`, "paid"] as const];
    const pushed = [{ stream: { app: "shop" }, values }];
    await worker.push(pushed);
    await worker.trigger("store");
    assert.deepEqual(await worker.streams({ query: '{app="shop"}' }), pushed);
    // A recent index file that is missing from the listing is fetched by name.
    s3.listed = (keys) => keys.filter((key) => !key.endsWith(".tsdb.gz"));
    let lookups = 0;
    s3.fault = async ({ key }) => {
      if (key.endsWith(".tsdb.gz")) lookups++;
      await Bun.sleep(SLOW_MS);
      return undefined;
    };
    while (lookups < 2) {
      assert.deepEqual(await worker.streams({ query: '{app="shop"}' }), pushed);
      await Bun.sleep(2 * SLOW_MS);
    }
  }),
);

test("a worker starts although its first client disconnects", { skip }, () =>
  withS3Worker(async (worker, s3) => {
    const first = new AbortController();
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
  const bindings = bindingsFor(s3, "logs");
  await withWorker({ bindings }, (worker) => run(worker, s3)).finally(() => s3.close());
}
