/** Tests the explanations of empty results and the hints on parse errors. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { compileSearch } from "../../core/logql/search/translate.ts";
import { withLogcliSyntaxHint, withSyntaxHint } from "../cli/query/syntax-hints.ts";
import { explainEmptyResult } from "./empty-result.ts";
import { queryInputFiles } from "./files/file-query.ts";
import { openFiles } from "./files/input-files.ts";
import { searchToLogql } from "./grep-to-logql.ts";
import type { UserQuery } from "./user-query.ts";

const folder = mkdtempSync(join(tmpdir(), "lokits-reasons-"));
after(() => rmSync(folder, { recursive: true }));
const file = join(folder, "a.log");
writeFileSync(file, "a=1 level=info\na=2 level=warn\na=3 level=info\n");

const USER_QUERY: UserQuery = {
  text: "",
  start: undefined,
  end: undefined,
  instantTime: undefined,
  step: undefined,
  interval: 0n,
  limit: 30,
  batch: 1000,
  direction: "backward",
  around: undefined,
  explain: undefined,
};

const QUERY_OPTIONS = { zone: "UTC", numbered: false, onNote: () => {} };
const DEFAULT_SEARCH = { isFixed: false, ignoresCase: false, wholeWords: false, isInverted: false };

const runQuery = async (userQuery: UserQuery) => {
  const files = await openFiles([file], {
    labels: [],
    zone: "UTC",
    onReadError: assert.fail,
    onNote: assert.fail,
  });
  const text = searchToLogql(userQuery.text, '{filename=~".+"}', DEFAULT_SEARCH);
  return await queryInputFiles({ ...userQuery, text }, files, QUERY_OPTIONS);
};

const explain = (text: string, bounds: Partial<UserQuery> = {}) =>
  explainEmptyResult({ ...USER_QUERY, ...bounds, text }, { runQuery, kind: "files" });

test("the explanation names the stage that dropped the last line, and the label's values", async () => {
  assert.equal(await explain('|= "zzz"'), '|= "zzz" matched none of the remaining 3 lines');
  assert.equal(
    await explain('| logfmt | level="error" | a="1"'),
    '| level="error" matched none of the remaining 3 lines; their level is "info", "warn"',
  );
  assert.equal(
    await explain('| logfmt | a="2" | level="info"'),
    '| level="info" did not match the only remaining line; its level is "warn"',
  );
  assert.equal(
    await explain('| logfmt | lvl="info"'),
    '| lvl="info" matched none of the remaining 3 lines; none has a label lvl',
  );
  assert.equal(
    await explain('count_over_time({filename=~".+"} | logfmt | a > 5 [5m])'),
    '| a>5 matched none of the remaining 3 lines; their a is "3", "2", "1"',
  );
});

test("the explanation distinguishes no matching stream from lines outside the range", async () => {
  assert.equal(await explain('{filename="b.log"}'), 'no stream matches {filename="b.log"}');
  // This range, in nanoseconds since 1970, ends long before the file's lines.
  const reason = await explain('{filename=~".+"}', { start: 1n, end: 2n });
  assert.match(
    reason!,
    /^\{filename=~"\.\+"\} has lines, but not in this time range: the newest is from 2/,
  );
});

test("invalid and non-empty queries get no explanation", async () => {
  assert.equal(await explain("| jsn"), undefined);
  assert.equal(await explain('| logfmt | a="1"'), undefined);
});

test("the syntax hint follows the error line, with columns relative to the typed query", async () => {
  const error = await runQuery({ ...USER_QUERY, text: "| jsn" }).catch((error) => error);
  assert.equal(
    (withSyntaxHint(error, "| jsn") as Error).message,
    "did you mean json?\n  | jsn\n    ^^^\nparse error at line 1, col 6: syntax error: unexpected $end",
  );
  // For logcli, in a multiline error from a server, the hint goes directly below the parse error.
  const remote = new Error(
    "server: parse error at line 1, col 3: x (400)\nQuery failed: no attempts left",
  );
  assert.equal(
    (withLogcliSyntaxHint(remote, "{a") as Error).message,
    "server: parse error at line 1, col 3: x (400)\n  {a\n    ^ a } is missing\nQuery failed: no attempts left",
  );
  // Given several queries, the hint shows the one that fails to parse.
  const second = withSyntaxHint(new Error("parse error at line 1, col 2: x"), '{a="b"}', "{a");
  assert.equal(
    (second as Error).message,
    "a } is missing\n  {a\n    ^\nparse error at line 1, col 2: x",
  );
  const other = new Error("no connection");
  assert.equal(withSyntaxHint(other, "{a"), other);
  assert.equal(other.message, "no connection");
});

test("the explanation shows a search's text conditions instead of their temporary labels", async () => {
  const explainSearch = (words: string) =>
    explain(compileSearch({ logql: '{filename=~".+"}', words }));
  assert.equal(
    await explainSearch("-level OR zzz"),
    '| ( line does not match "(?i)level" or line matches "(?i)zzz" ) matched none of the remaining 3 lines',
  );
  for (const words of ["a=7", "a=7 OR x.y", '-"" OR zzz'])
    assert.doesNotMatch((await explainSearch(words))!, /_match/);
});
