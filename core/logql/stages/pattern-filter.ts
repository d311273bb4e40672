/**
 * `|> "a <_> b"` and `!>`: matches the pattern's literals in order, each at its first occurrence,
 * without backtracking.
 */
import { BadRequest } from "../../model/errors.ts";
import { findBytes } from "./find-bytes.ts";
import { type PatternPart, patternParts } from "./pattern-parts.ts";

export class PatternFilter {
  readonly #literals: readonly Uint8Array[];
  readonly #startsWithWildcard: boolean;
  readonly #endsWithWildcard: boolean;
  readonly #isEmpty: boolean;

  constructor(pattern: string) {
    const parts = patternParts(pattern);
    rejectNamedCaptures(parts);
    rejectAdjacentCaptures(parts);
    this.#literals = parts.flatMap((part) => (part.kind === "literal" ? [part.bytes] : []));
    this.#startsWithWildcard = parts[0]?.kind === "capture";
    this.#endsWithWildcard = parts[parts.length - 1]?.kind === "capture";
    this.#isEmpty = parts.length === 0;
  }

  /** The longest literal: a line without it does not match. */
  get required(): Uint8Array | undefined {
    return [...this.#literals].sort((a, b) => b.length - a.length)[0];
  }

  test(text: Uint8Array, start: number, end: number): boolean {
    if (start === end || this.#isEmpty) return start === end && this.#isEmpty;
    let at = start;
    // A wildcard stands for at least one byte. A literal in front may be found anywhere.
    let distance = this.#startsWithWildcard ? 1 : 0;
    for (const literal of this.#literals) {
      const found = findBytes(text, literal, at, end);
      if (found < 0 || found - at < distance) return false;
      at = found + literal.length;
      distance = 1;
    }
    return this.#endsWithWildcard ? at < end : at === end;
  }
}

function rejectNamedCaptures(parts: readonly PatternPart[]): void {
  for (const part of parts) {
    if (part.kind === "capture" && part.name !== undefined) {
      throw new BadRequest(`named captures are not allowed: found '<${part.name}>'`);
    }
  }
}

/** The boundary between adjacent wildcards would be ambiguous. */
function rejectAdjacentCaptures(parts: readonly PatternPart[]): void {
  const found = parts.some(
    (part, index) => part.kind === "capture" && parts[index - 1]?.kind === "capture",
  );
  if (found) throw new BadRequest("found consecutive capture '<_><_>': invalid expression");
}
