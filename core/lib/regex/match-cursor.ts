/**
 * Steps through the matches of a regex like Go's FindAll: from left to right, without overlap. An
 * empty match may occur between any two characters, but not directly after another match.
 *
 * A text can have a match at every character, so a cursor holds only the offsets of the current one.
 */
import { sliceGroup, type TextSearch } from "./finder.ts";
import type { NativeRegex } from "./native.ts";

export abstract class MatchCursor {
  start = -1;
  end = -1;
  protected readonly text: string;
  #from = 0;

  constructor(text: string) {
    this.text = text;
  }

  /** Moves to the next match. Returns false if there is none, after which it must not be called. */
  next(): boolean {
    for (;;) {
      const from = this.#from;
      const lastEnd = this.end;
      if (!this.find(from)) return false;
      const { end } = this;
      // If the match made no progress, advance by one character.
      this.#from = end > from ? end : from + ((this.text.codePointAt(end) ?? 0) > 0xffff ? 2 : 1);
      if (end !== lastEnd) return true;
    }
  }

  /** Returns a group of the current match, or undefined if it did not participate. */
  abstract group(index: number): string | undefined;

  /** Moves to the leftmost match at or after `from`, which may be past the end of the text. */
  protected abstract find(from: number): boolean;
}

const NO_BOUNDS = new Int32Array(0);

export class BoundsCursor extends MatchCursor {
  /**
   * The start and end of each group, the whole match first, with -1 for an unmatched group. Valid
   * until the next search with the same regex.
   */
  bounds: Int32Array = NO_BOUNDS;
  readonly #search: TextSearch;

  constructor(search: TextSearch) {
    super(search.text);
    this.#search = search;
  }

  group(index: number): string | undefined {
    return sliceGroup(this.text, this.bounds, index);
  }

  protected find(from: number): boolean {
    const bounds = this.#search.findBounds(from);
    if (bounds === undefined) {
      this.#search.close();
      return false;
    }
    this.bounds = bounds;
    this.start = bounds[0]!;
    this.end = bounds[1]!;
    return true;
  }
}

export class NativeCursor extends MatchCursor {
  readonly #regex: NativeRegex;
  #match: RegExpExecArray | null = null;

  constructor(regex: NativeRegex, text: string) {
    super(text);
    this.#regex = regex;
  }

  group(index: number): string | undefined {
    return this.#match?.[index];
  }

  protected find(from: number): boolean {
    const match = this.#regex.find(this.text, from);
    if (match === null) return false;
    this.#match = match;
    this.start = match.index;
    this.end = match.index + match[0].length;
    return true;
  }
}
