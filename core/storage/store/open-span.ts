/**
 * Lets a query read stored and in-memory log entries in the same way.
 *
 * A query receives each stream as a list of spans. A span is either a chunk downloaded from the
 * object store or some blocks from an ingester's memory. `openSpan` turns both kinds into
 * `BlockHandle`s. A handle knows its block's time range and decompresses the block only when it is
 * read, so a query pays nothing for the blocks that it skips.
 *
 * The other exported functions read a handle, or convert between handles and blocks.
 */

import { release } from "../../lib/bytes/release.ts";
import { createSymbolLookup, decodeSymbols } from "../../lib/bytes/symbols.ts";
import { type Block, lineBytes } from "../../model/block.ts";
import { Corrupt } from "../../model/errors.ts";
import { addWarning, type ScanStats } from "../../model/stats.ts";
import { nsToMs, nsToMsCeil } from "../../model/time.ts";
import { withAffectedRange } from "../../model/warnings.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type {
  BlockHandle,
  BlockReadOptions,
  InMemoryBlock,
  RowSelection,
  SpanData,
} from "../../ports/log-source.ts";
import type { BlockMeta, ChunkTable } from "../chunk/decode.ts";
import {
  type BlockCodecs,
  readBlock,
  readCompressedSymbols,
  readEncodedSymbols,
  readTable,
} from "../chunk/decode.ts";
import { parseChunkKey } from "../chunk/keys.ts";
import { takeRows } from "../chunk/prefilter.ts";
import { compactSymbols } from "../chunk/sort.ts";
import { decodeRows } from "../wal/runs.ts";
import { warnUnreadable } from "./unreadable.ts";

export interface OpenOptions {
  readonly codecs: Codecs;
  /** Replaces `codecs` for blocks, so that a line filter can drop rows before they are decoded. */
  readonly blockCodecs?: BlockCodecs;
  /** The query's statistics, which receive the amounts read and warnings about corrupt data. */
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
    warnUnreadable(options.stats, `chunk ${name}`, error, parseChunkKey(name));
    return [];
  }
}

type StoredChunkData = Extract<SpanData, { kind: "chunk" }>;

/**
 * If an index search has already narrowed the chunk to some rows (`span.selection`), the handles
 * decode only those, and blocks without a selected row get no handle.
 */
function createChunkHandles(span: StoredChunkData, options: OpenOptions): BlockHandle[] {
  const { name, chunk, selection } = span;
  const { stats } = options;
  const table = readTable(chunk);
  if (stats !== undefined) stats.chunksDownloaded++;
  // This also verifies the symbol table's checksum, so that corruption is reported only once.
  const allSymbolBytes = estimateSymbolBytes(chunk, table);
  const decode = createBlockDecoder(span, table, options);
  const rethrowWithName = (error: unknown): never => {
    throw error instanceof Corrupt ? new Corrupt(`chunk ${name}: ${error.message}`) : error;
  };
  return table.blocks.flatMap((meta, index) => {
    const selected = selection?.[index] ?? "all";
    if (selected !== "all" && selected.length === 0) return [];
    const { minTime, maxTime, rows, size, uncompressedSize: bytes } = meta;
    const read = (readOptions?: BlockReadOptions) => {
      if (stats !== undefined) {
        stats.blocksRead++;
        stats.compressedBytes += size;
        stats.decompressedLines += rows;
        stats.decompressedBytes += bytes;
      }
      return decode(meta, selected, readOptions).catch(rethrowWithName);
    };
    const symbolBytes = isSparse(selected, meta) ? 0 : allSymbolBytes;
    return { minTime, maxTime, rows, bytes, symbolBytes, read };
  });
}

/** The heap size of a decoded symbol besides its text: a string header and a list slot. */
const SYMBOL_OVERHEAD_BYTES = 40;
/** A chunk does not record the size of its symbols. Large tables hold IDs, which compress poorly. */
const SYMBOL_COMPRESSION_RATIO = 2;

function estimateSymbolBytes(chunk: Uint8Array, { symbols, blocks }: ChunkTable): number {
  if (symbols === undefined || blocks.length === 0) return 0;
  const { count, compressed } = readCompressedSymbols(chunk, symbols);
  return SYMBOL_OVERHEAD_BYTES * count + SYMBOL_COMPRESSION_RATIO * compressed.length;
}

