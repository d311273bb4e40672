/**
 * Caches the UTF-8 encoding of a block's metadata names and values (symbols). A block lists each
 * symbol once in a table, but protobuf repeats it in every log entry. With this cache, each repeat
 * is a byte copy. A symbol is identified by its index in the table.
 */
import { ByteWriter } from "./writer.ts";

export class EncodedSymbols {
  readonly #symbols: readonly string[];
  /** The length-prefixed symbols. The first is "", which is used for an index past the table. */
  readonly #encoded = new ByteWriter(64);
  /**
   * The [start, end) offsets in `#encoded`: first of "", then of each symbol. An end of 0 means
   * that the symbol is not encoded yet.
   */
  readonly #bounds: number[];

  constructor(symbols: readonly string[]) {
    this.#symbols = symbols;
    this.#bounds = new Array<number>(2 * symbols.length + 2).fill(0);
    // The empty string is encoded as one byte, its length.
    this.#bounds[1] = 1;
    this.#encoded.string("");
  }

  /** Returns the encoded size of a symbol, including its length prefix. */
  sizeOf(symbol: number): number {
    const boundsIndex = this.#ensureEncoded(symbol);
    return this.#bounds[boundsIndex + 1]! - this.#bounds[boundsIndex]!;
  }

  /** Writes a symbol as a uvarint length followed by UTF-8. */
  write(out: ByteWriter, symbol: number): void {
    const boundsIndex = this.#ensureEncoded(symbol);
    out.append(this.#encoded, this.#bounds[boundsIndex], this.#bounds[boundsIndex + 1]);
  }

  /** Encodes the symbol on first use, and returns the index of its start in `#bounds`. */
  #ensureEncoded(symbol: number): number {
    const bounds = this.#bounds;
    const boundsIndex = 2 * symbol + 2;
    if (boundsIndex >= bounds.length) return 0;
    if (bounds[boundsIndex + 1] === 0) {
      bounds[boundsIndex] = this.#encoded.size;
      this.#encoded.string(this.#symbols[symbol]!);
      bounds[boundsIndex + 1] = this.#encoded.size;
    }
    return boundsIndex;
  }
}
