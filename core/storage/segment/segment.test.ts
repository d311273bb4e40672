/**
 * Tests building and reading index segments: round trips, request coalescing, caching and
 * corruption.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { rounds } from "../../../fixtures/rounds.ts";
import { toDataView } from "../../lib/bytes/copy.ts";
import { crc32c } from "../../lib/bytes/crc32c.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { blockOf, type TestEntry } from "../../logql/stages/testing/blocks.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import { nsToMsCeil } from "../../model/time.ts";
import type { IndexedChunk } from "../../ports/chunk-index.ts";
import { Random } from "../../sim/random.ts";
import { SegmentBuilder } from "./builder.ts";
import { clusterChunks } from "./cluster-chunks.ts";
import { computeDigests, encodeDigests } from "./digests.ts";
import { decodeFooter } from "./footer.ts";
import { GolombReader, GolombWriter } from "./golomb.ts";
import { openSegment } from "./reader.ts";
import { hasRow } from "./testing/compare.ts";
import { times } from "./testing/random-text.ts";
import { access, indexChunks, makeChunk, memorySource, toEntries } from "./testing/segments.ts";

const DAY_NS = 86_400_000_000_000n;

/**
 * Returns a mix of JSON and logfmt entries with metadata. `day` shifts their timestamps and changes
 * their IDs. A row group spans at most 49 days, so samples further apart fall into separate groups.
 */
function sampleEntries(rows: number, day = 0): TestEntry[] {
  const lines = times(rows, (row) =>
    row % 3 === 0
      ? `{"n":${row}}`
      : `msg="disk full" id=${day === 0 ? `00123456789ab${row % 2}` : `0123${day}789abcd`}`,
  );
  return toEntries(lines).map(({ line, time }, row) => ({
    line,
    time: time + BigInt(day) * DAY_NS,
    metadata: [["level", `é${row % 3}`]],
  }));
}

/** Starts reads that together cover every section of a segment built from `sampleEntries` rows. */
function readAll(chunk: IndexedChunk): Promise<unknown>[] {
  const { group } = chunk;
  return [
    chunk.digests(access),
    group.timestamps(access),
    group.lengths(access),
    group.metadata("level", access),
    group.jsonShapes(access),
    group.logfmtShapes(access),
    // The three field columns are `n`, `msg` and `id`.
    ...times(3, (column) => group.field(column, access)),
    group.searchLines(utf8("disk"), false, access),
    group.searchLines(utf8("0123456789ab"), false, access),
  ];
}

test("chunks keep their rows, times, lengths and digests across groups", async () => {
  const random = new Random(1);
  const chunks = times(30, (chunk) => {
    // Chunks start eight days apart, the first five before 1970.
    let time = BigInt(chunk - 5) * 8n * DAY_NS;
    return times(random.int(1, 130), (row) => {
      time += BigInt(random.pick([0, 1, 999_999, 1e6, random.int(0, 1e13)]));
      return {
        time,
        // One line is too long for a 16-bit length.
        line: "x".repeat(chunk === 9 && row === 0 ? 70_000 : random.int(0, 20 * chunk)),
      };
    });
  });
  const { located, segment } = await indexChunks(chunks);
  // The chunks cover over 230 days, and a group spans at most 49.
  assert.ok(new Set(located.map(({ group }) => group)).size >= 5);
  assert.equal(segment.rows, chunks.flat().length);
  for (const [index, entries] of chunks.entries()) {
    const { group, firstRow, rows, minTime, maxTime, blockRows } = located[index]!;
    const { baseMs, offsets } = await group.timestamps(access);
    const lengths = await group.lengths(access);
    assert.deepEqual(
      times(rows, (row) => `${baseMs + offsets[firstRow + row]!} ${lengths[firstRow + row]}`),
      entries.map(({ time, line }) => `${nsToMsCeil(time)} ${line.length}`),
    );
    assert.deepEqual([minTime, maxTime], [entries[0]!.time, entries.at(-1)!.time]);
    // The test helper cuts chunks into blocks of 50 rows.
    assert.deepEqual(
      Array.from(blockRows),
      times(Math.ceil(rows / 50), (block) => Math.min(50, rows - 50 * block)),
    );
    assert.deepEqual(await located[index]!.digests(access), computeDigests([blockOf(entries)]));
  }
});

test("the digest encoding, which other processes rely on, does not change", () => {
  assert.equal(
    encodeDigests(computeDigests([blockOf(sampleEntries(130))])!).toHex(),
    "06c0d6fcf3c501a81c98dd07ca16e13a3c38ec7e42181e",
  );
});

test("a segment lists the chunks that it cannot index, but omits damaged chunks", async () => {
  const damaged = makeChunk(sampleEntries(9));
  damaged.chunk[60]! ^= 1;
  // Two kinds of chunk cannot be indexed: one whose blocks overlap in time, and one that spans 50
  // days.
  const overlapping = makeChunk([...sampleEntries(50), ...sampleEntries(5)]);
  const tooLong = makeChunk([...sampleEntries(1), ...sampleEntries(1, 50)]);
  const inputs = [makeChunk(sampleEntries(3)), makeChunk([]), overlapping, tooLong, damaged];
  const builder = new SegmentBuilder(portableCodecs);
  for (const input of inputs) await builder.add(input);
  const built = await builder.finish();
  assert.deepEqual(built.damaged, [4]);
  const segment = await openSegment(memorySource(built.bytes), access);
  // Only the first input is indexed, and all but the damaged last one are listed.
  for (const [position, { fingerprint, ref }] of inputs.entries()) {
    assert.equal(segment.find(fingerprint, ref)?.rows, position === 0 ? 3 : undefined);
    assert.equal(
      segment
        .chunks()
        .some(
          (listed) => listed.fingerprint === fingerprint && listed.ref.checksum === ref.checksum,
        ),
      position < 4,
    );
    assert.equal(segment.find(1n, ref), undefined);
  }
  assert.deepEqual(segment.chunks().find(({ rows }) => rows > 0)!.ref, inputs[0]!.ref);
  const empty = await new SegmentBuilder(portableCodecs).finish();
  // The given footer size covers only the trailer, so the reader must fetch the rest.
  assert.deepEqual(
    (await openSegment({ ...memorySource(empty.bytes), footerSize: 8 }, access)).chunks(),
    [],
  );
});

