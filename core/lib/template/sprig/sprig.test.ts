/**
 * Tests edge cases of the template functions that come from Sprig, a Go library.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { TemplateBudget } from "../limits.ts";
import { parseTemplate } from "../parse.ts";
import { runTemplate } from "../run.ts";
import { createRegexCache } from "../template.ts";
import { SPRIG_LISTS } from "./lists.ts";
import { SPRIG_TEXT } from "./text.ts";

const FUNCTIONS = { ...SPRIG_LISTS, ...SPRIG_TEXT };

function render(text: string): string {
  const trees = parseTemplate("test", text, (name) => Object.hasOwn(FUNCTIONS, name));
  return runTemplate(
    { name: "test", text, trees },
    {},
    {
      row: { line: "", timeNs: 0n },
      now: () => 0n,
      regex: createRegexCache(),
      budget: new TemplateBudget(),
      find: (name) => FUNCTIONS[name],
    },
  );
}

test("dictionaries treat the names of Object.prototype members as ordinary keys", () => {
  for (const key of ['"a"', '"__proto__"', '"constructor"']) {
    const dict = `dict ${key} "x"`;
    const maps = [
      dict,
      `set (dict) ${key} "x"`,
      `merge (dict) (${dict})`,
      `mergeOverwrite (dict) (${dict})`,
    ];
    for (const map of maps) assert.equal(render(`{{ get (${map}) ${key} }}`), "x", map);
  }
});

test("wrapWith breaks a word that is longer than a line, and wrap does not", () => {
  assert.equal(render('{{ wrapWith 3 "|" "a bcdefgh i" }}'), "a|bcd|efg|h i");
  assert.equal(render('{{ wrap 3 "a bcdefgh i" }}'), "a\nbcdefgh\ni");
});

test("wrapWith counts bytes, and ends lines with a newline by default", () => {
  assert.equal(render('{{ wrapWith 4 "" "äöü" }}'), "äö\nü");
});
