/**
 * Tests the conversion between Loki's BoltDB index and the TSDB index, using files recorded from
 * Loki.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { labelValue } from "../../lib/labels/labels.ts";
import { Corrupt } from "../../model/errors.ts";
import { DAY_MS, type SchemaVersion } from "../../model/schema.ts";
import { chunkKey } from "../chunk/keys.ts";
import { IndexReader } from "../tsdb/reader.ts";
import { TENANT_LABEL, tableNumber, withoutTenant } from "../tsdb/table.ts";
import { EntryList } from "./entry-list.ts";
import { readBoltFile } from "./read-file.ts";
import { readBoltIndex } from "./read-index.ts";
import { writeBoltFile } from "./write-file.ts";
import { IndexEntries } from "./write-index.ts";

const FIXTURES = resolve(import.meta.dirname, "../../../fixtures/boltdb");
const readFixture = (name: string) => gunzipSync(readFileSync(resolve(FIXTURES, name)));

/** Returns each key and value in hex. */
async function readEntries(file: Uint8Array): Promise<string[]> {
  const entries: string[] = [];
  await readBoltFile(
    () => [file],
    (_, { bytes, keyStart, valueStart, end }) => {
      entries.push(
        `${(bytes.subarray(keyStart, valueStart)).toHex()} ${(bytes.subarray(valueStart, end)).toHex()}`,
      );
    },
  );
  return entries.sort();
}

async function encodeFile(entries: EntryList): Promise<Uint8Array> {
  entries.sort();
  const pieces: Uint8Array[] = [];
  await writeBoltFile([{ name: "index", entries }], (piece) => void pieces.push(piece.slice()));
  return Buffer.concat(pieces);
}

interface TableOptions {
  readonly schema: SchemaVersion;
  /** The day that the table covers, counted from the Unix epoch. */
  readonly day: number;
  readonly periodEndMs?: number;
}

/** Converts a BoltDB index file to TSDB and back. */
async function roundTrip(file: Uint8Array, { schema, day, periodEndMs = Infinity }: TableOptions) {
  const entries = new IndexEntries({
    schema,
    rowShards: 16,
    fromMs: day * DAY_MS,
    throughMs: (day + 1) * DAY_MS - 1,
    periodEndMs,
    formatChunkKey: (tenant, fingerprint, chunk) => chunkKey(schema, tenant, fingerprint, chunk),
  });
  const { bytes } = await readBoltIndex(() => [file]);
  for (const { labels, fingerprint, chunks } of IndexReader.open(bytes).wholeSeries()) {
    const tenant = labelValue(labels, TENANT_LABEL);
    entries.add({ tenant, labels: withoutTenant(labels), fingerprint }, chunks);
  }
  return await encodeFile(entries.list);
}

test("files from Loki's ingester and compactor are rewritten with identical entries", async () => {
  const check = async (name: string, options: Partial<TableOptions> = {}) => {
    const file = readFixture(name);
    const written = await roundTrip(file, { schema: "v11", day: 19658, ...options });
    assert.deepEqual(await readEntries(written), await readEntries(file), name);
  };
  await check("v11.gz");
  await check("v11-compacted.gz");
  await check("v11-two-days.gz", { periodEndMs: 19659 * DAY_MS - 1 });
  await check("v12-tenant-buckets.gz", { schema: "v12" });
});

test("entries of every schema version round-trip, and the version is detected", async () => {
  const text = readFileSync(resolve(FIXTURES, "entries.json"), "utf8");
  const tables: { schema: SchemaVersion; table: string; entries: string[] }[] = JSON.parse(text);
  assert.equal(tables.length, 10);
  for (const { schema, table, entries } of tables) {
    const list = new EntryList();
    for (const entry of entries) {
      const [key, value] = entry.split(" ").map((hex: string) => Uint8Array.fromHex(hex));
      list.add(
        (out) => out.raw(key!),
        (out) => out.raw(value!),
      );
    }
    const file = await encodeFile(list);
    const written = await roundTrip(file, { schema, day: tableNumber(table)! });
    assert.deepEqual(await readEntries(written), entries.toSorted(), `${schema} ${table}`);
    const read = await readBoltIndex(() => [file]);
    // v13 has the same entries as v12, so it is detected as v12.
    assert.equal(read.schema, schema === "v13" ? "v12" : schema);
  }
});

test("readBoltIndex() gives one tenant's streams without the others", async () => {
  const file = readFixture("v12-tenant-buckets.gz");
  for (const tenant of ["team-a", "team-b"]) {
    const { bytes } = await readBoltIndex(() => [file], tenant);
    const reader = IndexReader.open(bytes);
    assert.equal(reader.seriesCount(), 6);
    assert.ok(!reader.labelNames().includes(TENANT_LABEL));
  }
});

test("readBoltIndex() names an invalid entry in its error", async () => {
  const check = async (key: string, message: RegExp) => {
    const list = new EntryList();
    list.add(
      (out) => out.text(key),
      (out) => out.text("-"),
    );
    const file = await encodeFile(list);
    await assert.rejects(
      readBoltIndex(() => [file]),
      (error) => error instanceof Corrupt && message.test(error.message),
    );
  };
  await check("markers", /markers is not an index entry/);
  // The next two keys are chunk entries: the row key with this series ID, a time offset, the chunk
  // key, and the kind "3". The second is well formed, but its series has no label entries.
  const id = "8wpNsAX1FtsBxqc3aHVYuxLZchGZBsnjn2Bc9qHE9qo";
  await check(
    `fake:d1:${id}\x00029331e8\0\0fake/nothex:1:2:3\x003\0`,
    /fake\/nothex:1:2:3 is not a chunk key/,
  );
  await check(
    `fake:d1:${id}\x00029331e8\0\0fake/1:1:2:3\x003\0`,
    /a stream of fake has chunks and no/,
  );
});
