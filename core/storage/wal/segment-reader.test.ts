/**
 * Tests how WAL records are framed in a segment: exact bytes, round trips and recovery from damage.
 * The expected bytes and the damage cases are from Loki.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { Random } from "../../sim/random.ts";
import { frameRecord, maxFramedSize, padPage } from "./frame.ts";
import { MAX_FRAGMENT_DATA, PAGE_SIZE } from "./layout.ts";
import type { Damage } from "./segment-reader.ts";
import { type RawRecord, readSegment } from "./segment-reader.ts";

/** Frames records as a segment. A closed segment is padded to a page boundary. */
function buildSegment(records: readonly Uint8Array[], { closed }: { closed: boolean }): Uint8Array {
  const out = new ByteWriter();
  let offset = 0;
  for (const record of records) offset = frameRecord(out, offset, record);
  if (closed) padPage(out, offset);
  return out.take();
}

/** Offsets of the records of a segment, and of its end. */
function computeOffsets(records: readonly Uint8Array[]): number[] {
  const out = new ByteWriter();
  const offsets = [0];
  for (const record of records) offsets.push(frameRecord(out, offsets.at(-1)!, record));
  return offsets;
}

async function readAll(segment: Uint8Array) {
  const records: RawRecord[] = [];
  const damage: Omit<Damage, "segment">[] = [];
  await readSegment(segment, {
    record: (record) => void records.push(record),
    damage: (found) => void damage.push(found),
  });
  return { records, damage };
}

async function readTexts(segment: Uint8Array) {
  const { records, damage } = await readAll(segment);
  return { texts: records.map(({ bytes }) => fromUtf8(bytes)), damage };
}

test("frameRecord() gives the bytes of the format", () => {
  const segment = buildSegment([utf8("hello"), utf8("world"), new Uint8Array(40_000)], {
    closed: true,
  });
  assert.equal(segment.length, 65_536);
  // Each fragment is a type byte, a 16-bit length, a checksum and the data.
  const fragments = [
    "01 0005 9a71bb4c 68656c6c6f",
    "01 0005 31aa814e 776f726c64",
    "02 7fe1 f29618c8 00",
  ];
  const start = fragments.join("").replaceAll(" ", "");
  assert.equal(segment.subarray(0, 32).toHex(), start);
  // The second page starts with the large record's last fragment (type 4).
  assert.equal(segment.subarray(PAGE_SIZE, PAGE_SIZE + 8).toHex(), "041c5f77f272c800");
});

test("readSegment() round-trips records near the page size at every offset", async () => {
  const sizes = [0, 1, MAX_FRAGMENT_DATA - 20, MAX_FRAGMENT_DATA, MAX_FRAGMENT_DATA + 1, 100_000];
  for (const first of sizes) {
    for (let shortfall = 0; shortfall <= 16; shortfall++) {
      // The second record is sized to end near a page boundary, one byte earlier in each round.
      const filler = Math.max(0, PAGE_SIZE - (maxFramedSize(first) % PAGE_SIZE) - shortfall);
      const records = [first, filler, 3, 0, 50_000, 1].map((size, index) =>
        new Uint8Array(size).fill(index + 1),
      );
      const { records: read, damage } = await readAll(
        buildSegment(records, { closed: shortfall % 2 > 0 }),
      );
      assert.deepEqual(damage, []);
      assert.deepEqual(
        read.map(({ bytes }) => bytes),
        records,
        `${first} and ${filler} bytes`,
      );
      assert.deepEqual(
        read.map(({ offset }) => offset),
        computeOffsets(records).slice(0, -1),
      );
    }
  }
});

test("a framed record never exceeds its computed size bound", () => {
  for (const size of [0, 1, 100, MAX_FRAGMENT_DATA, MAX_FRAGMENT_DATA + 1, 200_000]) {
    for (const offset of [0, 1, 1000, PAGE_SIZE - 20, PAGE_SIZE - 8, PAGE_SIZE - 7]) {
      const end = frameRecord(new ByteWriter(), offset, new Uint8Array(size));
      assert.ok(end - offset <= maxFramedSize(size), `${size} bytes at ${offset}`);
    }
  }
});

