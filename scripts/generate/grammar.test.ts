/**
 * Tests LogQL's two grammars: the Ohm grammar that parses queries, and the LALR grammar that
 * produces Loki's syntax errors. The generated files must be up to date, and Ohm must accept random
 * sentences of the LALR grammar.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import * as fc from "fast-check";
import { lex } from "../../core/logql/syntax/lexer.ts";
import { MessageTable } from "../../core/logql/syntax/message-table.ts";
import { LOKI_TABLE, OUR_TABLE } from "../../core/logql/syntax/messages.gen.ts";
import { parseQuery } from "../../core/logql/syntax/parse.ts";
import { findOutdatedFiles } from "./grammar.ts";
import { buildParserStates, type Grammar, readGrammar } from "./lalr.ts";

const SOURCE = readFileSync(
  new URL("../../core/logql/syntax/messages.bnf", import.meta.url),
  "utf8",
);

/** Sample texts for tokens. Any other token is written as its name in lower case. */
const TOKEN_TEXTS: Readonly<Record<string, string>> = {
  // This string is valid both as a pattern and as a regular expression with a named group.
  STRING: '"<x> (?P<y>.)"',
  NUMBER: "5",
  DURATION: "5m",
  BYTES: "5KB",
  RANGE: "[5m]",
  PARSER_FLAG: "--strict",
  ARRAYS_FLAG: "--arrays",
  BYTES_CONV: "bytes",
  DURATION_CONV: "duration",
  DURATION_SECONDS_CONV: "duration_seconds",
};

test("the generated files are up to date", () => {
  assert.deepEqual(findOutdatedFiles(), [], "run: bun scripts/generate/grammar.ts");
});

test("buildParserStates() gives the table of a textbook grammar", () => {
  const grammar = readGrammar("%left +\n%left *\nE = E + E\nE = E * E\nE = ( E )\nE = id", {
    withExtensions: false,
  });
  const states = buildParserStates(grammar);
  // The table in Aho, Sethi and Ullman, figure 4.48, has ten states. Ours has one more, for after
  // `$end`.
  assert.equal(states.length, 11);
  // After `E + E` only `*` is shifted, because it binds more tightly. After `E * E` nothing is.
  const sumProduction = 1;
  const productProduction = 2;
  const conflicting = states.filter(
    ({ defaultReduction }) =>
      defaultReduction === sumProduction || defaultReduction === productProduction,
  );
  assert.deepEqual(
    conflicting.map(({ defaultReduction, shifts }) => [defaultReduction, [...shifts.keys()]]),
    [
      [sumProduction, ["*"]],
      [productProduction, []],
    ],
  );
});

test("parseQuery() accepts the syntax of every sentence that the LALR tables accept", async () => {
  const grammar = readGrammar(SOURCE, { withExtensions: true });
  let accepted = 0;
  const property = fc.property(
    fc.array(fc.nat(1000), { minLength: 60, maxLength: 60 }),
    (choices) => {
      const text = generateSentence(grammar, choices);
      const { tokens, error } = lex(text, { approxTopk: true });
      if (error !== undefined || new MessageTable(OUR_TABLE).findError(tokens) !== undefined)
        return;
      accepted++;
      // Most are rejected for semantic reasons, such as an extra parameter or a missing unwrap.
      assert.ok(!getParseError(text).includes("syntax error"), text);
    },
  );
  await fc.assert(property, { numRuns: 2000, seed: 1 });
  assert.ok(accepted > 1000, `${accepted} sentences could be used`);
});

test("the lokits table accepts every sentence that Loki's table accepts", async () => {
  const grammar = readGrammar(SOURCE, { withExtensions: false });
  const property = fc.property(
    fc.array(fc.nat(1000), { minLength: 60, maxLength: 60 }),
    (choices) => {
      const text = generateSentence(grammar, choices);
      const plain = lex(text, { loki2Syntax: true }).tokens;
      if (new MessageTable(LOKI_TABLE).findError(plain) !== undefined) return;
      assert.equal(new MessageTable(OUR_TABLE).findError(lex(text).tokens), undefined, text);
    },
  );
  await fc.assert(property, { numRuns: 2000, seed: 2 });
});

/**
 * Derives a sentence, using one number of `choices` to pick each production. When they run out, it
 * picks non-recursive productions.
 */
function generateSentence({ productions }: Grammar, choices: readonly number[]): string {
  const nonterminals = new Set(productions.map(({ left }) => left));
  const words: string[] = [];
  // Production 0 is the added `$accept` rule, so production 1 has the grammar's start symbol.
  const pendingSymbols: string[] = [productions[1]!.left];
  let used = 0;
  for (let symbol = pendingSymbols.pop(); symbol !== undefined; symbol = pendingSymbols.pop()) {
    if (!nonterminals.has(symbol)) {
      words.push(TOKEN_TEXTS[symbol] ?? (symbol === "IDENTIFIER" ? "a" : symbol.toLowerCase()));
      continue;
    }
    const alternatives = productions.filter(({ left }) => left === symbol);
    // The first production of a nonterminal is not recursive.
    const production =
      used < choices.length
        ? alternatives[choices[used++]! % alternatives.length]!
        : alternatives[0]!;
    pendingSymbols.push(...production.right.toReversed());
  }
  return words.join(" ");
}

function getParseError(text: string): string {
  try {
    parseQuery(text, { approxTopk: true });
    return "";
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}
