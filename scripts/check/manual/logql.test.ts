/** Runs the manual's LogQL on the demo, and checks that the references leave nothing out. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { generateShopLogs } from "../../../cmd/cli/demo/shop-logs.ts";
import { openBucket } from "../../../cmd/library/library.ts";
import { StoreSink } from "../../../cmd/stores/import/sinks.ts";
import { inFolder } from "../../../cmd/testing/process.ts";
import { BUILTINS } from "../../../core/lib/template/builtins.ts";
import { NUMBER_FUNCTIONS } from "../../../core/lib/template/funcs-number.ts";
import { TEXT_FUNCTIONS } from "../../../core/lib/template/funcs-text.ts";
import { TIME_FUNCTIONS } from "../../../core/lib/template/funcs-time.ts";
import { msToNs } from "../../../core/model/time.ts";
import { codeBlocks, readPage } from "./pages.ts";

const REFERENCE = "docs/reference/logql.md";
const TEMPLATES = "docs/reference/templates.md";
const BLOCKS = [
  "docs/query/logql.md",
  "docs/reference/logql-recipes.md",
  REFERENCE,
  TEMPLATES,
].flatMap(codeBlocks);
const RANGE = { from: "2026-01-01T11:00:00Z", to: "2026-01-01T12:00:00Z" };

test("every LogQL example has a result on the demo", () =>
  inFolder(async (store) => {
    const bucket = await openDemo(store);
    const queries = BLOCKS.filter(({ info }) => info === "logql").flatMap(
      ({ text }) => text.match(/^[^#\n].*/gm)!,
    );
    assert.ok(queries.length >= 60);
    for (const query of queries) {
      // Log queries start with a stream selector. The others are metric queries.
      const results = query.startsWith("{")
        ? await Array.fromAsync(bucket.lines(query, { ...RANGE, limit: 1 }))
        : await bucket.series(query, { ...RANGE, step: "5m" });
      assert.ok(results.length > 0, query);
    }
  }));

test("every template example gives the result shown", () =>
  inFolder(async (store) => {
    const bucket = await openDemo(store);
    const rows = [...readPage(TEMPLATES).matchAll(/\| `([^`]+)` \| `([^`]+)` \|$/gm)];
    assert.ok(rows.length >= 30);
    for (const [, example, expected] of rows) {
      const query = `{app="payments"} |= "has expired" | json | line_format \`{{${example!.replaceAll("\\|", "|")}}}\``;
      const [result] = await Array.fromAsync(bucket.lines(query, RANGE));
      assert.equal(result?.line, expected, query);
    }
  }));

test("the references name every stage, function and template function", () => {
  const findMissing = (page: string, names: string[]) =>
    names.filter((name) => !new RegExp(`[\` ]${name}\\b`).test(readPage(page)));
  const rules = readPage("core/logql/syntax/grammar.ohm").match(
    /^ {2}(?:pipe|rangeOp|vectorOp)\n(?:.+\n)+/gm,
  )!;
  const keywords = rules
    .join("")
    .toLowerCase()
    .match(/(?<=")\w+(?<!_flag)(?=")/g)!;
  assert.ok(keywords.length >= 40);
  assert.deepEqual(findMissing(REFERENCE, keywords), []);
  const tables = [BUILTINS, NUMBER_FUNCTIONS, TEXT_FUNCTIONS, TIME_FUNCTIONS];
  assert.deepEqual(findMissing(TEMPLATES, tables.flatMap(Object.keys)), []);
});

/** Stores the demo, and the recipes' sample lines for formats that the demo lacks. */
async function openDemo(store: string) {
  const streams = generateShopLogs(Date.parse(RANGE.to));
  const time = msToNs(Date.parse("2026-01-01T11:30:00Z"));
  for (const { info, text } of BLOCKS) {
    const app = /^text app=(\w+)$/.exec(info)?.[1];
    if (app)
      streams.push({
        labels: [["app", app]],
        entries: [{ time, line: text.trim(), metadata: [] }],
      });
  }
  const sink = await StoreSink.open({ store, config: undefined, tenant: undefined });
  await sink.send({ streams });
  await sink.close();
  return await openBucket(store);
}
