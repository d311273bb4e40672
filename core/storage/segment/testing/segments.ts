/** Test helpers that build chunks and index segments in memory. */

import { crc32c } from "../../../lib/bytes/crc32c.ts";
import { utf8 } from "../../../lib/bytes/text.ts";
import { ByteWriter } from "../../../lib/bytes/writer.ts";
import { MemoryCache } from "../../../lib/cache/cache.ts";
import { portableCodecs } from "../../../lib/compress/codecs.ts";
import { blockOf, type TestEntry } from "../../../logql/stages/testing/blocks.ts";
import type { Corrupt } from "../../../model/errors.ts";
import { newScanStats } from "../../../model/stats.ts";
import { nsToMs, nsToMsCeil } from "../../../model/time.ts";
import type { IndexAccess, IndexedChunk, RowGroup } from "../../../ports/chunk-index.ts";
import { ENCODINGS } from "../../../ports/codecs.ts";
import { createSpillFile } from "../../../sim/spill-file.ts";
import { writeChunk } from "../../chunk/encode.ts";
import { SymbolTable } from "../../chunk/symbol-table.ts";
import { SegmentBuilder, type SegmentInput } from "../builder.ts";
import { extractLines } from "../extract-lines.ts";
import { MemoryGroup } from "../memory-group.ts";
import { MAX_ROWS } from "../memory-group-builder.ts";
import { GroupTaskBuilder, runGroupTask } from "../memory-group-task.ts";
import { openSegment } from "../reader.ts";

/** The query context that every read of an index requires. */
export const access: IndexAccess = { stats: newScanStats() };

export function toBytes(line: string | Uint8Array): Uint8Array {
  return typeof line === "string" ? utf8(line) : line;
}

/** Gives the lines timestamps about 0.7 ms apart, so that some share a millisecond. */
export function toEntries(lines: readonly (string | Uint8Array)[]): TestEntry[] {
  return lines.map((line, row) => ({
    line,
    time: 1_700_000_000_000_000_000n + 700_001n * BigInt(row),
  }));
}

/**
 * Encodes the entries as an uncompressed chunk. Unlike an ingester, it neither sorts nor
 * deduplicates them.
 */
export function makeChunk(entries: readonly TestEntry[], blockRows = 50): SegmentInput {
  const symbols = new SymbolTable();
  const encodedMetadata = new ByteWriter();
  const blocks = Array.from({ length: Math.ceil(entries.length / blockRows) }, (_, block) => {
    const rows = entries.slice(block * blockRows, (block + 1) * blockRows);
    const out = new ByteWriter();
    for (const { time, line, metadata = [] } of rows) {
      const bytes = toBytes(line);
      out.varint64(time);
      out.uvarint(bytes.length);
      out.raw(bytes);
      encodedMetadata.reset();
      encodedMetadata.uvarint(metadata.length);
      for (const pair of metadata)
        for (const text of pair) encodedMetadata.uvarint(symbols.intern(text));
      out.uvarint(encodedMetadata.size);
      out.append(encodedMetadata);
    }
    return {
      rows: rows.length,
      minTime: rows[0]!.time,
      maxTime: rows.at(-1)!.time,
      uncompressedSize: out.size,
      compressed: out.view(),
    };
  });
  const chunk = writeChunk({
    format: 4,
    encoding: ENCODINGS.none,
    symbols: { count: symbols.list.length, compressed: symbols.encode() },
    blocks,
  });
  const ref = {
    fromMs: nsToMs(entries[0]?.time ?? 0n),
    throughMs: nsToMsCeil(entries.at(-1)?.time ?? 0n),
    checksum: crc32c(chunk),
  };
  return { fingerprint: 2n ** 64n - 1n, ref, chunk };
}

/**
 * Serves a segment from memory. `reads` records the length of each read, and `reportedErrors` each
 * call of `onDamage`.
 */
export function memorySource(bytes: Uint8Array, codecs = portableCodecs) {
  const reads: number[] = [];
  const reportedErrors: Corrupt[] = [];
  return {
    id: "test",
    size: bytes.length,
    codecs,
    cache: new MemoryCache().region<unknown>("segments", { maxBytes: 2 ** 30 }),
    reads,
    reportedErrors,
    onDamage: (error: Corrupt) => reportedErrors.push(error),
    read: async (offset: number, length: number): Promise<Uint8Array> => {
      reads.push(length);
      return bytes.slice(offset, offset + length);
    },
  };
}

/** Builds and opens a segment with one chunk for each list of entries. */
export function indexChunks(chunks: Chunks) {
  return indexInputs(chunks.map((entries) => makeChunk(entries)));
}

