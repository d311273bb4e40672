/**
 * Tests that the lexer produces the same tokens as Loki's. Lexical errors are tested in
 * fixtures/logql-parse/lexical-errors.test.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { LexOptions } from "./lexer.ts";
import { lex } from "./lexer.ts";
import { TOKEN_NAMES } from "./tokens.ts";

/**
 * Formats the tokens as in `IDENTIFIER:a = STRING:b`. Keywords and punctuation appear by name only.
 */
function formatTokens(text: string, options: LexOptions = {}): string {
  const { tokens, error } = lex(text, options);
  assert.equal(error, undefined, text);
  return tokens
    .slice(0, -1)
    .map(({ kind, text: value }) => {
      const name = TOKEN_NAMES[kind]!;
      return /^(IDENTIFIER|STRING|NUMBER|DURATION|BYTES|RANGE)$/.test(name)
        ? `${name}:${value}`
        : name;
    })
    .join(" ");
}

const assertTokens = (text: string, expected: string) =>
  assert.equal(formatTokens(text), expected, text);

test("lex() distinguishes functions from identifiers by lookahead", () => {
  assertTokens("rate", "IDENTIFIER:rate");
  assertTokens("rate(", "RATE (");
  assertTokens("rate  (", "RATE (");
  assertTokens("sum by (", "SUM by (");
  assertTokens("sum without(", "SUM without (");
  assertTokens("sum bypass (", "IDENTIFIER:sum IDENTIFIER:bypass (");
  assertTokens(
    "bytes( duration ( duration_seconds(",
    "BYTES_CONV ( DURATION_CONV ( DURATION_SECONDS_CONV (",
  );
  assertTokens("ip ip(", "IDENTIFIER:ip ip (");
  assertTokens("json(", "json (");
  assertTokens("sum # by\n(", "SUM (");
  assertTokens("COUNT_over_time(", "COUNT_OVER_TIME (");
});

test("lex() ignores keyword case, except in Loki 2.9.1 mode", () => {
  assertTokens("JSON By", "json by");
  assertTokens("Json=", "IDENTIFIER:Json =");
  assert.equal(
    formatTokens("JSON By Rate(", { loki2Syntax: true }),
    "IDENTIFIER:JSON IDENTIFIER:By IDENTIFIER:Rate (",
  );
});

test("lex() recognizes extension keywords only where Loki would fail", () => {
  assertTokens("| distinct a", "| distinct IDENTIFIER:a");
  assertTokens("| distinct=1", "| IDENTIFIER:distinct = NUMBER:1");
  assertTokens("| sort by a desc, b asc", "| sort by IDENTIFIER:a desc , IDENTIFIER:b asc");
  assertTokens("| sort by(", "| SORT by (");
  assertTokens("| first 5", "| first NUMBER:5");
  assertTokens("| last>5", "| IDENTIFIER:last > NUMBER:5");
  assertTokens("count_distinct(", "COUNT_DISTINCT (");
  assertTokens("of variants", "IDENTIFIER:of IDENTIFIER:variants");
  assertTokens("variants() of (", "VARIANTS ( ) of (");
  const plain = formatTokens("| first 5 |> --arrays", { loki2Syntax: true });
  assert.equal(plain, "| IDENTIFIER:first NUMBER:5 | > - - IDENTIFIER:arrays");
});

test("lex() recognizes approx_topk when enabled", () => {
  assertTokens("approx_topk(", "IDENTIFIER:approx_topk (");
  assert.equal(formatTokens("approx_topk(", { approxTopk: true }), "APPROX_TOPK (");
});

test("lex() joins a number with a unit", () => {
  assertTokens(
    "5m 1.5h 1d12h 1s30ms 1ns",
    "DURATION:5m DURATION:1.5h DURATION:1d12h DURATION:1s30ms DURATION:1ns",
  );
  assertTokens("5KB 1.5MiB 1k 10B", "BYTES:5KB BYTES:1.5MiB BYTES:1k BYTES:10B");
  assertTokens("5mm", "NUMBER:5 IDENTIFIER:mm");
  assertTokens("1kb", "BYTES:1k IDENTIFIER:b");
  assertTokens("5m3", "NUMBER:5 IDENTIFIER:m3");
  assertTokens(
    ".5 5. 1e3 0x1F 1_000 017",
    "NUMBER:.5 NUMBER:5. NUMBER:1e3 NUMBER:0x1F NUMBER:1_000 NUMBER:017",
  );
  assertTokens("Inf NaN", "IDENTIFIER:Inf IDENTIFIER:NaN");
});

test("lex() reads a minus as part of a duration, a flag or an operator", () => {
  assertTokens("1-5", "NUMBER:1 - NUMBER:5");
  assertTokens("1-5m", "NUMBER:1 DURATION:-5m");
  assertTokens("-1h30m", "DURATION:-1h30m");
  assertTokens("1 -0", "NUMBER:1 - NUMBER:0");
  assertTokens("--strict --keep-empty", "PARSER_FLAG PARSER_FLAG");
  assertTokens("--strictt", "- - IDENTIFIER:strictt");
  assertTokens("--arrays", "ARRAYS_FLAG");
});

test("lex() prefers two-character operators", () => {
  assertTokens("|=|~||>!>", "|= |~ | |> !>");
  assertTokens("===~=", "== =~ =");
  assertTokens("!=!~!", "!= !~ IDENTIFIER:!");
  assertTokens("'b' @", "IDENTIFIER:'b' IDENTIFIER:@");
});

test("lex() skips comments and blanks", () => {
  assertTokens("a # b\n c // d\r\n /* e\n */ f\t#", "IDENTIFIER:a IDENTIFIER:c IDENTIFIER:f");
  assertTokens('"#" `//`', "STRING:# STRING://");
  assertTokens("\ufeffa", "IDENTIFIER:a");
  assertTokens("[5m]", "RANGE:5m");
});

test("lex() unquotes strings", () => {
  const checkString = (text: string, expected: string) =>
    assert.equal(lex(text).tokens[0]!.text, expected);
  checkString(String.raw`"\a\b\f\n\r\t\v\\\""`, '\x07\b\f\n\r\t\v\\"');
  checkString(String.raw`"\101\x41\u0041\U0001f600"`, "AAA😀");
  checkString(String.raw`"\xc3\xa9 \303\251"`, "é é");
  // Bytes that are not valid UTF-8 are kept as lone surrogates, U+DC00 plus the byte.
  checkString('"\\xff😀\\xc3"', "\udcff😀\udcc3");
  checkString('`\\n\n"`', '\\n\n"');
  checkString('""', "");
});

test("lex() reports lines and code point columns, with line 0 after a lookahead", () => {
  const positions = (text: string) =>
    lex(text)
      .tokens.map(({ line, column }) => `${line}:${column}`)
      .join(" ");
  assert.equal(positions(""), "0:0");
  assert.equal(positions(" "), "1:2");
  assert.equal(positions("a é\n😀b "), "1:1 1:3 2:1 2:2 2:4");
  assert.equal(positions("a |= [5m] 5m b"), "1:1 0:3 0:6 0:11 1:14 1:15");
});
