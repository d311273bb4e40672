/**
 * An immutable batch of an unflushed chunk's rows, in memory or in a spill file. It is encoded like
 * a whole chunk in a WAL checkpoint, with symbols of its own. A checkpoint therefore copies it
 * unchanged, and Loki can replay it.
 */

import { CompactTimeRange } from "../../lib/bytes/compact-time-range.ts";
import { crc32c } from "../../lib/bytes/crc32c.ts";
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { type Block, sumRows } from "../../model/block.ts";
import type { BlockHandle, CompressedRows, InMemoryBlock } from "../../ports/log-source.ts";
import type { SpillFile } from "../../ports/spill-file.ts";
import type { BlockFormat } from "./cut-block.ts";
import { type ChunkTable, decodeBlock, readTable, tryReadVerified } from "./decode.ts";
import { CHECKSUM_SIZE } from "./layout.ts";
import { computeTimeBounds } from "./merge.ts";
import type { SharedPart } from "./shared-rows.ts";
import { decodeSharedSymbols } from "./shared-symbols.ts";

type EncodedSymbols = NonNullable<InMemoryBlock["symbols"]>;
type LoadedBlock = Omit<InMemoryBlock, "content"> & {
  readonly content: CompressedRows;
  readonly symbols: EncodedSymbols;
};

interface Section {
  readonly offset: number;
  readonly size: number;
}

/** Lets the blocks of a large part be read one by one. */
interface BlockDirectory {
  readonly table: ChunkTable;
  /** Saves reading and decoding the symbols again for each block. */
  symbols?: WeakRef<EncodedSymbols>;
}

const NO_SYMBOLS: EncodedSymbols = { count: 0, bytes: new Uint8Array(0) };

export class ChunkPart extends CompactTimeRange {
  readonly rows: number;
  /** Counted like `HeadBlock.size`. */
  readonly rowBytes: number;
  /** The approximate size of the symbols' text. */
  readonly symbolBytes: number;
  /** The encoded size. */
  readonly size: number;
  readonly #checksum: number;
  /** Most parts have one block, and need none. */
  readonly #directory: BlockDirectory | undefined;
  #source: Uint8Array | SpillFile;
  #offset = 0;

  /** Keeps the bytes, which must have at least one block. */
  constructor(bytes: Uint8Array, table = readTable(bytes)) {
    super(computeTimeBounds(table.blocks, undefined));
    this.rows = sumRows(table.blocks);
    this.rowBytes = table.blocks.reduce((sum, block) => sum + block.uncompressedSize, 0);
    const symbols = table.symbols ? splitSymbols(slice(bytes, table.symbols)) : NO_SYMBOLS;
    this.symbolBytes = symbols.bytes.length - symbols.count;
    this.size = bytes.length;
    this.#checksum = crc32c(bytes) | 0;
    this.#directory = table.blocks.length > 1 ? { table } : undefined;
    this.#source = bytes;
  }

  get blockCount(): number {
    return this.#directory?.table.blocks.length ?? 1;
  }

  /** Undefined while the part is in memory. */
  get file(): SpillFile | undefined {
    return this.#source instanceof Uint8Array ? undefined : this.#source;
  }

  /** Switches to a copy of the bytes. Existing handles follow. */
  moveTo(file: SpillFile, offset: number): void {
    this.#source = file;
    this.#offset = offset;
  }

