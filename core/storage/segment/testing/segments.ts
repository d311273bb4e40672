/** Test helpers that build chunks and index segments in memory. */

import { crc32c } from "../../../lib/bytes/crc32c.ts";
import { decodeSymbols } from "../../../lib/bytes/symbols.ts";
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
import { writeChunk } from "../../chunk/encode.ts";
import { SymbolTable } from "../../chunk/symbol-table.ts";
import { describeRows } from "../../part/part-index.ts";
import { SegmentBuilder, type SegmentInput } from "../builder.ts";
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
    symbols: {
      count: decodeSymbols(symbols.encode(), symbols.count).length,
      compressed: symbols.encode(),
    },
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
async function indexInputs(inputs: SegmentInput[]) {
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

/** Builds a row group as the index of a part has it. */
async function indexAsPart(chunks: Chunks): Promise<RowGroup> {
  const builder = new SegmentBuilder(portableCodecs);
  for (const entries of chunks)
    await builder.addRows(describeRows(blockOf(entries)), { startsGroup: false });
  return (await openSegment(memorySource((await builder.finish()).bytes), access)).groups[0]!;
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

/** Every way in which chunks become a row group. */
export const GROUP_BUILDERS: Record<string, (chunks: Chunks) => Promise<RowGroup>> = {
  stored: async (chunks) => (await indexChunks(chunks)).group,
  "of a part": indexAsPart,
  "copied from segments": indexByCopying,
};
