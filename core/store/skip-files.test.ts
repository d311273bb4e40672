/** Skip files come and go with their chunks, and no answer depends on them. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { portableSearch } from "../bytes/search.ts";
import { utf8 } from "../bytes/text.ts";
import { encodeChunk } from "../chunk/builder.ts";
import { chunkKey } from "../chunk/keys.ts";
import { encodeObject } from "../chunk/object.ts";
import { portableCodecs } from "../compress/table.ts";
import { ENCODINGS } from "../ports/codecs.ts";
import { SimClock } from "../sim/clock.ts";
import { MemoryObjectStore } from "../sim/store.ts";
import { candidatesOf } from "../skip/block-filters.ts";
import { makeSkipFile } from "../skip/make-file.ts";
import { SkipFile } from "../skip/skip-file.ts";
import { wantedOf } from "../skip/text-filter.ts";
import { ChunkStore } from "./chunks/chunks.ts";
import { SKIP_PREFIX, SkipFiles } from "./skip-files.ts";

const LINE = "login failed for user282";

async function given() {
  const objects = new MemoryObjectStore();
  const open = () =>
    new ChunkStore({
      objects,
      form: "plain",
      makeSkipFile: (chunk) =>
        makeSkipFile(chunk, { codecs: portableCodecs, search: portableSearch }),
    });
  const text = utf8(LINE);
  const block = {
    rows: 1,
    times: BigInt64Array.of(5_000_000n),
    text,
    starts: Uint32Array.of(0),
    ends: Uint32Array.of(text.length),
  };
  const codecs = { codecs: portableCodecs, format: 4, encoding: ENCODINGS.snappy } as const;
  const ref = { fromMs: 5, throughMs: 5, checksum: 1, kb: 1, entries: 1 };
  const id = { tenant: "t", fingerprint: 7n };
  const chunk = await encodeChunk([block], codecs);
  const object = encodeObject({ ...id, ...ref, labels: [], chunk });
  const chunks = open();
  await chunks.put({ ...id, tenant: "t" as never, labels: [], ref, object });
  const keys = async () => (await Array.fromAsync(objects.list(SKIP_PREFIX))).map(({ key }) => key);
  return { chunks, open, objects, place: { ...id, ref }, keys };
}

test("a chunk that is put has a skip file, and takes it along when it goes", async () => {
  const { chunks, open, place, keys } = await given();
  assert.equal((await keys()).length, 1);
  const skip = (await open().skips.get(place, {}))!;
  assert.deepEqual(candidatesOf(skip.filters, wantedOf([[LINE.slice(3, 20)]])), [0]);
  assert.deepEqual(candidatesOf(skip.filters, wantedOf([["this is not in the line"]])), []);
  await chunks.remove(place);
  assert.deepEqual(await keys(), []);
  assert.equal(await open().skips.get(place, {}), undefined);
});

test("a server's chunks do not wait for theirs, and those that went meanwhile get none", async () => {
  const { objects, place, keys } = await given();
  const object = (await objects.get(chunkKey("v13", place.tenant, 7n, place.ref)))!;
  let giveTime!: () => void;
  const time = new Promise<void>((done) => (giveTime = done));
  const chunks = new ChunkStore({
    objects,
    form: "plain",
    skipFilesLater: true,
    makeSkipFile: async (chunk) => {
      await time;
      return await makeSkipFile(chunk, { codecs: portableCodecs, search: portableSearch });
    },
  });
  await chunks.remove(place);
  const refs = [1, 2].map((checksum) => ({ ...place.ref, checksum }));
  for (const ref of refs)
    await chunks.put({ ...place, tenant: "t" as never, labels: [], ref, object });
  assert.deepEqual(await keys(), []);
  await chunks.remove({ ...place, ref: refs[1]! });
  giveTime();
  for (let turn = 0; turn < 100 && (await keys()).length === 0; turn++) await sleep(1);
  assert.equal((await keys()).length, 1);
});

test("a damaged skip file is as good as none", async () => {
  const { open, objects, place, keys } = await given();
  const [key] = await keys();
  const bytes = (await objects.get(key!))!;
  for (let at = 0; at < bytes.length; at += 3) {
    const damaged = bytes.slice();
    damaged[at]! ^= 0x41;
    await objects.put(key!, damaged);
    assert.equal(await open().skips.get(place, {}), undefined, `byte ${at}`);
  }
});

test("a skip file that another process makes later is found after a while", async () => {
  for (const hasOthers of [false, true]) {
    const { objects, place, keys } = await given();
    const [key] = await keys();
    const bytes = (await objects.get(key!))!;
    await objects.delete(key!);
    if (hasOthers) await objects.put(`${SKIP_PREFIX}another`, bytes);
    const clock = new SimClock();
    const skips = new SkipFiles({ objects, clock });
    assert.equal(await skips.get(place, {}), undefined);
    await objects.put(key!, bytes);
    assert.equal(await skips.get(place, {}), undefined, "no request for each query");
    await clock.advance(60_000);
    assert.ok(await skips.get(place, {}));
  }
});

test("a query that is called off does not fail another that waits for the same file", async () => {
  const { objects, place } = await given();
  const get = objects.get.bind(objects);
  const leaving = new AbortController();
  objects.get = async (key, options) => {
    await sleep(0);
    leaving.abort(new Error("gone"));
    options?.signal?.throwIfAborted();
    return await get(key, options);
  };
  const skips = new SkipFiles({ objects });
  const first = assert.rejects(skips.get(place, { signal: leaving.signal }), /gone/);
  assert.ok(await skips.get(place, {}));
  await first;
});

test("a file that is made stays in memory only where queries are answered", async () => {
  const { chunks, objects, place, keys } = await given();
  const key = (await keys())[0]!;
  const skips = new SkipFiles({ objects, make: () => objects.get(key), isQueried: true });
  await skips.add(place, new Uint8Array());
  assert.equal(skips.held(place)?.blocks, 1);
  assert.equal(chunks.skips.held(place), undefined);
});

test("a query that comes again over more files than memory holds finds most of them there", async () => {
  const { objects, place, keys } = await given();
  const bytes = (await objects.get((await keys())[0]!))!;
  const places = Array.from({ length: 22 }, (_, checksum) => ({
    ...place,
    ref: { ...place.ref, checksum },
  }));
  const clock = new SimClock();
  const cacheBytes = 10 * new SkipFile(bytes).size;
  const skips = new SkipFiles({ objects, clock, cacheBytes, make: async () => bytes });
  for (const each of places) await skips.add(each, new Uint8Array());
  const missed = async (wanted: typeof places) => {
    let count = 0;
    for (const each of wanted) {
      if (skips.held(each) === undefined) count++;
      assert.ok(await skips.get(each, {}));
    }
    return count;
  };
  const [some, others] = [places.slice(0, 11), places.slice(11)];
  assert.equal(await missed(some), 11);
  for (let again = 0; again < 3; again++) assert.ok((await missed(some)) <= 5);
  // The pieces of a query follow each other closely.
  for (const each of others) assert.equal(await missed([each, each, each]), 1);
  await clock.advance(30_000);
  await missed(others.slice(0, 9));
  assert.equal(await missed(others.slice(0, 9)), 0);
});

test("what is unpacked of a file counts against the memory of all", async () => {
  const { objects, place, keys } = await given();
  const bytes = (await objects.get((await keys())[0]!))!;
  const cacheBytes = 2 * new SkipFile(bytes).size;
  const skips = new SkipFiles({ objects, cacheBytes, make: async () => bytes, isQueried: true });
  const other = { ...place, fingerprint: 8n };
  for (const each of [other, place]) await skips.add(each, new Uint8Array());
  assert.ok(skips.held(other));
  await skips.held(place)!.outline({ metadata: "all", words: new Set() }, portableCodecs);
  assert.deepEqual([skips.held(other), skips.held(place)?.blocks], [undefined, 1]);
});

test("a file that leaves the cache is released, unless it was asked for lately", async () => {
  const { objects, place, keys } = await given();
  const bytes = (await objects.get((await keys())[0]!))!;
  const clock = new SimClock();
  const parts = { objects, clock, cacheBytes: new SkipFile(bytes).size, isQueried: true };
  const skips = new SkipFiles({ ...parts, make: async () => bytes.slice() });
  let released = 0;
  for (const [checksum, waitMs] of [0, 31_000, 0].entries()) {
    const own = { ...place, ref: { ...place.ref, checksum } };
    await skips.add(own, new Uint8Array());
    assert.equal(released, checksum < 2 ? 0 : 1);
    skips.held(own)!.release = () => void released++;
    await clock.advance(waitMs);
  }
});
