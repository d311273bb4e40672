/** Structured metadata that we find out by ourselves, put with what the client sent. */
import { endsStep, type Steps } from "../../lib/concurrency/steps.ts";
import type { Block, MetadataColumn } from "../../model/block.ts";
import { PairList } from "../codec/pair-list.ts";

type Pair = readonly [name: string, value: string];

/** The value that the client gave a row under a name. */
export type Own = (name: string) => string | undefined;

/** The rows with more metadata each; what is found under a name takes the place of the client's own. */
export function* addMetadata(
  block: Block,
  find: (row: number, own: Own) => readonly Pair[],
): Steps<Block> {
  const given = new GivenPairs(block.metadata);
  const symbols = [...(block.metadata?.symbols ?? [])];
  const indexes = new Map<string, number>();
  const symbol = (text: string) => {
    let index = indexes.get(text);
    if (index === undefined) indexes.set(text, (index = symbols.push(text) - 1));
    return index;
  };
  const pairs = new PairList(given.count + block.rows);
  const firsts = new Uint32Array(block.rows + 1);
  const own: Own = (name) => given.get(name);
  for (let row = 0; row < block.rows; row++) {
    given.turnTo(row);
    const found = find(row, own);
    for (let at = 0; at < found.length; at++) given.leaveOut(found[at]![0]);
    given.copyTo(pairs);
    for (let at = 0; at < found.length; at++)
      pairs.add(symbol(found[at]![0]), symbol(found[at]![1]));
    firsts[row + 1] = pairs.count;
    if (endsStep(row)) yield;
  }
  if (pairs.count === 0) return block;
  return { ...block, metadata: { symbols, firsts, pairs: pairs.from(0) } };
}

const NO_METADATA: MetadataColumn = {
  symbols: [],
  firsts: new Uint32Array(0),
  pairs: new Uint32Array(0),
};

/** The pairs that a client gave, a row at a time, by their names. Rows come in ascending order. */
class GivenPairs {
  readonly #column: MetadataColumn;
  /** Names have numbers from 1 on: several symbols may be the same text. */
  readonly #byName = new Map<string, number>();
  readonly #bySymbol: Uint32Array;
  /** By name, the first pair of the last row that had it; -1 when it is left out. */
  readonly #pairOf = [-1];
  #first = 0;
  #end = 0;

  constructor(column = NO_METADATA) {
    this.#column = column;
    this.#bySymbol = new Uint32Array(column.symbols.length);
  }

  /** Of all rows. */
  get count(): number {
    return this.#column.pairs.length / 2;
  }

  turnTo(row: number): void {
    const { firsts, pairs } = this.#column;
    if (row >= firsts.length) return;
    this.#first = firsts[row]!;
    this.#end = firsts[row + 1]!;
    for (let pair = this.#end - 1; pair >= this.#first; pair--)
      this.#pairOf[this.#numberOf(pairs[2 * pair]!)] = pair;
  }

  get(name: string): string | undefined {
    const { symbols, pairs } = this.#column;
    const pair = this.#pairOf[this.#byName.get(name) ?? 0]!;
    return pair < this.#first ? undefined : symbols[pairs[2 * pair + 1]!];
  }

  leaveOut(name: string): void {
    this.#pairOf[this.#byName.get(name) ?? 0] = -1;
  }

  copyTo(list: PairList): void {
    const { pairs } = this.#column;
    for (let pair = this.#first; pair < this.#end; pair++) {
      const name = pairs[2 * pair]!;
      if (this.#pairOf[this.#numberOf(name)]! >= 0) list.add(name, pairs[2 * pair + 1]!);
    }
  }

  #numberOf(symbol: number): number {
    const known = this.#bySymbol[symbol] ?? 0;
    if (known > 0) return known;
    const name = this.#column.symbols[symbol] ?? "";
    const number = this.#byName.get(name) ?? this.#pairOf.push(-1) - 1;
    this.#byName.set(name, number);
    this.#bySymbol[symbol] = number;
    return number;
  }
}

/** Rows that have no metadata, with one pair each. The values are few. */
export function* withOnePair(
  block: Block,
  name: string,
  find: (row: number) => string,
): Steps<Block> {
  if (block.rows === 0) return block;
  const symbols = [name];
  const firsts = new Uint32Array(block.rows + 1);
  const pairs = new Uint32Array(2 * block.rows);
  for (let row = 0; row < block.rows; row++) {
    const value = find(row);
    const known = symbols.indexOf(value);
    pairs[2 * row + 1] = known >= 0 ? known : symbols.push(value) - 1;
    firsts[row + 1] = row + 1;
    if (endsStep(row)) yield;
  }
  return { ...block, metadata: { symbols, firsts, pairs } };
}
