/**
 * Makes a log entry's structured metadata visible to a query, by adding it to the entry's labels
 * before the pipeline stages run. A name that the stream already has gets the suffix `_extracted`.
 *
 * A block stores metadata in columns. Two entries (rows) with `{a="x"}` and `{a="y"}` look like
 * this:
 *
 *     symbols:     ["a", "x", "y"]
 *     pairs:       [0, 1, 0, 2]      the name and value of each pair, as indexes into `symbols`
 *     pairStarts:  [0, 1, 2]         the first pair of each row, then the number of pairs
 */
import { metadataName } from "../../lib/labels/metadata-name.ts";
import type { MetadataColumn } from "../../model/block.ts";
import { hashText } from "./decode-text.ts";
import { DETAILS, ERROR } from "./error-labels.ts";
import type { LabelBuilder } from "./label-builder.ts";

/** These stand in for the ID of a label name, which is never negative. */
const UNRESOLVED = -1;
const IGNORED_NAME = -2;
const ERROR_NAME = -3;
const ERROR_DETAILS_NAME = -4;

export class MetadataReader {
  #symbols: readonly string[] = [];
  #generation = 0;
  /** The name ID of each symbol. */
  #ids = new Int32Array(0);
  /** The cached hash of each symbol's text, or 0 if it has not been computed. */
  #hashes = new Int32Array(0);

  /** If set, only these names and the error labels are read. */
  readonly #wantedNames: ReadonlySet<string> | undefined;

  constructor(wantedNames?: ReadonlySet<string>) {
    this.#wantedNames = wantedNames;
  }

  /** Adds the metadata of row `index` to the labels. */
  read(column: MetadataColumn, index: number, labels: LabelBuilder): void {
    if (column.symbols !== this.#symbols || labels.names.generation !== this.#generation) {
      this.#resetCaches(column.symbols, labels.names.generation);
    }
    const { pairStarts, pairs } = column;
    const pairsEnd = pairStarts[index + 1]!;
    let isAnyRenamed = false;
    for (let pair = pairStarts[index]!; pair < pairsEnd; pair++) {
      if (this.#resolveId(pairs[2 * pair]!, labels) === IGNORED_NAME) continue;
      this.#add(pairs[2 * pair]!, pairs[2 * pair + 1]!, labels);
      isAnyRenamed ||= this.#isRenamed(pairs[2 * pair]!, labels);
    }
    if (!isAnyRenamed) return;
    // Add the other pairs again, so that an explicit `x_extracted` overrides an `x` that was
    // renamed to it.
    for (let pair = pairStarts[index]!; pair < pairsEnd; pair++) {
      if (!this.#isRenamed(pairs[2 * pair]!, labels))
        this.#add(pairs[2 * pair]!, pairs[2 * pair + 1]!, labels);
    }
  }

  #isRenamed(name: number, labels: LabelBuilder): boolean {
    const id = this.#resolveId(name, labels);
    return id >= 0 && labels.base.has(id);
  }

  #add(name: number, value: number, labels: LabelBuilder): void {
    const id = this.#resolveId(name, labels);
    const text = this.#symbols[value] ?? "";
    if (id >= 0) labels.setMetadata(id, text, this.#getHash(value, text));
    else if (id === ERROR_NAME) labels.error = text;
    else if (id === ERROR_DETAILS_NAME) labels.details = text;
  }

  #resolveId(symbol: number, labels: LabelBuilder): number {
    // An out-of-range index reads as "", which is not a name.
    if (symbol >= this.#symbols.length) return IGNORED_NAME;
    let id = this.#ids[symbol]!;
    if (id === UNRESOLVED) {
      const stored = this.#symbols[symbol]!;
      // Older versions of Loki stored names such as `http.method` as they were sent.
      const name = metadataName(stored);
      if (stored === "") id = IGNORED_NAME;
      else if (name === ERROR) id = ERROR_NAME;
      else if (name === DETAILS) id = ERROR_DETAILS_NAME;
      else id = this.#wantedNames?.has(name) === false ? IGNORED_NAME : labels.names.id(name);
      this.#ids[symbol] = id;
    }
    return id;
  }

  #getHash(symbol: number, text: string): number {
    if (symbol >= this.#hashes.length) return hashText(text);
    const cached = this.#hashes[symbol]!;
    if (cached !== 0) return cached;
    return (this.#hashes[symbol] = hashText(text));
  }

  #resetCaches(symbols: readonly string[], generation: number): void {
    this.#symbols = symbols;
    this.#generation = generation;
    this.#ids = new Int32Array(symbols.length).fill(UNRESOLVED);
    this.#hashes = new Int32Array(symbols.length);
  }
}
