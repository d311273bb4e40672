/** Tests that parts and the records of format 5 round-trip, and that their readers reject damage. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { blockToRows, rowsToBlock, type TestRow } from "../../../fixtures/chunk/rows.ts";
import { rounds } from "../../../fixtures/rounds.ts";
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { Corrupt } from "../../model/errors.ts";
import { rangeOf } from "../../model/row-range.ts";
import { Random } from "../../sim/random.ts";
import { times } from "../segment/testing/random-text.ts";
import { RowWriter } from "../wal/entries.ts";
import { encodeManifest } from "../wal/manifest.ts";
import { decodeRecord } from "../wal/record.ts";
import { beginRowsRecord, endRowsRecord, readDeclarations } from "../wal/rows-record.ts";
import { decodeRuns, RunCursor, writeRun } from "../wal/runs.ts";
import { readDirectory, readShares } from "./directory.ts";
import { PartWriter } from "./part-writer.ts";
import { decodeRunTable } from "./run-table.ts";
import { decodeSection, type Extent, writeSection } from "./section.ts";

function drawChunks(random: Random, maxLineBytes: number) {
  return times(random.int(1, 5), (index) => {
    const firstTime = random.pick([-5n, 2n ** 32n - 3n, 1_700_000_000_000_000_000n]);
    const rows = times(random.int(1, 12), (row): TestRow => {
      const entry = [firstTime + BigInt(row), "x".repeat(random.int(0, maxLineBytes))] as const;
      return random.chance(0.5) ? entry : [...entry, [["é", `${random.int(0, 3)}`]]];
    });
    const stream = { fingerprint: 2n ** 64n - 1n, labelText: `{n="${index}"}` };
    return { key: 2 ** 49 * index + 7, stream, rows };
  });
}
type Chunks = ReturnType<typeof drawChunks>;

function encodeRowsRecord(chunks: Chunks): Uint8Array {
  const out = new ByteWriter();
  const start = beginRowsRecord(out, "tenant");
  const writer = new RowWriter(out);
  for (const { key, rows } of chunks)
    writeRun(out, writer, key, rangeOf({ rows: rowsToBlock(rows) }));
  endRowsRecord(out, start, chunks);
  return out.take();
}

function buildPart(tenants: readonly Chunks[]): Uint8Array {
  const writer = new PartWriter(0);
  for (const [tenant, chunks] of tenants.entries()) {
    const record = decodeRecord(encodeRowsRecord(chunks));
    assert.ok(record.kind === "rows");
    for (const run = new RunCursor(record.runs); run.next();) writer.add(run);
    for (const declaration of record.declarations) writer.declare(declaration);
    writer.endTenant(`${tenant}`);
  }
  return writer.finish()!.bytes;
}

function readRuns(plain: Uint8Array): { key: number; rows: TestRow[] }[] {
  const runs = [];
  for (const run = new RunCursor(plain); run.next();)
    runs.push({ key: run.key, rows: blockToRows(decodeRuns(plain, [run.start])) });
  return runs;
}

const readEnd = (bytes: Uint8Array) =>
  readDirectory(async (start, size) => bytes.subarray(start, start + size), bytes.length);

async function readPart(bytes: Uint8Array): Promise<Chunks[]> {
  const read = ({ start, end }: Extent) => decodeSection(bytes.subarray(start, end));
  const { frames, tenants } = await readEnd(bytes);
  return Array.from(tenants.values(), ({ firstFrame, endFrame, shares, declarations }) => {
    const [...offsets] = frames.offsets.slice(firstFrame, endFrame + 1);
    const runs = offsets
      .slice(1)
      .flatMap((end, frame) => readRuns(read({ start: offsets[frame]!, end })));
    const declared = readDeclarations(new ByteCursor(read(declarations)));
    return Array.from(readShares(read(shares)), ({ key, rows: count, minTime, maxTime }, index) => {
      const rows = runs.filter((run) => run.key === key).flatMap((run) => run.rows);
      assert.deepEqual([count, minTime, maxTime], [rows.length, rows[0]![0], rows.at(-1)![0]]);
      return { ...declared[index]!, rows };
    });
  });
}

function damage(random: Random, bytes: Uint8Array): Uint8Array {
  if (random.chance(0.3)) return bytes.slice(0, random.int(0, bytes.length));
  const offset = random.int(0, bytes.length);
  const damaged = bytes.with(offset, bytes[offset]! ^ random.int(1, 256));
  return random.chance(0.7) ? damaged : damaged.fill(0xff, offset + 1, offset + 5);
}

test("a part has the rows, bounds and streams of its chunks, also across frames", async () => {
  for (let seed = 0; seed < rounds(30); seed++) {
    const random = new Random(seed);
    const tenants = times(random.int(1, 4), () => drawChunks(random, random.pick([9, 30_000])));
    assert.deepEqual(await readPart(buildPart(tenants)), tenants, `seed ${seed}`);
  }
});

test("damage to any byte of a part is detected", async () => {
  for (let seed = 0; seed < rounds(300); seed++) {
    const random = new Random(seed);
    const bytes = buildPart([drawChunks(random, 9), drawChunks(random, 9)]);
    await assert.rejects(readPart(damage(random, bytes)), Corrupt, `seed ${seed}`);
  }
});

test("bytes that are damaged under a valid checksum either decode or throw Corrupt", async () => {
  const toSection = (plain: Uint8Array, trailer?: Uint8Array) => {
    const out = new ByteWriter();
    const { end } = writeSection(out, plain);
    if (trailer !== undefined) out.u32(end);
    out.raw(trailer ?? new Uint8Array());
    return out.take();
  };
  for (let seed = 0; seed < rounds(500); seed++) {
    const random = new Random(seed);
    const chunks = drawChunks(random, 9);
    const parts = [{ number: seed, generation: 1, hasDeletedText: false }];
    const manifest = encodeManifest({ parts, keys: Float64Array.from(chunks, ({ key }) => key) });
    const part = buildPart([chunks]);
    const { shares, declarations } = (await readEnd(part)).tenants.get("0")!;
    const damageSection = (start: number, end: number) =>
      damage(random, decodeSection(part.slice(start, end)));
    const readers = [
      () => {
        const record = decodeRecord(damage(random, encodeRowsRecord(chunks)));
        if (record.kind === "rows") readRuns(record.runs);
      },
      () => decodeRecord(damage(random, manifest)),
      () => readRuns(damageSection(0, shares.start)),
      () => [...readShares(damageSection(shares.start, shares.end))],
      () => readEnd(toSection(damageSection(declarations.end, -8), part.slice(-4))),
      () => decodeRunTable(toSection(random.bytes(random.int(1, 30))), 4),
    ];
    for (const [index, read] of readers.entries()) {
      await Promise.resolve()
        .then(async () => void (await read()))
        .catch((error) => assert.ok(error instanceof Corrupt, `seed ${seed}, ${index}: ${error}`));
    }
  }
});
