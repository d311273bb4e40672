import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { RECORDED_TRACES } from "../../../fixtures/traces/traces.ts";
import {
  findStackTraces,
  isStackFrame,
  MAX_TRACE_LINES,
  StackTraceGrouper,
} from "./stack-trace.ts";

const ORDINARY_LINES = [
  "listening on port 8080",
  "Done",
  "Status: healthy",
  "  at 10:30 the job starts",
  "  at least one replica (of three)",
  "    indented output",
  "\tfrom the cache",
  "config.yaml",
  "}",
  "retrying after an error",
  "2026-01-02 03:04:05 INFO 0 errors",
  "INFO:root:started",
  '{"level":"error","msg":"TypeError: no total"}',
  'level=error msg="failed"',
  '10.0.0.1 - - [02/Jan/2026:03:04:05 +0000] "GET /error HTTP/1.1" 500 12',
];

function group(lines: readonly string[]): string[] {
  const groups: string[] = [];
  const grouper = new StackTraceGrouper<string>((items) => groups.push(items.join("\n")));
  for (const line of lines) grouper.add(line, line);
  grouper.flush();
  return groups;
}

function assertGroups(events: readonly string[]): void {
  assert.deepEqual(group(events.flatMap((event) => event.split("\n"))), events);
}

const VARIANTS: Record<string, (lines: string[]) => string[]> = {
  "as printed": (lines) => lines,
  "without blank lines": (lines) => lines.filter(Boolean),
  "from a colour terminal": (lines) => lines.map((line) => `\x1b[90m${line}\x1b[39m\r`),
};

for (const [name, change] of Object.entries(VARIANTS)) {
  test(`each recorded trace ${name} is one group between any ordinary lines`, () => {
    for (const { lines } of RECORDED_TRACES)
      for (const line of ORDINARY_LINES) assertGroups([line, change(lines).join("\n"), line]);
  });
}

test("a trace that is repeated at once is two groups", () => {
  for (const { lines } of RECORDED_TRACES) assertGroups([lines.join("\n"), lines.join("\n")]);
});

test("generated logs keep their traces and their ordinary lines", async () => {
  const section = fc.tuple(
    fc.array(fc.constantFrom(...ORDINARY_LINES), { minLength: 1, maxLength: 6 }),
    fc.constantFrom(...RECORDED_TRACES.map(({ lines }) => lines.join("\n"))),
  );
  await fc.assert(
    fc.property(fc.array(section), (sections) => assertGroups(sections.flat(2))),
    { seed: 1, numRuns: 300 },
  );
});

test("shuffled and random lines are all emitted, in order", async () => {
  const line = fc.oneof(
    fc.constantFrom(...RECORDED_TRACES.flatMap(({ lines }) => lines)),
    fc.string(),
  );
  await fc.assert(
    fc.property(fc.array(line, { size: "medium" }), (lines) => {
      assert.equal(group(lines).join("\n"), lines.join("\n"));
    }),
    { seed: 2 },
  );
});

test("the layouts of common loggers are one group each", () => {
  assertGroups([
    "2026-01-02T03:04:05Z ERROR 1 --- [main] a.B : failed\n\na.BException: x\n\tat a.B.c(B.java:1) ~[a.jar:1]\n\t... 3 common frames omitted\n",
    "2026-01-02T03:04:05Z\tERROR\tshop/main.go:9\tfailed\nmain.(*Shop).place\n\t/app/main.go:9\nruntime.main\n\t/go/proc.go:250",
    "NoMethodError (undefined method 'x'):\n  \napp/models/order.rb:3:in `total'\nrack (3.0.1) lib/rack.rb:9:in `call'",
    "Error: no config\n\nCaused by:\n    not found\n\nStack backtrace:\n   0: shop::main",
  ]);
});

test("Pydantic's details and a syntax error without a heading are one group each", () => {
  const traceback = 'Traceback (most recent call last):\n  File "a.py", line 9, in <module>';
  assertGroups([
    `${traceback}\npydantic_core._pydantic_core.ValidationError: 2 validation errors for Order\nsku\n  Field required [type=missing, input_value={}, input_type=dict]\n    For further information visit https://errors.pydantic.dev/2.5/v/missing\nitems.0.count\n  Value error, too few [type=value_error, input_value=0, input_type=int]`,
    "Done",
    `${traceback}\npydantic.error_wrappers.ValidationError: 1 validation error for Order\nsku\n  field required (type=value_error.missing)`,
    '  File "/app/main.py", line 3\n    a b\n      ^\nSyntaxError: invalid syntax',
    "Done",
  ]);
});

test("an earlier error, or another thread's line between frames, stays a line of its own", () => {
  const error = "2026-01-02 03:04:05 ERROR payment declined";
  const frame = "\tat a.B.c(B.java:1)";
  assertGroups([error, `Exception in thread "main" a.BException\n${frame}`]);
  assertGroups([error, `${error}\na.BException\n${frame}`]);
  assertGroups([`a.BException\n${frame}`, "03:04:05 INFO served", `${frame}\n${frame}`]);
});

test("an endless trace is cut into groups", () => {
  const lines = ["ok", "Error", ...Array(MAX_TRACE_LINES + 9).fill("    at f (a.js:1:2)")];
  assert.deepEqual(findStackTraces(lines), [
    { start: 1, end: 1 + MAX_TRACE_LINES },
    { start: 1 + MAX_TRACE_LINES, end: lines.length },
  ]);
});

test("frames of every runtime are recognised alone, and other lines are not", () => {
  const withFrames = RECORDED_TRACES.filter(({ lines }) => lines.some(isStackFrame));
  assert.equal(new Set(withFrames.map(({ runtime }) => runtime)).size, 7);
  const firstLines = RECORDED_TRACES.map(({ lines }) => lines[0]!);
  assert.deepEqual([...ORDINARY_LINES, ...firstLines].filter(isStackFrame), []);
});
