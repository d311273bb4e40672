/**
 * Adds structured metadata that the distributor derives, such as log levels, to the metadata that
 * the client sent with a block of log entries (rows). `addMetadata` is a generator that
 * yields regularly, so that a large push does not block the process.
 *
 * Metadata is stored in columns. Two rows with `{a="x"}` and `{a="y"}` look like this:
 *
 *     symbols: ["a", "x", "y"]
 *     pairs:   [0, 1, 0, 2]      the name and value of each pair, as indexes into `symbols`
 *     pairStarts:  [0, 1, 2]         the first pair of each row, then the number of pairs
 */
import { utf8Size } from "../../lib/bytes/text.ts";
import { endsStep, type Steps } from "../../lib/concurrency/steps.ts";
import type { Block, MetadataColumn } from "../../model/block.ts";
import { PairList } from "../codec/rows-builder.ts";

type Pair = readonly [name: string, value: string];

/** Returns the value that the client sent under a name for the current row. */
export type MetadataLookup = (name: string) => string | undefined;

/** Adds the pairs from `derive` to each row, replacing the client's pairs of the same name. */
export function* addMetadata(
  block: Block,
  derive: (row: number, lookup: MetadataLookup) => readonly Pair[],
): Steps<Block> {
  const clientPairs = new ClientPairs(block.metadata);
  const symbols = [...(block.metadata?.symbols ?? [])];
  const indexes = new Map<string, number>();
  const symbol = (text: string) => {
    let index = indexes.get(text);
    if (index === undefined) indexes.set(text, (index = symbols.push(text) - 1));
    return index;
  };
  const pairs = new PairList(clientPairs.count + block.rows);
  const pairStarts = new Uint32Array(block.rows + 1);
  const lookup: MetadataLookup = (name) => clientPairs.get(name);
  for (let row = 0; row < block.rows; row++) {
    clientPairs.seekRow(row);
    const derivedPairs = derive(row, lookup);
    for (let at = 0; at < derivedPairs.length; at++) clientPairs.omit(derivedPairs[at]![0]);
    clientPairs.copyTo(pairs);
    for (let at = 0; at < derivedPairs.length; at++)
      pairs.add(symbol(derivedPairs[at]![0]), symbol(derivedPairs[at]![1]));
    pairStarts[row + 1] = pairs.count;
    if (endsStep(row)) yield;
  }
  if (pairs.count === 0) return block;
  return withMetadata(block, { symbols, pairStarts, pairs: pairs.view() });
}

/** It runs for each stream of a push, where a spread that adds a member would be slow. */
function withMetadata(block: Block, metadata: MetadataColumn): Block {
  const { rows, times, text, starts, ends, scattered } = block;
  return scattered ? { ...block, metadata } : { rows, times, text, starts, ends, metadata };
}

const NO_METADATA: MetadataColumn = {
  symbols: [],
  pairStarts: new Uint32Array(0),
  pairs: new Uint32Array(0),
};

/**
 * Looks up the client's pairs by name, one row at a time. Rows must be visited in ascending order.
 */
class ClientPairs {
  readonly #column: MetadataColumn;
  /**
   * Maps each distinct name to an ID, starting at 1. Symbol indexes cannot serve as IDs, because
   * several symbols may have the same text.
   */
  readonly #idByName = new Map<string, number>();
  readonly #idBySymbol: Uint32Array;
  /**
   * Indexed by name ID: the index of the first pair with that name in the latest row that had one,
   * or -1 after `omit`. An index below `#rowFirstPair` belongs to an earlier row. ID 0 stands for
   * unknown names.
   */
  readonly #pairByName = [-1];
  #rowFirstPair = 0;
  #rowEndPair = 0;

  constructor(column = NO_METADATA) {
    this.#column = column;
    this.#idBySymbol = new Uint32Array(column.symbols.length);
  }

  /** The number of pairs in all rows. */
  get count(): number {
    return this.#column.pairs.length / 2;
  }