test("clusterChunks() sorts first by the label with the fewest distinct values", () => {
  // Each name is "pod service startMs".
  const chunks = ["a y 2", "b x 1", "c y 1", "a y 1", "d x 1"].map((name) => {
    const labels: Labels = [
      ["pod", name[0]!],
      ["service", name[2]!],
    ];
    return { name, labels, ref: { fromMs: Number(name[4]) } };
  });
  assert.deepEqual(
    clusterChunks(chunks).map(({ name }) => name),
    ["b x 1", "d x 1", "a y 1", "a y 2", "c y 1"],
  );
});

test("reads are coalesced across groups, and cached", async () => {
  const { located, source } = await indexChunks(
    times(4, (group) => sampleEntries(60, 100 * group)),
  );
  source.reads.length = 0;
  for (let round = 0; round < 2; round++) await Promise.all(located.flatMap(readAll));
  // The posting lists need a second read, because the dictionaries from the first locate them.
  assert.equal(source.reads.length, 2);
  const stats = { ...access.stats, segmentCacheHits: 0 };
  await located[0]!.group.lengths({ stats });
  assert.equal(stats.segmentCacheHits, 1);
  for (const [position, { group }] of located.entries()) {
    // Only the third group, of day 200, has this ID. Rows 1 and 55 are in its two blocks.
    const { possible } = await group.searchLines(utf8("=0123200789abcd"), false, access);
    assert.equal(hasRow(possible, 1) && hasRow(possible, 55), position === 2);
  }
});

test("a store failure is propagated and not cached", async () => {
  const { group, source } = await indexChunks([sampleEntries(5)]);
  const { read } = source;
  source.read = () => Promise.reject(new Error("offline"));
  await assert.rejects(group.lengths(access), { name: "Error", message: "offline" });
  assert.deepEqual(source.reportedErrors, []);
  source.read = read;
  await assert.rejects(group.lengths({ ...access, signal: AbortSignal.abort() }), {
    name: "AbortError",
  });
  assert.equal((await group.lengths(access)).length, 5);
});

test("a flipped bit or a truncation gives Corrupt and never another result", async () => {
  const { built, inputs, located } = await indexChunks([sampleEntries(120)]);
  const expected = await Promise.all(readAll(located[0]!));
  const random = new Random(1);
  for (let round = 0; round < rounds(80); round++) {
    const position = random.int(0, built.bytes.length);
    await assert.rejects(
      openSegment(memorySource(built.bytes.subarray(0, position)), access),
      Corrupt,
    );
    const bytes = built.bytes.slice();
    bytes[position]! ^= 1 << random.int(0, 8);
    const source = memorySource(bytes);
    if (position >= bytes.length - built.footerSize) {
      await assert.rejects(openSegment(source, access), Corrupt);
      continue;
    }
    const segment = await openSegment(source, access);
    const results = await Promise.allSettled(
      readAll(segment.find(inputs[0]!.fingerprint, inputs[0]!.ref)!),
    );
    for (const [index, result] of results.entries()) {
      if (result.status === "rejected") assert.ok(result.reason instanceof Corrupt);
      else assert.deepEqual(result.value, expected[index]);
    }
    assert.ok(source.reportedErrors.length > 0);
    await assert.rejects(segment.verify(access), Corrupt);
  }
});

test("invalid data with a valid checksum throws only Corrupt errors", async () => {
  const { built, inputs } = await indexChunks([sampleEntries(120)]);
  const { footer } = await decodeFooter(
    built.bytes.subarray(-built.footerSize),
    built.bytes.length,
    portableCodecs,
  );
  const random = new Random(2);
  let failures = 0;
  for (let round = 0; round < rounds(80); round++) {
    const bytes = built.bytes.slice();
    const section = random.int(0, footer.offsets.length - 1);
    const start = footer.offsets[section]!;
    // Overwrite three bytes of the section, and then recompute its four-byte trailing checksum.
    const end = footer.offsets[section + 1]! - 4;
    bytes.set(random.bytes(3), random.int(start, end));
    toDataView(bytes).setUint32(end, crc32c(bytes, start, end));
    const segment = await openSegment(memorySource(bytes), access);
    for (const result of await Promise.allSettled(
      readAll(segment.find(inputs[0]!.fingerprint, inputs[0]!.ref)!),
    )) {
      if (result.status === "fulfilled") continue;
      assert.ok(result.reason instanceof Corrupt, result.reason);
      failures++;
    }
  }
  assert.ok(failures > rounds(20));
});

test("Golomb codes round-trip at every width and order", () => {
  const random = new Random(3);
  const codes = times(3000, () => ({
    value: random.int(0, 2 ** random.int(0, 31)),
    order: random.int(0, 30),
  }));
  const out = new ByteWriter();
  const writer = new GolombWriter(out);
  for (const { value, order } of codes) writer.write(value, order);
  writer.finish();
  const reader = new GolombReader(out.view(), 0);
  for (const { value, order } of codes) assert.equal(reader.read(order), value);
  assert.throws(() => reader.read(0), Corrupt);
});
