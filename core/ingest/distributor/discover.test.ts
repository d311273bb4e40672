/**
 * Tests the discovery of the `service_name` label and the `detected_level` metadata for pushed
 * streams.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { pushStream, toRowTuples } from "../../../fixtures/push/rows.ts";
import { runStepsSync } from "../../lib/concurrency/steps.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { lineLevel } from "../../lib/log-format/line-level.ts";
import { LEVEL_FIELDS } from "../../model/levels.ts";
import { Random } from "../../sim/random.ts";
import { LabelCache } from "../codec/label-cache.ts";
import { withServiceName } from "../codec/service-name.ts";
import { detectLevel, withLevels } from "./detect-level.ts";

const FIELDS = ["level", "LEVEL", "severity", "lvl"];
const LEVEL_SETTINGS = { logLevelFields: FIELDS, logLevelFromJsonMaxDepth: 2 };

test("withServiceName() uses the first configured label that the stream has", () => {
  const check = (labels: Record<string, string>, want: string | undefined) => {
    const set = { labels: createLabels(labels), text: printLabels(createLabels(labels)) };
    const found = withServiceName(set, ["app", "container"]);
    assert.equal(Object.fromEntries(found.labels)["service_name"], want);
    assert.equal(found.text, printLabels(found.labels));
  };
  check({ container: "c", app: "a" }, "a");
  check({ container: "c" }, "c");
  check({ pod: "p" }, "unknown_service");
  check({ app: "a", service_name: "own" }, "own");
  check({}, "unknown_service");
});

test("the label cache gives each tenant the service name that its own settings discover", () => {
  const random = new Random(1);
  // The cache is small enough to evict.
  const cache = new LabelCache(4000);
  const settings = [[], ["app"], ["job", "app"], ["pod"]];
  for (let round = 0; round < 500; round++) {
    const name = random.pick(["job", "service_name", "zone"]);
    const text = `{${name}="b${random.int(0, 4)}",app="a"}`;
    const names = random.pick(settings);
    const expected = withServiceName(new LabelCache().get(text), names);
    const resolved = cache.resolve(text, names);
    assert.deepEqual([resolved.labels, resolved.text], [expected.labels, expected.text]);
  }
});

test("detectLevel() prefers a level field to a keyword in the text", () => {
  const check = (line: string, want: string) =>
    assert.equal(detectLevel(line, LEVEL_SETTINGS), want, line);
  check('{"level":"WARNING","msg":"error"}', "warn");
  check('{"a":{"severity":"fatal"}}', "fatal");
  check('{"level":3,"msg":"an error"}', "error");
  check("{not json error}", "error");
  check('ts=1 lvl=dbg msg="an error"', "debug");
  check('msg="x level=info" level="err"', "error");
  check("level=unheard-of but fatal", "fatal");
  check("[ERROR] down", "error");
  check("terror and errors", "unknown");
  check("a warning: info", "warn");
  check("", "unknown");
  check("x".repeat(100_000), "unknown");
});

test("withLevels() prefers an existing detected_level, then labels, then other metadata, then the line", () => {
  const check = (
    labels: Record<string, string>,
    metadata: Record<string, string>,
    want: object,
  ) => {
    const stream = pushStream(labels, [[1n, "error", metadata]]);
    const { rows } = runStepsSync(withLevels([stream], LEVEL_SETTINGS))[0]!;
    assert.deepEqual(toRowTuples({ ...stream, rows }), [[1n, "error", want]]);
  };
  check({ a: "b" }, {}, { detected_level: "error" });
  check({ a: "b" }, { k: "v" }, { k: "v", detected_level: "error" });
  check({ level: "Warning" }, { lvl: "dbg" }, { lvl: "dbg", detected_level: "warn" });
  check({ a: "b" }, { lvl: "dbg" }, { lvl: "dbg", detected_level: "debug" });
  check({ level: "info" }, { detected_level: "ERR" }, { detected_level: "error" });
  check({ level: "Notice" }, {}, { detected_level: "Notice" });
});

test("detectLevel() returns the same level with and without its fast path", () => {
  // A field name with special characters disables the fast path.
  const withoutFastPath = {
    ...LEVEL_SETTINGS,
    logLevelFields: [...LEVEL_SETTINGS.logLevelFields, "no such/name"],
  };
  const random = new Random(1);
  const keys = ["level", "LEVEL", "lvl", "severity", "sublevel", "msg", "l\\u0065vel"];
  const values = ["info", "ERROR", "wrn", "", "an error here", "level=debug", "\\u0069nfo", "x"];
  for (let round = 0; round < 3000; round++) {
    const pairs = Array.from({ length: random.int(1, 4) }, () => [
      random.pick(keys),
      random.pick(values),
    ]);
    const json = pairs.map(([key, value]) => `"${key}"${random.pick([":", " : "])}"${value}"`);
    const logfmt = pairs.map(([key, value]) => `${key}=${random.pick([value, `"${value}"`])}`);
    for (const line of [`{${json}}`, `{"a":{"b":{${json}}}}`, `{${json},}`, logfmt.join(" ")]) {
      assert.equal(detectLevel(line, LEVEL_SETTINGS), detectLevel(line, withoutFastPath), line);
    }
  }
});

test("withServiceName() leaves derived streams alone", () => {
  for (const name of ["__aggregated_metric__", "__pattern__"]) {
    const set = { labels: [[name, "shop"]] as const, text: `{${name}="shop"}` };
    assert.equal(withServiceName(set, ["app"]), set);
  }
});

function detectStoredLevel(line: string, settings: Parameters<typeof withLevels>[1]) {
  const stream = pushStream({ a: "b" }, [[1n, line]]);
  // Symbol 0 is the name `detected_level`, and symbol 1 is its value.
  return runStepsSync(withLevels([stream], settings))[0]!.rows.metadata?.symbols[1];
}

test("discover_log_formats finds the errors that Loki's detection misses", () => {
  const lokiSettings = { ...LEVEL_SETTINGS, logLevelFields: LEVEL_FIELDS };
  for (const line of [
    '{"level":50,"msg":"failed"}',
    "E0514 09:30:07.123456 1 a.go:12] failed",
    "2024-05-14T09:30:07.1Z stderr F E0514 09:30:07.123456 1 a.go:12] failed",
    "Traceback (most recent call last):",
    'Exception in thread "main" java.lang.OutOfMemoryError',
    "TypeError: x is not a function",
    '10.0.0.1 - - [14/May/2024:09:30:07 +0000] "GET / HTTP/1.1" 502 17',
    '{"path":"/","status":503}',
    "path=/ status_code=500",
  ]) {
    assert.equal(detectStoredLevel(line, lokiSettings), "unknown", line);
    assert.equal(detectStoredLevel(line, { ...lokiSettings, discoverLogFormats: true }), "error");
    assert.equal(lineLevel(line), "error", line);
  }
});

test("discover_log_formats respects a stated level and configured fields", () => {
  const settings = { ...LEVEL_SETTINGS, logLevelFields: ["prio"], discoverLogFormats: true };
  for (const [line, level] of [
    ["level=warn status=502", "warn"],
    ['{"level":"info","prio":"dbg"}', "debug"],
    ['"GET / HTTP/1.1" 200 502', "unknown"],
    ['{"status":5000}', "unknown"],
  ] as const)
    assert.equal(detectStoredLevel(line, settings), level, line);
});
