/** Tests that the traits of real logs and dashboards give right results without leaving the fast paths. */
import assert from "node:assert/strict";
import { afterEach, test } from "node:test";
import { rounds } from "../../../fixtures/rounds.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import { configureFastPaths, FAST_PATH_NAMES, takeFastPathUses } from "../../model/fast-paths.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import {
  createLayoutQuerier,
  EPOCH,
  INDEXED_LAYOUT,
  isSameMatrix,
  MEMORY,
  SECOND,
} from "../../server/routes/testing/storage-layouts.ts";
import { Random } from "../../sim/random.ts";
import { WrappedLogs } from "./operators/text/testing/wrapped-logs.ts";
import type { Querier } from "./querier.ts";

const ROWS = 300;

afterEach(() => configureFastPaths(""));

function run(querier: Querier, query: string) {
  const range = {
    kind: "range",
    start: EPOCH,
    end: EPOCH + 60n * SECOND,
    stepMs: 20_000,
    interval: 0n,
  } as const;
  return querier
    .prepare([SINGLE_TENANT], { ...range, query, limit: ROWS, direction: "forward" })
    .run(new AbortController().signal);
}

/** Returns a function that runs a query on the indexed lines, and checks it against a plain scan. */
async function load(createLine: (row: number) => string, labels = createLabels({})) {
  const entries = Array.from({ length: ROWS }, (_, row) => ({
    labels: createLabels([["app", "x"], ...labels]),
    time: EPOCH + BigInt(row + 1) * 100_000_000n,
    line: createLine(row),
    metadata: [],
  }));
  const plain = await createLayoutQuerier(entries, MEMORY);
  const indexed = await createLayoutQuerier(entries, {
    ...INDEXED_LAYOUT,
    blockSize: 400,
    cachesResults: true,
  });
  return async (query: string) => {
    configureFastPaths(FAST_PATH_NAMES.map((name) => `${name}=off`).join());
    const expected = (await run(plain, query)).result;
    configureFastPaths("");
    const { result, stats } = await run(indexed, query);
    if (!isSameMatrix(result, expected)) assert.deepEqual(result, expected, query);
    return {
      result,
      readLines: stats.scan.decompressedLines,
    };
  };
}

function countBy(labels: string, stages: string): string {
  return `sum by (${labels}) (count_over_time({app="x"} ${stages} [20s]))`;
}

function loadAccessLog() {
  const random = new Random(1);
  const shuffle = (object: object) => Object.fromEntries(random.shuffle(Object.entries(object)));
  return load((row) => {
    const headers = shuffle({ Agent: [`curl/${row % 3}`], Accept: ["*/*"], Cookie: [] });
    return JSON.stringify(
      shuffle({
        status: 200 + (row % 4),
        path: `/a${row % 5}/b`,
        took: row,
        id: row % 50,
        headers,
      }),
    );
  });
}

test("keys in any order, unused arrays and templates with $1 need no text", async () => {
  const check = await loadAccessLog();
  for (const query of [
    countBy("status, path", "| json | took > 20"),
    countBy("status", '| json status, cookie="headers.Cookie"'),
    countBy(
      "top",
      '| json | label_format top=`{{regexReplaceAll "^/([^/]*).*" .path "$1"}}` | keep top',
    ),
    countBy(
      "half",
      "| json | label_format half=`{{$s := .status}}{{with $s}}{{mulf . 0.5}} now{{end}}`",
    ),
  ])
    assert.equal((await check(query)).readLines, 0, query);
});

test("paths to and into arrays need no text", async () => {
  const check = await loadAccessLog();
  const paths = '| json a="headers.Agent[0]", b="headers.Cookie", c="headers.Accept[1]"';
  assert.equal((await check(countBy("a, b, c", paths))).readLines, 0);
});

