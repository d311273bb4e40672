/**
 * Opens a span, which is a time range of one stream's data: either a stored chunk or blocks "held"
 * in memory. The result is one handle per block, which decodes on demand and updates the query's
 * statistics.
 *
 * A chunk may come with a `selection` that has, for each block, "all" or the positions of the rows
 * to decode. "Symbols" are the chunk's table of metadata names and values.
 */

import { release } from "../../lib/bytes/release.ts";
import type { Block } from "../../model/block.ts";
import { Corrupt } from "../../model/errors.ts";
import { addWarning, type ScanStats } from "../../model/stats.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type {
  BlockHandle,
  CompressedRows,
  InMemoryBlock,
  RowSelection,
  SpanData,
  SymbolsTest,
} from "../../ports/log-source.ts";
import type { BlockMeta } from "../chunk/decode.ts";
import {
  type BlockCodecs,
  decodeBlock,
  readBlock,
  readCompressedSymbols,
  readEncodedSymbols,
  readTable,
} from "../chunk/decode.ts";
import { takeRows } from "../chunk/prefilter.ts";
import { decodeSharedSymbols, withSymbols } from "../chunk/shared-symbols.ts";
import { compactSymbols } from "../chunk/sort.ts";
import { decodeSymbols, symbolLookup } from "../chunk/symbols.ts";

export interface OpenOptions {
  readonly codecs: Codecs;
  /** Overrides `codecs` for decoding blocks. */
  readonly blockCodecs?: BlockCodecs;
  readonly stats?: ScanStats | undefined;
}

/**
 * Returns the span's block handles. A corrupt chunk yields a warning and no blocks instead of
 * failing the query.
 */
export async function openSpan(data: SpanData, options: OpenOptions): Promise<BlockHandle[]> {
  if (data.kind === "held") return data.blocks.map((block) => createInMemoryHandle(block, options));
  const { name } = data;
  try {
    return createChunkHandles(data, options);
  } catch (error) {
    if (!(error instanceof Corrupt)) throw error;
    if (options.stats !== undefined) addWarning(options.stats, `chunk ${name}: ${error.message}`);
    return [];
  }
}

function createChunkHandles(
  { name, chunk, selection }: Extract<SpanData, { kind: "chunk" }>,
  { codecs, blockCodecs = codecs, stats }: OpenOptions,
): BlockHandle[] {
  const table = readTable(chunk);
  if (stats !== undefined) stats.chunksDownloaded++;
  // Verify the symbols now so that corruption is reported once. Decode them lazily, because a query
  // with a limit opens more chunks than it reads.
  if (table.symbols !== undefined && table.blocks.length > 0)
    readCompressedSymbols(chunk, table.symbols);
  let encodedSymbols: ReturnType<typeof readEncodedSymbols> | undefined;
  let symbols: readonly string[] | undefined;
  let getSymbol: ((index: number) => string) | undefined;
  const decode = async (
    meta: BlockMeta,
    rows: RowSelection[number],
    mayNeedMetadata?: SymbolsTest,
  ): Promise<Block> => {
    const rowCodecs = rows === "all" ? blockCodecs : withRowSelection(codecs, rows, chunk);
    if (symbols !== undefined && rows === "all")
      return await readBlock(chunk, table, meta, symbols, rowCodecs);
    encodedSymbols ??= readEncodedSymbols(chunk, table, codecs);
    const { bytes, count } = await encodedSymbols;
    if (mayNeedMetadata?.(bytes) === false)
      return await readBlock(chunk, table, meta, undefined, rowCodecs);
    if (rows !== "all" && rows.length <= MAX_SPARSE_FRACTION * meta.rows) {
      getSymbol ??= symbolLookup(bytes, count);
      // The block is read with an empty symbol table, and then gets only the symbols that it uses.
      return compactSymbols(await readBlock(chunk, table, meta, [], rowCodecs), getSymbol);
    }
    symbols ??= decodeSymbols(bytes, count);
    // Further whole blocks need only the strings, so the bytes can be freed.
    if (selection === undefined) encodedSymbols = undefined;
    return await readBlock(chunk, table, meta, symbols, rowCodecs);
  };
  const rethrowWithName = (error: unknown): never => {
    throw error instanceof Corrupt ? new Corrupt(`chunk ${name}: ${error.message}`) : error;
  };
  return table.blocks.flatMap((meta, index) => {
    const selected = selection?.[index] ?? "all";
    if (selected !== "all" && selected.length === 0) return [];
    const { minTime, maxTime, rows, size, uncompressedSize: bytes } = meta;
    const read = (mayNeedMetadata?: SymbolsTest) => {
      if (stats !== undefined) {
        stats.blocksRead++;
        stats.compressedBytes += size;
        stats.decompressedLines += rows;
        stats.decompressedBytes += bytes;
      }
      return decode(meta, selected, mayNeedMetadata).catch(rethrowWithName);
    };
    return { minTime, maxTime, rows, bytes, read };
  });
}

