/**
 * Compares the parser's fast path for simple queries with the full grammar. Wrapping a query in
 * parentheses bypasses the fast path.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../../sim/random.ts";
import { lex } from "./lexer.ts";
import { parseQuery } from "./parse.ts";
import { parseSimpleQuery } from "./simple-query.ts";

test("the fast path and the full grammar parse simple queries identically", () => {
  const random = new Random(3);
  const randomOperand = () =>
    random.pick(['"a"', '""', "`.+`", '"é\\n"', '"("', '"\\xff"', '"a" or "b"', "1"]);
  const tryParse = (query: string) => {
    try {
      return parseQuery(query);
    } catch {
      return "refused";
    }
  };
  assert.ok(parseSimpleQuery(lex('{a="b"} |= "c"', {}).tokens));
  for (let round = 0; round < 150; round++) {
    const filters = Array.from(
      { length: random.int(0, 2) },
      () => `${random.pick(["|=", "!=", "|~", "!~", "|>"])} ${randomOperand()}`,
    );
    const name = random.pick(["a", "filename", "by", "sum"]);
    const operator = random.pick(["=", "=~", "!="]);
    const query = `{${name}${operator}${randomOperand()}} ${filters.join(" ")}`;
    assert.deepEqual(tryParse(query), tryParse(`(${query})`), query);
  }
});
