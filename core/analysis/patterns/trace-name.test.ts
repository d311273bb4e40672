import assert from "node:assert/strict";
import { test } from "node:test";
import { RECORDED_TRACES } from "../../../fixtures/traces/traces.ts";
import { nameJoinedTrace, nameTrace } from "./trace-name.ts";

test("every recorded trace is named by an exception and a frame of the program", () => {
  for (const { lines } of RECORDED_TRACES) {
    const { exception, frame, key } = nameTrace(lines)!;
    assert.match(exception, /Error|Exception|Interrupt|panic|fatal|failed|Declined/);
    assert.match(frame, /shop/i.test(lines.join()) ? /shop/i : /node:/);
    assert.equal(nameJoinedTrace(lines.join("\n"))?.key, key);
  }
});

test("frames of libraries are passed over, in each runtime's order", () => {
  for (const [text, key] of [
    [
      'Traceback (most recent call last):\n  File "/a/main.py", line 1, in main\n  File "/a/pay.py", line 2, in pay\n  File "/v/site-packages/db.py", line 3, in run\ndb.Timeout: late',
      "db.Timeout pay (/a/pay.py:2)",
    ],
    [
      "TypeError: x\n    at get (/a/node_modules/pg/c.js:1:2)\n    at async pay (/a/pay.js:3:4)",
      "TypeError pay (/a/pay.js:3:4)",
    ],
    [
      "panic: x\n\ngoroutine 7 [running]:\nnet/http.Get(0x1)\n\t/usr/local/go/src/net/http/c.go:1 +0x1\nmain.(*T).pay(0xc0)\n\t/a/pay.go:2 +0x2",
      "panic main.(*T).pay (/a/pay.go:2)",
    ],
    ["\tat a.B.c(B.java:1)\n\tat a.B.d(B.java:2)", undefined],
    ["two lines\nof text", undefined],
  ])
    assert.equal(nameJoinedTrace(text!)?.key, key);
});
