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
function check(marked: string, fix: string | undefined, message?: string): void {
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
  check("{app=⟦'x'⟧}", 'use double quotes: "x"');
  check("{app=⟦'shop'⟧}", 'use double quotes: "shop"');
  check("{app=⟦shop-1⟧}", 'use double quotes: "shop-1"');
  check('{app="x"} |= ⟦error⟧', 'use double quotes: "error"');
  check('{app="x"} | line_format ⟦{⟧{.a}}', "put the template in backticks");
  check('{app="x"} |~ ⟦"a\\d"⟧', "a backslash is literal only in backticks: `a\\d`");
  check('{app=⟦"⟧x', "the string that begins here has no closing quote");
});

test("advice names confusable and invisible characters", () => {
  const left = 'this is a left double quotation mark (U+201C): use double quotes, "…"';
  check("{app=⟦“⟧x”}", left);
  check('{app="x"} | label_format a=⟦“⟧b”', left);
  check(
    '{app="x"}⟦\u00a0⟧|= "a"',
    "this is a no-break space (U+00A0): delete it or use a plain space",
  );
  check(
    '{app="x"} |⟦\u200b⟧ json',
    "this is a zero width space, which is invisible (U+200B): delete it or use a plain space",
  );
  check('{app="x"} | json | a ⟦≥⟧ 5', "write >=");
  check('{app="x"} | json | ⟦…⟧', "write ...");
  check('{app⟦＝⟧"x"}', "this is a wide = (U+FF1D): use the ASCII character");
});

test("advice corrects missing or invalid ranges", () => {
  check('rate({app="x"}⟦)⟧', "rate needs a range such as [5m] here");
  check(
    'sum by (a) (count_over_time({app="x"} | json⟦)⟧)',
    "count_over_time needs a range such as [5m] here",
  );
  check('rate({app="x"}⟦[5]⟧)', "needs a range such as [5m]");
  check('rate({app="x"}⟦[10 s]⟧)', "needs a range such as [10s]");
  check('rate({app="x"}⟦[)⟧', "needs a range such as [5m]");
});

test("advice corrects misspelled keywords", () => {
  check('{app="x"} | ⟦jsn⟧', "did you mean json?");
  check('{app="x"} | ⟦lgofmt⟧ | a="1"', "did you mean logfmt?");
  check("| ⟦jsn⟧", "did you mean json?");
  check('⟦cout_over_time⟧({app="x"}[5m])', "did you mean count_over_time?");
  check('{app="x"} | ⟦foo⟧', 'unknown stage; a label filter needs a comparison: foo="…"');
  check('sum by ⟦app⟧ (rate({app="x"}[5m]))', "put labels in parentheses: by (app)");
  check('sum(rate({app="x"}[5m])) by ⟦app⟧', "put labels in parentheses: by (app)");
});

test("advice translates operators of other languages", () => {
  check('{app⟦==⟧"x"}', "write =");
  check('{app="x"} | json | a="1" ⟦&&⟧ b="2"', "write and");
  check('{app="x"} | json | a="1" ⟦||⟧ b="2"', "write or");
  check('{app="x"} ⟦&&⟧ {app="y"}', 'use a single selector: {app="x", env="y"}');
  check(
    '{app="x"} | json | a > ⟦5x⟧',
    'not a number, duration or size; put text in double quotes: "5x"',
  );
});

test("advice corrects line filter operators", () => {
  check('{app="x"} ⟦|=~⟧ "a"', "write |~");
  check('{app="x"} ⟦=~⟧ "a"', "write |~");
  check('{app="x"} ⟦| =⟧ "a"', "write |=");
  check('{app="x"} ⟦!==⟧ "a"', "write !=");
  check('{app="x"} ⟦| !=⟧ "a"', "write !=");
});

test("advice translates comparisons of other languages", () => {
  check('{app⟦:⟧"x"}', "write =");
  check('{app="x"} | json | level = ⟦error⟧', 'use double quotes: "error"');
  check('{app="x"} | json | level=~⟦err⟧ | x="y"', 'use double quotes: "err"');
  check('{app="x"} | json | status ⟦=>⟧ 500', "write >=");
  check('{app="x"} | json | status >= ⟦"500"⟧', "without quotes: 500");
  check('{app="x"} | json | level > ⟦"info"⟧', "compare text with =, !=, =~ or !~");
  check('{app="x"} | json | took > ⟦5 s⟧', "without a space: 5s");
  check('{app="x"} | json | took > ⟦5 s⟧ | a="b"', "without a space: 5s");
  check('{app="x"} | json | level ⟦in⟧ ("a", "b")', 'write =~"a|b"');
  check('{app="x"} | json | ⟦where⟧ level="a"', 'leave it out: … | level="error"');
});

test("advice corrects dotted names and trailing commas", () => {
  check('{app="x"} | json | ⟦http.status⟧="c"', "label names use underscores: http_status");
  check('{⟦k8s.pod-name⟧="c"}', "label names use underscores: k8s_pod_name");
  check('{app="x"⟦, }⟧', "delete the comma");
});

test("advice explains a log query used as a metric query", () => {
  check('⟦count⟧({app="x"})', "takes numbers, not lines: count(count_over_time({…} [5m]))");
  check('{app="x"} ⟦or⟧ {app="y"}', 'use a single selector: {app=~"x|y"}');
  check('{app="x"} ⟦/⟧ {app="y"}', "this needs a metric query: count_over_time({…} [5m])");
  check(
    '{app="x"} | logfmt | ⟦unwrap⟧ took',
    "belongs in a range aggregation: sum_over_time({…} | unwrap LABEL [5m])",
  );
  check('⟦increase⟧({app="x"}[5m])', "did you mean count_over_time?");
});

test("advice names the missing part of a query", () => {
  check('⟦app⟧="x"', 'put the stream selector in braces: {app="x"}');
  check("⟦error⟧", 'a query begins with a stream selector, such as {app="x"}');
  check("⟦⟧", 'a query begins with a stream selector, such as {app="x"}');
  check('{app="x"⟦⟧', "a } is missing");
  check('{app="x"} |=⟦⟧', 'a string in double quotes is missing: "…"');
  check('sum(rate({app="x"}[5m])⟦⟧', "a ) is missing");
  check('{app="x"} ⟦"error"⟧', 'to search lines for it: |= "error"');
  check('{app="x"} |⟦⟧', 'a stage, such as json or level="error", is missing here');
  check(
    '⟦avg_over_time⟧({app="x"}[5m])',
    "needs a number from each line: … | logfmt | unwrap LABEL [5m]",
  );
  check('⟦topk⟧(rate({app="x"}[5m]))', "needs a number first: topk(10, …)");
});

test("advice covers invalid regexes in matchers and stages", () => {
  const fix = "to search for the characters themselves use |= or put \\ before them";
  check('{app=~"⟦a)|(b⟧"}', fix);
  check(
    '{app="x"} |~ "⟦(⟧"',
    fix,
    "parse error : stage '|~ \"(\"' : error parsing regexp: missing closing ): `(`",
  );
});

test("a valid query gets no advice", () => {
  assert.equal(getQueryAdvice('{app="x"} |= "a"', ""), undefined);
});
