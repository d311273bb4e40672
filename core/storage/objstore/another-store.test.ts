/** What another object store costs: an adapter that sees the general half of this folder, and no more. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { makeShelfStore, ShelfWire } from "../../../fixtures/shelf/store.ts";
import { objectStoreContract } from "../../ports/object-store.contract.ts";
import { SimClock } from "../../sim/clock.ts";
import { Random } from "../../sim/random.ts";

import { RemoteFailure } from "./failure.ts";
import { openRemote } from "./open.ts";

const SETTINGS = {
  buckets: ["one", "two"],
  http: { timeoutMs: Number.POSITIVE_INFINITY, silenceMs: 30_000 },
  backoff: { minMs: 100, maxMs: 3000, triesMax: 10 },
};

const open = () => makeShelfStore(SETTINGS, { clock: new SimClock(), random: new Random(1) });

objectStoreContract("a store that only has an adapter", async () => open());

test("an object above 8 MiB goes in parts there too", async () => {
  const store = open();
  const bytes = new Random(2).bytes(9 * 1024 * 1024);
  assert.equal(await store.put("big", bytes), true);
  assert.deepEqual(
    await store.get("big", { range: { offset: 8 << 20, size: 9 } }),
    bytes.slice(8 << 20, (8 << 20) + 9),
  );
});

test("a service without multipart uploads gets a large object in one request", async () => {
  const wire = new ShelfWire();
  wire.beginParts = () => Promise.reject(new RemoteFailure("NotImplemented", 501));
  const store = openRemote(wire, SETTINGS, { clock: new SimClock(), random: new Random(1) });
  const bytes = new Uint8Array(9 << 20).fill(7);
  assert.equal(await store.put("big", bytes), true);
  assert.equal((await store.get("big"))?.length, bytes.length);
});

test("what is general in core/storage/objstore knows nothing of S3's settings", () => {
  const folder = new URL("./", import.meta.url);
  const general = readdirSync(folder).filter((name) => !/^s3-|\.test\.ts$/.test(name));
  assert.ok(general.length > 10);
  for (const name of general) {
    const text = readFileSync(new URL(name, folder), "utf8");
    assert.doesNotMatch(text, /from "\.\/s3-|\b[sS]3[A-Z]\w+/, name);
  }
});