function isSparse(selected: RowSelection[number], { rows }: BlockMeta): boolean {
  return selected !== "all" && selected.length <= MAX_SPARSE_FRACTION * rows;
}

/**
 * Returns a function that decodes blocks of the chunk. The blocks share a symbol table, which lists
 * the names and values of their structured metadata. It can be large, so it is decoded only as far
 * as a read needs it: not at all, symbol by symbol, or whole.
 */
function createBlockDecoder(
  { chunk, selection }: StoredChunkData,
  table: ChunkTable,
  { codecs, blockCodecs = codecs }: OpenOptions,
) {
  let encodedSymbols: ReturnType<typeof readEncodedSymbols> | undefined;
  let symbols: readonly string[] | undefined;
  let readRows = 0;
  let getSymbol: ((index: number) => string) | undefined;
  return async (
    meta: BlockMeta,
    rows: RowSelection[number],
    readOptions?: BlockReadOptions,
  ): Promise<Block> => {
    const rowCodecs = rows === "all" ? blockCodecs : withRowSelection(codecs, rows, chunk);
    if (readOptions?.skipsMetadata) return readBlock(chunk, table, meta, undefined, rowCodecs);
    if (symbols !== undefined && rows === "all")
      return readBlock(chunk, table, meta, symbols, rowCodecs);
    encodedSymbols ??= readEncodedSymbols(chunk, table, codecs);
    const { bytes, count } = encodedSymbols;
    // A scan that skips the first block may read few of them, until it has shown otherwise.
    const skipsBlocks =
      selection !== undefined || getSymbol !== undefined || meta !== table.blocks[0];
    readRows += rows === "all" ? meta.rows : rows.length;
    const isFew = skipsBlocks && symbols === undefined && readRows <= MAX_SPARSE_FRACTION * count;
    if (isSparse(rows, meta) || isFew) {
      getSymbol ??= createSymbolLookup(bytes, count);
      // The block is read with an empty symbol table, and then gets only the symbols that it uses.
      return compactSymbols(readBlock(chunk, table, meta, [], rowCodecs), getSymbol);
    }
    symbols ??= decodeSymbols(bytes, count);
    // Further whole blocks need only the strings, so the bytes can be freed.
    if (selection === undefined) encodedSymbols = undefined;
    return readBlock(chunk, table, meta, symbols, rowCodecs);
  };
}

/**
 * A selection is sparse if it has at most this fraction of a block's rows. Its decoded block then
 * gets only the metadata strings that those rows use, instead of all those of the chunk.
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

export function createInMemoryHandle(
  block: InMemoryBlock,
  { stats }: Pick<OpenOptions, "stats">,
): BlockHandle {
  const { minTime, maxTime, rows, bytes } = block;
  const read = (options?: BlockReadOptions) => {
    const { content } = block;
    const decoded = "encoded" in content ? decodeRows(content.encoded, rows, options) : content;
    if (stats !== undefined) {
      stats.headLines += rows;
      stats.headBytes += lineBytes(decoded);
    }
    return decoded;
  };
  return { minTime, maxTime, rows, bytes, read };
}

export function decodeEncodedBlock({ content, rows }: InMemoryBlock): Block {
  return "encoded" in content ? decodeRows(content.encoded, rows) : content;
}

/** Reads a block. If it is corrupt, adds a query warning and returns undefined. */
export async function readBlockOrWarn(
  handle: BlockHandle,
  stats: ScanStats,
  readOptions?: BlockReadOptions,
): Promise<Block | undefined> {
  try {
    return await handle.read(readOptions);
  } catch (error) {
    if (!(error instanceof Corrupt)) throw error;
    const range = { fromMs: nsToMs(handle.minTime), throughMs: nsToMsCeil(handle.maxTime) };
    addWarning(stats, withAffectedRange(error.message, range));
    return undefined;
  }
}

/** Returns a handle for a block that is already decoded. The block must not be empty. */
export function toBlockHandle(block: Block): BlockHandle {
  const { times, rows, text } = block;
  const minTime = times[0]!;
  const maxTime = times[rows - 1]!;
  return { minTime, maxTime, rows, bytes: text.length, isDecoded: true, read: () => block };
}
