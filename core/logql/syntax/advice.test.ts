/** Tests the highlighted range and the suggested fix for invalid queries. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { BadRequest } from "../../model/errors.ts";
import { getQueryAdvice } from "./advice.ts";
import { parseQuery } from "./parse.ts";

/**
 * Asserts the advice for an invalid query. In `marked`, the brackets ⟦ ⟧ enclose the expected
 * highlight. `message` defaults to the query's parse error.
 */
function assertAdvice(marked: string, fix: string | undefined, message?: string): void {
  const query = marked.replace(/[⟦⟧]/g, "");
  const advice = getQueryAdvice(query, message ?? getParseError(query));
  assert.ok(advice !== undefined, marked);
  const shown = `${query.slice(0, advice.start)}⟦${query.slice(advice.start, advice.end)}⟧${query.slice(advice.end)}`;
  assert.deepEqual([shown, advice.fix], [marked, fix]);
}

function getParseError(query: string): string {
  try {
    parseQuery(query);
  } catch (error) {
    if (error instanceof BadRequest) return error.message;
    throw error;
  }
  return "";
}

test("advice corrects missing or wrong quotes", () => {
  assertAdvice("{app=⟦'x'⟧}", 'use double quotes: "x"');
  assertAdvice("{app=⟦'shop'⟧}", 'use double quotes: "shop"');
  assertAdvice("{app=⟦shop-1⟧}", 'use double quotes: "shop-1"');
  assertAdvice('{app="x"} |= ⟦error⟧', 'use double quotes: "error"');
  assertAdvice('{app="x"} | line_format ⟦{⟧{.a}}', "put the template in backticks");
  assertAdvice('{app="x"} |~ ⟦"a\\d"⟧', "a backslash is literal only in backticks: `a\\d`");
  assertAdvice('{app=⟦"⟧x', "the string that begins here has no closing quote");
});

test("advice names confusable and invisible characters", () => {
  const left = 'this is a left double quotation mark (U+201C): use double quotes, "…"';
  assertAdvice("{app=⟦“⟧x”}", left);
  assertAdvice('{app="x"} | label_format a=⟦“⟧b”', left);
  assertAdvice(
    '{app="x"}⟦\u00a0⟧|= "a"',
    "this is a no-break space (U+00A0): delete it or use a plain space",
  );
  assertAdvice(
    '{app="x"} |⟦\u200b⟧ json',
    "this is a zero width space, which is invisible (U+200B): delete it or use a plain space",
  );
  assertAdvice('{app="x"} | json | a ⟦≥⟧ 5', "write >=");
  assertAdvice('{app="x"} | json | ⟦…⟧', "write ...");
  assertAdvice('{app⟦＝⟧"x"}', "this is a wide = (U+FF1D): use the ASCII character");
});

test("advice corrects missing or invalid ranges", () => {
  assertAdvice('rate({app="x"}⟦)⟧', "rate needs a range such as [5m] here");
  assertAdvice(
    'sum by (a) (count_over_time({app="x"} | json⟦)⟧)',
    "count_over_time needs a range such as [5m] here",
  );
  assertAdvice('rate({app="x"}⟦[5]⟧)', "needs a range such as [5m]");
  assertAdvice('rate({app="x"}⟦[10 s]⟧)', "needs a range such as [10s]");
  assertAdvice('rate({app="x"}⟦[)⟧', "needs a range such as [5m]");
});

test("advice corrects misspelled keywords", () => {
  assertAdvice('{app="x"} | ⟦jsn⟧', "did you mean json?");
  assertAdvice('{app="x"} | ⟦lgofmt⟧ | a="1"', "did you mean logfmt?");
  assertAdvice("| ⟦jsn⟧", "did you mean json?");
  assertAdvice('⟦cout_over_time⟧({app="x"}[5m])', "did you mean count_over_time?");
  assertAdvice('{app="x"} | ⟦foo⟧', 'unknown stage; a label filter needs a comparison: foo="…"');
  assertAdvice('sum by ⟦app⟧ (rate({app="x"}[5m]))', "put labels in parentheses: by (app)");
  assertAdvice('sum(rate({app="x"}[5m])) by ⟦app⟧', "put labels in parentheses: by (app)");
});

test("advice translates operators of other languages", () => {
  assertAdvice('{app⟦==⟧"x"}', "write =");
  assertAdvice('{app="x"} | json | a="1" ⟦&&⟧ b="2"', "write and");
  assertAdvice('{app="x"} | json | a="1" ⟦||⟧ b="2"', "write or");
  assertAdvice('{app="x"} ⟦&&⟧ {app="y"}', 'use a single selector: {app="x", env="y"}');
  assertAdvice(
    '{app="x"} | json | a > ⟦5x⟧',
    'not a number, duration or size; put text in double quotes: "5x"',
  );
});

