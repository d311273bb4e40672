/**
 * Tests `lokits query --fail-on-match` and `--fail-on-empty` as pass/fail checks in CI, and
 * searches in CI and container logs with prefixes and colour codes.
 */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { expandAngleSelectors } from "../../terminal/angle-selectors.ts";
import { streamsJson, withFakeLoki } from "../../testing/fake-loki.ts";
import { runCommands } from "../../testing/many-commands.ts";
import { inFolder, lokits } from "../../testing/process.ts";

const POD_LINE =
  '[pod/web/app] 2024-05-14T09:30:07Z {"msg":"no user info","level":"error","id":12345678901234567891,"stack":"a\\nb\\u0007"}\n';
const FILES = {
  "empty.log": "",
  "month.log": "2024-05-01T00:00:00Z a\n2024-05-14T09:31:07Z boom\n2024-05-31T00:00:00Z b\n",
  "journal.log": 'May 14 09:30:07 web1 shop[12]: {"status":502}\n',
  "plain.log": "ERROR a boom <nil>\n",
  "colour.log": "\x1b[31merror\x1b[0m\x1b[1m: could not compile\x1b[0m\n",
  "caret.log": "^[[31merror^[[0m: no linker\n",
  // The only colour code comes after more than 1 MiB of plain text.
  "late.log": `${`${"waiting ".repeat(20)}\n`.repeat(8000)}\x1b[31merror\x1b[0m: no linker\n`,
  "stern.log": 'web-5f7c9d8b6d-q2x4z app {"status":502}\nprod db-0 pg {"status":503}\n',
  "docker.log": ['{"status":502}\n', "text\n", '{"cut']
    .map((log) => `${JSON.stringify({ log, stream: "stdout" })}\n`)
    .join(""),
  "indented.json": [200, 502]
    .map((status) => `${JSON.stringify({ status, ts: 1715679000 + status }, null, 2)}\n`)
    .join(""),
  "mixed.log": Buffer.concat([
    Buffer.from("\ufefffine\r\n", "utf16le"),
    Buffer.from("ERROR appended later\r\n"),
  ]),
  // A NUL after each character makes this UTF-16.
  "wide.log": "ERROR in all\r\n".replace(/./gs, "$&\0"),
  "comma.csv": "time;message;seconds\n2024-05-14 09:30:07;a;1\n2024-05-14 09:30:08;b;2,5\n",
  "mac.log": "fine\rERROR\r",
  "pod.log": `${POD_LINE}[pod/web/proxy] 2024-05-14T09:30:08Z {"level":"info"}\n`,
};
const HOURLY_COUNT_QUERY = 'count_over_time({} |= "boom" [1h])';
const FAIL_ON_MATCH = "--fail-on-match";

const CONDITION_MET = 1;
const USAGE_ERROR = 2;
const COULD_NOT_CHECK = 3;

