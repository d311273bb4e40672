/**
 * Tests that pathological queries either succeed or fail with an error that names the exceeded
 * limit. Each query also has a generous CPU time limit, which only catches runaway work.
 */
import assert from "node:assert/strict";
import { cpuUsage } from "node:process";
import { test } from "node:test";
import { unlimitedMemory } from "../lib/concurrency/memory-budget.ts";
import { createLabels } from "../lib/labels/labels.ts";
import { compileRegex } from "../lib/regex/regex.ts";
import { DEFAULT_LIMITS } from "../model/default-limits.ts";
import { BadRequest, LimitExceeded } from "../model/errors.ts";
import type { Limits } from "../model/limits.ts";
import type { QueryResult } from "../model/result.ts";
import { newScanStats } from "../model/stats.ts";
import type { QueryParams } from "../query/engine/plan/params.ts";
import { MemoryScanner, type TestEntry } from "../query/engine/scan/memory-scanner.ts";
import { evaluate } from "../query/engine/testing/evaluate.ts";
import { parseQuery } from "./syntax/parse.ts";

const MAX_CPU_MS = 10_000;
const EPOCH = 1_700_002_800_000_000_000n;
const SECOND = 1_000_000_000n;
const YEAR = 365n * 86_400n * SECOND;
const CLOCK = { now: () => EPOCH, nowMs: () => 0, ticksMs: () => 0, sleep: async () => {} };
const PARAMS = {
  start: EPOCH,
  end: EPOCH + 60n * SECOND,
  step: 10n * SECOND,
  interval: 0n,
  limit: 1000,
  direction: "forward",
  instant: false,
} as const;

interface RunOptions {
  readonly lines?: readonly string[];
  readonly entries?: readonly TestEntry[];
  readonly params?: Partial<QueryParams>;
  readonly limits?: Partial<Limits>;
}

function createEntries(lines: readonly string[], labels = { app: "x" }): TestEntry[] {
  return lines.map((line, index) => ({
    labels: createLabels(labels),
    time: EPOCH + BigInt(index + 1) * 1_000_000n,
    line,
    metadata: [],
  }));
}

async function runQuery(
  query: string,
  { lines = ["x"], entries, params, limits }: RunOptions = {},
) {
  const start = cpuUsage();
  try {
    return await evaluate(
      parseQuery(query),
      { ...PARAMS, ...params, limits: { ...DEFAULT_LIMITS, ...limits } },
      {
        scanner: new MemoryScanner(entries ?? createEntries(lines)),
        clock: CLOCK,
        stats: newScanStats(),
        memory: unlimitedMemory(),
      },
    );
  } finally {
    const { user, system } = cpuUsage(start);
    const ms = (user + system) / 1000;
    assert.ok(ms < MAX_CPU_MS, `${Math.round(ms)} ms for ${query.slice(0, 100)}`);
  }
}

/** Asserts that the query fails with a 4xx error that matches `message`. */
async function assertRejected(
  query: string,
  message: RegExp,
  options: RunOptions = {},
): Promise<void> {
  await assert.rejects(runQuery(query, options), (error: unknown) => {
    assert.ok(error instanceof BadRequest, String(error));
    assert.equal(Math.floor(error.status / 100), 4);
    assert.match(error.message, message);
    return true;
  });
}

/** Asserts that the query exceeds the named limit, and that the error message includes a number. */
async function assertLimitExceeded(
  query: string,
  limit: string,
  options: RunOptions = {},
): Promise<void> {
  await assert.rejects(runQuery(query, options), (error: unknown) => {
    assert.ok(error instanceof LimitExceeded, String(error));
    assert.equal(error.limit, limit);
    assert.match(error.message, /\d/);
    return true;
  });
}

function countResults(result: QueryResult): number {
  if (result.kind === "streams") {
    return result.streams.reduce((sum, { entries }) => sum + entries.length, 0);
  }
  if (result.kind === "matrix") return result.series.length;
  return result.kind === "vector" ? result.samples.length : 1;
}

