/** Tests the WebAssembly counter of matching lines against a naive search, on random text. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { portableSearch } from "../../lib/bytes/search.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { Random } from "../../sim/random.ts";
import { createLineCounter } from "./line-counter.ts";

test("the line counter agrees with searching each line separately", () => {
  const random = new Random(5);
  const word = (letters: string[], length: number) =>
    Array.from({ length }, () => random.pick(letters)).join("");
  for (let round = 0; round < 40; round++) {
    const literal = word([..."aAb[{* "], random.pick([1, 2, 3, 5, 17, 64]));
    const ignoresCase = round % 2 === 0;
    const fold = (text: string) => (ignoresCase ? text.toLowerCase() : text);
    const count = createLineCounter(literal, ignoresCase, portableSearch)!;
    for (const size of [2000, 30, 1, 0]) {
      const long = size === 30 ? "x".repeat(70_000) : "";
      const text =
        long + word([..."aAbB[{* é\n\n\r", literal, literal.toUpperCase(), literal.slice(1)], size);
      assert.equal(
        count(utf8(text)),
        fold(text)
          .split("\n")
          .filter((line) => line.includes(fold(literal))).length,
        literal,
      );
    }
  }
  assert.equal(createLineCounter("ok", true, portableSearch)!(utf8("o\u212a")), undefined);
});
