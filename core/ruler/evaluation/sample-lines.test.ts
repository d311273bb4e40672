import assert from "node:assert/strict";
import { test } from "node:test";
import type { QueryResult } from "../../model/result.ts";
import { fetchSampleLines } from "./sample-lines.ts";

test("the sample of a long trace has the message, the exception and the innermost own frame", async () => {
  const line = [
    "2026-03-02 10:00:00,001 ERROR shop: Exception on /orders [POST]",
    "Traceback (most recent call last):",
    '  File "/srv/shop.py", line 7, in order',
    ...Array(40).fill('  File "/usr/lib/python3/site-packages/db.py", line 9, in run'),
    "OSError: MISCONF cannot persist",
  ].join("\n");
  const result = { kind: "streams", streams: [{ entries: [{ time: 1n, line }] }] };
  assert.equal(
    await fetchSampleLines(
      [{ query: "", start: 0n, end: 2n }],
      1,
      async () => result as unknown as QueryResult,
    ),
    "2026-03-02 10:00:00,001 ERROR shop: Exception on /orders [POST]\nOSError: MISCONF cannot persist\n  at order (/srv/shop.py:7)",
  );
});
