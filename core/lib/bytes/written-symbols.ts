/** Symbols for formats that spell out the metadata of each row, as protobuf does: each is made bytes once. */
import { ByteWriter } from "./writer.ts";

export class WrittenSymbols {
  readonly #symbols: readonly string[];
  /** Each behind its length. The first is "", as which an index past the table reads. */
  readonly #written = new ByteWriter(64);
  /** Where each starts and ends there; an end of 0 for one that is not there yet. */
  readonly #bounds: number[];

  constructor(symbols: readonly string[]) {
    this.#symbols = symbols;
    this.#bounds = new Array<number>(2 * symbols.length + 2).fill(0);
    this.#bounds[1] = 1;
    this.#written.string("");
  }

  /** Bytes that `write` writes; 1 for "". */
  sizeOf(symbol: number): number {
    const at = this.#placeOf(symbol);
    return this.#bounds[at + 1]! - this.#bounds[at]!;
  }

  /** A uvarint length and the text as UTF-8. */
  write(out: ByteWriter, symbol: number): void {
    const at = this.#placeOf(symbol);
    out.append(this.#written, this.#bounds[at], this.#bounds[at + 1]);
  }

  #placeOf(symbol: number): number {
    const bounds = this.#bounds;
    const at = 2 * symbol + 2;
    if (at >= bounds.length) return 0;
    if (bounds[at + 1] === 0) {
      bounds[at] = this.#written.size;
      this.#written.string(this.#symbols[symbol]!);
      bounds[at + 1] = this.#written.size;
    }
    return at;
  }
}