test("a large segment is read at most 1 MiB at a time", async () => {
  const records = Array.from({ length: 60 }, (_, index) =>
    new Uint8Array(50_000 + index).fill(index),
  );
  const segment = buildSegment(records, { closed: true });
  const reads: number[] = [];
  const progress: number[] = [];
  const recovered: Uint8Array[] = [];
  await readSegment(
    {
      size: segment.length,
      read: async (offset, size) => {
        reads.push(size);
        return segment.slice(offset, offset + size);
      },
    },
    {
      record: async ({ bytes }) => void recovered.push(bytes),
      damage: () => assert.fail("no damage"),
      progress: (done) => void progress.push(done),
    },
  );
  assert.deepEqual(recovered, records);
  assert.ok(Math.max(...reads) <= 1024 * 1024, String(reads));
  assert.equal(progress.at(-1), segment.length);
});

/** Each of FOUR_RECORDS takes a 7-byte header and 17 bytes of data. */
const FRAMED_BYTES = 24;
const FOUR_RECORDS = [0, 1, 2, 3].map((index) => utf8(`a${index}`.padEnd(17, ".")));
const NAMES = FOUR_RECORDS.map((record) => fromUtf8(record));

test("a flipped byte loses only its record", async () => {
  const segment = buildSegment(FOUR_RECORDS, { closed: true });
  segment[2 * FRAMED_BYTES + 10]! ^= 0x20;
  const { texts, damage } = await readTexts(segment);
  assert.deepEqual(texts, [NAMES[0], NAMES[1], NAMES[3]]);
  assert.deepEqual(
    damage.map(({ kind, offset }) => [kind, offset]),
    [["corrupt", 2 * FRAMED_BYTES]],
  );
  assert.match(damage[0]!.what, /^unexpected checksum [0-9a-f]{8}, expected [0-9a-f]{8}$/);
});

test("truncation inside a record is reported as torn, and between records is clean", async () => {
  const segment = buildSegment(FOUR_RECORDS, { closed: true });
  const cut = await readTexts(segment.subarray(0, 3 * FRAMED_BYTES + 12));
  assert.deepEqual(cut.texts, NAMES.slice(0, 3));
  assert.deepEqual(
    cut.damage.map(({ kind, offset }) => [kind, offset]),
    [["torn", 3 * FRAMED_BYTES]],
  );
  assert.deepEqual(await readTexts(segment.subarray(0, 3 * FRAMED_BYTES)), {
    texts: NAMES.slice(0, 3),
    damage: [],
  });
});

test("a non-zero padding byte is reported, and the next page is read", async () => {
  const segment = buildSegment(FOUR_RECORDS, { closed: true });
  segment[1000] = 1;
  const intact = buildSegment(FOUR_RECORDS, { closed: true });
  const { texts, damage } = await readTexts(new Uint8Array([...segment, ...intact]));
  assert.deepEqual(texts, [...NAMES, ...NAMES]);
  assert.deepEqual(damage, [
    { kind: "corrupt", offset: 4 * FRAMED_BYTES, what: "unexpected non-zero byte in padded page" },
  ]);
});

test("after a damaged length, the checksum locates the next record, so only one record is lost", async () => {
  const segment = buildSegment(FOUR_RECORDS, { closed: true });
  // The true length is 17. A length of 41 or 65 ends exactly at a later record boundary.
  for (const length of [0, 5, 16, 18, 41, 65, 30_000, 65_535]) {
    const damaged = segment.slice();
    damaged.set([length >> 8, length & 255], FRAMED_BYTES + 1);
    const { texts, damage } = await readTexts(damaged);
    assert.deepEqual(texts, [NAMES[0], NAMES[2], NAMES[3]], `length ${length}`);
    assert.equal(damage.length, 1);
  }
});

test("an unreadable page is skipped along with the record that continues from it", async () => {
  const records = [utf8("first"), new Uint8Array(40_000).fill(7), utf8("after"), utf8("last")];
  const segment = buildSegment(records, { closed: true });
  segment.set(new Random(1).bytes(PAGE_SIZE), 0);
  const { texts, damage } = await readTexts(segment);
  assert.deepEqual(texts, ["after", "last"]);
  assert.ok(damage.length >= 1);
});