test("oversized queries are rejected", async () => {
  const size = 1_000_000;
  await assertRejected(`{app="${"x".repeat(size)}"}`, /input size too long \(1000008 > 131072\)/);
  await assertRejected("(".repeat(size), /input size too long/);
  await assertRejected("\u{1f600}".repeat(size), /input size too long/);
  await assertRejected(`{app="x"} ${"|=`x` ".repeat(25_000)}`, /input size too long/);
  await assertRejected(`${"+1".repeat(60_000)}`, /too many tokens \(\d+ > 50000\)/);
});

test("deeply nested queries are rejected", async () => {
  const nested = (open: string, inner: string, close: string, times: number) =>
    open.repeat(times) + inner + close.repeat(times);
  const rate = 'rate({app="x"}[1m])';
  await assertRejected(
    nested("(", rate, ")", 10_000),
    /parentheses nest too deep \(1000\d > 128\)/,
  );
  await assertRejected("(".repeat(10_000), /parentheses nest too deep \(10000 > 128\)/);
  await assertRejected(nested("sum(", rate, ")", 10_000), /nest too deep/);
  await assertRejected(
    `{app="x"} | ${nested("(", "a=`1`", ")", 10_000)}`,
    /parentheses nest too deep \(10000 > 128\)/,
  );
  await assertRejected(
    `${rate}${` + ${rate}`.repeat(1500)}`,
    /query nests too deep \(\d+ > 1000\)/,
  );
  await assertRejected(`{app="x"} | a=\`1\`${" or a=`1`".repeat(5000)}`, /query nests too deep/);
  await assertRejected(`{app="x"} | a=\`1\`${",a=`1`".repeat(5000)}`, /query nests too deep/);
  assert.equal(countResults(await runQuery(nested("(", rate, ")", 100))), 1);
  assert.equal(countResults(await runQuery(`${rate}${` + ${rate}`.repeat(200)}`)), 1);
  assert.equal(countResults(await runQuery(`1${"^1".repeat(900)}`)), 1);
});

test("long pipelines run, up to the stage limit", async () => {
  const line = `a=1 b="x" ${"y".repeat(300)}`;
  const chains = [
    "|= `y` ".repeat(1000),
    "!= `z` ".repeat(1000),
    "|~ `y+` ".repeat(1000),
    "| json ".repeat(1000),
    "| logfmt ".repeat(1000),
    "| regexp `(?P<c>y+)` ".repeat(1000),
    "| pattern `<c>=<_>` ".repeat(1000),
    "| label_format c=`{{.a}}` ".repeat(1000),
    "| decolorize ".repeat(1000),
    "| keep app ".repeat(1000),
    `| logfmt ${Array.from({ length: 5000 }, (_, index) => `c${index}="a"`).join(",")}`,
    `| json ${Array.from({ length: 5000 }, (_, index) => `c${index}="a"`).join(",")}`,
    `| drop ${Array.from({ length: 5000 }, (_, index) => `c${index}`).join(",")}`,
    `|= \`y\`${" or `z`".repeat(2000)}`,
  ];
  for (const chain of chains) {
    const result = await runQuery(`{app="x"} ${chain}`, { lines: [line, line] });
    assert.equal(countResults(result), 2, chain.slice(0, 30));
  }
  await assertRejected(`{app="x"} ${"| json ".repeat(1001)}`, /too many stages \(1001 > 1000\)/);
});

/**
 * Patterns that cause catastrophic backtracking, each with a function that builds a triggering text
 * of about `size` bytes.
 */
