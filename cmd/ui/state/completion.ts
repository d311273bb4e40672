/**
 * Determines which completions are valid at the caret in the query box. It uses the same LogQL
 * parser table as the server's syntax error messages.
 */

import { quote } from "../../../core/lib/go/quote.ts";
import { lex } from "../../../core/logql/syntax/lexer.ts";
import {
  END,
  EXTENSION_FUNCTIONS,
  FUNCTIONS,
  IDENTIFIER,
  RANGE,
  STRING,
  TOKEN_NAMES,
  type Token,
} from "../../../core/logql/syntax/tokens.ts";
import { parserTable } from "./query-syntax.ts";

export interface CompletionContext {
  /** The range of the text that a completion replaces. */
  readonly from: number;
  readonly to: number;
  /** The part that has been typed already. */
  readonly typedPrefix: string;
  /** The LogQL keywords and operators that are valid here. */
  readonly words: readonly string[];
  /**
   * What to look up in the logs: label or field names, or the values of `name`. `selector` narrows
   * the streams.
   */
  readonly wanted?: {
    readonly of: "labels" | "fields";
    readonly name?: string;
    readonly selector: string;
  };
}

const FUNCTION_COMPLETIONS = new Map(
  [...FUNCTIONS, ...EXTENSION_FUNCTIONS].map(([word, kind]) => [kind, `${word}(`]),
);
const RANGES = ["[1m]", "[5m]", "[15m]", "[1h]", "[1d]"];
const MATCH_OPERATORS = ["=", "!=", "=~", "!~"];
const tokenName = (token: Token | undefined) => TOKEN_NAMES[token?.kind ?? END]!;

export function getCompletionContext(text: string, caret: number): CompletionContext {
  const before = text.slice(0, caret);
  const openString = [...before.matchAll(/`[^`]*`|"(?:[^"\\]|\\.)*("?)/g)].find(
    ([, closing]) => closing === "",
  );
  const from = openString?.index ?? before.search(/\[?\w*$/);
  const to = caret + (openString ? /^([^",}=|]*")?/ : /^\w*\]?/).exec(text.slice(caret))![0].length;
  const tokens = lex(text.slice(0, from)).tokens.filter(({ kind }) => kind !== END);
  const kinds = parserTable.following(tokens);
  const context = { from, to, typedPrefix: before.slice(openString ? from + 1 : from), words: [] };
  const brace = tokens.findLastIndex((token) => ["{", "}"].includes(tokenName(token)));
  const of = tokenName(tokens[brace]) === "{" ? "labels" : "fields";
  const selector = of === "labels" ? buildSelector(tokens.slice(brace + 1)) : "";
  const name = tokens.at(-2);
  const operator = tokens.at(-1);
  if (name?.kind === IDENTIFIER && MATCH_OPERATORS.includes(tokenName(operator))) {
    return { ...context, wanted: { of, name: name.text, selector } };
  }
  if (openString) return context;
  return {
    ...context,
    words: kinds.flatMap(keywordsForToken),
    ...(kinds.includes(IDENTIFIER) && { wanted: { of, selector } }),
  };
}

function keywordsForToken(kind: number): readonly string[] {
  if (kind === RANGE) return RANGES;
  const name = FUNCTION_COMPLETIONS.get(kind) ?? TOKEN_NAMES[kind]!;
  return /^[a-z|!]|^=~?$/.test(name) ? [name] : [];
}

/** Builds a selector from the complete matchers; "" if none of them is positive. */
function buildSelector(tokens: readonly Token[]): string {
  const matchers = tokens.flatMap(({ kind, text }, at) =>
    kind === STRING && at >= 2
      ? tokens[at - 2]!.text + tokenName(tokens[at - 1]) + quote(text)
      : [],
  );
  return matchers.some((matcher) => /^\w+=/.test(matcher)) ? `{${matchers.join(", ")}}` : "";
}
