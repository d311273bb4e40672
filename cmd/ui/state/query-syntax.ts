/** Syntax highlighting and error checking for the query box, using the server's lexer. */

import { nearest } from "../../../core/lib/text/nearest.ts";
import { lex } from "../../../core/logql/syntax/lexer.ts";
import { MessageTable } from "../../../core/logql/syntax/message-table.ts";
import { OUR_TABLE } from "../../../core/logql/syntax/messages.gen.ts";
import {
  BYTES,
  DURATION,
  END,
  IDENTIFIER,
  NUMBER,
  RANGE,
  STRING,
  TOKEN_NAMES,
  type Token,
} from "../../../core/logql/syntax/tokens.ts";
import { maskVariables } from "./query-variables.ts";

/** A whole string literal, or else the text up to a comment. */
const TOKEN_TEXT = /^(?:"(?:[^"\\]|\\.)*"|`[^`]*`|[^#]*)/;

export type HighlightKind = "plain" | "name" | "string" | "number" | "word" | "sign" | "invalid";

export interface HighlightSpan {
  readonly text: string;
  readonly kind: HighlightKind;
}

export interface QueryCheck {
  readonly pieces: readonly HighlightSpan[];
  /** The syntax error with the expected tokens; "" if the query is valid. */
  readonly errorText: string;
  /** The character offset of the error. */
  readonly errorOffset: number;
}

export const parserTable = new MessageTable(OUR_TABLE);
const NUMBERS = [NUMBER, DURATION, BYTES, RANGE];

/** Splits a LogQL query into coloured pieces, and finds its first syntax error. */
export function checkQuery(text: string): QueryCheck {
  const { tokens, error } = lex(maskVariables(text));
  const parseFailure = parserTable.findError(tokens);
  const badToken = parseFailure === undefined ? undefined : tokens[parseFailure.index];
  const errorOffset = badToken?.offset ?? error?.offset ?? -1;
  const errorText =
    badToken === undefined
      ? (error?.reason ?? "")
      : (suggestSpelling(tokens, parseFailure!.index) ??
        formatSyntaxError(tokens, parseFailure!.index));
  return { pieces: highlight(text, { tokens, errorOffset }), errorText, errorOffset };
}

/**
 * Suggests the keyword closest to a misspelled word. The token before the error is checked too,
 * because a misspelled stage parses as a label name and fails one token later.
 */
function suggestSpelling(tokens: readonly Token[], errorIndex: number): string | undefined {
  for (const index of [errorIndex - 1, errorIndex]) {
    const token = tokens[index];
    if (token?.kind !== IDENTIFIER) continue;
    const keywords = listExpected(tokens, index).filter((word) => /^\w+$/.test(word));
    const suggestion = nearest(token.text, keywords);
    if (suggestion && suggestion !== token.text)
      return `unknown word ${token.text}: did you mean ${suggestion}?`;
  }
  return undefined;
}

/** Describes the tokens that would be valid at an index. */
function listExpected(tokens: readonly Token[], index: number): string[] {
  const kinds = parserTable.listNextKinds(tokens.slice(0, index));
  return kinds.filter((kind) => kind !== END).map(describeToken);
}

function formatSyntaxError(tokens: readonly Token[], errorIndex: number): string {
  const { kind, text } = tokens[errorIndex]!;
  const expected = listExpected(tokens, errorIndex);
  const message = kind === END ? "unexpected end of query" : `unexpected ${text}`;
  const listed =
    expected.length > MAX_LISTED_TOKENS ? [...expected.slice(0, MAX_LISTED_TOKENS), "…"] : expected;
  return expected.length === 0
    ? message
    : `${message}, expecting ${listed.join(expected.length > 2 ? " · " : " or ")}`;
}

const MAX_LISTED_TOKENS = 7;
const TOKEN_DESCRIPTIONS: Readonly<Record<number, string>> = {
  [STRING]: 'a "text"',
  [IDENTIFIER]: "a name",
  [NUMBER]: "a number",
  [DURATION]: "a duration",
  [BYTES]: "a size",
  [RANGE]: "a range such as [5m]",
};

function describeToken(kind: number): string {
  return TOKEN_DESCRIPTIONS[kind] ?? TOKEN_NAMES[kind]!.toLowerCase();
}

/** Splits the text into highlighted tokens and the whitespace and comments between them. */
function highlight(
  text: string,
  { tokens, errorOffset }: { tokens: readonly Token[]; errorOffset: number },
): readonly HighlightSpan[] {
  const pieces: HighlightSpan[] = [];
  let position = 0;
  const push = (end: number, kind: HighlightKind) => {
    if (end > position) pieces.push({ text: text.slice(position, end), kind });
    position = Math.max(position, end);
  };
  for (const [index, { kind, offset }] of tokens.entries()) {
    push(offset, "plain");
    const next = tokens[index + 1]?.offset ?? text.length;
    if (kind === END) break;
    const tokenText = TOKEN_TEXT.exec(text.slice(offset, next))![0];
    const end = offset + tokenText.trimEnd().length;
    push(end, offset === errorOffset ? "invalid" : highlightKind(kind));
  }
  push(text.length, errorOffset >= position && errorOffset < text.length ? "invalid" : "plain");
  return pieces;
}

function highlightKind(kind: number): HighlightKind {
  if (kind === STRING) return "string";
  if (kind === IDENTIFIER) return "name";
  if (NUMBERS.includes(kind)) return "number";
  return /^\w/.test(TOKEN_NAMES[kind]!) ? "word" : "sign";
}

export function isLogQuery(text: string): boolean {
  const first = lex(text).tokens.find(({ kind }) => TOKEN_NAMES[kind] !== "(");
  return first !== undefined && TOKEN_NAMES[first.kind] === "{";
}
