/**
 * Tests the cache of index folder listings: expiry, store outages, and listings that omit files.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { StoreUnreachable, Unavailable } from "../../../model/errors.ts";
import type { CallOptions, Folders, GetOptions } from "../../../ports/object-store.ts";
import { SimClock, settle } from "../../../sim/clock.ts";
import { MemberClock } from "../../../sim/member-clock.ts";
import { MemoryObjectStore } from "../../../sim/store.ts";
import { type Lag, Listings } from "./listings.ts";

const MINUTE = 60_000;

/** A store that can fail, hang or return stale listings. */
class FaultyStore extends MemoryObjectStore {
  readonly requests: string[] = [];
  mode: "healthy" | "hanging" | "unreachable" = "healthy";
  readonly #pinned = new Map<string, Folders>();

  /** Pins the listing of a folder until `catchUp` is called. */
  pinListing(folder: string, listing: Folders): void {
    this.#pinned.set(folder, listing);
  }

  /** Freezes the listings of these folders at their current contents. */
  async freezeListings(...folders: string[]): Promise<void> {
    for (const folder of folders) this.pinListing(folder, await super.folders(folder));
  }

  catchUp(): void {
    this.#pinned.clear();
  }

  override async folders(prefix: string, options?: CallOptions): Promise<Folders> {
    this.requests.push(`list ${prefix}`);
    if (this.mode === "hanging") return await new Promise(() => {});
    if (this.mode === "unreachable") throw new StoreUnreachable("no answer");
    return this.#pinned.get(prefix) ?? (await super.folders(prefix, options));
  }

  override async get(key: string, options?: GetOptions): Promise<Uint8Array | undefined> {
    this.requests.push(`get ${key}`);
    return await super.get(key, options);
  }
}

async function setUp(...keys: string[]) {
  const clock = new SimClock();
  const store = new FaultyStore({ nowMs: () => clock.nowMs() });
  for (const key of keys) await store.put(key, new Uint8Array(1));
  // Age the files so that they do not count as recent.
  await clock.advance(60 * MINUTE);
  const listings = new Listings({ objects: store, clock });
  const lags: Lag[] = [];
  /** Lists a folder and returns its file names as one string, such as "a b". */
  const listFileNames = async (folder = "index/t_1/") => {
    const { keys: found } = await listings.get(folder, {
      onStale: (lag) => lags.push(lag),
    });
    return found.map((key) => key.slice(folder.length, -".tsdb".length)).join(" ");
  };
  const takeRequests = () => store.requests.splice(0);
  return { clock, store, listings, lags, listFileNames, takeRequests };
}

test("an expired listing is served while it is refreshed in the background", async () => {
  const { clock, store, listFileNames, takeRequests } = await setUp("index/t_1/a.tsdb");
  assert.equal(await listFileNames(), "a");
  await store.put("index/t_1/b.tsdb", new Uint8Array(1));
  // A listing is valid for one minute.
  await clock.advance(59_000);
  assert.equal(await listFileNames(), "a");
  assert.deepEqual(takeRequests(), ["list index/t_1/"]);
  await clock.advance(2000);
  assert.equal(await listFileNames(), "a");
  await settle();
  assert.equal(await listFileNames(), "a b");
  // A refresh that hangs does not block callers.
  store.mode = "hanging";
  await clock.advance(MINUTE + 1);
  assert.deepEqual([await listFileNames(), await listFileNames()], ["a b", "a b"]);
  // Each of the two expiries caused one request.
  assert.equal(takeRequests().length, 2);
});

test("after a long idle period the caller waits for a fresh listing", async () => {
  const { clock, store, listFileNames, lags } = await setUp("index/t_1/a.tsdb");
  await listFileNames();
  await store.put("index/t_1/b.tsdb", new Uint8Array(1));
  await clock.advance(10 * MINUTE);
  assert.equal(await listFileNames(), "a b");
  assert.deepEqual(lags, []);
});

test("during an outage the last listing is served and its age is reported", async () => {
  const { clock, store, listFileNames, lags } = await setUp("index/t_1/a.tsdb");
  await listFileNames();
  await clock.advance(7 * MINUTE);
  store.mode = "unreachable";
  assert.equal(await listFileNames(), "a");
  assert.deepEqual(
    lags.splice(0).map(({ ageMs, cause }) => [ageMs, cause.message]),
    [[7 * MINUTE, "no answer"]],
  );
  await assert.rejects(listFileNames("index/t_2/"), Unavailable);
  store.mode = "healthy";
  await store.put("index/t_1/b.tsdb", new Uint8Array(1));
  assert.equal(await listFileNames(), "a b");
  assert.equal(await listFileNames("index/t_2/"), "");
  assert.deepEqual(lags, []);
});

