/**
 * Caches the encoded form of a block's metadata strings (symbols), for formats such as protobuf
 * that repeat them in every row.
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
    this.#bounds[1] = 1;
    this.#encoded.string("");
  }

  /** Returns the encoded size of a symbol, including its length prefix. */
  sizeOf(symbol: number): number {
    const at = this.#ensureEncoded(symbol);
    return this.#bounds[at + 1]! - this.#bounds[at]!;
  }

  /** Writes a symbol as a uvarint length followed by UTF-8. */
  write(out: ByteWriter, symbol: number): void {
    const at = this.#ensureEncoded(symbol);
    out.append(this.#encoded, this.#bounds[at], this.#bounds[at + 1]);
  }

  #ensureEncoded(symbol: number): number {
    const bounds = this.#bounds;
    const at = 2 * symbol + 2;
    if (at >= bounds.length) return 0;
    if (bounds[at + 1] === 0) {
      bounds[at] = this.#encoded.size;
      this.#encoded.string(this.#symbols[symbol]!);
      bounds[at + 1] = this.#encoded.size;
    }
    return at;
  }
}
