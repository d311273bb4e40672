/**
 * Tests that index segments written by earlier releases still give correct results. A change to a
 * hash function or the tokenizer would pass round-trip tests, but lose matches in stored segments.
 *
 * There are two fixtures, built from `entries` and `hintsEntries`. The second has the optional
 * hints that were added later, such as whether a column knows exactly which rows have a value.
 */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { entries } from "../../../fixtures/segment/entries.ts";
import { hintsEntries, OVERLONG_VALUE } from "../../../fixtures/segment/hints-entries.ts";
import { nsToMsCeil } from "../../model/time.ts";
import { ABSENT, type RowGroup, UNKNOWN } from "../../ports/chunk-index.ts";
import { decodeFooter, readFooterSize } from "./footer.ts";
import { openSegment } from "./reader.ts";
import { binaryText, cell, compareFields, createCheckedSearch, hasRow } from "./testing/compare.ts";
import { access, indexChunks, memorySource } from "./testing/segments.ts";

/** Returns the only row group of a stored segment. */
async function openFixture(name: string): Promise<RowGroup> {
  const bytes = readFileSync(new URL(`../../../fixtures/segment/${name}`, import.meta.url));
  const segment = await openSegment(memorySource(new Uint8Array(bytes)), access);
  const { fingerprint, ref } = segment.chunks()[0]!;
  return segment.find(fingerprint, ref)!.group;
}

test("a stored segment of version 1 gives correct results", async () => {
  const group = await openFixture("version-1.segment");
  assert.equal((await compareFields(group, entries)).known, 1200);
  const { baseMs, offsets } = await group.timestamps(access);
  const search = createCheckedSearch(group, entries);
  for (let row = 0; row < entries.length; row += 7) {
    const { time, line, metadata } = entries[row]!;
    assert.equal(baseMs + offsets[row]!, nsToMsCeil(time));
    assert.ok(hasRow(await group.searchMetadata(...metadata[0]!, access), row));
    // The checker asserts that this arbitrary substring gives the same rows as a naive search.
    await search(binaryText(line).slice(row % 20, 70));
  }
});

test("a stored segment without the optional hints claims nothing about presence", async () => {
  const group = await openFixture("version-1.segment");
  assert.equal((await group.metadata("trace", access))!.hasExactPresence, false);
  assert.equal((await group.jsonShapes(access)).columnsWithEmptyValues, undefined);
});

test("a stored segment with hints has correct fields, and lists those with empty values", async () => {
  const group = await openFixture("version-1-hints.segment");
  // Only the overlong body is not stored.
  assert.equal((await compareFields(group, hintsEntries)).unknown, 1);

  const json = await group.jsonShapes(access);
  // Row 0 of the fixture is a JSON line, and row 2 is a logfmt line.
  const [user, body] = json.shapes[json.codes[0]!]!.fields;
  assert.deepEqual(json.columnsWithEmptyValues, [user!.column]);
  assert.equal((await group.field(body!.column, access)).hasExactPresence, true);

  const logfmt = await group.logfmtShapes(access);
  const reason = logfmt.shapes[logfmt.codes[2]!]!.fields.find(({ name }) => name === "reason");
  assert.deepEqual(logfmt.columnsWithEmptyValues, [reason!.column]);
});

test("a stored segment with hints has exact presence for metadata, unless a row repeats the name", async () => {
  const group = await openFixture("version-1-hints.segment");
  const notes = (await group.metadata("note", access))!;
  assert.deepEqual(
    hintsEntries.map((_, row) => cell(notes, row)),
    ["short", UNKNOWN, ABSENT, ABSENT, ABSENT],
  );
  assert.equal(notes.hasExactPresence, true);
  assert.equal((await group.metadata("tag", access))!.hasExactPresence, false);
  assert.ok(hasRow(await group.searchMetadata("note", OVERLONG_VALUE, access), 1));
});

test("a stored segment with hasNormalizedOverflow rules out values of a name without a column", async () => {
  const group = await openFixture("version-1-hints.segment");
  // Row 4 of the fixture has `http_method=GET`.
  assert.equal(cell((await group.metadata("http_method", access))!, 4), UNKNOWN);
  assert.ok(hasRow(await group.searchMetadata("http_method", "GET", access), 4));
  assert.equal(await group.searchMetadata("http_method", "PUT", access), "none");
});

for (const storedName of ["http_method", "http.method"]) {
  test(`the footer records whether ${storedName}, a name beyond the limit of 512 columns, is normalized`, async () => {
    const names = [...Array.from({ length: 512 }, (_, index) => `name${index}`), storedName];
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