/**
 * If at most this fraction of a block's rows is selected, symbols are decoded individually instead
 * of as a whole table.
 */
export const MAX_SPARSE_FRACTION = 1 / 8;

/** Codecs that keep only these rows of a block, and free the rest at once. */
function withRowSelection(codecs: Codecs, rows: readonly number[], chunk: Uint8Array): BlockCodecs {
  return {
    ...codecs,
    prefilter({ text }, tail) {
      const taken = takeRows(text, rows, tail);
      // Uncompressed text may be a view of the chunk itself, which must not be freed.
      if (text.buffer !== chunk.buffer) release(text);
      return taken;
    },
  };
}

function createInMemoryHandle(
  block: InMemoryBlock,
  { codecs, blockCodecs = codecs, stats }: OpenOptions,
): BlockHandle {
  const { minTime, maxTime, rows, bytes, symbols, selection } = block;
  const read = () => {
    if (stats !== undefined) {
      stats.headLines += rows;
      stats.headBytes += bytes;
    }
    const content = symbols
      ? withSymbols(block.content, decodeSharedSymbols(symbols))
      : block.content;
    if (!("compressed" in content)) return content;
    if (selection !== undefined) return decodeSelectedRows(block, content, selection, codecs);
    const { compressed, ...rest } = content;
    return decodeBlock(
      compressed,
      { rows, uncompressedSize: bytes },
      { ...rest, codecs: blockCodecs },
    );
  };
  return { minTime, maxTime, rows, bytes, read };
}

async function decodeSelectedRows(
  { rows, bytes }: InMemoryBlock,
  { compressed, ...format }: CompressedRows,
  selection: readonly number[],
  codecs: Codecs,
): Promise<Block> {
  const options = { ...format, codecs: withRowSelection(codecs, selection, compressed) };
  const block = await decodeBlock(compressed, { rows, uncompressedSize: bytes }, options);
  return selection.length <= MAX_SPARSE_FRACTION * rows ? compactSymbols(block) : block;
}

/** Reads a block. If it is corrupt, adds a query warning and returns undefined. */
export async function readOrWarn(
  handle: BlockHandle,
  stats: ScanStats,
  mayNeedMetadata?: SymbolsTest,
): Promise<Block | undefined> {
  try {
    return await handle.read(mayNeedMetadata);
  } catch (error) {
    if (!(error instanceof Corrupt)) throw error;
    addWarning(stats, error.message);
    return undefined;
  }
}

/** Wraps a decoded, non-empty block. */
export function toBlockHandle(block: Block): BlockHandle {
  const { times, rows, text } = block;
  const minTime = times[0]!;
  const maxTime = times[rows - 1]!;
  return { minTime, maxTime, rows, bytes: text.length, isDecoded: true, read: () => block };
}

/** Converts the handle of an ingester's block to plain data. A spilled block is loaded. */
export async function toInMemoryBlock(handle: BlockHandle): Promise<InMemoryBlock> {
  const { minTime, maxTime, rows, bytes } = handle;
  const content = handle.content!();
  return {
    minTime,
    maxTime,
    rows,
    bytes,
    content: content instanceof Promise ? await content : content,
  };
}
