/**
 * Moves the lines that only one chunk has into and between the chunks that overlap it, so that it
 * can go. Only a few blocks are decoded at a time, whatever the size of the chunks.
 */

import type { Block } from "../../model/block.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt } from "../../model/errors.ts";
import { computeTimeBounds, groupOverlappingBlocks, mergeBlocks } from "../chunk/merge.ts";
import { type ChunkObject, openObject } from "../chunk/object.ts";
import { BlockReader, type TimeWindow, UncoveredLines } from "./line-coverage.ts";
import { ChunkEncoder, type EncodeOptions, type MergedChunk } from "./merge-entries.ts";

export interface OpenedChunk {
  readonly ref: ChunkRef;
  readonly object: ChunkObject;
  readonly reader: BlockReader;
}

export interface AbsorbJob {
  readonly chunk: OpenedChunk;
  /** The lines of `chunk` that no neighbour has. */
  readonly lines: UncoveredLines;
  readonly neighbours: readonly OpenedChunk[];
  /** Whether a neighbour may be replaced by a copy with more lines. */
  readonly mayExtend: (neighbour: OpenedChunk) => boolean;
  /** Lines outside it are left to another table. */
  readonly window: TimeWindow;
}

export interface Absorbed {
  /** The neighbours that `created` replaces, along with the chunk. */
  readonly extended: readonly OpenedChunk[];
  readonly created: readonly MergedChunk[];
}

/** Throws Corrupt unless the new chunks have exactly the lines that they should. */
export async function absorbChunk(job: AbsorbJob, options: EncodeOptions): Promise<Absorbed> {
  const { chunk, lines, neighbours, window } = job;
  const extended: OpenedChunk[] = [];
  const created: MergedChunk[] = [];
  let expectedRows = 0;
  let from = window.from;

  /** Encodes the uncovered lines up to a time, together with those of `neighbour`. */
  async function encodeUntil(time: bigint, neighbour?: OpenedChunk): Promise<void> {
    const range = { from, through: time < window.through ? time : window.through };
    if (range.through <= from) return;
    from = range.through;
    let rows = 0;
    for await (const block of lines.blocks(range)) rows += block.rows;
    if (rows === 0) return;
    const inputs = neighbour ? [chunk, neighbour] : [chunk];
    const encoder = new ChunkEncoder(
      inputs.map(({ object, reader }) => ({ object, table: reader.table })),
      options,
    );
    const blocks = neighbour ? mergeInto(neighbour, range, job, options) : lines.blocks(range);
    for await (const block of blocks) await encoder.append(block);
    created.push(...(await encoder.finish()));
    expectedRows += rows + (neighbour?.reader.rows ?? 0);
    if (neighbour) extended.push(neighbour);
  }

  const bounded = neighbours
    .filter(({ reader }) => reader.rows > 0)
    .map((neighbour) => ({
      neighbour,
      ...computeTimeBounds(neighbour.reader.table.blocks, undefined),
    }));
  for (const { neighbour, minTime, maxTime } of bounded.sort((a, b) =>
    Number(a.minTime - b.minTime),
  )) {
    await encodeUntil(minTime);
    await encodeUntil(maxTime + 1n, job.mayExtend(neighbour) ? neighbour : undefined);
  }
  await encodeUntil(window.through);
  // Merging drops an entry that a block repeats, although queries return it twice.
  if (created.reduce((rows, { ref }) => rows + ref.entries, 0) !== expectedRows)
    throw new Corrupt("the new chunks have another number of lines than the originals");
  await verifyCoverage(job, { extended, created }, options);
  return { extended, created };
}

/** Yields the blocks of `neighbour`, merged with the lines of the chunk in `range`. */
async function* mergeInto(
  neighbour: OpenedChunk,
  range: TimeWindow,
  { chunk, neighbours }: AbsorbJob,
  { pacer }: EncodeOptions,
): AsyncGenerator<Block> {
  // The lines that both have take part too, since they determine the order within a timestamp.
  const lines = new UncoveredLines(chunk.reader, pacer);
  for (const other of neighbours) if (other !== neighbour) await lines.subtract(other.reader);
  const groups = groupOverlappingBlocks(neighbour.reader.table.blocks);
  for (const [index, metas] of groups.entries()) {
    const blocks: Block[] = [];
    for (const meta of metas) blocks.push(await neighbour.reader.read(meta));
    const { minTime } = computeTimeBounds(metas, undefined);
    const next = groups[index + 1];
    const from = minTime > range.from ? minTime : range.from;
    const through = next ? computeTimeBounds(next, undefined).minTime : range.through;
    for await (const block of lines.blocks({ from, through })) blocks.push(block);
    const replicaIds = blocks.map((_, position) => (position < metas.length ? 0 : 1));
    yield mergeBlocks(blocks, replicaIds).block;
  }
}

/** Decodes the new chunks, and looks for each line that they are to replace. */
async function verifyCoverage(
  { lines, window }: AbsorbJob,
  { extended, created }: Absorbed,
  { codecs, pacer }: EncodeOptions,
): Promise<void> {
  const sources = [lines, ...extended.map(({ reader }) => new UncoveredLines(reader, pacer))];
  for (const { object } of created) {
    const reader = new BlockReader(openObject(object).chunk, codecs);
    for (const source of sources) await source.subtract(reader);
  }
  for (const source of sources)
    for await (const { times } of source.blocks(window))
      throw new Corrupt(`a new chunk lacks an entry of time ${times[0]}`);
}