test("uploaded and previously seen files stay listed while the store's listing lags", async () => {
  const { clock, store, listings, listFileNames } = await setUp("index/t_1/a.tsdb");
  assert.equal(await listFileNames(), "a");
  assert.deepEqual((await listings.get("index/")).folders, ["t_1"]);
  await store.freezeListings("index/", "index/t_1/", "index/t_2/");
  for (const key of ["index/t_1/b.tsdb", "index/t_2/c.tsdb"]) {
    await store.put(key, new Uint8Array(1));
    listings.add(key);
  }
  for (let minute = 0; minute < 5; minute++) {
    assert.deepEqual((await listings.get("index/")).folders, ["t_1", "t_2"], `minute ${minute}`);
    assert.deepEqual(
      [await listFileNames(), await listFileNames("index/t_2/")],
      ["a b", "c"],
      `minute ${minute}`,
    );
    await clock.advance(2 * MINUTE);
  }
  store.catchUp();
  assert.deepEqual([await listFileNames(), await listFileNames("index/t_2/")], ["a b", "c"]);
  // Replicas of the store disagree, so the file is in one listing but not the next.
  const before = await store.folders("index/t_1/");
  await store.put("index/t_1/d.tsdb", new Uint8Array(1));
  await clock.advance(2 * MINUTE);
  assert.equal(await listFileNames(), "a b d");
  store.pinListing("index/t_1/", before);
  await clock.advance(2 * MINUTE);
  assert.equal(await listFileNames(), "a b d");
});

test("a known file that is missing from a listing is probed once", async () => {
  const { clock, store, listings, listFileNames, takeRequests } = await setUp("index/t_1/a.tsdb");
  await store.put("index/t_1/b.tsdb", new Uint8Array(1));
  listings.add("index/t_1/b.tsdb");
  assert.equal(await listFileNames(), "a b");
  // A compactor replaces both.
  await store.put("index/t_1/c.tsdb", new Uint8Array(1));
  for (const name of ["a", "b"]) await store.delete(`index/t_1/${name}.tsdb`);
  await clock.advance(3 * MINUTE);
  takeRequests();
  assert.equal(await listFileNames(), "c");
  assert.deepEqual(takeRequests(), [
    "list index/t_1/",
    "get index/t_1/a.tsdb",
    "get index/t_1/b.tsdb",
  ]);
  await clock.advance(3 * MINUTE);
  assert.equal(await listFileNames(), "c");
  assert.deepEqual(takeRequests(), ["list index/t_1/"]);
});

test("a file known to be deleted is omitted even during an outage", async () => {
  const { store, listings, listFileNames } = await setUp("index/t_1/a.tsdb", "index/t_1/b.tsdb");
  assert.equal(await listFileNames(), "a b");
  listings.markDeleted("index/t_1/a.tsdb", "index/t_1/");
  store.mode = "unreachable";
  assert.equal(await listFileNames(), "b");
  store.mode = "healthy";
  await store.delete("index/t_1/a.tsdb");
  assert.equal(await listFileNames(), "b");
});

test("an old file and its folders stay listed when listings omit them, until it is deleted", async () => {
  const key = "index/t_1/tenant/a.tsdb";
  const { clock, store, listings } = await setUp(key);
  const list = async () => {
    await clock.advance(3 * MINUTE);
    const { folders } = await listings.get("index/");
    return [...folders, ...(await listings.withSubfolder("index/t_1/", "tenant"))];
  };
  await list();
  for (const folder of ["index/t_1/tenant/", "index/t_1/", "index/"]) {
    store.pinListing(folder, { folders: [], objects: [] });
    assert.deepEqual(await list(), ["t_1", key], folder);
  }
  await store.delete(key);
  assert.deepEqual(await list(), []);
});

test("a listing expires by elapsed time after the clock is set back", async () => {
  const { clock, store } = await setUp("index/t_1/a.tsdb");
  const wrong = new MemberClock(clock);
  const listings = new Listings({ objects: store, clock: wrong });
  await listings.get("index/t_1/");
  wrong.skewMs = -60 * MINUTE;
  await store.put("index/t_1/b.tsdb", new Uint8Array(1));
  await clock.advance(2 * MINUTE);
  assert.equal((await listings.get("index/t_1/")).keys.length, 2);
});

test("a clock that is set back does not make stored lines count as unflushed", async () => {
  const { clock, store } = await setUp("index/t_1/a.tsdb");
  const storedLineMs = clock.nowMs() - 90 * MINUTE;
  const wrong = new MemberClock(clock);
  const listings = new Listings({ objects: store, clock: wrong, flushCoverageMs: Infinity });
  wrong.skewMs = -600 * MINUTE;
  await listings.get("index/t_1/");
  assert.equal(listings.isCovered(storedLineMs), false);
  assert.equal(listings.isCovered(clock.nowMs() + 1), true);
});