const BACKTRACKING_CASES: readonly (readonly [pattern: string, text: (size: number) => string])[] =
  [
    ["(a+)+$", (size) => `${"a".repeat(size)}!`],
    ["(a*)*b", (size) => "a".repeat(size)],
    ["(a|a)*b", (size) => "a".repeat(size)],
    ["(a|aa)+$", (size) => `${"a".repeat(size)}!`],
    ["(.*a){20}b", (size) => "a".repeat(size)],
    ["(x+x+)+y", (size) => "x".repeat(size)],
    ["([a-zA-Z]+)*\\d", (size) => "q".repeat(size)],
    ["^(([a-z])+.)+[A-Z]([a-z])+$", (size) => "a".repeat(size)],
    ["(a?){30}a{30}c", (size) => "a".repeat(size)],
    [".*.*.*=.*", (size) => "x".repeat(size)],
    ["(?:\\s*\\S+\\s*)*;", (size) => "a ".repeat(size / 2)],
    ['<(\\w+)(?:\\s+\\w+="[^"]*")*>$', (size) => '<a b="c" '.repeat(size / 9)],
    ["(\\w+\\s?)*:$", (size) => "word ".repeat(size / 5)],
    ["^(\\d+\\.?)+x$", (size) => "1.".repeat(size / 2)],
    ["(é|é)*ü", (size) => "é".repeat(size / 2)],
    ["[ab]*a[ab]{12}c", (size) => "abaabbab".repeat(size / 8)],
  ];

test("patterns with catastrophic backtracking finish on long lines", async () => {
  for (const [pattern, text] of BACKTRACKING_CASES) {
    const line = text(100_000);
    for (const stage of [`|~ \`${pattern}\``, `| logfmt a | a=~\`${pattern}\``]) {
      assert.equal(
        countResults(await runQuery(`{app="x"} ${stage}`, { lines: [line] })),
        0,
        pattern,
      );
    }
    await runQuery(`{app="x"} | regexp \`(?P<a>${pattern})\``, { lines: [line] });
    // The pattern goes into a template string, so its backslashes are doubled and its quotes
    // replaced.
    await runQuery(
      `{app="x"} | line_format \`{{ regexReplaceAll "${pattern.replaceAll("\\", "\\\\").replaceAll('"', "'")}" __line__ "x" }}\``,
      { lines: [line] },
    );
  }
});

test("catastrophic patterns match in linear time", () => {
  for (const [pattern, text] of BACKTRACKING_CASES) {
    const regex = compileRegex(pattern);
    const bytes = (size: number) => new TextEncoder().encode(text(size));
    assertLinearTime(pattern, 100_000, (size) => {
      const line = bytes(size);
      return () => regex.testBytes(line, 0, line.length);
    });
  }
});

/**
 * Asserts that doubling the input multiplies the time by at most 2.5. It compares across three
 * doublings to reduce noise; quadratic work would take 64 times as long. It measures CPU time,
 * because wall time is unreliable on a busy machine.
 */
function assertLinearTime(
  name: string,
  size: number,
  prepare: (size: number) => () => unknown,
): void {
  const small = prepare(size);
  const large = prepare(8 * size);
  let smallMs = Number.POSITIVE_INFINITY;
  let largeMs = Number.POSITIVE_INFINITY;
  for (let round = 0; round < 40; round++) {
    smallMs = Math.min(smallMs, measureCpuMs(small));
    largeMs = Math.min(largeMs, measureCpuMs(large));
    if (round >= 2 && largeMs <= 2.5 ** 3 * smallMs) return;
  }
  assert.fail(`${name}: ${smallMs} ms for ${size}, ${largeMs} ms for eight times that`);
}

function measureCpuMs(work: () => unknown): number {
  const start = cpuUsage();
  work();
  const { user, system } = cpuUsage(start);
  return (user + system) / 1000;
}

