/**
 * Tests the Cloudflare R2 object store with stubs, and against the R2 simulator of workerd,
 * Cloudflare's runtime. The simulator works only from Node.
 */

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { objectStoreContract } from "../../../core/ports/object-store.contract.ts";
import { startWorkerd, WITHOUT_WORKERD } from "../../../scripts/integration/miniflare.ts";
import { request } from "../request.ts";
import type { R2Bucket } from "./binding.ts";
import { R2ObjectStore } from "./object-store.ts";

const clock = { sleep: async () => {} };

test("R2: an internal error is retried, but a permission error is not", async () => {
  // The outcome of each call to the bucket, where undefined means "not found". The first `get` uses
  // three. The second would reach "unused" only if it retried.
  const errors = [
    "internal error (10001)",
    "unavailable (10043)",
    undefined,
    "denied (10003)",
    "unused",
  ];
  const get = async () => {
    const text = errors.shift();
    if (text !== undefined) throw new Error(text);
    return null;
  };
  const store = new R2ObjectStore({ get } as unknown as R2Bucket, clock);
  assert.equal(await store.get("a"), undefined);
  await assert.rejects(store.get("a"), /denied/);
});

test("the subrequest limit is a client error that names its setting, for R2 and for fetch", async () => {
  const expected = { status: 400, message: /limits\.subrequests/ };
  for (const text of [
    "Too many subrequests.",
    "Too many API requests by single worker invocation.",
  ]) {
    const get = () => Promise.reject(new Error(text));
    await assert.rejects(
      new R2ObjectStore({ get } as unknown as R2Bucket, clock).get("a"),
      expected,
    );
    const attempt = { signal: new AbortController().signal, progress: () => {} };
    await assert.rejects(request(new URL("http://127.0.0.1"), attempt, {}, get), expected);
  }
});

const isBun = process.versions["bun"] !== undefined;
const skipReason = isBun ? "it runs on Node" : WITHOUT_WORKERD;
if (skipReason) test(`R2: ${skipReason}`, { skip: true }, () => {});
else await registerContractTests();

async function registerContractTests(): Promise<void> {
  const workerd = await startWorkerd({
    modules: true,
    script: "export default { fetch: () => new Response() }",
    // Buckets must be declared in advance, and each contract test takes a fresh one.
    r2Buckets: Array.from({ length: 20 }, (_, index) => `B${index}`),
  });
  after(() => workerd.dispose());
  let next = 0;
  objectStoreContract("R2", async () => {
    return new R2ObjectStore(withPlainConditions(await workerd.getR2Bucket(`B${next++}`)), clock);
  });
}

/** Converts conditions to plain objects, since Headers cannot be passed to the simulator. */
function withPlainConditions(bucket: R2Bucket): R2Bucket {
  const put = (key: string, value: Uint8Array, options: { onlyIf?: Headers } = {}) => {
    const onlyIf = { etagDoesNotMatch: options.onlyIf?.get("if-none-match") };
    const plain = options.onlyIf === undefined ? {} : { onlyIf };
    return bucket.put(key, value, plain as unknown as { onlyIf?: Headers });
  };
  return {
    put,
    get: (...args) => bucket.get(...args),
    head: (key) => bucket.head(key),
    list: (args) => bucket.list(args),
    delete: (key) => bucket.delete(key),
  };
}
