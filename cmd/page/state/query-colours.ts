/** The query as the server's lexer reads it: what each piece of the text is, for its colour, and what is wrong. */

import { nearest } from "../../../core/config/nearest.ts";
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

export type PieceKind = "plain" | "name" | "string" | "number" | "word" | "sign" | "wrong";

export interface Piece {
  readonly text: string;
  readonly kind: PieceKind;
}

export interface Checked {
  readonly pieces: readonly Piece[];
  readonly tokens: readonly Token[];
  /** What is wrong and what could stand there; "" when nothing is. */
  readonly problem: string;
  /** Where, in characters of the text. */
  readonly problemAt: number;
  /** Tokens that could stand where the text is wrong or ends. */
  readonly expected: readonly string[];
}

export const table = new MessageTable(OUR_TABLE);
const NUMBERS = [NUMBER, DURATION, BYTES, RANGE];

export function checkQuery(text: string): Checked {
  const { tokens, error } = lex(maskVariables(text));
  const stop = table.run(tokens);
  const wrong = stop === undefined ? undefined : tokens[stop.index];
  const problemAt = wrong?.offset ?? error?.offset ?? -1;
  const expected =
    stop === undefined
      ? []
      : table
          .following(tokens.slice(0, stop.index))
          .filter((kind) => kind !== END)
          .map(wordOf);
  const problem =
    wrong !== undefined
      ? (misspelling(tokens, stop!.index) ?? wrongText(wrong, expected))
      : error === undefined
        ? ""
        : error.reason;
  return { pieces: piecesOf(text, { tokens, problemAt }), tokens, problem, problemAt, expected };
}

/** A mistyped stage reads as a label name, so the parser stops one token later. */
function misspelling(tokens: readonly Token[], stop: number): string | undefined {
  for (const at of [stop - 1, stop]) {
    const token = tokens[at];
    if (token?.kind !== IDENTIFIER) continue;
    const keywords = table
      .following(tokens.slice(0, at))
      .map(wordOf)
      .filter((word) => /^\w+$/.test(word));
    const meant = nearest(token.text, keywords);
    if (meant && meant !== token.text) return `unknown word ${token.text}: did you mean ${meant}?`;
  }
  return undefined;
}

function wrongText({ kind, text }: Token, expected: readonly string[]): string {
  const what = kind === END ? "the query ends too early" : `unexpected ${text}`;
  const some = expected.length > NAMED_MAX ? [...expected.slice(0, NAMED_MAX), "…"] : expected;
  return expected.length === 0
    ? what
    : `${what}, expecting ${some.join(expected.length > 2 ? " · " : " or ")}`;
}

const NAMED_MAX = 7;
const IN_WORDS: Readonly<Record<number, string>> = {
  [STRING]: 'a "text"',
  [IDENTIFIER]: "a name",
  [NUMBER]: "a number",
  [DURATION]: "a duration",
  [BYTES]: "a size",
  [RANGE]: "a range such as [5m]",
};

function wordOf(kind: number): string {
  return IN_WORDS[kind] ?? TOKEN_NAMES[kind]!.toLowerCase();
}

/** Each token with the blanks and comments behind it. */
function piecesOf(
  text: string,
  { tokens, problemAt }: { tokens: readonly Token[]; problemAt: number },
): readonly Piece[] {
  const pieces: Piece[] = [];
  let at = 0;
  const push = (end: number, kind: PieceKind) => {
    if (end > at) pieces.push({ text: text.slice(at, end), kind });
    at = Math.max(at, end);
  };
  for (const [index, { kind, offset }] of tokens.entries()) {
    push(offset, "plain");
    const next = tokens[index + 1]?.offset ?? text.length;
    if (kind === END) break;
    const written = /^(?:"(?:[^"\\]|\\.)*"|`[^`]*`|[^#]*)/.exec(text.slice(offset, next))![0];
    const end = offset + written.trimEnd().length;
    push(end, offset === problemAt ? "wrong" : pieceKind(kind));
  }
  push(text.length, problemAt >= at && problemAt < text.length ? "wrong" : "plain");
  return pieces;
}

function pieceKind(kind: number): PieceKind {
  if (kind === STRING) return "string";
  if (kind === IDENTIFIER) return "name";
  if (NUMBERS.includes(kind)) return "number";
  return /^\w/.test(TOKEN_NAMES[kind]!) ? "word" : "sign";
}

/** Whether the answer is lines; numbers otherwise. */
export function givesLines(text: string): boolean {
  const first = lex(text).tokens.find(({ kind }) => TOKEN_NAMES[kind] !== "(");
  return first !== undefined && TOKEN_NAMES[first.kind] === "{";
}
