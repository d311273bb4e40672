/** Tests the workaround for Bun's process-wide limit of 256 concurrent `fetch` calls. */
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { isolateAwsEnvironment } from "../../scripts/integration/aws-environment.ts";
import { openConfiguredStore } from "../../scripts/integration/configured-store.ts";
import { MockS3 } from "../../scripts/integration/mock-s3.ts";
import { systemFetch } from "./network.ts";

after(isolateAwsEnvironment());

test("300 pending requests to a slow service do not block object store requests", async () => {
  const arrived = Promise.withResolvers<void>();
  const released = Promise.withResolvers<void>();
  let count = 0;
  using slow = Bun.serve({
    port: 0,
    hostname: "127.0.0.1",
    idleTimeout: 0,
    async fetch() {
      if (++count === 300) arrived.resolve();
      await released.promise;
      return new Response("late");
    },
  });
  const texts = Array.from({ length: 300 }, async () =>
    (await systemFetch(slow.url.href, {})).text(),
  );
  await arrived.promise;
  const service = await new MockS3("mock").listen();
  try {
    await service.makeBucket("logs");
    const aws = {
      endpoint: service.endpoint,
      bucketnames: "logs",
      region: "us-east-1",
      access_key_id: "id",
      secret_access_key: "secret",
    };
    const store = await openConfiguredStore("s3", { aws });
    await store.put("a:b c", Uint8Array.of(1, 2, 3));
    assert.deepEqual(
      await store.get("a:b c", { range: { offset: 1, size: 2 } }),
      Uint8Array.of(2, 3),
    );
    await store.delete("a:b c");
    assert.equal(await store.get("a:b c"), undefined);
  } finally {
    released.resolve();
    await service.close();
  }
  assert.deepEqual(new Set(await Promise.all(texts)), new Set(["late"]));
});
