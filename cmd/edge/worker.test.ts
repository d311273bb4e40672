/**
 * Smoke tests of the serverless worker on each supported platform: Cloudflare's workerd with an R2
 * bucket, and Deno and Bun with S3.
 */
import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { freePort } from "../../scripts/integration/free-port.ts";
import { WITHOUT_WORKERD as skip } from "../../scripts/integration/miniflare.ts";
import { MockS3 } from "../../scripts/integration/mock-s3.ts";
import { eventually, withBackgroundProcess } from "../testing/external-programs.ts";
import { inFolder, testedRuntime } from "../testing/process.ts";
import {
  BASE_BINDINGS,
  buildS3Bindings,
  WorkerClient,
  withWorker,
  workerScript,
} from "./testing/worker-harness.ts";

const r2Buckets = ["LOKITS_BUCKET"];

test("in workerd, the worker serves pushes, queries and the UI, and requires authentication", {
  skip,
}, async () => {
  await withWorker({ bindings: BASE_BINDINGS, r2Buckets }, assertServes);
});

for (const runtime of ["deno", "bun"]) {
  test(`on ${runtime}, the worker serves pushes, queries and the UI, and requires authentication`, async () => {
    const s3 = await new MockS3("S3").listen();
    await s3.makeBucket("logs");
    await inFolder(async (folder) => {
      const file = join(folder, "worker.mjs");
      const port = await freePort();
      await writeFile(file, await workerScript());
      const variables = Object.entries(buildS3Bindings(s3, "logs")).map((pair) => pair.join("="));
      const flags = runtime === "deno" ? ["serve", "-Aq", "--no-lock"] : [];
      await withBackgroundProcess(
        "env",
        [...variables, testedRuntime(runtime)[0]!, ...flags, `--port=${port}`, file],
        async () => {
          const worker = new WorkerClient(`http://127.0.0.1:${port}`);
          // The 400 retries allow about 80 seconds for the start.
          await eventually(() => worker.request("/ready"), 400);
          await assertServes(worker);
        },
      );
    }).finally(() => s3.close());
  });
}

const testStartFailure = (name: string, bindings: Record<string, string>, message: RegExp) =>
  test(`a worker ${name} fails to start and reports the cause`, { skip }, async () => {
    await withWorker({ bindings, r2Buckets }, async (worker) => {
      const response = await worker.request("/loki/api/v1/labels");
      assert.equal(response.status, 500);
      assert.match(await response.text(), message);
    });
  });

testStartFailure("without authentication", {}, /bind a secret LOKITS_TOKEN/);
testStartFailure(
  "with an argon2 password hash",
  { LOKITS_CONFIG: 'auth: {users: [{name: a, password_hash: "$argon2id$v=19$x", read: [fake]}]}' },
  /--algorithm bcrypt/,
);

async function assertServes(worker: WorkerClient): Promise<void> {
  const anonymous = { headers: { authorization: "" } };
  assert.equal((await worker.request("/loki/api/v1/labels", anonymous)).status, 401);
  assert.equal((await worker.request("/flush", { method: "POST", ...anonymous })).status, 401);

  const pushed = [
    { stream: { app: "shop" }, values: [[`${Date.now() - 1000}000000`, "paid"] as const] },
  ];
  await worker.push(pushed);
  assert.deepEqual(await worker.queryStreams({ query: '{app="shop"}' }), pushed);
  assert.ok((await worker.request("/flush", { method: "POST" })).ok);
  assert.deepEqual(await worker.queryStreams({ query: '{app="shop"}' }), pushed);

  const page = await (await fetch(worker.url, { headers: { accept: "text/html" } })).text();
  const [name] = /page\/main-\w+\.js/.exec(page) ?? assert.fail(page);
  const script = async (encoding: string) =>
    await (
      await fetch(`${worker.url}/${name}`, { headers: { "accept-encoding": encoding } })
    ).text();
  const plain = await script("identity");
  assert.ok(plain.includes("function"));
  assert.ok((await script("gzip")) === plain, "the script is compressed only once");
}
