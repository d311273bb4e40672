/** Runs the parsing, printing and error cases in fixtures/logql-parse. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { ParseError } from "./errors.ts";
import { parseQuery } from "./parse.ts";
import { prettyExpr } from "./pretty.ts";
import { printExpr } from "./print.ts";
import { type Case, printTree, readCases } from "./testing/cases.ts";

const FOLDER = new URL("../../../fixtures/logql-parse/", import.meta.url);

/**
 * Maps the keyword that starts a case to its check. `refuse` expects a parse error, and `same`
 * expects two queries to give the same AST.
 */
const CHECKS: Readonly<Record<string, (testCase: Case) => void>> = {
  refuse: ({ query, expected }) => {
    assert.equal(getParseError(query), expected);
  },
  tree: ({ query, expected }) => {
    assert.equal(printTree(parseQuery(query)), expected);
  },
  same: ({ query, expected }) => {
    assert.deepEqual(parseQuery(query), parseQuery(expected));
  },
  print: ({ query, expected }) => {
    const tree = parseQuery(query);
    assert.equal(printExpr(tree), expected);
    assert.deepEqual(parseQuery(expected), tree);
  },
  pretty: ({ query, expected }) => {
    const tree = parseQuery(query);
    assert.equal(prettyExpr(tree), expected);
    assert.deepEqual(parseQuery(expected), tree);
  },
};

for (const name of readdirSync(FOLDER).filter((file) => file.endsWith(".test"))) {
  const cases = readCases(readFileSync(new URL(name, FOLDER), "utf8"));
  test(`parseQuery() passes the ${cases.length} cases of ${name}`, () => {
    assert.ok(cases.length > 0);
    for (const testCase of cases) {
      const check = CHECKS[testCase.keyword];
      assert.ok(check, `${name}:${testCase.line}: no check is named ${testCase.keyword}`);
      try {
        check(testCase);
      } catch (error) {
        throw new Error(`${name}:${testCase.line}: ${testCase.query}`, { cause: error });
      }
    }
  });
}

function getParseError(query: string): string {
  try {
    parseQuery(query);
  } catch (error) {
    if (error instanceof ParseError) return error.message;
    throw error;
  }
  return "accepted";
}
