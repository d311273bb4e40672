/** What a word of a query is: reserved, a function, one of our stages, or a name. That may depend on what follows it. */
import type { TextScanner } from "./scanner.ts";
import {
  FUNCTIONS,
  FUNCTIONS_BEYOND,
  IDENTIFIER,
  kindOf,
  RESERVED,
  type TokenKind,
} from "./tokens.ts";

export interface LexOptions {
  /** Reads as 2.9.1 does, without what came after it: for error texts. */
  readonly plain?: boolean;
  /** `approx_topk` is a function word. */
  readonly approxTopk?: boolean;
}

const PIPE = kindOf("|");
const APPROX_TOPK = kindOf("APPROX_TOPK");

/** A parenthesis, or a grouping with one. In Loki only blanks may come before, in our reading comments too. */
const PLAIN_CALL = /\s*(?:(?:by|without)\s*)?\(/uy;
// Each comment can end in one place only, so nothing is tried twice.
const GAP = String.raw`(?:\s|(?:#|//)[^\n]*(?:\n|$)|/\*(?:[^*]|\*(?!/))*\*/)*`;
const CALL = new RegExp(String.raw`${GAP}(?:(?:by|without)${GAP})?\(`, "iuy");
const COMPARISON = /\s*[=<>]/uy;

/** Stages of ours and what makes the word one: something that in Loki cannot follow a name. */
const STAGE_WORDS: ReadonlyMap<string, { readonly kind: TokenKind; readonly before: RegExp }> =
  new Map([
    ["distinct", { kind: kindOf("distinct"), before: /\s+[\p{L}_]/uy }],
    ["sort", { kind: kindOf("sort"), before: /\s+by\s+[\p{L}_]/iuy }],
    ["first", { kind: kindOf("first"), before: /\s+\d/uy }],
    ["last", { kind: kindOf("last"), before: /\s+\d/uy }],
  ]);

/** After a name no second one can stand in Loki. */
const ORDER_WORDS: ReadonlyMap<string, TokenKind> = new Map([
  ["asc", kindOf("asc")],
  ["desc", kindOf("desc")],
]);

/** Of the word that the scanner has just read. */
export function kindOfWord(
  scanner: TextScanner,
  previous: TokenKind | undefined,
  { plain = false, approxTopk = false }: LexOptions,
): TokenKind {
  const word = scanner.lexeme();
  const key = plain ? word : word.toLowerCase();
  const reserved = RESERVED.get(key);
  if (reserved !== undefined) {
    // In 2.9.1 `Pattern` is a name: it stays one where a name is compared.
    return key !== word && follows(scanner, COMPARISON) ? IDENTIFIER : reserved;
  }
  const call = FUNCTIONS.get(key) ?? (plain ? undefined : FUNCTIONS_BEYOND.get(key));
  const isKnown = call !== undefined && (call !== APPROX_TOPK || approxTopk);
  if (isKnown && follows(scanner, plain ? PLAIN_CALL : CALL)) return call;
  if (plain) return IDENTIFIER;
  const stage = previous === PIPE ? STAGE_WORDS.get(key) : undefined;
  if (stage !== undefined && follows(scanner, stage.before)) return stage.kind;
  const order = previous === IDENTIFIER ? ORDER_WORDS.get(key) : undefined;
  return order ?? IDENTIFIER;
}

function follows({ index, text }: TextScanner, pattern: RegExp): boolean {
  pattern.lastIndex = index;
  return pattern.test(text);
}