/** The arguments of `lokits query`, with the expected exit code and stdout plus stderr. */
const CASES: readonly { args: string[]; code: number; output: RegExp | string }[] = [
  { args: ["x", "empty.log", FAIL_ON_MATCH], code: COULD_NOT_CHECK, output: /no lines/ },
  {
    args: ["-s", "seconds>2", "comma.csv", FAIL_ON_MATCH],
    code: COULD_NOT_CHECK,
    output: /seconds has values such as "2,5", and a number cannot have a comma/,
  },
  { args: ["x", "empty.log", FAIL_ON_MATCH, "--allow-empty"], code: 0, output: "" },
  {
    args: ['{app="x"} |= "boom"', "plain.log", FAIL_ON_MATCH],
    code: COULD_NOT_CHECK,
    output: /matches no file/,
  },
  {
    args: ["boom", "plain.log", FAIL_ON_MATCH, "--to", "2020-01-01", "-q"],
    code: COULD_NOT_CHECK,
    output: /no timestamp was found/,
  },
  {
    args: ['sum(count_over_time(<filename=~".+">[1h]))', "plain.log", FAIL_ON_MATCH],
    code: CONDITION_MET,
    output: /"1"/,
  },
  {
    args: ['count_over_time(|= "boom" [1h])', "plain.log", FAIL_ON_MATCH],
    code: COULD_NOT_CHECK,
    output: /parse error/,
  },
  { args: ["ERROR.*boom", "plain.log", FAIL_ON_MATCH], code: COULD_NOT_CHECK, output: /add -E/ },
  { args: ["level=error", "pod.log", FAIL_ON_MATCH], code: COULD_NOT_CHECK, output: /add -s/ },
  { args: ["-F", "level=error", "pod.log", FAIL_ON_MATCH], code: 0, output: "" },
  {
    args: ["-E", "ERROR.*\\<boom", "plain.log", FAIL_ON_MATCH],
    code: CONDITION_MET,
    output: /a boom/,
  },
  {
    args: ["-E", "ERROR.*(boom|bang)", "plain.log", FAIL_ON_MATCH],
    code: CONDITION_MET,
    output: /a boom/,
  },
  { args: ["-ic", "BOOM", "plain.log", "pod.log"], code: 0, output: /pod.log:0\n.*plain.log:1\n$/ },
  { args: ["-E", "|x", "plain.log", FAIL_ON_MATCH], code: CONDITION_MET, output: /a boom/ },
  { args: ["-E", "(", "plain.log", FAIL_ON_MATCH], code: USAGE_ERROR, output: /-E: / },
  {
    args: ['| json | status="502"', "journal.log", FAIL_ON_MATCH],
    code: CONDITION_MET,
    output: /web1 shop/,
  },
  {
    args: ['count_over_time({} |= "boom" [1m])', "month.log", FAIL_ON_MATCH],
    code: COULD_NOT_CHECK,
    output: /between them are not counted/,
  },
  { args: [HOURLY_COUNT_QUERY, "month.log", FAIL_ON_MATCH], code: CONDITION_MET, output: /"1"/ },
  {
    args: [
      HOURLY_COUNT_QUERY,
      "month.log",
      FAIL_ON_MATCH,
      "--to",
      "2024-05-14T09:45:00Z",
      "-z",
      "UTC",
    ],
    code: CONDITION_MET,
    output: /"1"/,
  },
  {
    args: [
      HOURLY_COUNT_QUERY,
      "pod.log",
      FAIL_ON_MATCH,
      "--to",
      "2024-05-14T10:45:00Z",
      "-z",
      "UTC",
    ],
    code: 0,
    output: "[]",
  },
  {
    args: ["boom", "plain.log", FAIL_ON_MATCH, "--fail-on-empty"],
    code: CONDITION_MET,
    output: /a boom/,
  },
  { args: ["bang", "plain.log", FAIL_ON_MATCH, "--fail-on-empty"], code: 0, output: "" },
  { args: ["*** FAILED ***", "plain.log", FAIL_ON_MATCH, "--fail-on-empty"], code: 0, output: "" },
  { args: ["bang", "plain.log", "--fail-on-empty", "-q"], code: CONDITION_MET, output: "" },
  { args: ["<nil>", "plain.log", FAIL_ON_MATCH], code: CONDITION_MET, output: /a boom/ },
  {
    args: ["boom", "plain.log", FAIL_ON_MATCH, "--explain"],
    code: USAGE_ERROR,
    output: /does not work/,
  },
  {
    args: ['{a="b"}', "--store", "empty.log", "-f"],
    code: USAGE_ERROR,
    output: /--follow does not work on a bucket/,
  },
  {
    args: ["boom", "plain.log", "--step", "1m"],
    code: USAGE_ERROR,
    output: /--step does not work/,
  },
  {
    args: ["error: could", "colour.log", FAIL_ON_MATCH],
    code: CONDITION_MET,
    output: FILES["colour.log"],
  },
  { args: ["error: no", "caret.log", FAIL_ON_MATCH], code: CONDITION_MET, output: /linker/ },
  { args: ["error: no", "late.log", FAIL_ON_MATCH], code: CONDITION_MET, output: /linker/ },
  { args: ["-c", "error: no", "late.log"], code: 0, output: "1\n" },
  { args: ["-cE", "^error: n.", "late.log"], code: 0, output: "1\n" },
  { args: ["-c", "| json | status > 500", "stern.log"], code: 0, output: "2\n" },
  { args: ["-c", '| json | status > 500 | stream="stdout"', "docker.log"], code: 0, output: "1\n" },
  { args: ["-c", '| json | __error__=""', "docker.log"], code: 0, output: "3\n" },
  {
    args: ["-c", '| json | line_format "{{.log}}" | json | status="502"', "docker.log"],
    code: 0,
    output: "1\n",
  },
  // 09:38:22 is the `ts` of the object with status 502.
  {
    args: ["| json | status > 500", "indented.json", "-o", "jsonl", "-z", "UTC"],
    code: 0,
    output: /^.*09:38:22.*\n$/,
  },
  { args: ["ERROR", "wide.log", FAIL_ON_MATCH], code: COULD_NOT_CHECK, output: /--encoding/ },
  {
    args: ["ERROR", "wide.log", FAIL_ON_MATCH, "--plain"],
    code: COULD_NOT_CHECK,
    output: /--encoding/,
  },
  {
    args: ["ERROR", "wide.log", FAIL_ON_MATCH, "--encoding", "utf-16le"],
    code: CONDITION_MET,
    output: "ERROR in all\n",
  },
  {
    args: ["ERROR", "wide.log", "--encoding", "wide"],
    code: USAGE_ERROR,
    output: /unknown encoding/,
  },
  { args: ["-E", "^ERROR", "mac.log", FAIL_ON_MATCH], code: COULD_NOT_CHECK, output: /CR alone/ },
  { args: ["ERROR", "mixed.log", FAIL_ON_MATCH], code: COULD_NOT_CHECK, output: /mixes UTF-16/ },
  {
    args: ["x", "month.log", FAIL_ON_MATCH, "--since", "1h", "--allow-empty"],
    code: 0,
    output: "",
  },
  { args: ["-iw", "ERROR", "colour.log", "-c"], code: 0, output: "1\n" },
  { args: ["-E", "^error: c", "colour.log"], code: 0, output: FILES["colour.log"] },
  {
    args: ["error", "colour.log", "-o", "github"],
    code: 0,
    output: /^::error .*::error: could not compile\n$/,
  },
  {
    args: ['| json | level="error" |= "pod/web"', "pod.log", "-o", "raw"],
    code: 0,
    output: POD_LINE,
  },
  { args: ['{container="app"}', "pod.log", "-o", "raw"], code: 0, output: POD_LINE },
  {
    args: ["sum by (container) (count_over_time({}[1h]))", "pod.log"],
    code: 0,
    output: /"app".*"proxy"/s,
  },
  { args: ['|= "boom"', "plain.log", "pod.log", "-q"], code: 0, output: /filename=".*plain.log"/ },
  {
    args: ["user", "pod.log", "-o", "pretty", "-z", "UTC"],
    code: 0,
    output:
      "2024-05-14T09:30:07Z ERROR [web app] no user info id=12345678901234567891\n  stack: a\n  | b^G\n",
  },
];

