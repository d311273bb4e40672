/**
 * Tests compatibility with index segments that are already stored, using a fixture of format
 * version 1. A change to a hash function or the tokenizer would pass round-trip tests, but lose
 * matches in existing segments.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { entries } from "../../../fixtures/segment/entries.ts";
import { nsToMsCeil } from "../../model/time.ts";
import { decodeFooter, readFooterSize } from "./footer.ts";
import { openSegment } from "./reader.ts";
import { binaryText, compareFields, hasRow, searchChecker } from "./testing/compare.ts";
import { access, indexChunks, memorySource } from "./testing/segments.ts";

test("a stored segment of version 1 gives correct results", async () => {
  const bytes = readFileSync(
    new URL("../../../fixtures/segment/version-1.segment", import.meta.url),
  );
  const segment = await openSegment(memorySource(new Uint8Array(bytes)), access);
  const { fingerprint, ref } = segment.chunks()[0]!;
  const { group } = segment.find(fingerprint, ref)!;
  assert.equal((await compareFields(group, entries)).known, 1200);
  const { baseMs, offsets } = await group.timestamps(access);
  const search = searchChecker(group, entries);
  for (let row = 0; row < entries.length; row += 7) {
    const { time, line, metadata } = entries[row]!;
    assert.equal(baseMs + offsets[row]!, nsToMsCeil(time));
    assert.ok(hasRow(await group.searchMetadata(...metadata[0]!, access), row));
    await search(binaryText(line).slice(row % 20, 70));
  }
});

for (const storedName of ["http_method", "http.method"]) {
  test(`the footer records whether ${storedName}, a name beyond the limit of 512 columns, is normalized`, async () => {
    const names = [...Array.from({ length: 512 }, (_, at) => `name${at}`), storedName];
    const { built, source, group } = await indexChunks([
      names.map((name, row) => ({ time: BigInt(row), line: "x", metadata: [[name, "GET"]] })),
    ]);
    const stored = built.bytes.subarray(-readFooterSize(built.bytes, source.size));
    const { footer } = await decodeFooter(stored, source.size, source.codecs);
    const isNormalized = storedName === "http_method";
    assert.equal(footer.directory.groups[0]!.hasNormalizedOverflow, isNormalized || undefined);
    const rows = await group.searchMetadata("http_method", "GET", access);
    assert.ok(hasRow(rows, 512));
    // The flag says that all names without a column are spelled as queries spell them. Without it,
    // as in segments of earlier releases, a search cannot rule out any row.
    assert.equal(hasRow(rows, 0), !isNormalized);
  });
}
