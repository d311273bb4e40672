/** Tests that the dictionary functions of templates handle keys such as `__proto__` safely. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { TemplateBudget } from "../limits.ts";
import { parseTemplate } from "../parse.ts";
import { runTemplate } from "../run.ts";
import { createRegexCache } from "../template.ts";
import { SPRIG_LISTS } from "./lists.ts";

function render(text: string): string {
  const trees = parseTemplate("test", text, (name) => Object.hasOwn(SPRIG_LISTS, name));
  return runTemplate(
    { name: "test", text, trees },
    {},
    {
      row: { line: "", timeNs: 0n },
      now: () => 0n,
      regex: createRegexCache(),
      budget: new TemplateBudget(),
      find: (name) => SPRIG_LISTS[name],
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
