import type { MetadataColumn } from "./block.ts";

/**
 * Builds a block's structured metadata column. Call `add` for each of a row's pairs, and then
 * `endRow`. MetadataColumn in block.ts describes the layout.
 */
export class MetadataBuilder {
  readonly #symbols = new Map<string, number>();
  readonly #firstPairByRow = [0];
  readonly #pairs: number[] = [];

  add(name: string, value: string): void {
    this.#pairs.push(this.#intern(name), this.#intern(value));
  }

  endRow(): void {
    this.#firstPairByRow.push(this.#pairs.length / 2);
  }

  build(): MetadataColumn {
    return {
      symbols: [...this.#symbols.keys()],
      pairStarts: new Uint32Array(this.#firstPairByRow),
      pairs: new Uint32Array(this.#pairs),
    };
  }

  #intern(text: string): number {
    let index = this.#symbols.get(text);
    if (index === undefined) this.#symbols.set(text, (index = this.#symbols.size));
    return index;
  }
}
