/** Cloudflare drops what a request has begun when that ends. Whoever waits for the same work is answered all the same. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { withoutWorkerd as skip } from "../../scripts/integration/miniflare.ts";
import { MockS3 } from "../../scripts/integration/mock-s3.ts";
import { bindingsFor, type Deployed, withWorker } from "./testing/deployed.ts";

/** A store that takes so long answers after the worker, which needs a few milliseconds. */
const SLOW_MS = 100;

test("a listing that is renewed behind an answer, in two steps, comes to its end", { skip }, () =>
  overS3(async (worker, s3) => {
    const values = [[`${Date.now() - 1000}000000`, "paid"] as const];
    const pushed = [{ stream: { app: "shop" }, values }];
    await worker.push(pushed);
    await worker.trigger("store");
    assert.deepEqual(await worker.streams({ query: '{app="shop"}' }), pushed);
    // A young index file that a listing lacks is looked for by its name.
    s3.listed = (keys) => keys.filter((key) => !key.endsWith(".tsdb.gz"));
    let looks = 0;
    s3.fault = async ({ key }) => {
      if (key.endsWith(".tsdb.gz")) looks++;
      await Bun.sleep(SLOW_MS);
      return undefined;
    };
    while (looks < 2) {
      assert.deepEqual(await worker.streams({ query: '{app="shop"}' }), pushed);
      await Bun.sleep(2 * SLOW_MS);
    }
  }),
);

test("a worker opens though its first client has left meanwhile", { skip }, () =>
  overS3(async (worker, s3) => {
    const first = new AbortController();
    s3.fault = async () => {
      first.abort();
      await Bun.sleep(SLOW_MS);
      return undefined;
    };
    await assert.rejects(worker.ask("/loki/api/v1/labels", { signal: first.signal }));
    await Bun.sleep(2 * SLOW_MS);
    assert.equal((await worker.ask("/loki/api/v1/labels")).status, 200);
  }),
);

async function overS3(run: (worker: Deployed, s3: MockS3) => Promise<void>): Promise<void> {
  const s3 = await new MockS3("S3").listen();
  await s3.makeBucket("logs");
  const bindings = bindingsFor(s3, "logs");
  await withWorker({ bindings }, (worker) => run(worker, s3)).finally(() => s3.close());
}