test("any path has the same value from the index's arrays", async () => {
  const arrays = [
    "[]",
    "[1,null]",
    '["é\\n",[2]]',
    '["\\q"]',
    '[{"b":1},{"b":x}]',
    '[{"b":""}]',
    "[1 2]",
    "[{]",
    "[x,1]",
    "1",
    `["${"y".repeat(2000)}"]`,
  ];
  const check = await load((row) => `{"a":${arrays[row % arrays.length]},"z":${row % 2}}`);
  for (const path of ["a", "a[0]", "a[1]", "a[1][0]", "a[0].b", "a[1].b", "a.b"])
    for (const [by, filter] of [
      ["v, z", ""],
      ["z", '| v!=""'],
      ["z", ""],
      ["app_extracted", ""],
    ])
      await check(countBy(by!, `| json v="${path}", app="${path}", z ${filter} | __error__=""`));
});

test("an aggregation tells its inner series apart without their labels", async () => {
  const check = await loadAccessLog();
  takeFastPathUses();
  await check('sum by (status) (avg_over_time({app="x"} | json | unwrap took [20s]))');
  await check('count(count_over_time({app="x"} | json | drop took [20s]))');
  assert.ok(takeFastPathUses().seriesDigests! >= 2);
});

test("the columns drop rows even if the series need too many of them", async () => {
  const check = await load((row) =>
    Array.from({ length: 60 }, (_, key) => `k${key}=${row}`).join(" "),
  );
  const { readLines } = await check('count(rate({app="x"} | logfmt | k59 < 3 [20s]))');
  assert.ok(readLines > 0 && readLines < ROWS / 10, `${readLines}`);
});

test("filters on a wrapped line use the index, and find a value behind any escapes", async () => {
  const levels = [
    "fatal",
    String.raw`f\u0061tal`,
    String.raw`\"f\\u0061tal\"`,
    String.raw`\"f\u005Cu0061tal\"`,
  ];
  const check = await load((row) => `{"_entry":"level=${levels[row / 50] ?? "info"} agent=curl"}`);
  for (const unwrap of ["| unpack", '| json log="_entry" | line_format "{{.log}}"'])
    for (const filter of ['| logfmt | level="fatal"', '|= "fatal"']) {
      const { readLines } = await check(`{app="x"} ${unwrap} ${filter}`);
      assert.ok(readLines > 0 && readLines < ROWS / 4, `${unwrap} ${filter}: ${readLines}`);
    }
});

test("a log query uses the columns that a metric query has cached", async () => {
  const check = await load((row) =>
    JSON.stringify({ log: `level=${row === 7 ? "fatal" : "info"} fatal=0` }),
  );
  const stages = '| json | line_format "{{.log}}" | logfmt';
  await check(countBy("level", stages));
  const { readLines } = await check(`{app="x"} ${stages} | level="fatal"`);
  assert.ok(readLines > 0 && readLines < ROWS / 10, `${readLines}`);
});

test("any pipeline on shuffled or wrapped fields has the result of a plain scan", async () => {
  for (let seed = 0; seed < rounds(6); seed++) {
    const random = new WrappedLogs(seed);
    const format =
      seed % 2
        ? random.format()
        : { wrappers: [], content: random.pick(["json", "logfmt"] as const) };
    const check = await load(
      () => (seed % 2 ? random.line(format) : random.shuffledLine(format.content)),
      random.labels(),
    );
    for (let count = 0; count < 10; count++) {
      const log = `{app="x"} ${random.pipeline(format)}`;
      await check(
        random.metric(`${log} ${random.pick(['| __error__=""', "| drop __error__"])}`, "[20s]"),
      );
      await check(log);
    }
  }
});

test("an infinite average, unpadded base64 and petabytes", async () => {
  const check = await load((row) => `v=${["+Inf", 1, 2][row % 3]} id=${row % 3} part=YWI size=2PB`);
  for (const query of [
    'avg(max_over_time({app="x"} | logfmt | unwrap v [20s]) by (id)) > 2',
    countBy("", '| logfmt | label_format text="{{b64dec .part}}" | text="ab"'),
    countBy("", "| logfmt | size > 1PB | size < 2.5PiB"),
  ]) {
    const { result } = await check(query);
    assert.ok(result.kind === "matrix" && result.series.length === 1, query);
  }
});
