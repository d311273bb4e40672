/**
 * Fuzzes the query parser. Any input must produce either an AST or a BadRequest. The Ohm parser,
 * which builds the AST, and the LALR tables, which produce error messages, must accept the same
 * token sequences. `TEST_ROUNDS=30` runs more cases.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Arbitrary } from "fast-check";
import * as fc from "fast-check";
import { rounds } from "../../../fixtures/rounds.ts";
import { BadRequest } from "../../model/errors.ts";
import { lex } from "./lexer.ts";
import { MessageTable } from "./message-table.ts";
import { OUR_TABLE } from "./messages.gen.ts";
import { parseQuery } from "./parse.ts";
import { printExpr } from "./print.ts";
import { queryTreeArbitrary } from "./testing/trees.ts";

const RUNS = rounds(1500);

const WORDS =
  `{ } ( ) [ ] [5m] , . = != =~ !~ |= |~ |> !> | == > >= < <= + - * / % ^ by without bool unwrap offset on
ignoring group_left group_right or and unless json regexp logfmt unpack pattern label_format line_format decolorize
drop keep rate( count_over_time( quantile_over_time( vector( sum sum( topk( label_replace( bytes( ip( "x" \`y\` "" a b
5 0.5 1e3 5m 1.5h 10KB --strict --arrays {a="b"} rate({a="b"}[1m]) |="x" |a=1 distinct sort first last desc of
variants( # // /* */ ' é 😀 \u0000 \ufeff @`.split(/\s+/);

test("parseQuery() handles any sequence of tokens", async () => {
  const words = fc.array(fc.constantFrom(...WORDS, "\n"), { maxLength: 14 });
  await fuzz(
    fc.tuple(words, fc.constantFrom("", " ")).map(([list, blank]) => list.join(blank)),
    { seed: 3 },
  );
});

test("parseQuery() handles mutated queries", async () => {
  const position = fc.nat(10_000);
  await fuzz(
    fc
      .tuple(queryTreeArbitrary, position, fc.nat(6), fc.constantFrom("", "", ...WORDS))
      .map(([tree, offset, size, word]) => {
        const text = printExpr(tree);
        const index = offset % (text.length + 1);
        return text.slice(0, index) + word + text.slice(index + size);
      }),
    { seed: 4 },
  );
});

test("parseQuery() handles arbitrary text", async () => {
  await fuzz(fc.string({ unit: "binary", maxLength: 40 }), { seed: 5 });
  await fuzz(fc.string({ unit: "grapheme-ascii", maxLength: 40 }), { seed: 6 });
});

async function fuzz(texts: Arbitrary<string>, { seed }: { seed: number }): Promise<void> {
  await fc.assert(fc.property(texts, assertParsersAgree), { numRuns: RUNS, seed });
}

function assertParsersAgree(text: string): void {
  const message = getParseError(text);
  const { tokens, error } = lex(text);
  if (error !== undefined) {
    assert.notEqual(message, undefined, `lexer: ${error.reason}`);
    return;
  }
  const isAccepted = new MessageTable(OUR_TABLE).findError(tokens) === undefined;
  // A syntax error inside a `pattern` string is not an error of the query's grammar.
  const isSyntaxError =
    message?.includes("syntax error") === true && !/pattern parser/.test(message);
  if (isAccepted)
    assert.equal(
      isSyntaxError,
      false,
      `the LALR tables accept a query that the grammar rejects: ${message}`,
    );
  // Any error is enough here. For example, Loki reads a query after `|= "x" or` as another filter
  // operand, whereas the grammar rejects it with a semantic error.
  else
    assert.notEqual(message, undefined, "the grammar accepts a query that the LALR tables reject");
}

/** Returns the error message, or undefined if the text parses. */
function getParseError(text: string): string | undefined {
  try {
    parseQuery(text);
    return undefined;
  } catch (error) {
    if (error instanceof BadRequest) return error.message;
    throw error;
  }
}
