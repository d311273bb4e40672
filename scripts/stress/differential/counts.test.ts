/**
 * Checks that the routes that count a log query's lines (`line_counts`, `top_values` and
 * `field_counts`) agree with the lines that the query itself returns. The inputs are edge cases,
 * such as parse errors and duplicate keys.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../../../core/sim/random.ts";
import { InMemoryServer, START } from "../../../fixtures/http/in-memory-server.ts";
import { rounds } from "../../../fixtures/rounds.ts";
import { computeExpectedCounts, queryCounts } from "./counts.ts";

const LINES = [
  '{"desk":"info","log":"ERROR disk full","a":"1"}',
  '{"desk":"info","log":"WARN timeout a=2 b=x"}',
  '{"a":"ann","stats":{"loss":0.5},"b":"1"}',
  '{"a":"bob","stats":{"loss":NaN},"b":"2"}',
  '{"stats":{"deep":{"loss":NaN}},"a":"eve","level":"error"}',
  '{"a":"10.0.0.1","b":"11.0.0.1","cut":',
  '{"a":"","a":"last","detected_level":"warn","detected_level":"","_entry":"ERROR b=3"}',
  '{"a":"1","a":"2","app":"inner","__preserve_error__":"true","_entry":"a=9"}',
  'a=1 a=2 b=5 level=warn app=inner broken="',
  "\x1b[31mb=x\x1b[0m a= debug",
  "",
];

const PARSERS = ["| json", "| json", "| logfmt", "| json | logfmt", "| unpack", ""];
const STAGES = [
  ...PARSERS,
  "| logfmt --strict --keep-empty",
  '| json a="b"',
  '| pattern "<a> <b>"',
  '| regexp "(?P<b>[0-9])"',
  '| line_format "{{.log}}"',
  '| line_format `{{index . "log"}}` |= "timeout"',
  "| line_format `{{range $k, $v := .}}{{$k}} {{end}}`",
  '| line_format "{{div 1 (len .b)}}"',
  '| label_format a="{{__line__ | trunc 4}}"',
  '| label_format a="{{.__error_details__}}"',
  '| label_format a="{{$.b}}{{len .}}"',
  "| label_format b=a",
  '| __error__=""',
  '| __error__!=""',
  '| a="2"',
  "| b > 1",
  '| b=ip("10.0.0.0/8")',
  "| drop a",
  "| drop __error__",
  '| keep a, b="x"',
  "| decolorize",
];
const FINAL_STAGES = [
  "| distinct a",
  "| sort by b",
  "| sort by a | first 3",
  "| last 4 | sort by a",
];

test("the counting routes agree with the returned lines for random pipelines", async () => {
  const server = await new InMemoryServer().start();
  await server.push(
    { app: "x" },
    LINES.map((line, second) => [second, line]),
  );
  await server.push(
    { app: "y" },
    LINES.map((line, second) => [
      second,
      line,
      second % 2 ? { a: "m" } : { detected_level: "info" },
    ]),
  );
  const get = server.get.bind(server);
  const random = new Random(1);
  for (let round = 0; round < rounds(500); round++) {
    // The first half of the queries reads text, and the second half uses the index.
    if (round === rounds(500) >> 1) await server.flush();
    const stages = Array.from({ length: random.int(0, 5) }, () => random.pick(STAGES));
    if (random.chance(0.05)) stages.push(random.pick(FINAL_STAGES));
    const request = {
      route: random.pick(["line_counts", "top_values", "field_counts"] as const),
      query: `{app=~"x|y"} ${random.pick(PARSERS)} ${stages.join(" ")}`,
      label: random.pick(["a", "a", "a", "b", "app", "a_extracted", "detected_level"]),
      start: `${START}`,
      end: `${START + 20_000_000_000n}`,
      step: 5,
    };
    const { rows } = await computeExpectedCounts(get, request);
    // The request is on both sides so that a failure prints it.
    assert.deepEqual({ request, ...(await queryCounts(get, request)) }, { request, rows });
  }
});