  /** The caller must not modify or release the bytes. */
  read(): Uint8Array | Promise<Uint8Array> {
    const source = this.#source;
    if (source instanceof Uint8Array) return source;
    return source.read(this.#offset, this.size, this.#checksum >>> 0);
  }

  /** Returns the bytes to move to another file. Damage moves with them, and `read` still detects it. */
  readUnverified(): Uint8Array | Promise<Uint8Array> {
    const source = this.#source;
    return source instanceof Uint8Array ? source : source.read(this.#offset, this.size);
  }

  countRowsBefore(firstMs: number): number {
    return this.lastMs < firstMs ? this.rows : 0;
  }

  /** Appends a handle for each block to `handles`. */
  addHandles(handles: BlockHandle[], format: BlockFormat): void {
    for (let index = 0; index < this.blockCount; index++) {
      const meta = this.#directory?.table.blocks[index];
      const { minTime, maxTime, rows } = meta ?? this;
      const bytes = meta?.uncompressedSize ?? this.rowBytes;
      const load = () => this.#load(index);
      const read = async () => await decode(await load(), format);
      handles.push({ minTime, maxTime, rows, bytes, load, read });
    }
  }

  async #load(index: number): Promise<LoadedBlock> {
    const directory = this.#directory;
    if (directory === undefined) {
      const bytes = await this.read();
      const table = readTable(bytes);
      const symbols = table.symbols ? splitSymbols(slice(bytes, table.symbols)) : NO_SYMBOLS;
      return toLoadedBlock(table, 0, slice(bytes, table.blocks[0]!), symbols);
    }
    const { table } = directory;
    const symbols =
      directory.symbols?.deref() ??
      (table.symbols ? splitSymbols(await this.#readSection(table.symbols)) : NO_SYMBOLS);
    directory.symbols = new WeakRef(symbols);
    return toLoadedBlock(table, index, await this.#readSection(table.blocks[index]!), symbols);
  }

  async #readSection({ offset, size }: Section): Promise<Uint8Array> {
    const source = this.#source;
    if (source instanceof Uint8Array) return source.slice(offset, offset + size);
    const bytes = await source.read(this.#offset + offset, size + CHECKSUM_SIZE);
    const verified = tryReadVerified(bytes, 0, size);
    if (verified === undefined) throw source.createDamageError();
    return verified;
  }
}

function slice(bytes: Uint8Array, { offset, size }: Section): Uint8Array {
  return bytes.subarray(offset, offset + size);
}

function splitSymbols(section: Uint8Array): EncodedSymbols {
  const cursor = new ByteCursor(section);
  const count = cursor.uvarint();
  return { count, bytes: cursor.take(cursor.remaining) };
}

function toLoadedBlock(
  { format, encoding, blocks }: ChunkTable,
  index: number,
  compressed: Uint8Array,
  symbols: EncodedSymbols,
): LoadedBlock {
  const { minTime, maxTime, rows, uncompressedSize: bytes } = blocks[index]!;
  const content = { compressed, format, encoding, symbols: [] };
  return { minTime, maxTime, rows, bytes, content, symbols };
}

function decode(
  { rows, bytes, content: { compressed, format, encoding }, symbols }: LoadedBlock,
  { codecs }: BlockFormat,
): Block | Promise<Block> {
  const options = { format, encoding, codecs, symbols: decodeSharedSymbols(symbols) };
  return decodeBlock(compressed, { rows, uncompressedSize: bytes }, options);
}

/** Shared rows count as a part once other rows follow them. They are encoded later. */
export type Part = ChunkPart | SharedPart;

/** The parts of a chunk in the order of their rows' arrival, with their totals. It is immutable. */
export class PartList extends CompactTimeRange {
  readonly list: readonly Part[];
  readonly format: BlockFormat;
  readonly rows: number = 0;
  readonly rowBytes: number = 0;
  readonly symbolBytes: number = 0;
  readonly size: number = 0;
  readonly blockCount: number = 0;
  /** The oldest generation of the shared rows among them. */
  readonly firstGeneration: number | undefined;

  /** The list must not be empty. */
  constructor(list: readonly Part[], format: BlockFormat) {
    super(computeTimeBounds(list, undefined));
    this.list = list;
    this.format = format;
    for (const part of list) {
      this.rows += part.rows;
      this.rowBytes += part.rowBytes;
      this.symbolBytes += part.symbolBytes;
      this.size += part.size;
      this.blockCount += part.blockCount;
      if (!(part instanceof ChunkPart)) this.firstGeneration ??= part.firstGeneration;
    }
  }

  /** Counts the rows that `handles` leaves out because they are before a millisecond. */
  countRowsBefore(firstMs: number): number {
    let rows = 0;
    for (const part of this.list) rows += part.countRowsBefore(firstMs);
    return rows;
  }

  /** Leaves out the parts that are wholly outside a range of milliseconds. */
  handles(firstMs = -Infinity, lastMs = Infinity): BlockHandle[] {
    const handles: BlockHandle[] = [];
    if (this.lastMs < firstMs) return handles;
    for (const part of this.list) {
      if (part.lastMs < firstMs || part.firstMs > lastMs) continue;
      if (part instanceof ChunkPart) part.addHandles(handles, this.format);
      else handles.push(...part.handles(firstMs, lastMs));
    }
    return handles;
  }
}
