import assert from "node:assert/strict";
import { test } from "node:test";
import { detectLevel } from "./detect-level.ts";

const NAMES = { logLevelFields: ["level", "severity"], logLevelFromJsonMaxDepth: 2 };

test("of two level fields the first in log_level_fields counts, and of a repeated one its first value", () => {
  for (const line of [
    "severity=warn level=error",
    "level=error level=info",
    '{"level":"error","level":"info"}',
    '{"level":"error","m":"}\\"","\\u006cevel":"info"}',
    '{"severity":"warn","level":"error"}',
    '{"ctx":{"level":"debug"},"level":"error"}',
  ])
    assert.equal(detectLevel(line, NAMES), "error", line);
});
