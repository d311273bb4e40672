/** The worker as its page says to run it: in workerd over R2, on Deno and on Bun over S3. */
import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { freePort } from "../../scripts/integration/free-port.ts";
import { withoutWorkerd as skip } from "../../scripts/integration/miniflare.ts";
import { MockS3 } from "../../scripts/integration/mock-s3.ts";
import { eventually, withBackgroundProcess } from "../testing/external-programs.ts";
import { inFolder, testedRuntime } from "../testing/process.ts";
import { bindingsFor, Deployed, SETTINGS, withWorker, workerScript } from "./testing/deployed.ts";

const r2Buckets = ["LOKITS_BUCKET"];

test("in workerd it takes and finds lines, has the page, and lets no stranger in", {
  skip,
}, async () => {
  await withWorker({ bindings: SETTINGS, r2Buckets }, doesItsJob);
});

for (const runtime of ["deno", "bun"]) {
  test(`on ${runtime} it does the same`, async () => {
    const s3 = await new MockS3("S3").listen();
    await s3.makeBucket("logs");
    await inFolder(async (folder) => {
      const file = join(folder, "worker.mjs");
      const port = await freePort();
      await writeFile(file, await workerScript());
      const variables = Object.entries(bindingsFor(s3, "logs")).map((pair) => pair.join("="));
      const flags = runtime === "deno" ? ["serve", "-Aq", "--no-lock"] : [];
      await withBackgroundProcess(
        "env",
        [...variables, testedRuntime(runtime)[0]!, ...flags, `--port=${port}`, file],
        async () => {
          const worker = new Deployed(`http://127.0.0.1:${port}`);
          await eventually(() => worker.ask("/ready"), 400);
          await doesItsJob(worker);
        },
      );
    }).finally(() => s3.close());
  });
}

const refuses = (name: string, bindings: Record<string, string>, words: RegExp) =>
  test(`a worker ${name} does not open, and says why`, { skip }, async () => {
    await withWorker({ bindings, r2Buckets }, async (worker) => {
      const answer = await worker.ask("/loki/api/v1/labels");
      assert.equal(answer.status, 500);
      assert.match(await answer.text(), words);
    });
  });

refuses("that nobody closed", {}, /bind a secret LOKITS_TOKEN/);
refuses(
  "with a password that it cannot check",
  { LOKITS_CONFIG: 'auth: {users: [{name: a, password_hash: "$argon2id$v=19$x", read: [fake]}]}' },
  /--algorithm bcrypt/,
);

async function doesItsJob(worker: Deployed): Promise<void> {
  const stranger = { headers: { authorization: "" } };
  assert.equal((await worker.ask("/loki/api/v1/labels", stranger)).status, 401);
  assert.equal((await worker.ask("/flush", { method: "POST", ...stranger })).status, 401);

  const pushed = [
    { stream: { app: "shop" }, values: [[`${Date.now() - 1000}000000`, "paid"] as const] },
  ];
  await worker.push(pushed);
  assert.ok((await worker.ask("/flush", { method: "POST" })).ok);
  assert.deepEqual(await worker.streams({ query: '{app="shop"}' }), pushed);

  const page = await (await fetch(worker.url, { headers: { accept: "text/html" } })).text();
  const [name] = /page\/main-\w+\.js/.exec(page) ?? assert.fail(page);
  const script = async (encoding: string) =>
    await (
      await fetch(`${worker.url}/${name}`, { headers: { "accept-encoding": encoding } })
    ).text();
  const plain = await script("identity");
  assert.ok(plain.includes("function"));
  assert.ok((await script("gzip")) === plain, "it is packed once");
}
