/** Tests that untrusted text, such as a query, header or tag, cannot inject log lines or fields. */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { SimClock } from "../../sim/clock.ts";
import { withTags } from "../http/query-log.ts";
import { createLogger } from "./logger.ts";
import { Metrics } from "./metrics.ts";

const SEED = 20_261_123;

/** Characters that end a line in terminals, Python's splitlines, or JavaScript. */
const LINE_ENDS = /[\n\r\v\f\x1c-\x1e\x85\u2028\u2029]/;
/** Characters that move a terminal's cursor, or change its colours or text direction. */
const CONTROLS = /[\x00-\x1f\x7f-\x9f\u200e\u200f\u202a-\u202e\u2066-\u2069]/;

/** Strings that attempt log injection. */
const HOSTILE = fc.oneof(
  fc.string({ unit: "binary" }),
  fc.string({
    unit: fc.constantFrom(
      ...[
        "\n",
        "\r",
        "\t",
        "\0",
        "\x1b[2J",
        "\x7f",
        "\x85",
        "\x9b1m",
        "\u2028",
        "\u2029",
        "\u202e",
      ],
      '"',
      "\\",
      "=",
      " ",
      "{",
      "}",
      "level=error",
      "msg=x",
      "\ud800",
      "\udc00",
      "é",
      "\ufffd",
    ),
  }),
);

function logLine(format: "logfmt" | "json", fields: Readonly<Record<string, unknown>>): string {
  const lines: string[] = [];
  const write = (line: string) => void lines.push(line);
  const logger = createLogger({ clock: new SimClock(0n), level: "info", format, write });
  logger.log("info", "query", fields);
  assert.equal(lines.length, 1);
  return lines[0]!;
}

/** Parses a logfmt line, keeping duplicate fields. */
function readLogfmt(line: string): [name: string, value: string][] {
  // Matches consecutive `name=value` pairs. A value is a quoted string or a bare word.
  const pairs = line.matchAll(/(?:^| )([^\s="]+)=("(?:[^"\\]|\\.)*"|[^\s"]*)(?= |$)/gy);
  return [...pairs].map(([, name, value]) => [
    name!,
    value!.startsWith('"') ? String(JSON.parse(value!)) : value!,
  ]);
}

/** Runs `check` on 500 generated pairs of hostile strings. */
const forHostileInputs = (check: (text: string, other: string) => void) =>
  fc.assert(fc.property(HOSTILE, HOSTILE, check), { seed: SEED, numRuns: 500 });

test("a logfmt field round-trips and cannot inject fields or lines", async () => {
  await forHostileInputs((text, other) => {
    const line = logLine("logfmt", { query: text, err: new Error(other), org_id: "a" });
    assert.doesNotMatch(line, LINE_ENDS);
    assert.doesNotMatch(line, CONTROLS);
    const fields = readLogfmt(line);
    assert.deepEqual(
      fields.map(([name]) => name),
      ["level", "ts", "msg", "query", "err", "org_id"],
    );
    // The fourth field is `query`.
    assert.equal(fields[3]![1], text);
  });
});

test("a JSON field round-trips and cannot inject fields or lines", async () => {
  await forHostileInputs((text, other) => {
    const line = logLine("json", { query: text, list: [other], org_id: "a" });
    assert.doesNotMatch(line, LINE_ENDS);
    assert.doesNotMatch(line, CONTROLS);
    const fields = JSON.parse(line) as Record<string, unknown>;
    assert.deepEqual(Object.keys(fields), ["level", "ts", "msg", "query", "list", "org_id"]);
    assert.deepEqual([fields["query"], fields["list"]], [text, [other]]);
  });
});

test("query tags have sanitized names and cannot override built-in fields", async () => {
  await forHostileInputs((name, value) => {
    const tags = withTags({ query: "q", status: 200 }, `${name}=${value},Status=500,level=error`);
    const line = logLine("logfmt", tags);
    assert.doesNotMatch(line, CONTROLS);
    const fields = readLogfmt(line);
    const count = (wanted: string) => fields.filter(([found]) => found === wanted).length;
    assert.deepEqual([count("level"), count("status"), count("query")], [1, 1, 1]);
    for (const [found] of fields) assert.match(found, /^\w+$/);
  });
});

test("a metric label value cannot inject labels or lines", async () => {
  await forHostileInputs((text, other) => {
    const metrics = new Metrics();
    metrics.count("a_total", 1, { tenant: text, other });
    const [type, series, ...rest] = metrics.print().split("\n");
    assert.equal(type, "# TYPE a_total counter");
    assert.deepEqual(rest, [""]);
    // Captures a quoted label value, which may contain backslash escapes.
    const label = String.raw`"((?:[^"\\]|\\.)*)"`;
    const shape = new RegExp(`^a_total\\{tenant=${label},other=${label}\\} 1$`, "s");
    const [, value] = shape.exec(series ?? "") ?? [];
    assert.ok(value !== undefined, String(series));
    const unescaped = value.replace(/\\(.)/gs, (_: string, char: string) =>
      char === "n" ? "\n" : char,
    );
    assert.equal(unescaped, text);
  });
});