test("advice corrects line filter operators", () => {
  assertAdvice('{app="x"} ⟦|=~⟧ "a"', "write |~");
  assertAdvice('{app="x"} ⟦=~⟧ "a"', "write |~");
  assertAdvice('{app="x"} ⟦| =⟧ "a"', "write |=");
  assertAdvice('{app="x"} ⟦!==⟧ "a"', "write !=");
  assertAdvice('{app="x"} ⟦| !=⟧ "a"', "write !=");
});

test("advice translates comparisons of other languages", () => {
  assertAdvice('{app⟦:⟧"x"}', "write =");
  assertAdvice('{app="x"} | json | level = ⟦error⟧', 'use double quotes: "error"');
  assertAdvice('{app="x"} | json | level=~⟦err⟧ | x="y"', 'use double quotes: "err"');
  assertAdvice('{app="x"} | json | status ⟦=>⟧ 500', "write >=");
  assertAdvice('{app="x"} | json | status >= ⟦"500"⟧', "without quotes: 500");
  assertAdvice('{app="x"} | json | level > ⟦"info"⟧', "compare text with =, !=, =~ or !~");
  assertAdvice('{app="x"} | json | took > ⟦5 s⟧', "without a space: 5s");
  assertAdvice('{app="x"} | json | took > ⟦5 s⟧ | a="b"', "without a space: 5s");
  assertAdvice('{app="x"} | json | level ⟦in⟧ ("a", "b")', 'write =~"a|b"');
  assertAdvice('{app="x"} | json | ⟦where⟧ level="a"', 'leave it out: … | level="error"');
});

test("advice corrects dotted names and trailing commas", () => {
  assertAdvice('{app="x"} | json | ⟦http.status⟧="c"', "label names use underscores: http_status");
  assertAdvice('{⟦k8s.pod-name⟧="c"}', "label names use underscores: k8s_pod_name");
  assertAdvice('{app="x"⟦, }⟧', "delete the comma");
});

test("advice explains a log query used as a metric query", () => {
  assertAdvice('⟦count⟧({app="x"})', "takes numbers, not lines: count(count_over_time({…} [5m]))");
  assertAdvice('{app="x"} ⟦or⟧ {app="y"}', 'use a single selector: {app=~"x|y"}');
  assertAdvice('{app="x"} ⟦/⟧ {app="y"}', "this needs a metric query: count_over_time({…} [5m])");
  assertAdvice(
    '{app="x"} | logfmt | ⟦unwrap⟧ took',
    "belongs in a range aggregation: sum_over_time({…} | unwrap LABEL [5m])",
  );
  assertAdvice('⟦increase⟧({app="x"}[5m])', "did you mean count_over_time?");
});

test("advice names the missing part of a query", () => {
  assertAdvice('⟦app⟧="x"', 'put the stream selector in braces: {app="x"}');
  assertAdvice("⟦error⟧", 'a query begins with a stream selector, such as {app="x"}');
  assertAdvice("⟦⟧", 'a query begins with a stream selector, such as {app="x"}');
  assertAdvice('{app="x"⟦⟧', "a } is missing");
  assertAdvice('{app="x"} |=⟦⟧', 'a string in double quotes is missing: "…"');
  assertAdvice('sum(rate({app="x"}[5m])⟦⟧', "a ) is missing");
  assertAdvice('{app="x"} ⟦"error"⟧', 'to search lines for it: |= "error"');
  assertAdvice('{app="x"} |⟦⟧', 'a stage, such as json or level="error", is missing here');
  assertAdvice(
    '⟦avg_over_time⟧({app="x"}[5m])',
    "needs a number from each line: … | logfmt | unwrap LABEL [5m]",
  );
  assertAdvice('⟦topk⟧(rate({app="x"}[5m]))', "needs a number first: topk(10, …)");
});

test("advice covers invalid regexes in matchers and stages", () => {
  const fix = "to search for the characters themselves use |= or put \\ before them";
  assertAdvice('{app=~"⟦a)|(b⟧"}', fix);
  assertAdvice(
    '{app="x"} |~ "⟦(⟧"',
    fix,
    "parse error : stage '|~ \"(\"' : error parsing regexp: missing closing ): `(`",
  );
});

test("a valid query gets no advice", () => {
  assert.equal(getQueryAdvice('{app="x"} |= "a"', ""), undefined);
});

test("a value that unwrap cannot read gets the conversion that can", () => {
  const query = 'avg_over_time({a="b"} | logfmt | unwrap took [1m])';
  const advise = (value: string) =>
    getQueryAdvice(
      query,
      `pipeline error: 'SampleExtractionErr' for series: '{a="b", took="${value}"}'.`,
    )!.fix!;
  assert.match(advise("81ms"), /write unwrap duration\(took\)/);
  assert.match(advise("2MB"), /write unwrap bytes\(took\)/);
  assert.match(advise("-"), /add \| __error__=""/);
});
