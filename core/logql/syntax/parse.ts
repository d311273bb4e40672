/**
 * Parses query text into an AST, by matching grammar.ohm against the lexer's tokens. A failed match
 * carries no detail, so syntax-error.ts derives Loki's error text.
 */
// The parser generator (https://ohmjs.org). The grammar is precompiled so that it loads quickly.

import * as ohm from "ohm-js";
import { utf8Size } from "../../lib/bytes/text.ts";
import { Memo } from "../../lib/cache/cache.ts";
import { quote } from "../../lib/go/quote.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Matcher } from "../../model/matcher.ts";
import type { Expr, LogExpr } from "./ast.ts";
import { buildQuery } from "./build.ts";
import { ParseError } from "./errors.ts";
import { RECIPE } from "./grammar.gen.ts";
import type { LexOptions } from "./lexer.ts";
import { type Lexed, lex } from "./lexer.ts";
import { parseSimpleQuery } from "./simple-query.ts";
import { syntaxError } from "./syntax-error.ts";
import { encodeTokenKind, IDENTIFIER, type Token, tokenKind } from "./tokens.ts";
import { checkExpr } from "./validate.ts";
import { collectLogExprs, measureDepth } from "./visit.ts";

/**
 * Queries of this size or larger are rejected, as in Loki 3.x. In Loki 2.9.1 the limit is 5120
 * bytes.
 */
const MAX_BYTES = 131_072;

/** The parser's memo table takes about 4 kB per token. */
const MAX_TOKENS = 50_000;

/** The parser uses about fifteen stack frames per level of parentheses. */
const MAX_NESTING = 128;

/** Limits the AST depth that operator chains create, since tree walkers recurse. */
const MAX_DEPTH = 1000;

/** Every stage runs for every line, and processing a line cannot be interrupted. */
const MAX_STAGES = 1000;

export type ParseOptions = Pick<LexOptions, "approxTopk">;

/** Throws ParseError with Loki's message. */
export function parseQuery(text: string, options: ParseOptions = {}): Expr {
  const expr = parseCached(text, options);
  checkExpr(expr);
  return expr;
}

/** Like `parseQuery`, but rejects metric queries. */
export function parseLogQuery(text: string, options: ParseOptions = {}): LogExpr {
  const expr = parseQuery(text, options);
  if (expr.kind !== "log") throw new BadRequest("only log selector is supported");
  return expr;
}

/** Like `parseLogQuery`, but allows match-all matchers, for callers that already have the lines. */
export function parseMatchAllLogQuery(text: string): LogExpr {
  const expr = parseCached(text, {});
  if (expr.kind === "log" && expr.matchers.length > 0) return expr;
  const offset = text.search(/\S/);
  // The error points at the `}` of an empty selector, or at the first token of a metric query.
  const isEmptySelector = expr.kind === "log";
  const column = offset + (isEmptySelector ? 2 : 1);
  const found = isEmptySelector
    ? "}, expecting IDENTIFIER"
    : `${guessTokenName(text[offset]!)}, expecting {`;
  throw new BadRequest(`parse error at line 1, col ${column}: syntax error: unexpected ${found}`);
}

/** Returns the name of the token that starts with this character. */
function guessTokenName(char: string): string {
  if (char === "(") return char;
  return /[\d.+-]/.test(char) ? "NUMBER" : "IDENTIFIER";
}

/**
 * Parses a bare selector for the series and label endpoints. Match-all selectors such as `{}` are
 * rejected only if the `checked` option is set.
 */
export function parseSelector(
  text: string,
  options: { checked?: boolean } = {},
): readonly Matcher[] {
  const expr = parseCached(text, {});
  if (expr.kind !== "log" || expr.stages.length > 0) {
    throw new BadRequest("only label matchers are supported");
  }
  if (options.checked === true) checkExpr(expr);
  return expr.matchers;
}

/** Caches recent ASTs, which are immutable. Dashboards and rules repeat the same queries. */
const astCache = new Memo<Expr>(512);
const MAX_CACHED_CHARS = 1024;

