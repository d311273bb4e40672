/**
 * Adds a row's structured metadata to its labels. A block stores metadata as pairs of symbols,
 * which are indexes into a table of strings.
 */
import { metadataName, storedNameTest } from "../../lib/labels/metadata-name.ts";
import type { MetadataColumn } from "../../model/block.ts";
import { hashText } from "./decode-text.ts";
import { DETAILS, ERROR } from "./error-labels.ts";
import type { LabelBuilder } from "./label-builder.ts";

/** Sentinels used instead of a name ID. */
const UNKNOWN = -1;
const NO_LABEL = -2;
const IS_ERROR = -3;
const IS_DETAILS = -4;

const GROUPS_MAX = 255;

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
      this.#start(column.symbols, labels.names.generation);
    }
    const { firsts, pairs } = column;
    const last = firsts[index + 1]!;
    let isAnyRenamed = false;
    for (let pair = firsts[index]!; pair < last; pair++) {
      if (this.#resolveId(pairs[2 * pair]!, labels) === NO_LABEL) continue;
      this.#add(pairs[2 * pair]!, pairs[2 * pair + 1]!, labels);
      isAnyRenamed ||= this.#isRenamed(pairs[2 * pair]!, labels);
    }
    if (!isAnyRenamed) return;
    // Add the other pairs again, so that an explicit `x_extracted` overrides an `x` that was
    // renamed to it.
    for (let pair = firsts[index]!; pair < last; pair++) {
      if (!this.#isRenamed(pairs[2 * pair]!, labels))
        this.#add(pairs[2 * pair]!, pairs[2 * pair + 1]!, labels);
    }
  }

  /**
   * Groups the rows to which `read` adds the same label, or none. Returns the group of each row and
   * the first row of each group, or undefined if the rows have several names or many values.
   */
  group({ symbols, firsts, pairs }: MetadataColumn, rows: Uint32Array, labels: LabelBuilder) {
    if (symbols !== this.#symbols || labels.names.generation !== this.#generation)
      this.#start(symbols, labels.names.generation);
    const groups = new Uint8Array(rows.length);
    const firstRows: number[] = [];
    // One more than the group of each value. The last element is for rows without the label.
    const byValue = new Uint8Array(symbols.length + 1);
    let onlyName = -1;
    for (let index = 0; index < rows.length; index++) {
      const row = rows[index]!;
      let value = symbols.length;
      for (let pair = firsts[row]!; pair < firsts[row + 1]!; pair++) {
        const name = pairs[2 * pair]!;
        if (name !== onlyName) {
          if (this.#resolveId(name, labels) === NO_LABEL) continue;
          if (onlyName >= 0) return undefined;
          onlyName = name;
        }
        if (value < symbols.length || pairs[2 * pair + 1]! >= symbols.length) return undefined;
        value = pairs[2 * pair + 1]!;
      }
      if (byValue[value] === 0) {
        if (firstRows.length === GROUPS_MAX) return undefined;
        byValue[value] = firstRows.push(row);
      }
      groups[index] = byValue[value]! - 1;
    }
    return { groups, firstRows };
  }

  #isRenamed(name: number, labels: LabelBuilder): boolean {
    const id = this.#resolveId(name, labels);
    return id >= 0 && labels.base.has(id);
  }

  #add(name: number, value: number, labels: LabelBuilder): void {
    const id = this.#resolveId(name, labels);
    const text = this.#symbols[value] ?? "";
    if (id >= 0) labels.setMetadata(id, text, this.#getHash(value, text));
    else if (id === IS_ERROR) labels.error = text;
    else if (id === IS_DETAILS) labels.details = text;
  }

  #resolveId(symbol: number, labels: LabelBuilder): number {
    // An out-of-range index reads as "", which is not a name.
    if (symbol >= this.#symbols.length) return NO_LABEL;
    let id = this.#ids[symbol]!;
    if (id === UNKNOWN) {
      const stored = this.#symbols[symbol]!;
      // Older versions of Loki stored names such as `http.method` as they were sent.
      const name = metadataName(stored);
      if (stored === "") id = NO_LABEL;
      else if (name === ERROR) id = IS_ERROR;
      else if (name === DETAILS) id = IS_DETAILS;
      else id = this.#wantedNames?.has(name) === false ? NO_LABEL : labels.names.id(name);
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

  #start(symbols: readonly string[], generation: number): void {
    this.#symbols = symbols;
    this.#generation = generation;
    this.#ids = new Int32Array(symbols.length).fill(UNKNOWN);
    this.#hashes = new Int32Array(symbols.length);
  }
}

/** Decides whether a block's metadata can affect a query that needs only some labels. */
export class MetadataRelevance {
  /** Undefined when any name may matter. */
  readonly #isWanted: ((symbol: string) => boolean) | undefined;
  #symbols: readonly string[] | undefined;
  #isNeeded = false;

  constructor(wanted: ReadonlySet<string> | undefined) {
    this.#isWanted = wanted && storedNameTest(new Set([...wanted, ERROR]));
  }

  isRelevant(column: MetadataColumn | undefined): boolean {
    if (column === undefined) return false;
    if (this.#isWanted === undefined) return true;
    if (column.symbols !== this.#symbols) {
      this.#symbols = column.symbols;
      this.#isNeeded = column.symbols.some(this.#isWanted);
    }
    return this.#isNeeded;
  }
}
