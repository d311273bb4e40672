/**
 * Printing and parsing must round-trip. Individual cases are in fixtures/logql-parse/print.test.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { rounds } from "../../../fixtures/rounds.ts";
import { parseQuery } from "./parse.ts";
import { prettyExpr } from "./pretty.ts";
import { printExpr, printStage } from "./print.ts";
import { queryTreeArbitrary } from "./testing/trees.ts";

test("parseQuery() of printExpr() is the same tree", async () => {
  await fc.assert(
    fc.property(queryTreeArbitrary, (tree) => {
      assert.deepEqual(parseQuery(printExpr(tree)), tree);
    }),
    { numRuns: rounds(1000), seed: 1 },
  );
});

test("parseQuery() of prettyExpr() is the same tree", async () => {
  await fc.assert(
    fc.property(queryTreeArbitrary, (tree) => {
      assert.equal(printExpr(parseQuery(prettyExpr(tree))), printExpr(tree));
    }),
    { numRuns: rounds(300), seed: 2 },
  );
});

test("printStage() prints a stage as Loki's error messages quote it", () => {
  const check = (stages: string) => {
    const tree = parseQuery(`{a="b"} ${stages}`);
    assert.ok(tree.kind === "log");
    assert.equal(tree.stages.map(printStage).join(" "), stages);
  };
  // These stages come from errors recorded from Loki.
  check('| line_format "{{.x"');
  check("| label_format a=b,a=c");
  check('| json lvl="level",city="user.geo-city"');
  check('| addr=ip("300.1.1.1")');
});

test("a regex with characters that backticks cannot hold survives printing", () => {
  for (const escaped of ["\\u0000", "\\r", "`"]) {
    const tree = parseQuery(`{a="b"} | level=~"x(${escaped})?"`);
    assert.deepEqual(parseQuery(printExpr(tree)), tree);
  }
});