function parseCached(text: string, options: ParseOptions): Expr {
  if (text.length > MAX_CACHED_CHARS) return parseUncached(text, options);
  return astCache.get(`${options.approxTopk} ${text}`, () => parseUncached(text, options));
}

/** The grammar sees only the kinds of tokens, so queries that differ in names and literals share a tree. */
const treeCache = new Memo<ohm.Node>(64);
const MAX_CACHED_TOKENS = 128;

function parseUncached(text: string, options: ParseOptions): Expr {
  const bytes = utf8Size(text);
  if (bytes >= MAX_BYTES) {
    throw new ParseError(`input size too long (${bytes} > ${MAX_BYTES})`);
  }
  const lexed = lex(text, options);
  if (lexed.error !== undefined) throw syntaxError(text, lexed, options);
  checkSize(lexed.tokens);
  const simple = parseSimpleQuery(lexed.tokens);
  if (simple !== undefined) return simple;
  const { grammar, read } = (parser ??= makeParser());
  const kinds = encodeTokens(lexed);
  const buildTree = () => {
    const match = grammar.match(kinds);
    if (match.failed()) throw syntaxError(text, lexed, options);
    return read(match);
  };
  const node = kinds.length > MAX_CACHED_TOKENS ? buildTree() : treeCache.get(kinds, buildTree);
  const invalidIdentifier = lexed.tokens.find(
    ({ kind, text }) => kind === IDENTIFIER && !WORD.test(text),
  );
  if (invalidIdentifier !== undefined)
    throw new ParseError(describeInvalidIdentifier(invalidIdentifier), invalidIdentifier);
  const expr = buildQuery({ node, tokens: lexed.tokens });
  const depth = measureDepth(expr);
  if (depth > MAX_DEPTH) throw new ParseError(`query nests too deep (${depth} > ${MAX_DEPTH})`);
  const stages = Math.max(0, ...collectLogExprs(expr).map((log) => log.stages.length));
  if (stages > MAX_STAGES) {
    throw new ParseError(`pipeline has too many stages (${stages} > ${MAX_STAGES})`);
  }
  return expr;
}

const WORD = /^[\p{L}_]/u;

/**
 * Builds the error text for input such as `;`, `…` or `'a'`, which the lexer passes on as an
 * identifier, like Loki 2.9.1.
 */
function describeInvalidIdentifier({ text }: Token): string {
  if (text.startsWith("'")) return "syntax error: unexpected STRING";
  return `syntax error: unexpected character ${quote(text)}`;
}

const OPEN = tokenKind("(");
const CLOSE = tokenKind(")");

function checkSize(tokens: readonly Token[]): void {
  if (tokens.length > MAX_TOKENS) {
    throw new ParseError(`query has too many tokens (${tokens.length} > ${MAX_TOKENS})`);
  }
  let depth = 0;
  let deepest = 0;
  for (const { kind } of tokens) {
    if (kind === OPEN) deepest = Math.max(deepest, ++depth);
    else if (kind === CLOSE) depth--;
  }
  if (deepest > MAX_NESTING) {
    throw new ParseError(`parentheses nest too deep (${deepest} > ${MAX_NESTING})`);
  }
}

/** Encodes the tokens, without `$end`, as a string with one character per token. */
function encodeTokens({ tokens }: Lexed): string {
  return tokens
    .slice(0, -1)
    .map(({ kind }) => encodeTokenKind(kind))
    .join("");
}

interface Parser {
  readonly grammar: ohm.Grammar;
  readonly read: (match: ohm.MatchResult) => ohm.Node;
}

/** Created on first use. */
let parser: Parser | undefined;

function makeParser(): Parser {
  // Ohm's type declarations omit `makeRecipe`.
  const { makeRecipe } = ohm as unknown as { makeRecipe(recipe: unknown): ohm.Grammar };
  const grammar = makeRecipe(RECIPE);
  const semantics = grammar.createSemantics();
  return { grammar, read: (match) => semantics(match) as unknown as ohm.Node };
}