test("a fragment embedded in a log line is never read as a record", async () => {
  const forged = buildSegment([utf8("forged")], { closed: false });
  const records = [utf8("one"), new Uint8Array([...utf8("line: "), ...forged]), utf8("two")];
  const segment = buildSegment(records, { closed: true });
  for (let position = 0; position < segment.length && position < 100; position++) {
    for (const value of [0, 1, 7, 13, 255]) {
      const damaged = segment.slice();
      damaged[position] = value;
      const { texts } = await readTexts(damaged);
      assert.ok(!texts.includes("forged"), `byte ${position} is ${value}`);
    }
  }
});

test("any flipped bit is reported and loses no other record", async () => {
  const random = new Random(11);
  const records = [30, 200, 33_000, 10, 70_000, 500, 24, 24].map((size) => random.bytes(size));
  const segment = buildSegment(records, { closed: true });
  const offsets = computeOffsets(records);
  const keys = records.map((record) => record.subarray(0, 8).toHex());
  // Covers every bit of the headers and the first padding bytes, and a random sample of the data.
  const positions = new Set<number>();
  for (const offset of offsets)
    for (let position = 0; position < 8; position++) positions.add(offset + position);
  for (let page = PAGE_SIZE; page < segment.length; page += PAGE_SIZE) {
    for (let position = -1; position < 8; position++) positions.add(page + position);
  }
  for (let count = 0; count < 100; count++) positions.add(random.int(0, segment.length));
  for (const position of positions) {
    for (let bit = 0; bit < 8; bit++) {
      const damaged = segment.slice();
      damaged[position]! ^= 1 << bit;
      const { records: read, damage } = await readAll(damaged);
      const damagedIndex = offsets.findLastIndex((offset) => offset <= position);
      const context = `byte ${position} bit ${bit}`;
      const others = keys.filter((_, index) => index !== damagedIndex);
      const recovered = read.filter(({ bytes, flags }) => bytes.length > 0 && flags === 0);
      const recoveredKeys = recovered.map(({ bytes }) => bytes.subarray(0, 8).toHex());
      assert.deepEqual(
        recoveredKeys.filter((key) => key !== keys[damagedIndex]),
        others,
        context,
      );
      // Empty records and unexpected compression flags are left for replay to report.
      assert.ok(damage.length > 0 || read.length > recovered.length, `${context} was not reported`);
    }
  }
});

test("random damage yields only written records, in order", async () => {
  for (let seed = 1; seed <= 150; seed++) {
    const random = new Random(seed);
    const records = Array.from({ length: random.int(1, 40) }, (_, index) => {
      const record = random.bytes(random.chance(0.1) ? random.int(8, 80_000) : random.int(8, 300));
      // The first byte identifies the record.
      record.set([index, 0xee]);
      return record;
    });
    const segment = buildSegment(records, { closed: random.chance(0.5) });
    const bytes = segment.slice(0, random.chance(0.3) ? random.int(0, segment.length) : undefined);
    for (let hits = random.int(1, 30); hits > 0 && bytes.length > 0; hits--) {
      const position = random.int(0, bytes.length);
      if (random.chance(0.2)) bytes.fill(0, position, position + random.int(1, 600));
      else bytes[position] = random.int(0, 256);
    }
    const { records: read } = await readAll(bytes);
    let last = -1;
    for (const { bytes: record, flags } of read) {
      if (record.length === 0 || flags !== 0) continue; // Damaged padding can look like an empty record.
      const index = record[0]!;
      assert.ok(index > last, `seed ${seed}: record ${index} after ${last}`);
      assert.deepEqual(record, records[index], `seed ${seed}`);
      last = index;
    }
  }
});

test("random bytes yield no records", async () => {
  for (let seed = 1; seed <= 20; seed++) {
    const { records } = await readAll(new Random(seed).bytes(3 * PAGE_SIZE));
    assert.deepEqual(records, []);
  }
  assert.deepEqual((await readAll(Uint8Array.fromHex("ff"))).records, []);
});