test("file queries give the expected output and exit code, and fail if the input could not be checked", () =>
  inFolder(async (folder) => {
    for (const [name, text] of Object.entries(FILES)) writeFileSync(join(folder, name), text);
    const resolvePath = (arg: string) => (arg in FILES ? join(folder, arg) : arg);
    const results = await runCommands(
      CASES.map(({ args }) => ({ args: ["query", ...args.map(resolvePath)] })),
    );
    const mismatches = CASES.flatMap(({ args, code, output }, index) => {
      const result = results[index]!;
      const text = result.stdout + result.stderr;
      const outputMatches = typeof output === "string" ? text === output : output.test(text);
      return outputMatches && result.code === code
        ? []
        : [`${args.join(" ")}: ${result.code} ${text}`];
    });
    assert.deepEqual(mismatches, []);
  }));

test("--fail-on-match exits with 3 if the query could not have matched", () =>
  inFolder(async (folder) => {
    // The field `rare` occurs on only one of the 2,001 lines.
    const app = `{"ts":1715679007,"rare":1}\n${'{"ts":1715679008,"level":"INFO","status":200}\n'.repeat(2000)}`;
    const files = {
      app,
      steps: "##[group]Run tests\nfine\n",
      colour: FILES["colour.log"],
      docker: '{"log":"got \\u003cnil\\u003e\\n","stream":"stdout"}\n',
      // A NUL after each character makes the last line UTF-16.
      wide: "fine\n".repeat(500) + "ERROR\r\n".replace(/./gs, "$&\0"),
      "hidden/a": "fine\n",
      "hidden/.cache/b": "ERROR\n",
      "binary/a": "fine\n",
      "binary/b": "start\n\0\0\0\0\nERROR\n",
      "clean/a": "fine\n",
      "clean/.gitkeep": "",
    };
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(join(folder, name)), { recursive: true });
      writeFileSync(join(folder, name), text);
    }
    const store = ["--store", `file://${folder}/bucket`];
    // A case exits with 3 if it has a `message`, and otherwise with 0. --fail-on-empty changes nothing.
    const cases: [query: string, input: string, message?: RegExp][] = [
      ["| json | stauts >= 500", "app", /no line has a label stauts/],
      ["| logfmt | status >= 500", "app", /label status/],
      ['| error != ""', "app", /label error/],
      ['| json | __error__="" | status >= 500', "steps", /label status/],
      ['| json | error != ""', "steps", /label error/],
      ["| json | status = 200 and tok > 1", "app", /label tok/],
      ["max_over_time({} | json | unwrap tok [1h]) > 1", "app", /label tok/],
      ['| detected_level="warning"', "app", /detected_level is one of/],
      ['{detected_level=~"ERROR|FATAL"}', "app", /detected_level is one of/],
      ['| json | level="error"', "app", /"INFO"/],
      ['{step="Tests"} |= "x"', "steps", /has no lines/],
      ['| step="Tests" |= "x"', "steps", /"Run tests"/],
      ["ERROR", "app --since 1h", /no lines in the time range/],
      ["ERROR.*x", "app", /add -E/],
      ['|= "error: could"', "colour", /colour codes/],
      ["<nil>", "docker", /JSON escapes/],
      ["ERROR", "wide", /UTF-16/],
      ["ERROR", "hidden", /hidden.*\.cache/],
      ["ERROR", "binary", /binary files/],
      ['{app="a"} | json | stauts >= 500', "bucket", /label stauts/],
      ['{app="a"} | json | status >= 500', "bucket"],
      ["| json | status >= 500 or code >= 500", "app"],
      ["| json | rare > 1 or stauts >= 500", "app", /label stauts.*status/],
      ["| json | stauts >= 500 or rare > 1 or code > 1", "app", /label stauts.*status/],
      ["| json | rare > 1", "app"],
      ['| json | error != ""', "app"],
      ['| json | __error__ != ""', "app"],
      ['| json | level="ERROR" | cause="disk"', "app"],
      ['{step="Run tests", detected_level="error"}', "steps"],
      ['| detected_level="error"', "steps"],
      ['{detected_level="error"}', "steps"],
      ["ERROR", "clean"],
    ];
    const [, ...results] = await runCommands([
      { args: ["ingest", join(folder, "app"), "--label", "app=a", ...store] },
      ...cases.flatMap(([query, input]) => {
        const [name, ...flags] = input.split(" ");
        const source = name === "bucket" ? store : [join(folder, name!), ...flags];
        const args = ["query", query, ...source, FAIL_ON_MATCH, "-q"];
        return [{ args }, { args: [...args, "--fail-on-empty"] }];
      }),
    ]);
    const mismatches: string[] = [];
    for (const [query, input, message] of cases) {
      const expectedCode = message ? COULD_NOT_CHECK : 0;
      for (const { code, stderr } of results.splice(0, 2)) {
        const stderrMatches = message ? message.test(stderr) : stderr === "";
        if (code !== expectedCode || !stderrMatches)
          mismatches.push(`${query} ${input}: ${code} ${stderr}`);
      }
    }
    for (const [label, code] of Object.entries({ rare: 0, stauts: 3 })) {
      const args = ["query", `| json | ${label} > 1`, FAIL_ON_MATCH];
      const piped = await lokits(args, { stdin: app });
      if (piped.code !== code) mismatches.push(`piped ${label}: ${piped.code} ${piped.stderr}`);
    }
    assert.deepEqual(mismatches, []);
  }));

