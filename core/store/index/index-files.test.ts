/** What is kept open counts with its decoded series, and stays within the bound. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryCache } from "../../cache/cache.ts";
import { portableCodecs } from "../../compress/table.ts";
import { IndexWriter } from "../../index/writer.ts";
import { labelsOf } from "../../labels/labels.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { UNMETERED } from "../../ports/meter.ts";
import { SimClock } from "../../sim/clock.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import { IndexFiles } from "./index-files.ts";
import type { OpenIndex } from "./open-index.ts";

const FILES = ["a", "b", "c"];
const SERIES = 200;
const EVERYTHING = { tenant: SINGLE_TENANT, matchers: [], fromMs: 0, throughMs: 100 };

/** Files of as many bytes each, and what the gauge of open bytes says. */
async function given(readersBytes: number, memory = new MemoryCache()) {
  const gauge = { bytes: 0 };
  const files = new IndexFiles({
    objects: new MemoryObjectStore(),
    codecs: portableCodecs,
    clock: new SimClock(0n),
    prefix: "index/",
    readersBytes,
    memory,
    meter: { ...UNMETERED, gauge: (_, bytes) => (gauge.bytes = bytes) },
  });
  for (const name of FILES) {
    const writer = new IndexWriter({ version: 3 });
    for (let at = 0; at < SERIES; at++) {
      const chunk = { fromMs: 1, throughMs: 2, checksum: at, kb: 1, entries: 1 };
      writer.add(labelsOf({ app: `${name}-${at}` }), BigInt(at), [chunk]);
    }
    await files.upload("index_1", `${SINGLE_TENANT}/${name}.tsdb`, writer.finish());
  }
  const key = (name: string) => `index/index_1/${SINGLE_TENANT}/${name}.tsdb.gz`;
  const open = async (name: string) => (await files.open(key(name)))!;
  const decode = (name: string, file: OpenIndex) =>
    files.use(key(name), file, () => file.find(EVERYTHING, []));
  return { files, open, decode, gauge };
}

test("decoded series count, and the files used longest ago make room for them", async () => {
  const sizes = await given(1 << 30);
  const one = await sizes.open("a");
  const plain = one.bytes;
  for (let round = 0; round < 2; round++) sizes.decode("a", one);
  assert.ok(one.bytes > plain);
  assert.equal(sizes.gauge.bytes, one.bytes);

  // Room for all three as they are, and for one of them decoded beside another.
  const bound = Math.max(4 * plain, one.bytes + plain);
  const { open, decode, gauge } = await given(bound);
  for (let round = 0; round < 4; round++) {
    for (const name of FILES) {
      const file = await open(name);
      for (let asked = 0; asked < 2; asked++) decode(name, file);
      assert.equal(file.bytes, one.bytes, `${name} is decoded`);
      assert.ok(gauge.bytes <= bound, `${gauge.bytes} of ${bound} bytes`);
      assert.ok(gauge.bytes >= file.bytes);
    }
  }
});

test("a file that was let go of while it is looked at does not count when it is decoded", async () => {
  const { open, decode, gauge } = await given(1);
  const old = await open("a");
  const young = await open("b");
  assert.equal(gauge.bytes, young.bytes);
  for (let asked = 0; asked < 2; asked++) decode("a", old);
  assert.equal(gauge.bytes, young.bytes);
});

test("a file that fills the cache budget and the listings do not evict each other", async () => {
  const { files, open } = await given(1 << 30, new MemoryCache(1000));
  const listing = await files.folder("index_1");
  const file = await open("a");
  assert.ok((await files.folder("index_1")) === listing, "listed again");
  assert.ok((await open("a")) === file, "downloaded again");
});