test("oversized patterns are rejected", async () => {
  for (const pattern of ["(a{1000}){1000}", "((a{100}){100}){100}", "(x{1000}y{1000}){1000}"]) {
    await assertRejected(`{app=~"${pattern}"}`, /invalid repeat count|too large/);
    await assertRejected(`{app="x"} |~ "${pattern}"`, /invalid repeat count|too large/);
    await assertRejected(
      `{app="x"} | regexp "(?P<a>${pattern})"`,
      /invalid repeat count|too large/,
    );
  }
  await assertRejected(
    `{app="x"} |~ "${"(".repeat(5000)}x${")".repeat(5000)}"`,
    /expression nests too deeply/,
  );
  const words = Array.from({ length: 10_000 }, (_, index) => `w${index}`).join("|");
  assert.equal(
    countResults(await runQuery(`{app="x"} |~ "${words}"`, { lines: ["x".repeat(100_000)] })),
    0,
  );
  assert.equal(countResults(await runQuery(`{app=~"${words}|x"}`)), 1);
});

test("repeated wildcards stay within limits", async () => {
  const line = "a.b=c ".repeat(20_000);
  const stages = `|~ ".*" |~ ".*.*.*" !~ ".*x.*x.*" |~ "(.*)(.*)(.*)" | regexp "(?P<a>.*)(?P<b>.*)" | a=~".*" | b!~".+"`;
  assert.equal(
    countResults(await runQuery(`{app=~".*", app=~".+"} ${stages}`, { lines: [line] })),
    1,
  );
  await assertRejected('{app=~".*"}', /at least one regexp or equality matcher/);
  const replaced = `label_replace(count_over_time({app="x"}[1m]), "a", "${"$0".repeat(1000)}", "app", ".*")`;
  assert.equal(countResults(await runQuery(replaced)), 1);
  // Each nested call doubles the label's value.
  let doubled = 'count_over_time({app="x"}[1m])';
  for (let times = 0; times < 40; times++) {
    doubled = `label_replace(${doubled}, "app", "$0$0", "app", ".*")`;
  }
  await assertLimitExceeded(doubled, "label_replace_size");
});

test("tiny steps over years exceed the resolution limit", async () => {
  const years = { start: EPOCH - 50n * YEAR, end: EPOCH + 50n * YEAR };
  const query = 'rate({app="x"}[1m])';
  const message = /maximum resolution of 11,000 points/;
  await assertRejected(query, message, { params: { ...years, step: 1_000_000n } });
  await assertRejected(query, message, { params: { ...years, step: 1000n * SECOND } });
  await assertRejected("1", message, { params: { ...years, step: SECOND } });
  await assertRejected("vector(1)", message, { params: { ...years, step: SECOND } });
  // This step gives 10,000 points, which is within the limit.
  const many = { ...years, step: YEAR / 100n };
  for (const range of ["1ms", "100y", "0"]) {
    assert.ok(countResults(await runQuery(`rate({app="x"}[${range}])`, { params: many })) <= 1);
  }
  const quantile = 'quantile_over_time(0.5, {app="x"} | logfmt | unwrap a [100y])';
  const lines = Array.from({ length: 5000 }, (_, index) => `a=${index}`);
  assert.ok(countResults(await runQuery(quantile, { params: many, lines })) >= 1);
});

