/**
 * Tests the web UI's query editing: the filters that a click adds, the translation of plain search
 * terms, and syntax checks and completion. Edited queries run on an in-memory server, to check that
 * they select the intended lines.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { isPlainSearch, splitInput } from "../../../core/logql/search/input.ts";
import { translateSearch } from "../../../core/logql/search/translate.ts";
import { parseQuery } from "../../../core/logql/syntax/parse.ts";
import { InMemoryServer } from "../../../fixtures/http/in-memory-server.ts";
import { SHOWN_LEVELS } from "../text/level.ts";
import { getCompletionContext } from "./completion.ts";
import { parseFields } from "./line-fields.ts";
import { detectLevel } from "./line-reader.ts";
import { buildCountQuery, withFilter } from "./query-edit.ts";
import { checkQuery } from "./query-syntax.ts";
import { expandVariables } from "./query-variables.ts";
import {
  findTermsError,
  joinInput,
  removeTerms,
  selectedLevels,
  withLevels,
} from "./search-terms.ts";
import { isSummable } from "./series-table.ts";

const SELECTOR = '{app="a"}';
/**
 * Queries that match every line, with comments, strings and parentheses that could mislead a text
 * edit.
 */
const QUERIES = [
  SELECTOR,
  '{app=~".+" # all\n}',
  `${SELECTOR} # note`,
  `${SELECTOR} != "#)}" | json other="x"`,
  `(${SELECTOR})`,
];

/**
 * Starts a server that holds these lines in one stream. Returns a function that runs a query and
 * returns the matching lines.
 */
async function startServerWithLines(
  lines: readonly string[],
): Promise<(query: string) => Promise<string[]>> {
  const server = await new InMemoryServer({}).start();
  await server.push(
    { app: "a" },
    lines.map((line, index) => [index + 1, line]),
  );
  return async (query) => {
    const form = new URLSearchParams({
      query,
      start: "1700000000",
      end: "1700003600",
      direction: "forward",
    });
    const response = await server.request(`/loki/api/v1/query_range?stream=true&${form}`);
    const text = await response.text();
    assert.equal(response.status, 200, `${query}: ${text}`);
    return text
      .split("\n")
      .filter(Boolean)
      .map((item) => JSON.parse(item).line);
  };
}

test("withFilter() selects the line with the field, and its negation all other lines", async () => {
  const texts = new Set(
    await fc.sample(fc.string({ unit: "grapheme", minLength: 1 }), { seed: 1, numRuns: 10 }),
  );
  const lines = [
    ...[...texts, 'a"b\\c`', "x\ny"].map((text) => JSON.stringify({ text })),
    ...[
      '{"id":12345678901234567891}',
      '{"total":1.50}',
      '{"http":{"x-y":true}}',
      // `offset`, like `on` below, is a LogQL keyword.
      '{"offset":7}',
      'msg="a b"',
      "on=1",
    ],
  ];
  const queryLines = await startServerWithLines(lines);
  for (const line of lines) {
    for (const query of QUERIES) {
      const field = parseFields(line)[0]!;
      assert.deepEqual(await queryLines(withFilter(query, field)), [line]);
      assert.deepEqual(
        await queryLines(withFilter(query, field, { exclude: true })),
        lines.filter((item) => item !== line),
      );
      assert.notEqual(parseQuery(buildCountQuery(query, field, "1m")).kind, "log");
    }
  }
});

test("withFilter() adds a stream label to the selector, and other fields before the range", () => {
  const edited = (query: string, origin: "stream" | "text") =>
    withFilter(query, { name: "app", value: "a", origin });
  assert.equal(edited('{app=~".+"} |= "x"', "stream"), '{app="a"} |= "x"');
  assert.equal(
    edited('{b="c"} | first 3', "text"),
    '{b="c"} | json | logfmt | drop __noise__ | app="a" | first 3',
  );
  assert.equal(edited('{myapp="a"}', "stream"), '{myapp="a", app="a"}');
  assert.equal(
    edited('rate({b="c"}[1m])', "text"),
    'rate({b="c"} | json | logfmt | drop __noise__ | app="a" [1m])',
  );
});

test("withLevels() filters lines both with and without a detected_level label", async () => {
  // The label overrides the text, so the first two lines are errors and the last two are info. In
  // the queries, `|= ""` separates the LogQL from the search terms.
  const texts = ["detected_level=ERR a", "error b", "error detected_level=info", "info c"];
  const queryLines = await startServerWithLines(texts);
  assert.deepEqual(
    await queryLines(await toLogql(`${SELECTOR} | logfmt |= "" ${withLevels("", ["error"])}`)),
    texts.slice(0, 2),
  );
  assert.deepEqual(
    await queryLines(
      await toLogql(`${SELECTOR} | logfmt |= "" ${withLevels("", ["info", "none"])}`),
    ),
    texts.slice(2),
  );
});

test("withLevels() selects by the displayed level and can be undone", async () => {
  const texts = [
    'level=error msg="no info"',
    '{"level":"INFO"}',
    "lvl=wrn a=b",
    "ERROR no user info",
    "\x1b[1mFATAL\x1b[0m",
    "INFO b",
    "terror",
  ];
  const queryLines = await startServerWithLines(texts);
  for (const level of SHOWN_LEVELS) {
    for (const levels of [[], [level], SHOWN_LEVELS.filter((item) => item !== level)]) {
      // `-absent` is an unrelated term that matches every line and must survive the edits.
      const words = withLevels("-absent", levels);
      assert.deepEqual(
        await queryLines(await toLogql(words)),
        texts.filter((text) => levels.includes(detectLevel(text))),
      );
      assert.deepEqual(selectedLevels(words), levels);
      assert.equal(withLevels(words, SHOWN_LEVELS), "-absent");
    }
  }
});

