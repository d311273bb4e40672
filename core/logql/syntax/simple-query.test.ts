import assert from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../../sim/random.ts";
import { lex } from "./lexer.ts";
import { parseQuery } from "./parse.ts";
import { simpleQuery } from "./simple-query.ts";

test("the fast path agrees with the grammar, which parentheses force", () => {
  const random = new Random(3);
  const text = () =>
    random.pick(['"a"', '""', "`.+`", '"é\\n"', '"("', '"\\xff"', '"a" or "b"', "1"]);
  const outcome = (query: string) => {
    try {
      return parseQuery(query);
    } catch {
      return "refused";
    }
  };
  assert.ok(simpleQuery(lex('{a="b"} |= "c"', {}).tokens));
  for (let round = 0; round < 150; round++) {
    const filters = Array.from(
      { length: random.int(0, 2) },
      () => `${random.pick(["|=", "!=", "|~", "!~", "|>"])} ${text()}`,
    );
    const query = `{${random.pick(["a", "filename", "by", "sum"])}${random.pick(["=", "=~", "!="])}${text()}} ${filters.join(" ")}`;
    assert.deepEqual(outcome(query), outcome(`(${query})`), query);
  }
});