/**
 * Builds and opens a segment. `located[i]` says where the rows of input i are in it, and `group` is
 * the row group of the first input.
 */
export async function indexInputs(inputs: SegmentInput[]) {
  const builder = new SegmentBuilder(portableCodecs);
  for (const input of inputs) await builder.add(input);
  const built = await builder.finish();
  const source = memorySource(built.bytes);
  const segment = await openSegment(source, access);
  const located = inputs.map(
    ({ fingerprint, ref }): IndexedChunk => segment.find(fingerprint, ref)!,
  );
  return { inputs, built, source, segment, located, group: located[0]!.group };
}

type Chunks = readonly (readonly TestEntry[])[];

/** The task and its result are cloned, as between threads. */
async function build(builder: GroupTaskBuilder): Promise<MemoryGroup> {
  const data = await runGroupTask(structuredClone(builder.finish()), () => {});
  return new MemoryGroup(structuredClone(data));
}

async function indexInMemory(chunks: Chunks): Promise<MemoryGroup> {
  const builder = new GroupTaskBuilder();
  for (const entries of chunks) builder.addLines(blockOf(entries), MAX_ROWS);
  return await build(builder);
}

/** Indexes pieces of the entries in separate groups, each after some rows that are not wanted. */
async function indexInPieces(entries: readonly TestEntry[]) {
  const pieceRows = Math.ceil(entries.length / 3);
  const unwanted = entries.slice(-45);
  const pieces = [];
  for (let first = 0; first < entries.length; first += pieceRows) {
    const group = await indexInMemory([unwanted, entries.slice(first, first + pieceRows)]);
    pieces.push({ group, firstRow: unwanted.length, rows: group.rows - unwanted.length });
  }
  return pieces;
}

/** Builds an in-memory row group by merging smaller ones, as an ingester does. */
export async function indexByMerging(chunks: Chunks): Promise<MemoryGroup> {
  const builder = new GroupTaskBuilder();
  for (const { group, firstRow, rows } of (await Promise.all(chunks.map(indexInPieces))).flat())
    builder.addRange(await group.load(), firstRow, firstRow + rows);
  return await build(builder);
}

/** Builds a stored group from chunks whose lines, except the last few, were parsed in memory. */
async function indexByFlushing(chunks: Chunks): Promise<RowGroup> {
  const inputs = chunks.map(async (entries) => ({
    ...makeChunk(entries),
    parsed: await extractLines(await indexInPieces(entries.slice(0, -70)), () => {}),
  }));
  return (await indexInputs(await Promise.all(inputs))).group;
}

/** Builds a stored group by copying each chunk from a segment that also has an unwanted one. */
async function indexByCopying(chunks: Chunks): Promise<RowGroup> {
  const builder = new SegmentBuilder(portableCodecs);
  const inputs = chunks.map((entries) => makeChunk(entries));
  for (const [source, input] of inputs.entries()) {
    const unwanted = makeChunk(chunks[source]!.slice(-45), 7);
    const { built, segment } = await indexInputs([unwanted, input]);
    const { fingerprint, ref } = input;
    const copy = { fingerprint, ref, source, sourceBytes: built.bytes, isLastOfGroup: true };
    const isCopyable = segment.chunks().every(({ copyableGroup }) => copyableGroup !== undefined);
    await (isCopyable ? builder.copy(copy) : builder.add(input));
  }
  const segment = await openSegment(memorySource((await builder.finish()).bytes), access);
  return segment.find(inputs[0]!.fingerprint, inputs[0]!.ref)!.group;
}

/** Moves an in-memory group to a file. Its cache is too small to keep all sections. */
async function spill(group: MemoryGroup): Promise<MemoryGroup> {
  const cache = new MemoryCache().region("sections", { maxBytes: 16 << 10 });
  await group.spill({ write: async (bytes) => createSpillFile(bytes), cache });
  return group;
}

async function indexBySpilling(chunks: Chunks): Promise<RowGroup> {
  const source = await spill(await indexByMerging(chunks));
  const builder = new GroupTaskBuilder();
  builder.addRange(await source.load(), 0, source.rows);
  return await spill(await build(builder));
}

/** Every way in which chunks become a row group. */
export const GROUP_BUILDERS: Record<string, (chunks: Chunks) => Promise<RowGroup>> = {
  stored: async (chunks) => (await indexChunks(chunks)).group,
  "merged in memory": indexByMerging,
  "spilled, merged and spilled again": indexBySpilling,
  "flushed from memory": indexByFlushing,
  "copied from segments": indexByCopying,
};
