/**
 * Tests that WAL replay returns every intact record in order and reports each damaged location.
 * Unlike in Loki, the records after the damage must survive.
 *
 * Damage is "torn" if the end of a segment file cuts off a record, a "hole" if whole segments are
 * missing, and "corrupt" otherwise. Its `what` field is the message.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { recordedWal } from "../../../fixtures/wal/recorded.ts";
import { crc32c } from "../../lib/bytes/crc32c.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { snappyEncodeBlock } from "../../lib/compress/snappy.ts";
import { Corrupt, Unavailable } from "../../model/errors.ts";
import { SimDisk } from "../../sim/disk.ts";
import { Random } from "../../sim/random.ts";
import { AcknowledgedFile } from "./acknowledged.ts";
import { writeCheckpoint } from "./checkpoint.ts";
import { frameRecord, padPage } from "./frame.ts";
import { PAGE_SIZE, SNAPPY_FLAG, ZSTD_FLAG } from "./layout.ts";
import type { WalRecord } from "./record.ts";
import { replay } from "./replay.ts";
import { encodeLokiRecord } from "./testing/loki-records.ts";

/** A series record identified by its tenant. */
function encodeRecord(tenant: string): Uint8Array {
  return encodeLokiRecord({ kind: "series", tenant, series: [{ ref: 1n, labels: [["a", "b"]] }] });
}

function createCheckpointSeries(tenant: string): Uint8Array {
  const empty = new Uint8Array();
  const times = { to: 0n, highestTime: 0n };
  const rest = { fingerprint: 1n, labels: [], chunks: [], lastLine: empty, entryCount: 0n };
  return encodeLokiRecord({ kind: "checkpoint", tenant, ...times, ...rest });
}

const getTenant = (record: WalRecord) => ("tenant" in record ? record.tenant : "");

async function put(disk: SimDisk, path: string, bytes: Uint8Array): Promise<void> {
  const file = await disk.append(path);
  await file.write(bytes);
  await file.sync();
}

/** Creates closed segments of four records each: `00000001` holds s1r0, s1r1, … */
async function createSegments(...indexes: number[]): Promise<SimDisk> {
  const disk = new SimDisk();
  for (const index of indexes) {
    const out = new ByteWriter();
    let offset = 0;
    for (let recordIndex = 0; recordIndex < 4; recordIndex++)
      offset = frameRecord(out, offset, encodeRecord(`s${index}r${recordIndex}`));
    padPage(out, offset);
    await put(disk, `0000000${index}`, out.view());
  }
  return disk;
}

/** The size of one test record on disk, including its 7-byte fragment header. */
const FRAMED_RECORD_BYTES = 7 + encodeRecord("s0r0").length;

async function replayAll(disk: SimDisk) {
  const tenants: string[] = [];
  const report = await replay(disk, (record) => void tenants.push(getTenant(record)));
  const damage = report.damage.map(({ kind, segment, offset }) => `${kind} ${segment} ${offset}`);
  return { tenants: tenants.join(" "), damage, report };
}

const SEGMENT_0_RECORDS = "s0r0 s0r1 s0r2 s0r3";
const SEGMENT_1_RECORDS = "s1r0 s1r1 s1r2 s1r3";
const SEGMENT_2_RECORDS = "s2r0 s2r1 s2r2 s2r3";

test("replay() reads segments in order and reports totals", async () => {
  const { tenants, report } = await replayAll(await createSegments(2, 0, 1));
  assert.equal(tenants, `${SEGMENT_0_RECORDS} ${SEGMENT_1_RECORDS} ${SEGMENT_2_RECORDS}`);
  assert.deepEqual(report, {
    checkpoint: undefined,
    segments: 3,
    bytes: 3 * PAGE_SIZE,
    records: 12,
    corrupt: 0,
    torn: 0,
    holes: 0,
    damage: [],
  });
});

test("an empty WAL replays without error", async () => {
  const { tenants, report } = await replayAll(new SimDisk());
  assert.equal(tenants, "");
  assert.equal(report.segments, 0);
});

