/**
 * Tests the recovery of orphans: chunks that were stored but never indexed, as happens when an
 * ingester crashes.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import { Unavailable } from "../../model/errors.ts";
import { DAY_MS } from "../../model/schema.ts";
import { removeClaims } from "../store/upload-claims.ts";
import { runPass } from "./pass.ts";
import { CompactorTestEnv, DAY_0, HOUR_MS } from "./testing/test-env.ts";

const NOW = DAY_0 + DAY_MS + HOUR_MS;

function setUp() {
  const env = new CompactorTestEnv({ nowMs: NOW });
  /**
   * Stores an unindexed chunk with lines around midnight. Returns a function that uploads its index
   * file.
   */
  const storeOrphan = async (...texts: string[]) => {
    const bucket = env.openBucket("killed");
    const upload = bucket.uploadIndex.bind(bucket);
    bucket.uploadIndex = async () => {};
    const lines = texts.map((line, index) => ({ timeMs: DAY_0 + DAY_MS - 1 + index, line }));
    await env.storeChunks([{ tenant: "t", labels: { app: "a" }, lines }], bucket);
    return upload;
  };
  /** Advances the clock, runs a compactor pass and returns the indexed lines. */
  const runPassAfterHours = async (hours: number, { retentionEnabled = true } = {}) => {
    await env.clock.advance(hours * HOUR_MS);
    await runPass(env.passOptions({ enabled: retentionEnabled }));
    return (await env.indexedLines()).map((line) => line.split(" ").at(-1));
  };
  const requestSecretDeletion = () =>
    env.requestDelete({
      tenant: "t",
      id: "00000001",
      query: '{app="a"} |= "secret"',
      startMs: 0,
      endMs: NOW,
    });
  const anyChunkHasSecret = async () => {
    const objects = await Promise.all((await env.chunkKeys()).map((key) => env.objects.get(key)));
    return objects.some((bytes) => fromUtf8(bytes!).includes("secret"));
  };
  return { env, storeOrphan, runPassAfterHours, requestSecretDeletion, anyChunkHasSecret };
}

test("an orphan is indexed after an hour, and a late index upload changes nothing", async () => {
  const { env, storeOrphan, runPassAfterHours } = setUp();
  const upload = await storeOrphan("one", "two");
  assert.deepEqual(await runPassAfterHours(0.5), []);
  assert.deepEqual(await runPassAfterHours(1), ["one", "two"]);
  // The chunk crosses midnight, so it is indexed in two tables.
  assert.equal((await env.objects.folders("index/")).folders.length, 2);
  const adopted = await env.indexedChunks();
  await upload();
  assert.deepEqual(await env.indexedChunks(), adopted);
});

test("retention removes an orphan", async () => {
  const { env, storeOrphan, runPassAfterHours } = setUp();
  env.setLimits("t", { retentionPeriodMs: DAY_MS });
  await storeOrphan("one", "two");
  await runPassAfterHours(72);
  assert.deepEqual(await env.chunkKeys(), []);
});

test("a delete request reaches an orphan of any age and keeps its other lines", async () => {
  const { env, storeOrphan, runPassAfterHours, requestSecretDeletion, anyChunkHasSecret } = setUp();
  await requestSecretDeletion();
  await env.clock.advance(25 * HOUR_MS);
  await storeOrphan("secret", "other");
  await storeOrphan("unrelated");
  assert.deepEqual(await runPassAfterHours(0), ["other"]);
  assert.equal((await env.requests.list())[0]!.status, "processed");
  assert.equal(await anyChunkHasSecret(), false);
});

test("a request is not processed while an unclaimed orphan has its lines", async () => {
  for (const line of ["secret", "harmless"]) {
    const { env, storeOrphan, runPassAfterHours, requestSecretDeletion } = setUp();
    await requestSecretDeletion();
    await storeOrphan(line);
    await removeClaims(env.objects, Infinity);
    for (const hours of [25, 3, 3]) assert.deepEqual(await runPassAfterHours(hours), []);
    const { status } = (await env.requests.list())[0]!;
    assert.equal(status, line === "secret" ? "received" : "processed");
    assert.equal((await env.chunkKeys()).length, 1);
  }
});

