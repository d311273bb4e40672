/**
 * Tests how the reader of TSDB index files handles damage: every truncation and bit flip of a small
 * file must throw Corrupt or leave all results unchanged. Also tests reading format version 1, for
 * which there is no writer.
 */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { crc32c } from "../../lib/bytes/crc32c.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { compileMatcher } from "../../lib/labels/matcher.ts";
import type { ReadableBytes } from "../../lib/spill/byte-window.ts";
import { Corrupt } from "../../model/errors.ts";
import { toScratchBuffer } from "../../sim/scratch-disk.ts";
import { LIST_ALIGN, MAGIC, POSTINGS_KEYS, SERIES_ALIGN } from "./layout.ts";
import { IndexReader } from "./reader.ts";
import { pad, writeSection } from "./section.ts";
import { writeToc } from "./toc.ts";
import { IndexWriter } from "./writer.ts";

/** Small index files recorded from Loki, in hex, by name. */
const VECTORS: Record<string, string> = JSON.parse(
  readFileSync(join(import.meta.dirname, "../../../fixtures/index/vectors.json"), "utf8"),
);
const FILES: Record<string, Uint8Array> = {
  ...Object.fromEntries(
    Object.entries(VECTORS).map(([name, hex]) => [name, Uint8Array.fromHex(hex)]),
  ),
  "many chunks": buildFileWithManyChunks(),
};

test("a file cut short is Corrupt at every length", () => {
  for (const [name, bytes] of Object.entries(FILES)) {
    for (let size = 0; size < bytes.length; size++) {
      assert.throws(() => queryFile(bytes.subarray(0, size)), Corrupt, `${name}, ${size} bytes`);
    }
  }
});

test("a flipped bit either throws Corrupt or leaves all results unchanged", () => {
  for (const [name, bytes] of Object.entries(FILES)) {
    const expected = queryFile(bytes);
    for (let bit = 0; bit < 8 * bytes.length; bit++) {
      const damaged = bytes.slice();
      damaged[bit >> 3]! ^= 1 << (bit & 7);
      let actual: unknown;
      try {
        actual = queryFile(damaged);
      } catch (error) {
        assert.ok(error instanceof Corrupt, `${name}, bit ${bit}: ${error}`);
        continue;
      }
      assert.deepEqual(actual, expected, `${name}, bit ${bit}`);
    }
  }
});

test("a file on disk gives the same results as in memory, and is Corrupt in the same cases", () => {
  const attempt = (bytes: ReadableBytes) => {
    try {
      return queryReader(IndexReader.open(bytes));
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      return "corrupt";
    }
  };
  for (const bytes of [...Object.values(FILES), buildVersion1File()]) {
    const variants = [bytes];
    for (let offset = 0; offset < bytes.length; offset++)
      variants.push(bytes.subarray(0, offset), bytes.with(offset, bytes[offset]! ^ 0x81));
    for (const variant of variants)
      assert.deepEqual(attempt(toScratchBuffer(variant)), attempt(variant));
  }
});

test("IndexReader reads version 1, whose references are offsets", () => {
  const reader = IndexReader.open(buildVersion1File());
  assert.equal(reader.version, 1);
  assert.deepEqual(queryReader(reader).allSeries, [
    {
      labels: [["a", "b"]],
      fingerprint: 7n,
      chunks: [{ fromMs: 10, throughMs: 20, checksum: 5, kb: 1, entries: 2 }],
    },
  ]);
  assert.equal([...reader.series([], 0, 100)].length, 1);
});

function queryFile(bytes: Uint8Array) {
  return queryReader(IndexReader.open(bytes));
}

/** Returns the results of every kind of lookup. */
function queryReader(reader: IndexReader) {
  const names = reader.labelNames();
  const anyValueMatchers = [compileMatcher({ name: names[0]!, op: "=~", value: ".+" })];
  return {
    bounds: [reader.fromMs, reader.throughMs, reader.checksum],
    names,
    values: names.map((name) => [
      reader.labelValues(name),
      reader.labelValues(name, anyValueMatchers),
    ]),
    allSeries: [...reader.wholeSeries()],
    // This range selects a few chunks of the "many chunks" file.
    seriesInRange: [...reader.series(anyValueMatchers, 1100, 1150)],
  };
}

/** Builds a file with enough chunks that the reader uses page markers. */
function buildFileWithManyChunks(): Uint8Array {
  const writer = new IndexWriter({ version: 3 });
  const chunks = Array.from({ length: 70 }, (_, index) => ({
    fromMs: 1000 + 10 * index,
    throughMs: 1005 + 10 * index,
    checksum: index,
    kb: 1,
    entries: 1,
  }));
  writer.add([["a", "b"]], 0x608891b6a4fd3588n, chunks);
  return writer.finish();
}

/** Writes a version 1 file by hand. It has one series, `{a="b"}`, with one chunk. */
function buildVersion1File(): Uint8Array {
  const out = new ByteWriter();
  out.u32(MAGIC);
  out.u8(1);
  const symbols = out.size;
  writeSection(out, () => {
    out.u32(2);
    out.string("a");
    out.string("b");
  });
  // The first string follows the section's length and the string count, of four bytes each.
  const nameOffset = symbols + 8;
  // The name "a" takes a length byte and one character.
  const valueOffset = nameOffset + 2;
  const series = out.size;
  pad(out, SERIES_ALIGN);
  const seriesRef = out.size;
  const body = new ByteWriter();
  body.u64(7n); // Fingerprint
  body.uvarint(1); // Label count
  body.uvarint(nameOffset);
  body.uvarint(valueOffset);
  body.uvarint(1); // Chunk count
  body.uvarint(2 * 10); // Start time of 10 ms, zigzag-encoded
  body.uvarint(10); // Duration
  body.uvarint(1); // Size in KiB
  body.uvarint(2); // Entry count
  body.u32(5); // Checksum
  out.uvarint(body.size);
  out.raw(body.view());
  out.u32(crc32c(body.view()));
  const labelIndices = out.size;
  const writePostingsList = () => {
    pad(out, LIST_ALIGN);
    const offset = out.size;
    writeSection(out, () => {
      out.u32(1);
      out.u32(seriesRef);
    });
    return offset;
  };
  const postings = out.size;
  // The entry with an empty name and value lists all series.
  const lists = [
    { name: "", value: "", offset: writePostingsList() },
    { name: "a", value: "b", offset: writePostingsList() },
  ];
  const labelIndicesTable = out.size;
  writeSection(out, () => out.u32(0));
  const postingsTable = out.size;
  writeSection(out, () => {
    out.u32(lists.length);
    for (const { name, value, offset } of lists) {
      out.uvarint(POSTINGS_KEYS);
      out.string(name);
      out.string(value);
      out.uvarint(offset);
    }
  });
  const fingerprintOffsets = out.size;
  writeSection(out, () => {
    out.u32(1);
    out.size64(seriesRef);
    out.u64(7n);
  });
  writeToc(out, {
    symbols,
    series,
    labelIndices,
    labelIndicesTable,
    postings,
    postingsTable,
    fingerprintOffsets,
    fromMs: 10,
    throughMs: 20,
  });
  return out.take();
}
