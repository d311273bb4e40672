/**
 * Reads index files recorded from Loki and rewrites them byte for byte. See
 * fixtures/index/README.md.
 */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { BUCKETS } from "../../../fixtures/golden/recordings.ts";
import { fingerprint } from "../../lib/labels/fingerprint.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import { IndexReader } from "./reader.ts";
import { parseFileName, TENANT_LABEL, withoutTenant } from "./table.ts";
import { IndexWriter } from "./writer.ts";

const FIXTURES = join(import.meta.dirname, "../../../fixtures/index");

/**
 * Index files in hex. "v2" and "v3" hold series A and B, and "v3-pages" holds `MULTI_PAGE_CHUNKS`.
 */
const VECTORS: Record<"v2" | "v3" | "v3-pages", string> = JSON.parse(
  readFileSync(join(FIXTURES, "vectors.json"), "utf8"),
);

const SERIES_A = { labels: createLabels({ app: "a", env: "x" }), fingerprint: 0x4b4cfa794560761cn };
const SERIES_B = { labels: createLabels({ app: "b" }), fingerprint: 0x2051f58e9c6d0d02n };
const A_CHUNKS = [
  { fromMs: 1700000000000, throughMs: 1700000001000, checksum: 0xdeadbeef, kb: 3, entries: 10 },
  { fromMs: 1700000000500, throughMs: 1700000000600, checksum: 0x01020304, kb: 1, entries: 200 },
];
const B_CHUNKS = [
  { fromMs: 1700000002000, throughMs: 1700000003000, checksum: 5, kb: 0, entries: 1 },
];
/** More than the 16 chunks that fit in one page. */
const MULTI_PAGE_CHUNKS = Array.from({ length: 18 }, (_, index) => ({
  fromMs: 1000 + 10 * index,
  throughMs: 1015 + 10 * index,
  checksum: index,
  kb: index,
  entries: 2,
}));

test("IndexReader reads the test vectors recorded from Loki", () => {
  for (const version of [2, 3] as const) {
    const reader = IndexReader.open(Uint8Array.fromHex(VECTORS[`v${version}`]));
    assert.equal(reader.version, version);
    assert.equal(reader.checksum, version === 2 ? 0x90525324 : 0xf758c2a4);
    assert.deepEqual([reader.fromMs, reader.throughMs], [1700000000000, 1700000003000]);
    assert.deepEqual(
      [...reader.wholeSeries()],
      [
        { ...SERIES_B, chunks: B_CHUNKS },
        { ...SERIES_A, chunks: A_CHUNKS },
      ],
    );
  }
  const pages = IndexReader.open(Uint8Array.fromHex(VECTORS["v3-pages"]));
  assert.deepEqual([...pages.wholeSeries()][0]?.chunks, MULTI_PAGE_CHUNKS);
});

test("IndexWriter reproduces the test vectors recorded from Loki", () => {
  const check = (name: keyof typeof VECTORS, write: (writer: IndexWriter) => void) => {
    const writer = new IndexWriter({ version: name === "v2" ? 2 : 3 });
    write(writer);
    assert.equal(writer.finish().toHex(), VECTORS[name], name);
  };
  const addBothSeries = (writer: IndexWriter) => {
    writer.add(SERIES_A.labels, SERIES_A.fingerprint, A_CHUNKS);
    writer.add(SERIES_B.labels, SERIES_B.fingerprint, B_CHUNKS);
  };
  check("v2", addBothSeries);
  check("v3", addBothSeries);
  check("v3-pages", (writer) =>
    writer.add(createLabels({ a: "b" }), 0x608891b6a4fd3588n, MULTI_PAGE_CHUNKS),
  );
  // The output is the same if series and chunks are added out of order or more than once.
  check("v2", (writer) => {
    writer.add(SERIES_B.labels, SERIES_B.fingerprint, B_CHUNKS);
    for (const chunk of A_CHUNKS.toReversed())
      writer.add(SERIES_A.labels, SERIES_A.fingerprint, [chunk]);
    addBothSeries(writer);
  });
});

test("IndexWriter reproduces the recorded index files byte for byte", () => {
  const files = listIndexFiles(join(FIXTURES, "recorded"));
  assert.equal(files.length, 6);
  for (const file of files) checkRecorded(file);
});

test("IndexWriter reproduces the index of every recorded bucket byte for byte", () => {
  const files = listIndexFiles(BUCKETS);
  assert.ok(files.length > 0);
  for (const file of files) checkRecorded(file);
});

/** Reads a file, checks its invariants and rewrites it. */
function checkRecorded(path: string): void {
  const bytes = new Uint8Array(gunzipSync(readFileSync(path)));
  const reader = IndexReader.open(bytes);
  reader.verify();
  assert.ok(reader.version !== 1);
  const writer = new IndexWriter({ version: reader.version });
  for (const series of reader.wholeSeries()) {
    assert.equal(series.fingerprint, fingerprint(withoutTenant(series.labels)), path);
    writer.add(series.labels, series.fingerprint, series.chunks);
  }
  assert.ok(Buffer.from(writer.finish()).equals(bytes), path);

  const name = parseFileName(path.split("/").at(-1)!);
  if (name?.kind === "compacted") {
    const { fromMs, throughMs, checksum } = name;
    assert.deepEqual(
      { fromMs, throughMs, checksum },
      { fromMs: reader.fromMs, throughMs: reader.throughMs, checksum: reader.checksum },
    );
    assert.deepEqual(reader.labelValues(TENANT_LABEL), []);
  }
}

function listIndexFiles(folder: string): string[] {
  return readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((path) => path.endsWith(".tsdb.gz"))
    .map((path) => join(folder, path));
}