test("an unclaimed orphan that cannot be read holds back only the requests of its tenant", async () => {
  const { env, storeOrphan, runPassAfterHours, requestSecretDeletion } = setUp();
  await requestSecretDeletion();
  const query = '{app="a"}';
  await env.requestDelete({ tenant: "u", id: "00000002", query, startMs: 0, endMs: NOW });
  await storeOrphan("secret");
  await removeClaims(env.objects, Infinity);
  const [orphanKey] = await env.chunkKeys();
  const get = env.objects.get.bind(env.objects);
  env.objects.get = (key, options) =>
    key === orphanKey ? Promise.reject(new Unavailable("EACCES")) : get(key, options);
  for (const hours of [25, 3, 3]) await runPassAfterHours(hours);
  assert.deepEqual(
    (await env.requests.list()).map(({ tenant, status }) => `${tenant} ${status}`),
    ["t received", "u processed"],
  );
});

test("repetitions of a request do not keep another request out of the batch", async () => {
  const { env, runPassAfterHours } = setUp();
  const request = { tenant: "t", query: '{app="a"}', startMs: 0, endMs: NOW };
  for (let id = 100; id < 180; id++) await env.requestDelete({ ...request, id: `00000${id}` });
  await env.requestDelete({ ...request, id: "00000001", startMs: 1 });
  await runPassAfterHours(25);
  const waiting = (await env.requests.list()).filter(({ status }) => status === "received");
  assert.equal((await env.requests.rewritten()).length, waiting.length);
});

test("an orphan that a processed request missed is indexed without the deleted lines", async () => {
  const { env, storeOrphan, runPassAfterHours, requestSecretDeletion, anyChunkHasSecret } = setUp();
  await storeOrphan("secret", "other");
  await storeOrphan("secret");
  await requestSecretDeletion();
  const { tenant, id } = (await env.requests.list())[0]!;
  // Marks part 0 of the request as processed without removing anything.
  await env.requests.process(tenant, id, 0, {
    processedMs: NOW + 1,
    linesMatched: 0,
    linesRemoved: 0,
    chunksRemoved: 0,
    chunksRewritten: 0,
  });
  assert.deepEqual(await runPassAfterHours(2), ["other"]);
  assert.equal(await anyChunkHasSecret(), false);
});

test("matching lines that were stored after a request are neither indexed nor destroyed", async () => {
  const { env, storeOrphan, runPassAfterHours, requestSecretDeletion, anyChunkHasSecret } = setUp();
  await requestSecretDeletion();
  await runPassAfterHours(25);
  await env.clock.advance(HOUR_MS);
  await storeOrphan("secret");
  assert.deepEqual(await runPassAfterHours(2), []);
  assert.equal(await anyChunkHasSecret(), true);
});

for (const key of ["other/index_19658/1-a.tsdb.gz", "index/delete_requests/delete_requests.gz"]) {
  test(`orphans are not recovered if ${key} shows that Loki also uses the bucket`, async () => {
    const { env, storeOrphan } = setUp();
    await storeOrphan("one");
    await env.clock.advance(2 * HOUR_MS);
    await env.objects.put(key, Uint8Array.of(1));
    await runPass(env.passOptions());
    await env.objects.delete(key);
    assert.equal((await env.leakedChunks()).length, 1);
  });
}

test("with retention off, orphan recovery does not restore tables that were deleted externally", async () => {
  const { env, storeOrphan, runPassAfterHours } = setUp();
  await storeOrphan("old");
  const lines = [{ timeMs: NOW + DAY_MS, line: "new" }];
  await env.storeChunks([{ tenant: "t", labels: { app: "a" }, lines }]);
  assert.deepEqual(await runPassAfterHours(48, { retentionEnabled: false }), ["new"]);
});

