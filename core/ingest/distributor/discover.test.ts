/** What Loki 3 adds to a push: `service_name` and `detected_level`. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { givenRows, pushStream } from "../../../fixtures/push/rows.ts";
import { runStepsSync } from "../../lib/concurrency/steps.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { Random } from "../../sim/random.ts";
import { withServiceName } from "../codec/service-name.ts";
import { detectLevel, withLevels } from "./detect-level.ts";

const FIELDS = ["level", "LEVEL", "severity", "lvl"];
const NAMES = { logLevelFields: FIELDS, logLevelFromJsonMaxDepth: 2 };

test("withServiceName() takes the first label of the list that is there", () => {
  const given = (labels: Record<string, string>, want: string | undefined) => {
    const set = { labels: createLabels(labels), text: printLabels(createLabels(labels)) };
    const found = withServiceName(set, ["app", "container"]);
    assert.equal(Object.fromEntries(found.labels)["service_name"], want);
    assert.equal(found.text, printLabels(found.labels));
  };
  given({ container: "c", app: "a" }, "a");
  given({ container: "c" }, "c");
  given({ pod: "p" }, "unknown_service");
  given({ app: "a", service_name: "own" }, "own");
  given({}, undefined);
});

test("detectLevel() looks into fields first, then for words", () => {
  const given = (line: string, want: string) => assert.equal(detectLevel(line, NAMES), want, line);
  given('{"level":"WARNING","msg":"error"}', "warn");
  given('{"a":{"severity":"fatal"}}', "fatal");
  given('{"level":3,"msg":"an error"}', "error");
  given("{not json error}", "error");
  given('ts=1 lvl=dbg msg="an error"', "debug");
  given('msg="x level=info" level="err"', "error");
  given("level=unheard-of but fatal", "fatal");
  given("[ERROR] down", "error");
  given("terror and errors", "unknown");
  given("a warning: info", "warn");
  given("", "unknown");
  given("x".repeat(100_000), "unknown");
});

test("withLevels() prefers metadata of the name, then labels, then metadata, then the line", () => {
  const given = (
    labels: Record<string, string>,
    metadata: Record<string, string>,
    want: object,
  ) => {
    const stream = pushStream(labels, [[1n, "error", metadata]]);
    const rows = runStepsSync(withLevels(stream.rows, stream.labels, NAMES));
    assert.deepEqual(givenRows({ ...stream, rows }), [[1n, "error", want]]);
  };
  given({ a: "b" }, {}, { detected_level: "error" });
  given({ a: "b" }, { k: "v" }, { k: "v", detected_level: "error" });
  given({ level: "Warning" }, { lvl: "dbg" }, { lvl: "dbg", detected_level: "warn" });
  given({ a: "b" }, { lvl: "dbg" }, { lvl: "dbg", detected_level: "debug" });
  given({ level: "info" }, { detected_level: "ERR" }, { detected_level: "error" });
  given({ level: "Notice" }, {}, { detected_level: "Notice" });
});

test("detectLevel() says the same whether it parses a line or sees no need to", () => {
  // With a name that is not plain every line is parsed.
  const parsing = { ...NAMES, logLevelFields: [...NAMES.logLevelFields, "no such/name"] };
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
      assert.equal(detectLevel(line, NAMES), detectLevel(line, parsing), line);
    }
  }
});

test("withServiceName() leaves derived streams alone", () => {
  for (const name of ["__aggregated_metric__", "__pattern__"]) {
    const set = { labels: [[name, "shop"]] as const, text: `{${name}="shop"}` };
    assert.equal(withServiceName(set, ["app"]), set);
  }
});