test("a flipped byte loses only its record", async () => {
  const disk = await createSegments(0, 1, 2);
  disk.corrupt("00000001", (bytes) => {
    // Byte 12 of the third record is in its data, after the header.
    bytes[2 * FRAMED_RECORD_BYTES + 12]! ^= 1;
    return bytes;
  });
  const { tenants, damage } = await replayAll(disk);
  assert.equal(tenants, `${SEGMENT_0_RECORDS} s1r0 s1r1 s1r3 ${SEGMENT_2_RECORDS}`);
  assert.deepEqual(damage, [`corrupt 00000001 ${2 * FRAMED_RECORD_BYTES}`]);
});

test("truncation inside a record loses only that record, in any segment", async () => {
  const disk = await createSegments(0, 1, 2);
  for (const name of ["00000001", "00000002"]) {
    disk.corrupt(name, (bytes) => bytes.slice(0, 3 * FRAMED_RECORD_BYTES + 12));
  }
  const { tenants, damage } = await replayAll(disk);
  assert.equal(tenants, `${SEGMENT_0_RECORDS} s1r0 s1r1 s1r2 s2r0 s2r1 s2r2`);
  assert.deepEqual(damage, [
    `torn 00000001 ${3 * FRAMED_RECORD_BYTES}`,
    `torn 00000002 ${3 * FRAMED_RECORD_BYTES}`,
  ]);
});

test("a segment cut between records is not damaged", async () => {
  const disk = await createSegments(0, 1, 2);
  disk.corrupt("00000001", (bytes) => bytes.slice(0, 3 * FRAMED_RECORD_BYTES));
  const { tenants, damage } = await replayAll(disk);
  assert.equal(tenants, `${SEGMENT_0_RECORDS} s1r0 s1r1 s1r2 ${SEGMENT_2_RECORDS}`);
  assert.deepEqual(damage, []);
});

test("a non-zero padding byte loses no records", async () => {
  const disk = await createSegments(0, 1, 2);
  disk.corrupt("00000001", (bytes) => {
    bytes[20_000] = 1;
    return bytes;
  });
  const { tenants, damage } = await replayAll(disk);
  assert.equal(tenants, `${SEGMENT_0_RECORDS} ${SEGMENT_1_RECORDS} ${SEGMENT_2_RECORDS}`);
  assert.deepEqual(damage, [`corrupt 00000001 ${4 * FRAMED_RECORD_BYTES}`]);
});

test("a well-framed but undecodable record is reported and skipped", async () => {
  const disk = await createSegments(0);
  const out = new ByteWriter();
  let offset = 0;
  // These are an unknown type, an empty record, a series record without its 127-byte tenant, and a
  // valid record.
  const undecodable = [utf8("\x09?"), new Uint8Array(), utf8("\x01\x7f"), encodeRecord("after")];
  for (const bytes of undecodable) offset = frameRecord(out, offset, bytes);
  await put(disk, "00000001", out.view());
  const { tenants, report } = await replayAll(disk);
  assert.equal(tenants, `${SEGMENT_0_RECORDS} after`);
  assert.deepEqual(
    report.damage.map(({ kind, offset, what }) => [kind, offset, what]),
    [
      ["corrupt", 0, "unknown record type: 9"],
      ["corrupt", 9, "1 bytes wanted at 0, 0 left"],
      ["corrupt", 16, "127 bytes wanted at 2, 0 left"],
    ],
  );
});

test("missing segments are holes, unless a checkpoint covers them", async () => {
  const middle = await replayAll(await createSegments(0, 2));
  assert.equal(middle.tenants, `${SEGMENT_0_RECORDS} ${SEGMENT_2_RECORDS}`);
  assert.deepEqual(middle.damage, ["hole 00000002 0"]);
  assert.equal(middle.report.damage[0]!.what, "00000001 missing before it");

  const first = await replayAll(await createSegments(2));
  assert.equal(first.tenants, SEGMENT_2_RECORDS);
  assert.equal(first.report.damage[0]!.what, "00000000 to 00000001 missing before it");

  const disk = await createSegments(3, 5);
  await writeCheckpoint(disk, 2, [createCheckpointSeries("cp")]);
  const covered = await replayAll(disk);
  assert.equal(covered.report.holes, 1);
  assert.equal(covered.report.damage[0]!.what, "00000004 missing before it");
});

