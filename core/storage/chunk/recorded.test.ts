/**
 * Reads chunks recorded from Loki, and checks that uncompressed ones are rewritten byte for byte.
 */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join, relative, sep } from "node:path";
import { test } from "node:test";
import {
  blockToRows,
  readFixture,
  readJsonFixture,
  rowsToBlock,
  type TestRow,
} from "../../../fixtures/chunk/rows.ts";
import { BUCKETS, recordedLines } from "../../../fixtures/golden/recordings.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { fingerprint } from "../../lib/labels/fingerprint.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import type { Block } from "../../model/block.ts";
import { ENCODINGS } from "../../ports/codecs.ts";
import { ChunkBuilder, encodeChunk } from "./builder.ts";
import { readBlock, readSymbols, readTable } from "./decode.ts";
import { chunkKey, fromFilesystemKey, parseChunkKey } from "./keys.ts";
import { type DecodedObject, decodeObject, encodeObject } from "./object.ts";

interface CorpusEntry {
  readonly labels: Record<string, string>;
  readonly ts: string;
  readonly line: string;
}

/**
 * Describes one stream that was recorded into several buckets. `names` maps each bucket to the name
 * of the stream's object there.
 */
const recorded = readJsonFixture<{
  names: Record<string, string>;
  labels: Record<string, string>;
  entries: readonly { time: string; line: string; index: number }[];
}>("recorded.json");

for (const [bucket, name] of Object.entries(recorded.names)) {
  test(`the recorded object of ${bucket} decodes to the expected stream and re-encodes losslessly`, async () => {
    const object = decodeAndCheckKey(readFixture(`recorded/${bucket}`), name);
    assert.equal(object.tenant, "fake");
    assert.deepEqual(object.labels, createLabels(recorded.labels));
    assert.equal(object.fingerprint, fingerprint(object.labels));
    const expected = recorded.entries.map(({ time, line, index }) =>
      createRow(time, line, bucket.startsWith("v13") ? index : undefined),
    );
    const blocks = await readBlocks(object);
    assert.deepEqual(blocks.flatMap(blockToRows), expected);
    await checkRewritten(object, blocks, readFixture(`recorded/${bucket}`));
  });
}

test("the chunks of each recorded bucket contain exactly the lines that were pushed", async () => {
  // These arguments regenerate the lines that were pushed when the buckets were recorded.
  const singleTenantLines = recordedLines({ seed: 3, lines: 900, pods: 1 });
  const multiTenantLines = recordedLines({ seed: 4, lines: 2400, pods: 2, span: 259_200 });
  for (const bucket of readdirSync(BUCKETS)) {
    const tenants = await readBucket(join(BUCKETS, bucket));
    const isMultiTenant = bucket.startsWith("multi-tenant");
    assert.deepEqual([...tenants.keys()].sort(), isMultiTenant ? ["team-a", "team-b"] : ["fake"]);
    const withMetadata = bucket.startsWith("v13");
    const expected = (isMultiTenant ? multiTenantLines : singleTenantLines)
      .map((entry, index) => formatEntry(entry, withMetadata ? index : undefined))
      .sort();
    for (const entries of tenants.values()) assert.deepEqual(entries.sort(), expected, bucket);
  }
});

/** Returns a bucket's entries as text, by tenant, and checks that each object can be re-encoded. */
async function readBucket(root: string): Promise<Map<string, string[]>> {
  const tenants = new Map<string, string[]>();
  for (const item of readdirSync(root, { recursive: true, withFileTypes: true })) {
    const path = relative(root, join(item.parentPath, item.name)).split(sep).join("/");
    if (!item.isFile() || path.startsWith("index/")) continue;
    const bytes = new Uint8Array(readFileSync(join(root, path)));
    const object = decodeAndCheckKey(bytes, path);
    const blocks = await readBlocks(object);
    await checkRewritten(object, blocks, bytes);
    const labels = printLabels(object.labels);
    const entries = tenants.get(object.tenant) ?? [];
    tenants.set(object.tenant, entries);
    for (const row of blocks.flatMap(blockToRows)) entries.push(formatRow(labels, row));
  }
  return tenants;
}

/** Decodes an object and checks it against the name it had in its bucket. */
function decodeAndCheckKey(bytes: Uint8Array, path: string): DecodedObject {
  const key = parseChunkKey(path) === undefined ? fromFilesystemKey(path) : path;
  const name = parseChunkKey(key);
  assert.ok(name, path);
  const object = decodeObject(bytes, { checksum: name.checksum });
  const { tenant, fingerprint, fromMs, throughMs, checksum } = object;
  assert.deepEqual({ tenant, fingerprint, fromMs, throughMs, checksum }, name);
  // From schema v12 on, a key has a folder for the fingerprint, and so three parts.
  const schema = key.split("/").length === 3 ? "v12" : "v11";
  assert.equal(chunkKey(schema, tenant, fingerprint, object), key);
  return object;
}

async function readBlocks({ chunk }: DecodedObject): Promise<Block[]> {
  const table = readTable(chunk);
  const symbols = await readSymbols(chunk, table, portableCodecs);
  const blocks: Block[] = [];
  for (const meta of table.blocks) {
    const block = await readBlock(chunk, table, meta, symbols, portableCodecs);
    assert.equal(block.rows, meta.rows);
    assert.equal(block.times[0], meta.minTime);
    assert.equal(block.times.at(-1), meta.maxTime);
    blocks.push(block);
  }
  return blocks;
}

/**
 * Re-encodes the entries and checks that the rows are unchanged. Uncompressed objects must also be
 * byte-identical.
 */
async function checkRewritten(
  object: DecodedObject,
  blocks: readonly Block[],
  bytes: Uint8Array,
): Promise<void> {
  const { encoding, format } = readTable(object.chunk);
  if (encoding === ENCODINGS.zstd) return; // The portable codecs cannot write zstd.
  // Rebuild the blocks from plain rows, so that the writer cannot reuse the original symbols or
  // text.
  const rows = blocks.map((block) => rowsToBlock(blockToRows(block)));
  const options = { format: format === 4 ? 4 : 3, encoding, codecs: portableCodecs } as const;
  const chunk = await encodeChunk(rows, options);
  if (encoding === ENCODINGS.none) {
    assert.equal(encodeObject({ ...object, chunk }).toHex(), bytes.toHex());
    // Given only the rows, the builder must choose the same block boundaries as Loki.
    const builder = new ChunkBuilder({ ...options, blockSize: 65_536, targetSize: 0 });
    for (const block of rows) {
      for (let row = 0; row < block.rows; row++) builder.append(block, row);
    }
    assert.equal((await builder.close()).toHex(), object.chunk.toHex());
  } else {
    const reread = await readBlocks({ ...object, chunk });
    assert.deepEqual(reread.map(blockToRows), blocks.map(blockToRows));
  }
}

/**
 * Builds an expected row. The recorded metadata was derived from the line's position, `index`. Pass
 * undefined for schemas before v13, which store no metadata.
 */
function createRow(time: string, line: string, index: number | undefined): TestRow {
  if (index === undefined) return [BigInt(time), line];
  const pairs = [
    ["request_id", `r${index % 97}`],
    ["shard", String(index % 3)],
  ] as const;
  return [BigInt(time), line, pairs];
}

function formatEntry({ labels, ts, line }: CorpusEntry, index: number | undefined): string {
  return formatRow(printLabels(createLabels(labels)), createRow(ts, line, index));
}

function formatRow(labels: string, [time, line, pairs = []]: TestRow): string {
  return JSON.stringify([labels, String(time), line, pairs]);
}
