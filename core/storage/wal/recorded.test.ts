/**
 * Reads the WALs recorded from Loki (fixtures/wal) and rewrites them byte for byte. The fixtures
 * are named after the Loki version: "291" is 2.9.1 and "37" is 3.7. A "mixed" WAL has both a
 * checkpoint and later records.
 */

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { test } from "node:test";
import { RECORDED, recordedWal } from "../../../fixtures/wal/recorded.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { fingerprint } from "../../lib/labels/fingerprint.ts";
import type { Labels } from "../../model/labels.ts";
import type { WalDisk } from "../../ports/wal-disk.ts";
import { frameRecord, padPage } from "./frame.ts";
import type { WalRecord } from "./record.ts";
import { type RecordLocation, replay } from "./replay.ts";
import { encodeLokiRecord } from "./testing/loki-records.ts";

async function readRecords(disk: WalDisk) {
  const records: { record: WalRecord; location: RecordLocation }[] = [];
  const report = await replay(disk, (record, location) => void records.push({ record, location }));
  return { records, report };
}

/**
 * Returns the count and SHA-256 hash of the lines in all entries records, for comparison with
 * digests.json.
 */
async function computeDigest(records: readonly WalRecord[]) {
  const labels = new Map<bigint, Labels>();
  const lines: string[] = [];
  for (const record of records) {
    if (record.kind === "series")
      for (const series of record.series) labels.set(series.ref, series.labels);
    if (record.kind === "checkpoint") labels.set(record.fingerprint, record.labels);
    if (record.kind !== "entries") continue;
    for (const { ref, rows } of record.groups) {
      for (let row = 0; row < rows.rows; row++) {
        const line = fromUtf8(rows.text, rows.starts[row], rows.ends[row]);
        lines.push(JSON.stringify([labels.get(ref), String(rows.times[row]), line]));
      }
    }
  }
  const text = utf8(lines.sort().join("\n"));
  const sha256 = new Uint8Array(await crypto.subtle.digest("SHA-256", text)).toHex();
  return { lines: lines.length, sha256 };
}

async function readExpectedDigest(part: "first" | "second") {
  const path = new URL("../../../fixtures/wal/digests.json", import.meta.url);
  return JSON.parse(await readFile(path, "utf8"))[part];
}

test("replay() reads the four logs without damage", async () => {
  const summarize = async (name: (typeof RECORDED)[number]) => {
    const { report, records } = await readRecords(await recordedWal(name));
    const kinds = records.map(({ record }) => record.kind).join(" ");
    const { checkpoint, segments, damage } = report;
    return { checkpoint, segments, damage, kinds };
  };
  // Each recorded checkpoint has six streams, with one record for each.
  const sixCheckpointRecords = Array(6).fill("checkpoint").join(" ");
  assert.deepEqual(await summarize("291"), {
    checkpoint: "checkpoint.000002",
    segments: 3,
    damage: [],
    kinds: sixCheckpointRecords,
  });
  assert.deepEqual(await summarize("37"), {
    checkpoint: "checkpoint.000004",
    segments: 2,
    damage: [],
    kinds: sixCheckpointRecords,
  });
  assert.deepEqual(await summarize("mixed-291"), {
    checkpoint: "checkpoint.000002",
    segments: 3,
    damage: [],
    kinds: `${sixCheckpointRecords} series entries`,
  });
  assert.deepEqual(await summarize("nocheckpoint-291"), {
    checkpoint: undefined,
    segments: 1,
    damage: [],
    kinds: "series entries entries",
  });
});

test("the entries records hold the lines that were pushed", async () => {
  const summarize = async (name: (typeof RECORDED)[number]) => {
    const { records } = await readRecords(await recordedWal(name));
    return computeDigest(records.map(({ record }) => record));
  };
  assert.deepEqual(await summarize("nocheckpoint-291"), await readExpectedDigest("first"));
  assert.deepEqual(await summarize("mixed-291"), await readExpectedDigest("second"));
});

test("the checkpoint records hold valid streams with the expected total entry count", async () => {
  for (const name of ["291", "mixed-291", "37"] as const) {
    const { records } = await readRecords(await recordedWal(name));
    let entries = 0n;
    for (const { record } of records) {
      if (record.kind !== "checkpoint") continue;
      assert.equal(record.tenant, "fake");
      assert.equal(record.fingerprint, fingerprint(record.labels));
      assert.ok(record.chunks.length > 0);
      for (const chunk of record.chunks) {
        assert.ok(chunk.data.length + chunk.head.length > 0);
        assert.ok(chunk.from <= chunk.to && chunk.to <= record.highestTime);
      }
      entries += record.entryCount;
    }
    assert.equal(entries, 900n, name);
  }
});

test("re-encoding the records reproduces every segment byte for byte", async () => {
  for (const name of RECORDED) {
    const disk = await recordedWal(name);
    const { records } = await readRecords(disk);
    const segments = new Map<string, { out: ByteWriter; offset: number }>();
    for (const { record, location } of records) {
      const segment = segments.get(location.segment) ?? { out: new ByteWriter(), offset: 0 };
      segments.set(location.segment, segment);
      assert.equal(segment.offset, location.offset);
      assert.ok(record.kind !== "rows" && record.kind !== "manifest");
      segment.offset = frameRecord(segment.out, segment.offset, encodeLokiRecord(record));
    }
    for (const [path, { out, offset }] of segments) {
      const size = await disk.size(path);
      // A size of whole pages means that Loki closed the segment, which pads its last page.
      if (size % 32_768 === 0) padPage(out, offset);
      assert.deepEqual(out.take(), await disk.read(path, 0, size), `${name}/${path}`);
    }
  }
});
