/** Tests the takeover of boltdb-shipper files that Loki had not uploaded when it stopped. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import {
  openTestBucket,
  queryAllLines,
  smallBucket,
} from "../../../../fixtures/repair/small-bucket.ts";
import { utf8 } from "../../../lib/bytes/text.ts";
import { portableCodecs } from "../../../lib/compress/codecs.ts";
import { ENCODINGS } from "../../../ports/codecs.ts";
import type { Logger } from "../../../ports/logger.ts";
import { MemoryObjectStore } from "../../../sim/store.ts";
import { Buckets } from "../objects/buckets.ts";
import { takeOverBoltIndex } from "./loki-takeover.ts";

test("leftover BoltDB files are uploaded under the names that Loki would use", async () => {
  const { objects, schema } = await smallBucket({ store: "boltdb-shipper", schema: "v11" });
  const before = await queryAllLines(openTestBucket(objects, { schema }), "team-a");
  // The count is that of all the lines that `smallBucket` stores for this tenant.
  assert.equal(before.lines.length, 120);
  const folder = new MemoryObjectStore();
  await folder.put("uploader/name", utf8("vm-1700000000000000000\n"));
  // Move the bucket's index files to the local folder, as if Loki had never uploaded them.
  for (const key of (await Array.fromAsync(objects.list("index/"))).map((info) => info.key)) {
    const compressed = (await objects.get(key))!;
    const bytes = await portableCodecs.decompress(ENCODINGS.gzip, compressed, {
      maxBytes: 1 << 20,
    });
    const table = key.split("/")[1]!;
    await folder.put(`${table}/1698500000`, bytes);
    // Loki's query snapshots must not be uploaded.
    await folder.put(`${table}/1698500000.snapshot`, bytes);
    await objects.delete(key);
  }
  // Neither of these is a valid BoltDB file. The second also has an unknown table prefix.
  await folder.put("index_19660/1698600000", utf8("cut"));
  await folder.put("strange_19658/1698600000", readFileSync(import.meta.filename));
  const logs: string[] = [];
  const logger: Logger = {
    log: (_, message, fields) => void logs.push(`${message} ${fields?.["file"]}`),
  };
  const buckets = new Buckets([openTestBucket(objects, { schema })]);
  assert.equal(await takeOverBoltIndex({ folder, buckets, logger }, portableCodecs), 2);
  const keys = (await Array.fromAsync(objects.list("index/"))).map(({ key }) => key);
  assert.deepEqual(keys, [
    "index/index_19658/vm-1700000000000000000-1698500000.gz",
    "index/index_19659/vm-1700000000000000000-1698500000.gz",
  ]);
  assert.deepEqual(await queryAllLines(openTestBucket(objects, { schema }), "team-a"), before);
  assert.deepEqual(logs, [
    "index file of an earlier Loki is left alone index_19660/1698600000",
    "index file of an earlier Loki is left alone strange_19658/1698600000",
  ]);
  assert.ok((await folder.get("index_19660/1698600000")) !== undefined);
});
