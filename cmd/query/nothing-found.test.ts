/** What the command line says beside Loki's words: where a query is wrong, and why one found nothing. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { withAdvice } from "./advice.ts";
import { queryPlainFiles } from "./file-query.ts";
import { explainNothingFound } from "./nothing-found.ts";
import { openFiles } from "./plain-files.ts";
import { queryOfText } from "./search-text.ts";
import type { UserQuery } from "./user-query.ts";

const folder = mkdtempSync(join(tmpdir(), "lokits-reasons-"));
after(() => rmSync(folder, { recursive: true }));
const file = join(folder, "a.log");
writeFileSync(file, "a=1 level=info\na=2 level=warn\na=3 level=info\n");

const USER_QUERY: UserQuery = {
  text: "",
  start: undefined,
  end: undefined,
  at: undefined,
  step: undefined,
  interval: 0n,
  limit: 30,
  batch: 1000,
  direction: "backward",
  around: undefined,
  explain: undefined,
};

const QUIET = { zone: "UTC", numbered: false, onRemark: () => {} };
const WORDS = { isFixed: false, ignoresCase: false, wholeWords: false, isInverted: false };

const ask = async (userQuery: UserQuery) => {
  const files = await openFiles([file], {
    labels: [],
    zone: "UTC",
    onTrouble: assert.fail,
    onRemark: assert.fail,
  });
  const text = queryOfText(userQuery.text, '{filename=~".+"}', WORDS);
  return await queryPlainFiles({ ...userQuery, text }, files, QUIET);
};

const why = (text: string, bounds: Partial<UserQuery> = {}) =>
  explainNothingFound({ ...USER_QUERY, ...bounds, text }, { ask, isText: true, isServer: false });

test("the stage that took the last line is named, with what its label is", async () => {
  assert.equal(await why('|= "zzz"'), '|= "zzz" matched none of the remaining 3 lines');
  assert.equal(
    await why('| logfmt | level="error" | a="1"'),
    '| level="error" matched none of the remaining 3 lines; their level is "info", "warn"',
  );
  assert.equal(
    await why('| logfmt | a="2" | level="info"'),
    '| level="info" did not match the only remaining line; its level is "warn"',
  );
  assert.equal(
    await why('| logfmt | lvl="info"'),
    '| lvl="info" matched none of the remaining 3 lines; none has a label lvl',
  );
  assert.equal(
    await why('count_over_time({filename=~".+"} | logfmt | a > 5 [5m])'),
    '| a>5 matched none of the remaining 3 lines; their a is "3", "2", "1"',
  );
});

test("no stream, and lines of other times", async () => {
  assert.equal(await why('{filename="b.log"}'), 'no stream matches {filename="b.log"}');
  const reason = await why('{filename=~".+"}', { start: 1n, end: 2n });
  assert.match(
    reason!,
    /^\{filename=~"\.\+"\} has lines, but not in this time range: the newest is from 2/,
  );
});

test("what is no query has no reason", async () => {
  assert.equal(await why("| jsn"), undefined);
  assert.equal(await why('| logfmt | a="1"'), undefined);
});

test("advice stands below the line of the error, whose column is that of what was typed", async () => {
  const error = await ask({ ...USER_QUERY, text: "| jsn" }).catch((error) => error);
  assert.equal(
    (withAdvice(error, "| jsn") as Error).message,
    "parse error at line 1, col 6: syntax error: unexpected $end\n  | jsn\n    ^^^ did you mean json?",
  );
  const remote = new Error(
    "server: parse error at line 1, col 3: x (400)\nQuery failed: no attempts left",
  );
  assert.equal(
    (withAdvice(remote, "{a") as Error).message,
    "server: parse error at line 1, col 3: x (400)\n  {a\n    ^ a } is missing\nQuery failed: no attempts left",
  );
  const second = withAdvice(new Error("parse error at line 1, col 2: x"), '{a="b"}', "{a");
  assert.equal(
    (second as Error).message,
    "parse error at line 1, col 2: x\n  {a\n    ^ a } is missing",
  );
  const other = new Error("no connection");
  assert.equal(withAdvice(other, "{a"), other);
  assert.equal(other.message, "no connection");
});
