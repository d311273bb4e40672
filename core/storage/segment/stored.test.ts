import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { entries } from "../../../fixtures/segment/entries.ts";
import { nsToMsCeil } from "../../model/time.ts";
import { openSegment } from "./reader.ts";
import { binaryText, compareFields, hasRow, searchChecker } from "./testing/compare.ts";
import { access, memorySource } from "./testing/segments.ts";

// A changed hash or tokenizer passes every checksum and round trip, but loses matches in stored data.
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