  seekRow(row: number): void {
    const { pairStarts, pairs } = this.#column;
    // A block without metadata has an empty `pairStarts`.
    if (row >= pairStarts.length) return;
    this.#rowFirstPair = pairStarts[row]!;
    this.#rowEndPair = pairStarts[row + 1]!;
    // Iterating backwards makes the first pair of a repeated name win.
    for (let pair = this.#rowEndPair - 1; pair >= this.#rowFirstPair; pair--)
      this.#pairByName[this.#nameId(pairs[2 * pair]!)] = pair;
  }

  get(name: string): string | undefined {
    const { symbols, pairs } = this.#column;
    const pair = this.#pairByName[this.#idByName.get(name) ?? 0]!;
    return pair < this.#rowFirstPair ? undefined : symbols[pairs[2 * pair + 1]!];
  }

  /** Excludes the current row's pairs with this name from `copyTo`. */
  omit(name: string): void {
    this.#pairByName[this.#idByName.get(name) ?? 0] = -1;
  }

  copyTo(list: PairList): void {
    const { pairs } = this.#column;
    for (let pair = this.#rowFirstPair; pair < this.#rowEndPair; pair++) {
      const name = pairs[2 * pair]!;
      if (this.#pairByName[this.#nameId(name)]! >= 0) list.add(name, pairs[2 * pair + 1]!);
    }
  }

  #nameId(symbol: number): number {
    const cachedId = this.#idBySymbol[symbol] ?? 0;
    if (cachedId > 0) return cachedId;
    const name = this.#column.symbols[symbol] ?? "";
    const id = this.#idByName.get(name) ?? this.#pairByName.push(-1) - 1;
    this.#idByName.set(name, id);
    this.#idBySymbol[symbol] = id;
    return id;
  }
}

/** Builds a copy of a batch in which rows get one more pair, which replaces those of its name. */
export class PairAdder {
  /** Only the rows that have been passed to `add` may be read. */
  readonly result: Block;
  /** No earlier row can be passed to `add` any more. */
  nextRow = 0;
  readonly #source: MetadataColumn | undefined;
  readonly #symbols: string[];
  readonly #symbolSizes: number[];
  readonly #pairStarts: Uint32Array;
  readonly #pairs: Uint32Array;
  readonly #valueSymbols = new Map<string, number>();
  readonly #nameSymbol: number;
  #position = 0;

  constructor(batch: Block, name: string) {
    const { rows, metadata } = batch;
    const symbols = metadata?.symbols.slice() ?? [];
    const symbolSizes = metadata?.symbolSizes?.slice() ?? symbols.map((text) => utf8Size(text));
    const clientPairs = metadata ? metadata.pairStarts[rows]! - metadata.pairStarts[0]! : 0;
    const pairStarts = new Uint32Array(rows + 1);
    const pairs = new Uint32Array(2 * (rows + clientPairs));
    this.result = withMetadata(batch, { symbols, symbolSizes, pairStarts, pairs });
    this.#source = metadata;
    this.#symbols = symbols;
    this.#symbolSizes = symbolSizes;
    this.#pairStarts = pairStarts;
    this.#pairs = pairs;
    this.#nameSymbol = this.#addSymbol(name);
  }

  add(row: number, value: string): void {
    const source = this.#source;
    const pairs = this.#pairs;
    let position = this.#position;
    this.#pairStarts[row] = position >> 1;
    if (source !== undefined) {
      const end = 2 * source.pairStarts[row + 1]!;
      const name = this.#symbols[this.#nameSymbol];
      for (let at = 2 * source.pairStarts[row]!; at < end; at += 2) {
        if (source.symbols[source.pairs[at]!] === name) continue;
        pairs[position++] = source.pairs[at]!;
        pairs[position++] = source.pairs[at + 1]!;
      }
    }
    let symbol = this.#valueSymbols.get(value);
    if (symbol === undefined) this.#valueSymbols.set(value, (symbol = this.#addSymbol(value)));
    pairs[position++] = this.#nameSymbol;
    pairs[position++] = symbol;
    this.#pairStarts[row + 1] = position >> 1;
    this.#position = position;
    this.nextRow = row + 1;
  }

  #addSymbol(text: string): number {
    this.#symbolSizes.push(utf8Size(text));
    return this.#symbols.push(text) - 1;
  }
}