test("unbounded templates hit their limits", async () => {
  const check = async (template: string, limit: string) => {
    await assertLimitExceeded(`{app="x"} | line_format \`${template}\``, limit);
    await assertLimitExceeded(`{app="x"} | label_format a=\`${template}\``, limit);
  };
  await check('{{ repeat 1000000000 "x" }}', "template_size");
  await check('{{ repeat 10000 (repeat 10000 "x") }}', "template_size");
  await check('{{ alignLeft 2000000000 "x" }}', "template_size");
  await check('{{ indent 2000000000 "x" }}', "template_size");
  await check(
    '{{ define "t" }}{{ template "t" . }}{{ end }}{{ template "t" . }}',
    "template_depth",
  );
  await check('{{ repeat 1000000 "x" | count "a*" }}', "template_matches");
  await check('{{ regexReplaceAll "" (repeat 1000000 "x") "y" }}', "template_matches");
  const list = `(fromJson "[${"1,".repeat(200)}1]")`;
  await check(
    `{{ range ${list} }}{{ range ${list} }}{{ range ${list} }}x{{ end }}{{ end }}{{ end }}`,
    "template_steps",
  );
  const big = '{{ $t := repeat 1000000 "xy" }}';
  await check(
    `${big}{{ range ${list} }}{{ range ${list} }}{{ contains "z" $t }}{{ end }}{{ end }}`,
    "template_steps",
  );
  await check(`${big}{{ range ${list} }}{{ count "(x+)+z|x" $t }}{{ end }}`, "template_matches");
  await check(`${big}{{ range ${list} }}{{ count "(x+)+z" $t }}{{ end }}`, "template_steps");
  await check(`{{ printf "%999999v" ${list} }}`, "template_size");
  await assertLimitExceeded(
    `{app="x"} | logfmt | line_format \`${"{{.a}}".repeat(5000)}\``,
    "template_size",
    {
      lines: [`a=${"x".repeat(2000)}`],
    },
  );
  // The templates of a row share one budget of 300,000 matches, and each stage here uses 50,000.
  const work = `| label_format a=\`{{ count "x" (repeat 50000 "x") }}\` `;
  assert.equal(countResults(await runQuery(`{app="x"} ${work.repeat(5)}`)), 1);
  await assertLimitExceeded(`{app="x"} ${work.repeat(7)}`, "template_matches");
  // One such stage fits a row's budget, but over many rows it exceeds the query's.
  const many = { lines: Array.from({ length: 2000 }, () => "x") };
  await assertLimitExceeded(`{app="x"} ${work}`, "template_work", many);
  await assertLimitExceeded(`count_over_time({app="x"} ${work} [1m])`, "template_work", many);
  // Work in proportion to the length of the line is allowed.
  const long = { lines: Array.from({ length: 200 }, () => "x y ".repeat(10_000)) };
  const typicalTemplate =
    '| line_format `{{ count "x" __line__ }} {{ regexReplaceAll "x (y)" __line__ "$1" }}`';
  assert.equal(countResults(await runQuery(`{app="x"} ${typicalTemplate}`, long)), 200);
  // The remaining templates make their rows far larger than the input.
  const doubling = "| label_format a=`{{.a}}{{.a}}x` ".repeat(60);
  await assertLimitExceeded(`{app="x"} ${doubling}`, "template_growth");
  const lines = Array.from({ length: 2000 }, () => "x");
  for (const text of [
    "{{ repeat 100000 __line__ }}",
    "{{ printf `%99999s` __line__ }}".replaceAll("`", '"'),
  ]) {
    await assertLimitExceeded(`{app="x"} | line_format \`${text}\``, "template_growth", { lines });
    await assertLimitExceeded(
      `bytes_over_time({app="x"} | line_format \`${text}\` [1m])`,
      "template_growth",
      {
        lines,
      },
    );
    await assertLimitExceeded(
      `sum by (a) (count_over_time({app="x"} | label_format a=\`${text}\` [1m]))`,
      "template_growth",
      { lines },
    );
  }
  // A template of labels runs once for each of their values, and the limit applies to those runs.
  await assertLimitExceeded(
    'sum by (a) (count_over_time({app="x"} | logfmt | label_format a=`{{ printf "%99999s" .n }}` [1m]))',
    "template_growth",
    { lines: lines.map((_, index) => `n=${index}`) },
  );
});

test("100,000 label sets hit the series and memory limits", async () => {
  const lines = Array.from({ length: 100_000 }, (_, index) => `{"id":${index},"v":1}`);
  const entries = createEntries(lines).map((entry) => ({ ...entry, time: EPOCH + 1n }));
  const instantParams = { start: EPOCH + SECOND, end: EPOCH + SECOND, instant: true };
  const counted = 'count_over_time({app="x"} | json [1m])';
  await assertLimitExceeded(counted, "max_query_series", { entries, params: instantParams });
  await assertLimitExceeded(`sum by (id) (${counted})`, "max_query_series", { entries });
  const memory = { maxQueryMemoryBytes: 10_000_000 };
  await assertLimitExceeded(`topk(1, ${counted})`, "max_query_memory_bytes", {
    entries,
    limits: memory,
  });
  // Series whose labels no result shows keep only a hash, which is charged too.
  await assertLimitExceeded(`count(${counted})`, "max_query_memory_bytes", {
    entries,
    limits: { maxQueryMemoryBytes: 5_000_000 },
  });
  // Log queries have no series limit, and an aggregation to one series stays within it.
  assert.equal(
    countResults(await runQuery('{app="x"} | json', { entries, params: { limit: 5000 } })),
    5000,
  );
  assert.equal(
    countResults(await runQuery(`count(${counted})`, { entries, params: instantParams })),
    1,
  );
});

