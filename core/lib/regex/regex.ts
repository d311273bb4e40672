/**
 * Regular expressions with RE2 syntax and semantics, in linear time even when finding all matches.
 * dfa.ts tests for a match on raw bytes, and finder.ts locates matches and groups. Where the
 * runtime's RegExp cannot backtrack too much, native.ts locates them instead.
 */
import { bytesEqual } from "../bytes/equal.ts";
import type { Node } from "./ast.ts";
import { Dfa } from "./dfa.ts";
import { Finder } from "./finder.ts";
import { expandToLiteralSet } from "./literal-set.ts";
import { BoundsCursor, type MatchCursor, NativeCursor } from "./match-cursor.ts";
import { NativeRegex } from "./native.ts";
import { getGroupNames, parseRegex } from "./parse.ts";
import { compileProgram } from "./program.ts";
import { extractLiteralSets, extractLiterals, extractPrefix } from "./required-literals.ts";
import { SubstringSearch } from "./substring-search.ts";

const ENCODER = new TextEncoder();

export class Regex {
  /** The pattern as given. */
  readonly source: string;
  /** Every match contains at least one of these, case-sensitively. Empty if none is known. */
  readonly literals: readonly Uint8Array[];
  /** The literal that every match contains, if `literals` has exactly one. */
  readonly requiredLiteral: Uint8Array | undefined;
  /** The group names by index, with "" for unnamed groups. Index 0 is the whole match. */
  readonly groupNames: readonly string[];
  readonly #compiledPattern: string;
  readonly #node: Node;
  /** All strings that an anchored pattern matches, if there are few enough. */
  readonly #exactMatches: ReadonlySet<string> | undefined;
  readonly #dfa: Dfa;
  readonly #requiredLiteralSearch: SubstringSearch | undefined;
  /** An anchored DFA, used if every match starts with `requiredLiteral`. */
  readonly #prefixDfa: Dfa | undefined;
  #literalSets: readonly (readonly string[])[] | undefined;
  #finder: Finder | undefined;
  /** Null if the pattern cannot run natively. */
  #native: NativeRegex | null | undefined;

  constructor(pattern: string, { anchored = false, dotAll = false }) {
    // Loki anchors by wrapping the pattern's text, and users see the wrapped text in errors.
    const text = anchored ? `^(?:${pattern})$` : pattern;
    const node = parseRegex(text, { dotAll });
    this.source = pattern;
    this.literals = extractLiterals(node).map((literal) => ENCODER.encode(literal));
    this.requiredLiteral = this.literals.length === 1 ? this.literals[0] : undefined;
    this.groupNames = getGroupNames(node);
    this.#compiledPattern = text;
    this.#node = node;
    this.#exactMatches = anchored ? expandToLiteralSet(withoutAnchors(node)) : undefined;
    const program = compileProgram(node, text);
    this.#dfa = new Dfa(program, { pattern: text, anchored });
    this.#requiredLiteralSearch = this.requiredLiteral && new SubstringSearch(this.requiredLiteral);
    const isPrefix =
      this.#requiredLiteralSearch !== undefined &&
      bytesEqual(this.requiredLiteral!, ENCODER.encode(extractPrefix(node)));
    this.#prefixDfa = isPrefix ? new Dfa(program, { pattern: text, anchored: true }) : undefined;
  }

  /**
   * Every match contains one case-sensitive literal from each set. The most selective set is first.
   */
  literalSets(): readonly (readonly string[])[] {
    this.#literalSets ??= extractLiteralSets(this.#node);
    return this.#literalSets;
  }

  /** Whether the pattern matches anywhere in the text, or all of it if the regex is anchored. */
  test(text: string): boolean {
    return this.#exactMatches === undefined ? this.#dfa.test(text) : this.#exactMatches.has(text);
  }

  /** Tests the UTF-8 in text[start, end). An invalid byte counts as U+FFFD. */
  testBytes(text: Uint8Array, start: number, end: number): boolean {
    if (this.#requiredLiteralSearch === undefined) return this.#dfa.testBytes(text, start, end);
    let offset = this.#requiredLiteralSearch.indexOf(text, start, end);
    if (offset < 0) return false;
    if (this.#prefixDfa === undefined) return this.#dfa.testBytes(text, start, end);
    // Only a few starts are tried individually, since each may scan the whole text. One unanchored
    // pass covers the rest.
    for (let attempt = 0; attempt < MAX_PREFIX_ATTEMPTS; attempt++) {
      if (this.#prefixDfa.testBytes(text, offset, end)) return true;
      offset = this.#requiredLiteralSearch.indexOf(text, offset + 1, end);
      if (offset < 0) return false;
    }
    return this.#dfa.testBytes(text, offset, end);
  }

  /**
   * Returns the groups of the leftmost match, or undefined if there is none. A group that did not
   * participate is undefined.
   */
  exec(text: string): readonly (string | undefined)[] | undefined {
    const native = this.#nativeFor(text);
    if (native !== undefined) return native.find(text, 0) ?? undefined;
    return this.#lazyFinder.findFirst(text)?.groups;
  }

  /** Returns a cursor over the matches in a text, which finds them all in linear total time. */
  scan(text: string): MatchCursor {
    const native = this.#nativeFor(text);
    return native === undefined ? this.scanBounds(text) : new NativeCursor(native, text);
  }

  /** Returns the offsets of all matches. */
  findAll(text: string): { start: number; end: number }[] {
    const found = [];
    for (const match = this.scan(text); match.next();)
      found.push({ start: match.start, end: match.end });
    return found;
  }

  /** Like `scan`, but slower, and the cursor also has the offsets of the groups. */
  scanBounds(text: string): BoundsCursor {
    return new BoundsCursor(this.#lazyFinder.startSearch(text));
  }

  get #lazyFinder(): Finder {
    const options = { pattern: this.#compiledPattern, groupCount: this.groupNames.length };
    this.#finder ??= new Finder(this.#node, options);
    return this.#finder;
  }

  /** The runtime's own engine, if it is safe to search this text. */
  #nativeFor(text: string): NativeRegex | undefined {
    if (this.#native === undefined) this.#native = NativeRegex.tryCreate(this.#node) ?? null;
    return this.#native?.isSafeFor(text) ? this.#native : undefined;
  }
}

/**
 * The number of prefix occurrences that `testBytes` tries before it falls back to an unanchored
 * search.
 */
const MAX_PREFIX_ATTEMPTS = 4;

/** Throws BadRequest with Go's message for an invalid pattern. */
export function compileRegex(pattern: string, options: { anchored?: boolean } = {}): Regex {
  return new Regex(pattern, options);
}

/**
 * Compiles the pattern of a selector or label filter. It must match the whole value, so its dot
 * matches newlines: otherwise `.*error.*` would miss every value that has a stack trace.
 */
export function compileLabelRegex(pattern: string): Regex {
  return new Regex(pattern, { anchored: true, dotAll: true });
}

/** Strips the `^` and `$` from an anchored pattern. */
function withoutAnchors(node: Node): Node {
  if (node.kind !== "concat" || node.subs.at(-1)?.kind !== "endText") return node;
  return { kind: "concat", subs: node.subs.slice(1, -1) };
}
