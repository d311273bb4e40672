/**
 * Tests that index segments written by earlier releases still give correct results. A change to a
 * hash function or the tokenizer would pass round-trip tests, but lose matches in stored segments.
 *
 * The fixtures are built from `entries`, `hintsEntries` and `mergeableChunks`. The later ones have
 * optional parts that were added since, such as whether a column knows which rows have a value.
 */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { entries } from "../../../fixtures/segment/entries.ts";
import { hintsEntries, OVERLONG_VALUE } from "../../../fixtures/segment/hints-entries.ts";
import { mergeableChunks, mergeableEntries } from "../../../fixtures/segment/mergeable-chunks.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { nsToMsCeil } from "../../model/time.ts";
import { ABSENT, type RowGroup, UNKNOWN } from "../../ports/chunk-index.ts";
import { readTable } from "../chunk/decode.ts";
import { SegmentBuilder, type SegmentInput } from "./builder.ts";
import { decodeFooter, readFooterSize } from "./footer.ts";
import { IdSummary } from "./id-summary.ts";
import { openSegment, type Segment } from "./reader.ts";
import { binaryText, cell, compareFields, createCheckedSearch, hasRow } from "./testing/compare.ts";
import { access, indexChunks, memorySource } from "./testing/segments.ts";

function readFixture(name: string): Uint8Array {
  return new Uint8Array(
    readFileSync(new URL(`../../../fixtures/segment/${name}`, import.meta.url)),
  );
}

function openStored(name: string): Promise<Segment> {
  return openSegment(memorySource(readFixture(name)), access);
}

/** Returns the only row group of a stored segment. */
async function openFixture(name: string): Promise<RowGroup> {
  const segment = await openStored(name);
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

test("a stored segment of 0.5.0 locates the blocks of a large chunk, and can be copied from", async () => {
  const [{ fingerprint, ref }, large] = mergeableChunks as [SegmentInput, SegmentInput];
  const segment = await openStored("version-1-mergeable.segment");
  const ranges = await segment.find(large.fingerprint, large.ref)!.blockRanges(access);
  assert.deepEqual(
    ranges!.blocks,
    readTable(large.chunk).blocks.map((meta) => ({ ...meta, offset: meta.offset + 200 })),
  );

  const builder = new SegmentBuilder(portableCodecs);
  const sourceBytes = readFixture("version-1-mergeable.segment");
  await builder.copy({ fingerprint, ref, source: 0, sourceBytes, isLastOfGroup: true });
  const copy = await openSegment(memorySource((await builder.finish()).bytes), access);
  const { group } = copy.find(fingerprint, ref)!;
  assert.equal((await compareFields(group, mergeableEntries)).known, 1200);
  const search = createCheckedSearch(group, mergeableEntries);
  for (let row = 0; row < mergeableEntries.length; row += 7) {
    const { line, metadata } = mergeableEntries[row]!;
    assert.ok(hasRow(await group.searchMetadata(...metadata[0]!, access), row));
    await search(binaryText(line).slice(row % 20, 70));
  }
});

test("a stored ID summary lists its chunks, and has the IDs of their lines and metadata", async () => {
  const { footer } = await openStored("summary-head.segment");
  const summary = new IdSummary(footer, async (name) => (await openStored(name)).sections);
  for (const { fingerprint, ref } of mergeableChunks)
    assert.equal(summary.chunks.group[summary.chunks.find(fingerprint, ref)], 0);
  const hasId = async (id: string) =>
    hasRow((await summary.searchLines(utf8(id), false, access)).possible, 0);
  for (const { line, metadata } of mergeableEntries.slice(0, 100)) {
    assert.ok(await hasId(JSON.parse(line as string).http.id));
    assert.ok(hasRow(await summary.searchMetadata(...metadata[0]!, access), 0));
  }
  assert.equal(await hasId("0123456789abcdef"), false);
  assert.equal(await summary.searchMetadata("trace", "0123456789abcdef", access), "none");
});
