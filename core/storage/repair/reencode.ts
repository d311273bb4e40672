/**
 * Converts a stored chunk to another tenant, encoding, format or time range, for the migration of a
 * bucket.
 */

import { crc32c } from "../../lib/bytes/crc32c.ts";
import type { Block } from "../../model/block.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { assert, BadRequest, Corrupt } from "../../model/errors.ts";
import type { Codecs, Encoding } from "../../ports/codecs.ts";
import { ChunkBuilder } from "../chunk/builder.ts";
import type { WrittenFormat } from "../chunk/layout.ts";
import { rowsWithin } from "../chunk/merge.ts";
import { encodeObject } from "../chunk/object.ts";
import { sliceRows } from "../chunk/replicas.ts";
import { computeChunkRef, type OpenChunk, openBlock, openChunk } from "./open-chunk.ts";

export interface ReencodeTarget {
  readonly tenant: string;
  readonly format: WrittenFormat;
  /** Undefined keeps the chunk's encoding. */
  readonly encoding: Encoding | undefined;
  /** Unix nanoseconds, the end exclusive. */
  readonly from: bigint;
  readonly to: bigint;
}

export interface Reencoded {
  /** Undefined if no line is in the time range. */
  readonly object: Uint8Array | undefined;
  readonly ref: ChunkRef | undefined;
  /** The number of readable lines in the time range. */
  readonly linesIn: number;
  /** An error message for each block that could not be read. */
  readonly blockErrors: readonly string[];
}

/**
 * Converts one chunk, skipping its corrupt blocks. `bytes` is the stored object from which `chunk`
 * was parsed.
 */
export async function reencode(
  {
    chunk,
    bytes,
    hasValidChecksum,
  }: { chunk: OpenChunk; bytes: Uint8Array; hasValidChecksum: boolean },
  target: ReencodeTarget,
  codecs: Codecs,
): Promise<Reencoded> {
  const { blocks, format, encoding } = chunk.table;
  const isInRange = blocks.every(
    ({ minTime, maxTime }) => minTime >= target.from && maxTime < target.to,
  );
  const isSameFormat = format === target.format && (target.encoding ?? encoding) === encoding;
  // Fast path: the blocks stay as they are.
  if (hasValidChecksum && isInRange && isSameFormat) {
    const isSameTenant = chunk.tenant === target.tenant;
    const object = isSameTenant ? bytes : encodeObject({ ...chunk, tenant: target.tenant });
    const ref = { ...(await computeChunkRef(chunk, codecs)), checksum: crc32c(object) };
    return { object, ref, linesIn: ref.entries, blockErrors: [] };
  }
  const { keptBlocks, blockErrors } = await readBlocksInRange(chunk, target, codecs);
  const linesIn = keptBlocks.reduce((sum, { rows }) => sum + rows, 0);
  if (linesIn === 0) return { object: undefined, ref: undefined, linesIn, blockErrors };
  if (target.format < 4 && keptBlocks.some(({ metadata }) => (metadata?.pairs.length ?? 0) > 0)) {
    throw new BadRequest(
      `chunk of stream ${chunk.fingerprint.toString(16)} has structured metadata, which only schema v13 keeps`,
    );
  }
  const builder = new ChunkBuilder({
    format: target.format,
    encoding: target.encoding ?? encoding,
    codecs,
  });
  for (const block of keptBlocks) builder.appendBlock(block);
  const { object } = await builder.closeAs({ ...chunk, tenant: target.tenant });
  // Reading the new chunk validates it and yields its index entry.
  const ref = await computeChunkRef(await openChunk(object, codecs), codecs);
  assert(ref.entries === linesIn, `${ref.entries} lines were made of ${linesIn}`);
  return { object, ref, linesIn, blockErrors };
}

async function readBlocksInRange(
  chunk: OpenChunk,
  { from, to }: ReencodeTarget,
  codecs: Codecs,
): Promise<{ keptBlocks: Block[]; blockErrors: string[] }> {
  const keptBlocks: Block[] = [];
  const blockErrors: string[] = [];
  for (const meta of chunk.table.blocks) {
    if (meta.maxTime < from || meta.minTime >= to) continue;
    try {
      const block = await openBlock(chunk, meta, codecs);
      const { first, end } = rowsWithin(block, from, to);
      if (end > first) keptBlocks.push(sliceRows(block, first, end));
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      blockErrors.push(error.message);
    }
  }
  return { keptBlocks, blockErrors };
}
