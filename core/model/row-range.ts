/**
 * Lets the streams of a push or WAL record share one block, the "batch". Most streams have a line or
 * two, for which columns and a symbol table of their own would cost more than storing the lines.
 */
import type { Block, MetadataColumn } from "./block.ts";

/** The rows of a batch from `first` up to, not including, `end`. */
export interface RowRange {
  readonly batch: Block;
  readonly first: number;
  readonly end: number;
}

/** The rows of one stream. Code that runs for every stream of a push reads them through `rangeOf`. */
export interface StreamRows {
  readonly rows: Block;
}

/**
 * Rows that are a part of a batch. No member is an own property, so a copy by spreading that gets
 * other `rows` does not keep the range.
 */
export class BatchRows implements StreamRows, RowRange {
  readonly #batch: Block;
  readonly #first: number;
  readonly #end: number;
  #rows: Block | undefined;

  constructor(batch: Block, first: number, end: number) {
    this.#batch = batch;
    this.#first = first;
    this.#end = end;
  }

  get batch(): Block {
    return this.#batch;
  }

  get first(): number {
    return this.#first;
  }

  get end(): number {
    return this.#end;
  }

  /** Views of the batch's columns, with only the symbols that these rows use. */
  get rows(): Block {
    this.#rows ??= toBlock(this);
    return this.#rows;
  }
}

export function rangeOf(stream: StreamRows): RowRange {
  if (stream instanceof BatchRows) return stream;
  return new BatchRows(stream.rows, 0, stream.rows.rows);
}

export function countRows(stream: StreamRows): number {
  return stream instanceof BatchRows ? stream.end - stream.first : stream.rows.rows;
}

export function countLineBytes(stream: StreamRows): number {
  const { batch, first, end } = rangeOf(stream);
  let bytes = 0;
  for (let row = first; row < end; row++) bytes += batch.ends[row]! - batch.starts[row]!;
  return bytes;
}

function toBlock({ batch: source, first, end }: RowRange): Block {
  const batch = source.encodedRows?.decode() ?? source;
  if (end - first === batch.rows) return batch;
  const block = {
    rows: end - first,
    times: batch.times.subarray(first, end),
    text: batch.text,
    starts: batch.starts.subarray(first, end),
    ends: batch.ends.subarray(first, end),
  };
  const metadata = batch.metadata && sliceMetadata(batch.metadata, first, end);
  if (batch.scattered) return { ...block, scattered: true, ...(metadata && { metadata }) };
  return metadata === undefined ? block : { ...block, metadata };
}

/** For each symbol of a batch, its new index plus one. It is all zeros between calls. */
let newIndexes = new Uint32Array(0);

function sliceMetadata(column: MetadataColumn, first: number, end: number) {
  const firstPair = column.pairStarts[first]!;
  const count = column.pairStarts[end]! - firstPair;
  if (count <= 0) return undefined;
  const pairStarts = new Uint32Array(end - first + 1);
  for (let row = first; row <= end; row++)
    pairStarts[row - first] = column.pairStarts[row]! - firstPair;
  const { length } = column.symbols;
  if (newIndexes.length <= length) newIndexes = new Uint32Array(length + 1);
  const pairs = new Uint32Array(2 * count);
  const used: number[] = [];
  for (let position = 0; position < pairs.length; position++) {
    // All indexes past the table read as "", and share a slot.
    const symbol = Math.min(column.pairs[2 * firstPair + position]!, length);
    if (newIndexes[symbol] === 0) newIndexes[symbol] = used.push(symbol);
    pairs[position] = newIndexes[symbol]! - 1;
  }
  for (const symbol of used) newIndexes[symbol] = 0;
  const symbols = used.map((symbol) => column.symbols[symbol] ?? "");
  const { symbolSizes: sizes } = column;
  if (sizes === undefined) return { symbols, pairStarts, pairs };
  return { symbols, symbolSizes: used.map((symbol) => sizes[symbol] ?? 0), pairStarts, pairs };
}
