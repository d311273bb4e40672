/** Tests which field determines the log level when a line has several level fields. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { detectLevel } from "./detect-level.ts";

const LEVEL_SETTINGS = { logLevelFields: ["level", "severity"], logLevelFromJsonMaxDepth: 2 };

test("detectLevel() prefers the field listed first in log_level_fields, and the first value of a repeated field", () => {
  for (const line of [
    "severity=warn level=error",
    "level=error level=info",
    '{"level":"error","level":"info"}',
    // The second "level" key is written with an escape.
    '{"level":"error","m":"}\\"","\\u006cevel":"info"}',
    '{"severity":"warn","level":"error"}',
    '{"ctx":{"level":"debug"},"level":"error"}',
  ])
    assert.equal(detectLevel(line, LEVEL_SETTINGS), "error", line);
});