test("a checkpoint replaces the segments up to its index", async () => {
  const disk = await createSegments(0, 1, 2);
  await writeCheckpoint(disk, 0, [createCheckpointSeries("old")]);
  await writeCheckpoint(disk, 1, [createCheckpointSeries("new"), createCheckpointSeries("er")]);
  await put(disk, "checkpoint.000002.tmp/00000000", utf8("never finished"));
  const { tenants, damage, report } = await replayAll(disk);
  assert.equal(tenants, `new er ${SEGMENT_2_RECORDS}`);
  assert.deepEqual(damage, []);
  assert.equal(report.checkpoint, "checkpoint.000001");
});

test("a damaged checkpoint makes replay read the segments that it covers", async () => {
  const disk = await createSegments(0, 1, 2);
  await writeCheckpoint(disk, 1, [createCheckpointSeries("one"), createCheckpointSeries("two")]);
  disk.corrupt("checkpoint.000001/00000000", (bytes) => {
    // This byte is in the data of the first record, "one".
    bytes[10]! ^= 1;
    return bytes;
  });
  const { tenants, damage, report } = await replayAll(disk);
  assert.equal(tenants, `two ${SEGMENT_0_RECORDS} ${SEGMENT_1_RECORDS} ${SEGMENT_2_RECORDS}`);
  assert.deepEqual(damage, ["corrupt checkpoint.000001/00000000 0"]);
  // The checkpoint and the three segments take one page each.
  assert.equal(report.bytes, 4 * PAGE_SIZE);
});

/** Frames one record as a single fragment with a compression flag. */
function frameWithFlag(flag: number, bytes: Uint8Array): Uint8Array {
  const out = new ByteWriter();
  // Fragment type 1 is a whole record.
  out.u8(1 | flag);
  out.u16(bytes.length);
  out.u32(crc32c(bytes));
  out.raw(bytes);
  return out.take();
}

test("Snappy records are read, and Zstandard records are reported as unsupported", async () => {
  const disk = new SimDisk();
  await put(
    disk,
    "00000000",
    frameWithFlag(SNAPPY_FLAG, snappyEncodeBlock(encodeRecord("snappy"))),
  );
  await put(disk, "00000001", frameWithFlag(ZSTD_FLAG, encodeRecord("zstd")));
  const { tenants, report } = await replayAll(disk);
  assert.equal(tenants, "snappy");
  assert.match(report.damage[0]!.what, /^zstd record of \d+ bytes is not supported$/);
});

test("replay reports records, damage and progress in order, and can be aborted", async () => {
  const disk = await createSegments(0, 1);
  disk.corrupt("00000001", (bytes) => bytes.slice(0, FRAMED_RECORD_BYTES + 1));
  const events: string[] = [];
  await replay(
    disk,
    async (record, { segment, offset }) => {
      // Yield once, to check that replay waits for an asynchronous visitor.
      await undefined;
      events.push(`${getTenant(record)} ${segment} ${offset}`);
    },
    {
      onDamage: ({ kind, segment, offset }) => events.push(`${kind} ${segment} ${offset}`),
      onProgress: (done, total) => events.push(`${done} of ${total}`),
    },
  );
  const total = PAGE_SIZE + FRAMED_RECORD_BYTES + 1;
  assert.deepEqual(events, [
    ...[0, 1, 2, 3].map(
      (recordIndex) => `s0r${recordIndex} 00000000 ${recordIndex * FRAMED_RECORD_BYTES}`,
    ),
    `${PAGE_SIZE} of ${total}`,
    "s1r0 00000001 0",
    `torn 00000001 ${FRAMED_RECORD_BYTES}`,
    `${total} of ${total}`,
  ]);
  const signal = AbortSignal.abort(new Error("enough"));
  await assert.rejects(
    replay(disk, () => assert.fail("not visited"), { signal }),
    /enough/,
  );
});

test("an error of the visitor or of the disk ends the replay", async () => {
  const disk = await createSegments(0);
  const visit = () => {
    throw new Error("no room");
  };
  await assert.rejects(replay(disk, visit), /no room/);
  disk.faults.add({ op: "read" });
  await assert.rejects(
    replay(disk, () => {}),
    Unavailable,
  );
});

