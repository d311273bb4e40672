/** Chunks whose index upload never happened. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import { DAY_MS } from "../../model/schema.ts";
import { runPass } from "./pass.ts";
import { DAY_0, HOUR_MS, World } from "./testing/world.ts";

const NOW = DAY_0 + DAY_MS + HOUR_MS;

function given() {
  const world = new World({ nowMs: NOW });
  /** Stores a chunk that crosses midnight, and returns the index upload that was held back. */
  const orphan = async (...texts: string[]) => {
    const bucket = world.bucket("killed");
    const upload = bucket.uploadIndex.bind(bucket);
    bucket.uploadIndex = async () => {};
    const lines = texts.map((line, at) => ({ timeMs: DAY_0 + DAY_MS - 1 + at, line }));
    await world.store([{ tenant: "t", labels: { app: "a" }, lines }], bucket);
    return upload;
  };
  const passAfter = async (hours: number, enabled = true) => {
    await world.clock.advance(hours * HOUR_MS);
    await runPass(world.options({ enabled }));
    return (await world.lines()).map((line) => line.split(" ").at(-1));
  };
  const request = () =>
    world.delete({
      tenant: "t",
      id: "00000001",
      query: '{app="a"} |= "secret"',
      startMs: 0,
      endMs: NOW,
    });
  const hasSecret = async () => {
    const objects = await Promise.all(
      (await world.chunkKeys()).map((key) => world.objects.get(key)),
    );
    return objects.some((bytes) => fromUtf8(bytes!).includes("secret"));
  };
  return { world, orphan, passAfter, request, hasSecret };
}

test("an orphan is indexed after an hour, and a late index upload changes nothing", async () => {
  const { world, orphan, passAfter } = given();
  const upload = await orphan("one", "two");
  assert.deepEqual(await passAfter(0.5), []);
  assert.deepEqual(await passAfter(1), ["one", "two"]);
  assert.equal((await world.objects.folders("index/")).folders.length, 2);
  const adopted = await world.named();
  await upload();
  assert.deepEqual(await world.named(), adopted);
});

test("retention removes an orphan", async () => {
  const { world, orphan, passAfter } = given();
  world.limit("t", { retentionPeriodMs: DAY_MS });
  await orphan("one", "two");
  await passAfter(72);
  assert.deepEqual(await world.chunkKeys(), []);
});

test("a delete request reaches an orphan of any age and keeps its other lines", async () => {
  const { world, orphan, passAfter, request, hasSecret } = given();
  await request();
  await world.clock.advance(25 * HOUR_MS);
  await orphan("secret", "other");
  await orphan("unrelated");
  assert.deepEqual(await passAfter(0), ["other"]);
  assert.equal((await world.requests.list())[0]!.status, "processed");
  assert.equal(await hasSecret(), false);
});

test("an orphan that a processed request missed is indexed without the deleted lines", async () => {
  const { world, orphan, passAfter, request, hasSecret } = given();
  await orphan("secret", "other");
  await orphan("secret");
  await request();
  const { tenant, id } = (await world.requests.list())[0]!;
  await world.requests.process(tenant, id, 0, {
    processedMs: NOW + 1,
    linesMatched: 0,
    linesRemoved: 0,
    chunksRemoved: 0,
    chunksRewritten: 0,
  });
  assert.deepEqual(await passAfter(2), ["other"]);
  assert.equal(await hasSecret(), false);
});

test("matching lines that were stored after a request are neither indexed nor destroyed", async () => {
  const { world, orphan, passAfter, request, hasSecret } = given();
  await request();
  await passAfter(25);
  await world.clock.advance(HOUR_MS);
  await orphan("secret");
  assert.deepEqual(await passAfter(2), []);
  assert.equal(await hasSecret(), true);
});

for (const key of ["other/index_19658/1-a.tsdb.gz", "index/delete_requests/delete_requests.gz"]) {
  test(`unindexed chunks are left to the Loki that wrote ${key}`, async () => {
    const { world, orphan } = given();
    await orphan("one");
    await world.clock.advance(2 * HOUR_MS);
    await world.objects.put(key, Uint8Array.of(1));
    await runPass(world.options());
    await world.objects.delete(key);
    assert.equal((await world.orphans()).length, 1);
  });
}

test("without retention, days whose tables were removed from outside are not restored", async () => {
  const { world, orphan, passAfter } = given();
  await orphan("old");
  const lines = [{ timeMs: NOW + DAY_MS, line: "new" }];
  await world.store([{ tenant: "t", labels: { app: "a" }, lines }]);
  assert.deepEqual(await passAfter(48, false), ["new"]);
});

test("a large bucket is scanned once a day", async () => {
  const { world, orphan, passAfter } = given();
  for (let at = 0; at < 10_000; at++) await world.objects.put(`x/${at}`, new Uint8Array());
  await orphan("one");
  await passAfter(0);
  assert.deepEqual(await passAfter(23), []);
  assert.deepEqual(await passAfter(1), ["one"]);
});