test("a large bucket is scanned once a day", async () => {
  const { env, storeOrphan, runPassAfterHours } = setUp();
  // These unrelated objects make the bucket count as large.
  for (let index = 0; index < 10_000; index++)
    await env.objects.put(`x/${index}`, new Uint8Array());
  await storeOrphan("one");
  await runPassAfterHours(0);
  assert.deepEqual(await runPassAfterHours(23), []);
  assert.deepEqual(await runPassAfterHours(1), ["one"]);
});

test("with recovery off, neither retention nor deletes touch an unindexed chunk", async () => {
  const { env, storeOrphan, requestSecretDeletion, anyChunkHasSecret } = setUp();
  env.setLimits("t", { retentionPeriodMs: DAY_MS });
  await storeOrphan("secret", "other");
  await requestSecretDeletion();
  await env.clock.advance(72 * HOUR_MS);
  await runPass(env.passOptions({}, { ignoresOrphans: true }));
  assert.equal((await env.leakedChunks()).length, 1);
  assert.equal(await anyChunkHasSecret(), true);
});

test("chunks that Loki wrote after its last upload of delete requests are left alone", async () => {
  const { env, storeOrphan } = setUp();
  await env.objects.put("index/delete_requests/delete_requests.gz", Uint8Array.of(1));
  await env.clock.advance(HOUR_MS);
  await storeOrphan("expired by Loki");
  await env.clock.advance(2 * HOUR_MS);
  assert.equal((await runPass(env.passOptions())).orphans, 0);
  await env.clock.advance(HOUR_MS);
  await storeOrphan("written by lokits");
  await env.clock.advance(2 * DAY_MS);
  assert.equal((await runPass(env.passOptions())).orphans, 1);
});

test("the chunks of another index are neither indexed nor deleted, even with our labels", async () => {
  const { env, runPassAfterHours, requestSecretDeletion } = setUp();
  const store = (target: CompactorTestEnv, ...texts: string[]) => {
    const lines = texts.map((line, index) => ({ timeMs: DAY_0 + index, line }));
    return target.storeChunks([{ tenant: "t", labels: { app: "a" }, lines }]);
  };
  const other = new CompactorTestEnv({ nowMs: NOW });
  await store(env, "one", "two");
  await store(other, "their-secret", "theirs");
  const [key] = await other.chunkKeys();
  await env.objects.put(key!, (await other.objects.get(key!))!);
  await requestSecretDeletion();
  env.setLimits("t", { retentionPeriodMs: 5 * DAY_MS });
  assert.deepEqual(await runPassAfterHours(25), ["one", "two"]);
  assert.deepEqual(await runPassAfterHours(240), []);
  assert.deepEqual(await env.chunkKeys(), [key]);
});

test("an unclaimed orphan is ours if its lines were flushed again", async () => {
  const { env, storeOrphan, runPassAfterHours, requestSecretDeletion, anyChunkHasSecret } = setUp();
  await storeOrphan("secret", "other");
  for await (const { key } of env.objects.list("lokits/uploads/")) await env.objects.delete(key);
  const lines = ["secret", "other", "third"].map((line, index) => ({
    timeMs: DAY_0 + DAY_MS - 1 + index,
    line,
  }));
  await env.storeChunks([{ tenant: "t", labels: { app: "a" }, lines }]);
  await requestSecretDeletion();
  assert.deepEqual(await runPassAfterHours(25), ["other", "third"]);
  assert.equal(await anyChunkHasSecret(), false);
});

test("a claim is removed by its index upload, or else by the compactor", async () => {
  const { env, storeOrphan, runPassAfterHours } = setUp();
  const countClaims = async () => (await env.objects.folders("lokits/uploads/")).objects.length;
  const upload = await storeOrphan("one");
  assert.equal(await countClaims(), 1);
  await upload();
  assert.equal(await countClaims(), 0);
  await storeOrphan("two");
  assert.deepEqual(await runPassAfterHours(8 * 24), ["one", "two"]);
  assert.equal(await countClaims(), 0);
});