test("the report counts all damage and lists the first 100 cases", async () => {
  const disk = new SimDisk();
  const out = new ByteWriter();
  let offset = 0;
  // No record has type 9.
  for (let index = 0; index < 150; index++) offset = frameRecord(out, offset, utf8("\x09"));
  await put(disk, "00000000", out.view());
  const { report } = await replayAll(disk);
  assert.equal(report.corrupt, 150);
  assert.equal(report.damage.length, 100);
});

test("a bit flip in a recorded WAL is reported and loses no other record", async () => {
  const path = "00000000";
  const intact = await recordedWal("nocheckpoint-291");
  const offsets: number[] = [];
  await replay(intact, (_, { offset }) => void offsets.push(offset));
  const original = await intact.read(path, 0, 1_000_000);
  const disk = await recordedWal("nocheckpoint-291");
  const random = new Random(2023);
  for (let round = 0; round < 150; round++) {
    const bit = random.int(0, 8 * original.length);
    disk.corrupt(path, () => {
      const bytes = original.slice();
      bytes[bit >> 3]! ^= 1 << (bit & 7);
      return bytes;
    });
    const found: number[] = [];
    const report = await replay(disk, (_, { offset }) => void found.push(offset));
    const damagedOffset = offsets.findLast((offset) => offset <= bit >> 3);
    assert.deepEqual(
      found.filter((offset) => offset !== damagedOffset),
      offsets.filter((offset) => offset !== damagedOffset),
      `bit ${bit}`,
    );
    assert.ok(report.damage.length > 0, `bit ${bit} was not reported`);
  }
});

test("a truncated recorded WAL replays all records before the cut", async () => {
  const intact = await recordedWal("mixed-291");
  const original = await intact.read("00000003", 0, 1_000_000);
  const recordOffsets: number[] = [];
  await replay(intact, (_, { segment, offset }) => {
    if (segment === "00000003") recordOffsets.push(offset);
  });
  const disk = await recordedWal("mixed-291");
  for (let size = original.length; size >= 0; size -= 251) {
    disk.corrupt("00000003", () => original.slice(0, size));
    const found: number[] = [];
    const report = await replay(disk, (_, { segment, offset }) => {
      if (segment === "00000003") found.push(offset);
    });
    assert.deepEqual(found, recordOffsets.slice(0, found.length), `${size} bytes`);
    // Of the records that start before the cut, only the last may be lost.
    assert.ok(
      found.length >= recordOffsets.filter((offset) => offset < size).length - 1,
      `${size} bytes`,
    );
    assert.equal(report.corrupt, 0, `${size} bytes`);
  }
});

test("a page that the disk cannot read costs only the records that touch it", async () => {
  const disk = new SimDisk();
  const out = new ByteWriter();
  // Each record takes a little more than half a page.
  const tenants = Array.from({ length: 8 }, (_, index) => `${index}`.padEnd(17_000, "x"));
  let end = 0;
  for (const tenant of tenants) end = frameRecord(out, end, encodeRecord(tenant));
  await put(disk, "00000000", out.view());
  const read = disk.read.bind(disk);
  disk.read = (path, offset, size) =>
    offset < 2 * PAGE_SIZE && offset + size > PAGE_SIZE
      ? Promise.reject(new Corrupt("the disk cannot read it"))
      : read(path, offset, size);
  let found = "";
  const { damage } = await replay(disk, (record) => void (found += getTenant(record)[0]));
  assert.equal(found, "04567");
  const what = "the disk cannot read it";
  assert.deepEqual(damage[0], { kind: "corrupt", segment: "00000000", offset: PAGE_SIZE, what });
});

test("an undecodable record is a loss only if it was acknowledged", async () => {
  for (const isAcknowledged of [false, true]) {
    const disk = new SimDisk();
    const out = new ByteWriter();
    const firstEnd = frameRecord(out, 0, encodeRecord("a"));
    // A write that is torn after its type byte leaves zeros, which are a valid empty record.
    out.u8(1);
    out.zeros(6);
    await (await disk.append("00000000")).write(out.view());
    const acknowledged = await AcknowledgedFile.create(disk, 0);
    await acknowledged.add(isAcknowledged ? out.size : firstEnd, 1);
    await acknowledged.close();
    const { records, corrupt, torn } = await replay(disk, () => {});
    assert.deepEqual([records, corrupt, torn], isAcknowledged ? [1, 1, 0] : [1, 0, 1]);
  }
});
