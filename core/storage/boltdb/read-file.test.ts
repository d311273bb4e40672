/**
 * Tests the BoltDB reader on fixture files that bbolt (the Go library) has modified repeatedly, so
 * that they contain freed pages.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import { readBoltFile } from "./read-file.ts";

const FIXTURES = resolve(import.meta.dirname, "../../../fixtures/boltdb");

/** Each bucket's key count and checksum in key order, as read by bbolt. */
const EXPECTED = {
  index: { keys: 555, checksum: 305_676 },
  "team-a": { keys: 566, checksum: 574_247 },
};

test("readBoltFile() reads live entries and ignores freed pages at every page size", async () => {
  for (const pageSize of [1024, 4096, 65_536]) {
    const file = gunzipSync(readFileSync(resolve(FIXTURES, `churned-${pageSize}.gz`)));
    for (const bufferSize of [file.length, 10_000]) {
      const source = function* () {
        for (let offset = 0; offset < file.length; offset += bufferSize)
          yield file.subarray(offset, offset + bufferSize);
      };
      const buckets = new Map<string, string[]>();
      await readBoltFile(source, (bucket, { bytes, keyStart, end }) => {
        const entries = buckets.get(bucket) ?? [];
        buckets.set(bucket, entries);
        entries.push(fromUtf8(bytes, keyStart, end));
      });
      const found = [...buckets].map(([name, entries]) => [
        name,
        { keys: entries.length, checksum: checksum(entries) },
      ]);
      assert.deepEqual(Object.fromEntries(found), EXPECTED, `pages of ${pageSize}`);
    }
  }
});

/**
 * Hashes the entries in key order. Each is a key followed by its value. All keys have the same
 * length, so a plain sort orders them by key.
 */
function checksum(entries: readonly string[]): number {
  let sum = 0;
  for (const entry of entries.toSorted()) {
    for (let offset = 0; offset < entry.length; offset++)
      sum = (sum * 31 + entry.charCodeAt(offset)) % 1_000_003;
  }
  return sum;
}