test("large group_left joins hit the series and memory limits", async () => {
  const lines = Array.from({ length: 3000 }, (_, index) => `a=${index % 3} b=${index}`);
  const wide = 'count_over_time({app="x"} | logfmt [1m])';
  // A step of 10 ms gives about 6,000 points for each of the 3,000 series.
  const options = { lines, params: { step: 10_000_000n, end: EPOCH + 60n * SECOND } };
  const memory = { ...options, limits: { maxQueryMemoryBytes: 20_000_000 } };
  const joined = `${wide} * on(a) group_left sum by (a) (${wide})`;
  await assertLimitExceeded(joined, "max_query_series", {
    ...options,
    params: { step: 10n * SECOND },
  });
  await assertLimitExceeded(joined, "max_query_memory_bytes", memory);
  await assertLimitExceeded(`${wide} * on(a, b) ${wide}`, "max_query_memory_bytes", memory);
  await assertLimitExceeded(`${wide} and ${wide}`, "max_query_memory_bytes", memory);
  await assert.rejects(
    runQuery(`${wide} * on(a) group_left ${wide}`, { lines }),
    /many-to-many matching not allowed/,
  );
});

test("parsers handle very wide and very deep lines", async () => {
  const numbers = Array.from({ length: 20_000 }, (_, index) => index);
  const json = `{${numbers.map((number) => `"k${number}":${number}`).join(",")}}`;
  const logfmt = numbers.map((number) => `k${number}=${number}`).join(" ");
  assert.equal(countResults(await runQuery('{app="x"} | json', { lines: [json] })), 1);
  assert.equal(countResults(await runQuery('{app="x"} | logfmt', { lines: [logfmt] })), 1);
  assert.equal(
    countResults(
      await runQuery('{app="x"} | json | logfmt | unpack | keep k1', { lines: [json, logfmt] }),
    ),
    2,
  );
  const deep = '{"a":'.repeat(100_000);
  assert.equal(
    countResults(await runQuery('{app="x"} | json | unpack | json b="a.a.a"', { lines: [deep] })),
    1,
  );
});

test("parsers handle keys with long runs of whitespace", async () => {
  const blanks = " ".repeat(300_000);
  const lines = [`{"a${blanks}b":1}`, `{"${blanks}":1}`, `a${"\u00a0".repeat(100_000)}b=1`];
  for (const stage of ["| json", "| logfmt", "| unpack", '| json x="a"', '| logfmt x="a"']) {
    assert.equal(
      countResults(await runQuery(`{app="x"} ${stage} | keep app`, { lines })),
      3,
      stage,
    );
  }
});

test("filters and unwrap handle million-digit numbers", async () => {
  const lines = [
    "9".repeat(1_000_000),
    `${"9".repeat(1_000_000)}s`,
    `0.${"0".repeat(1_000_000)}1`,
  ].map((text) => `a=${text}`);
  for (const threshold of ["1", "1s", "1KB"]) {
    assert.equal(
      countResults(await runQuery(`{app="x"} | logfmt | a > ${threshold}`, { lines })) > 0,
      true,
    );
  }
  for (const unwrap of ["a", "duration(a)", "bytes(a)"]) {
    await runQuery(`sum_over_time({app="x"} | logfmt | unwrap ${unwrap} | __error__="" [1m])`, {
      lines,
    });
  }
});
