/** Opens what a span holds, wherever that came from: its blocks, each decoded when it is read. */

import {
  type BlockCodecs,
  type ChunkTable,
  decodeBlock,
  packedSymbols,
  readBlock,
  readSymbols,
  readTable,
} from "../chunk/decode.ts";
import { symbolsOf, withSymbols } from "../chunk/shared-symbols.ts";
import { pickRows } from "../chunk/sort.ts";
import type { Block } from "../model/block.ts";
import { Corrupt } from "../model/errors.ts";
import { addWarning, type ScanStats } from "../model/stats.ts";
import type { Codecs } from "../ports/codecs.ts";
import type { BlockHandle, HeldBlock, SpanData } from "../ports/log-source.ts";

export interface OpenOptions {
  readonly codecs: Codecs;
  /** Those that decode blocks, where they are others. */
  readonly blockCodecs?: BlockCodecs;
  readonly stats?: ScanStats | undefined;
}

/** Damage costs its own lines, not the query: the statistics name it, and there are no blocks. */
export async function openSpan(data: SpanData, options: OpenOptions): Promise<BlockHandle[]> {
  if (data.kind === "held") return data.blocks.map((block) => heldHandle(block, options));
  const { name } = data;
  try {
    return chunkHandles(data, options);
  } catch (error) {
    if (!(error instanceof Corrupt)) throw error;
    if (options.stats !== undefined) addWarning(options.stats, `chunk ${name}: ${error.message}`);
    return [];
  }
}

function chunkHandles(
  { name, chunk, selection }: Extract<SpanData, { kind: "chunk" }>,
  { codecs, blockCodecs = codecs, stats }: OpenOptions,
): BlockHandle[] {
  const table = readTable(chunk);
  if (stats !== undefined) stats.chunksDownloaded++;
  // Damage is told now, and once. They are decoded for the first block that is: a query with a limit opens more chunks than it reads.
  if (table.symbols !== undefined && table.blocks.length > 0) packedSymbols(chunk, table.symbols);
  let read: ReturnType<typeof readSymbols> | undefined;
  const symbols = () => (read ??= readSymbols(chunk, table, codecs));
  const opened = { name, chunk, table, symbols, codecs: blockCodecs, stats };
  return table.blocks.flatMap((meta, index) => {
    const rows = selection?.[index] ?? "all";
    if (rows === "all") return chunkHandle(meta, opened);
    if (rows.length === 0) return [];
    // The prefilter would renumber the rows.
    const { sift: _, ...unfiltered }: BlockCodecs = blockCodecs;
    const handle = chunkHandle(meta, { ...opened, codecs: unfiltered });
    return { ...handle, read: async () => pickRows(await handle.read(), rows) };
  });
}

interface Opened extends OpenOptions {
  readonly name: string;
  readonly chunk: Uint8Array;
  readonly table: ChunkTable;
  symbols(): ReturnType<typeof readSymbols>;
}

function chunkHandle(
  meta: ChunkTable["blocks"][number],
  { name, chunk, table, symbols, codecs, stats }: Opened,
): BlockHandle {
  const blame = (error: unknown): never => {
    throw error instanceof Corrupt ? new Corrupt(`chunk ${name}: ${error.message}`) : error;
  };
  const decode = () => {
    const blockOf = (known: readonly string[]) => readBlock(chunk, table, meta, known, codecs);
    const known = symbols();
    return known instanceof Promise ? known.then(blockOf) : blockOf(known);
  };
  const read = () => {
    if (stats !== undefined) {
      stats.blocksRead++;
      stats.compressedBytes += meta.size;
      stats.decompressedLines += meta.rows;
      stats.decompressedBytes += meta.uncompressedSize;
    }
    try {
      const block = decode();
      return block instanceof Promise ? block.catch(blame) : block;
    } catch (error) {
      return blame(error);
    }
  };
  const { minTime, maxTime, rows } = meta;
  return { minTime, maxTime, rows, bytes: meta.uncompressedSize, read };
}

function heldHandle(
  block: HeldBlock,
  { codecs, blockCodecs = codecs, stats }: OpenOptions,
): BlockHandle {
  const { minTime, maxTime, rows, bytes, symbols } = block;
  const read = () => {
    if (stats !== undefined) {
      stats.headLines += rows;
      stats.headBytes += bytes;
    }
    const content = symbols ? withSymbols(block.content, symbolsOf(symbols)) : block.content;
    if (!("packed" in content)) return content;
    const { packed, ...rest } = content;
    return decodeBlock(packed, { rows, uncompressedSize: bytes }, { ...rest, codecs: blockCodecs });
  };
  return { minTime, maxTime, rows, bytes, read };
}

/** A damaged block costs its own lines, not the query: the result names it. */
export async function readOrWarn(
  handle: BlockHandle,
  stats: ScanStats,
): Promise<Block | undefined> {
  try {
    return await handle.read();
  } catch (error) {
    if (!(error instanceof Corrupt)) throw error;
    addWarning(stats, error.message);
    return undefined;
  }
}

/** Of a block that is decoded, and has rows. */
export function handleOf(block: Block): BlockHandle {
  const { times, rows, text } = block;
  const [minTime, maxTime] = [times[0]!, times[rows - 1]!];
  return { minTime, maxTime, rows, bytes: text.length, read: () => block };
}

/** Of a block in memory, as plain data. */
export function heldBlock({ minTime, maxTime, rows, bytes, content }: BlockHandle): HeldBlock {
  return { minTime, maxTime, rows, bytes, content: content!() };
}