const toLogql = (text: string, previous?: string) =>
  translateSearch(splitInput(text, previous), { isStreamLabel: async (name) => name === "app" });

test("the search box takes words, alternatives, comparisons and stages", async () => {
  const texts = [
    "Failed password",
    '{"status":502,"http":{"path":"/a"},"msg":"timeout"}',
    "status=500 expired took=2s",
    "status=none List<String>",
    "status=200 failed (a.b)",
  ];
  const queryLines = await startServerWithLines(texts);
  // The query that was run before. The last two cases append text to it.
  const previous = `${SELECTOR} | app="a"`;
  // Each row is a search, followed by the indexes of the texts that it matches.
  for (const [text, ...expected] of [
    ["*", 0, 1, 2, 3, 4],
    ["failed password", 0],
    ["Failed", 0],
    ['failed AND NOT "failed pass"', 4],
    ["(a.b)", 4],
    ["List<String>", 3],
    [`${SELECTOR} timeout`, 1],
    [`${SELECTOR} | drop x -status`, 0],
    ['|= "timeout"', 1],
    ["timeout OR expired", 1, 2],
    ["list OR Failed", 0, 3],
    ["app=a expired", 2],
    ["app=b"],
    ["status>=500", 1, 2],
    ["status >= 500", 1, 2],
    ["-status>=500", 0, 3, 4],
    ["password OR took=2s", 0, 2],
    ["status>500 OR status=none", 1, 3],
    ["took>1.5s OR http.path=/a", 1, 2],
    [`${previous} status>=500`, 1, 2],
    [`${previous} or app="b"`, 0, 1, 2, 3, 4],
  ] as const) {
    assert.deepEqual(
      await queryLines(await toLogql(text, previous)),
      expected.map((index) => texts[index]),
      text,
    );
  }
  assert.equal(await toLogql("app=a"), SELECTOR);
});

test("arbitrary search terms keep their meaning when they are joined to LogQL", async () => {
  const unit = fc.constantFrom(
    ...'" ` \\ # a B 1 = - ( [ * . 😀 by'.split(" "),
    " ",
    " a>1 ",
    " NOT ",
  );
  for (const text of await fc.sample(fc.string({ unit, maxLength: 10 }), {
    seed: 1,
    numRuns: 150,
  })) {
    const words = text.trim();
    // Skip terms that have a syntax error.
    if (findTermsError(words)) continue;
    assert.equal(parseQuery(await toLogql(words)).kind, "log", words);
    for (const logql of [`${SELECTOR} | json`, `${SELECTOR} | a="b"`]) {
      const joined = joinInput({ logql, words });
      if (joined !== undefined) assert.equal(splitInput(joined).logql.replace(' |= ""', ""), logql);
    }
  }
  assert.equal(
    joinInput({ logql: `${SELECTOR} | json`, words: "a" }),
    `${SELECTOR} | json |= "" a`,
  );
});

test("removeTerms() removes only what every line must match", () => {
  assert.equal(removeTerms("a level=error b", "level=error"), "a b");
  for (const words of [
    '"a level=error b"',
    "a OR level=error b",
    "NOT level=error b",
    "-level=error",
  ])
    assert.equal(removeTerms(words, "level=error"), words);
});

test("typos get a suggestion, Grafana variables expand, and overlapping windows are not summable", () => {
  assert.match(checkQuery(`${SELECTOR} | jsn`).errorText, /did you mean json\?/);
  assert.match(
    checkQuery(`cont_over_time(${SELECTOR}[1m])`).errorText,
    /did you mean count_over_time/,
  );
  const pasted = `sum(count_over_time(${SELECTOR} |= "$__auto" [$__auto]))`;
  assert.equal(checkQuery(pasted).errorText, "");
  const query = expandVariables(pasted, 60, 3600);
  assert.equal(query, `sum(count_over_time(${SELECTOR} |= "$__auto" [60s]))`);
  assert.deepEqual([isSummable(query, 60), isSummable(query, 30)], [true, false]);
});

test("isPlainSearch() distinguishes words from LogQL", () => {
  for (const text of ["", "connect()", '"{a"', "rate limit", "count by user (admin)"])
    assert.ok(isPlainSearch(text), text);
  assert.ok(!isPlainSearch("sum by app (rate({app='web'}[1m]))"));
  for (const text of ["{", "vector(1)", "sum by (a"]) assert.ok(!isPlainSearch(text), text);
});

test("highlighting preserves any input, and completion accepts it", async () => {
  const unit = fc.constantFrom(...'{ } " ` \\ # \n a = | [ 5m ] ( ) rate 😀 ,'.split(" "), " ");
  await fc.assert(
    fc.property(fc.string({ unit, maxLength: 14 }), (text) => {
      assert.equal(
        checkQuery(text)
          .pieces.map((piece) => piece.text)
          .join(""),
        text,
      );
      assert.ok(getCompletionContext(text, text.length).from <= text.length);
    }),
    { seed: 1, numRuns: 500 },
  );
});

test("getCompletionContext() lists what is valid at the caret", () => {
  const completeAtEnd = (text: string) => getCompletionContext(text, text.length);
  assert.deepEqual(completeAtEnd('{a="b", c="d').lookup, {
    kind: "labels",
    name: "c",
    selector: '{a="b"}',
  });
  assert.ok(completeAtEnd(`${SELECTOR} | `).words.includes("distinct"));
  assert.ok(completeAtEnd("sum(").words.includes("rate("));
  assert.ok(completeAtEnd(`rate(${SELECTOR} [`).words.includes("[5m]"));
  assert.deepEqual(completeAtEnd(`${SELECTOR} |= "js`).words, []);
});
