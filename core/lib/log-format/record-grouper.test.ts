import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { SEPARATE_LINES, TIMED_RECORDS } from "../../../fixtures/traces/records.ts";
import { RECORDED_TRACES } from "../../../fixtures/traces/traces.ts";
import { lineLevel } from "./line-level.ts";
import { RecordGrouper } from "./record-grouper.ts";

const ROUTINE = "2026-03-02 09:00:00 INFO served";

function group(text: string): string[] {
  const records: string[] = [];
  const grouper = new RecordGrouper<string>((lines) => records.push(lines.join("\n")));
  for (const line of text.split("\n")) grouper.add(line, line);
  grouper.flush();
  return records;
}

test("a record that starts with a time is whole, and has the level of its first line", async () => {
  const pairs = fc.tuple(fc.constantFrom(...TIMED_RECORDS), fc.constantFrom(...SEPARATE_LINES));
  await fc.assert(
    fc.property(fc.array(pairs, { minLength: 1 }), (list) => {
      const records = list.flat();
      const found = group(records.map(({ text }) => text).join("\n"));
      assert.deepEqual(
        found.map((text) => ({ level: lineLevel(text), text })),
        records,
      );
    }),
    { seed: 1, numRuns: 200 },
  );
});

test("a crash after a routine message is an error of its own", () => {
  const crashes = [
    'Traceback (most recent call last):\n  File "a.py", line 1, in <module>\nKeyError: 1',
    "/srv/a.js:1\nlog.info(user.id)\n         ^\n\nReferenceError: user is not defined\n    at a (/srv/a.js:1:10)\n\nNode.js v20.20.2",
    '/srv/a.js:1\nthrow "debug"\n^\ndebug\n(Use `node --trace-uncaught ...`)\n\nNode.js v20.20.2',
    'Exception in thread "main" a.BException: info\n\tat a.B.c(B.java:1)',
    "TypeError: no info\n    at a (/srv/a.js:1:10)",
  ];
  for (const crash of crashes) {
    assert.deepEqual(group(`${ROUTINE}\n${crash}\n${ROUTINE}`), [ROUTINE, crash, ROUTINE]);
    assert.equal(lineLevel(crash), "error", crash);
  }
});

test("each recorded trace is an error, or has the level of its logger", () => {
  for (const { lines } of RECORDED_TRACES)
    assert.match(
      lineLevel(lines.join("\n").trim()),
      /^(warn|error|critical|fatal)$/,
      lines.join("\n"),
    );
});

test("a stray time in a log without times joins nothing", () => {
  const lines = ["copying", "linking", "12:00:00 took a while", "packing", "done"];
  assert.deepEqual(group(lines.join("\n")), lines);
});

test("a line after a pause starts a record", () => {
  const records: string[][] = [];
  const grouper = new RecordGrouper<string>((lines) => records.push([...lines]));
  grouper.add(ROUTINE, ROUTINE);
  grouper.add("listening", "listening", true);
  grouper.flush();
  assert.deepEqual(records, [[ROUTINE], ["listening"]]);
});

test("any lines are emitted once and in order", async () => {
  const known = [...TIMED_RECORDS, ...SEPARATE_LINES].flatMap(({ text }) => text.split("\n"));
  await fc.assert(
    fc.property(fc.array(fc.oneof(fc.constantFrom(...known), fc.string())), (lines) => {
      assert.equal(group(lines.join("\n")).join("\n"), lines.join("\n"));
    }),
    { seed: 1, numRuns: 500 },
  );
});

test("programs that mark levels in their own way are understood", () => {
  const levels = {
    '{"message":"declined","level":"\\u001b[31merror\\u001b[39m"}': "error",
    "[10:00:00] [Server thread/WARN]: Can't keep up": "warn",
    "2026-03-02 10:00:00 UTC:10.0.0.1(5):a@b:[27]:FATAL:  no info": "fatal",
    "2026-03-02 10:00:00.123 CET [27] STATEMENT:  SELECT error FROM jobs": "info",
    "2026-03-02 10:00:00.123 CET [27] FEHLER:  no info": "error",
    "2026-03-02 10:00:00 MSK ВАЖНО:  no info": "fatal",
    "2026-03-02 10:00:00.123 CST [27] 致命错误:  no info": "fatal",
    "    throw new Error(reason);": "unknown",
    "2026-03-02 10:00:00.123 ERROR db said LOG:  restarting": "error",
    '[02-Mar-2026 10:00:00] WARNING: [pool www] child 7 said into stderr: "NOTICE: PHP message: PHP Parse error:  x"':
      "fatal",
    "7:M 02 Mar 2026 10:00:00.123 * Ready to accept connections": "info",
    "Stack trace:": "unknown",
    "ValueError: debug mode is off": "error",
  };
  for (const [line, level] of Object.entries(levels)) assert.equal(lineLevel(line), level, line);
});