test("--fail-on-match on a bucket or server exits with 3 if the selector matches no lines", () =>
  inFolder(async (folder) => {
    const file = join(folder, "shop.log");
    writeFileSync(file, "2024-05-14T09:30:07Z ready\n");
    const store = ["--store", `file://${folder}/bucket`];
    const now = ["--now", "2024-05-14T10:00:00Z", ...store];
    await withFakeLoki(
      () => streamsJson(),
      async (addr) => {
        const cases: [code: number, ...args: string[]][] = [
          [0, "query", '{app="shop"} |= "boom"', ...store],
          [0, "query", "boom", ...store],
          [0, "query", '{app="shop", level="error"}', ...store],
          [3, "query", '{app="shpo", level="error"}', ...store],
          [3, "query", '{app="shop"}', "--from", "2024-06-01", ...store],
          [0, "instant-query", 'count_over_time({app="shop"}[1h]) > 1', ...now],
          [3, "instant-query", 'count_over_time({app="shop"}[1h] offset 1h)', ...now],
          [3, "query", '{app="shpo"}', ...addr],
        ];
        const [, allowed, ...results] = await runCommands([
          { args: ["ingest", file, "--label", "app=shop", "--label", "level=info", ...store] },
          { args: ["query", '{app="shpo"}', FAIL_ON_MATCH, "-q", "--allow-empty", ...addr] },
          ...cases.map(([, ...args]) => ({
            args: [...args, FAIL_ON_MATCH, "-q"],
          })),
        ]);
        assert.deepEqual([allowed!.code, allowed!.stderr], [0, ""]);
        for (const [index, [code, ...args]] of cases.entries()) {
          assert.match(results[index]!.stderr, code === 0 ? /^$/ : /nothing was checked/);
          assert.equal(results[index]!.code, code, args.join(" "));
        }
      },
    );
  }));

test("expandAngleSelectors() rewrites <…> selectors but not strings or comparisons", () => {
  assert.equal(
    expandAngleSelectors('rate(<a=">", b!~`c`>[1m]) > rate( <a="b">[1m])'),
    'rate({a=">", b!~`c`}[1m]) > rate( {a="b"}[1m])',
  );
  for (const query of ['{a="b"} |= `(<a="b">`', '{a="b"} | pattern "<a> <b>" | a < 1 or b > 2'])
    assert.equal(expandAngleSelectors(query), query);
});
