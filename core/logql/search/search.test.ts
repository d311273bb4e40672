/**
 * Tests the search syntax, such as `timeout -debug status>=500`, by translating it to LogQL and
 * running that on stored lines. Each generated search comes with a JavaScript predicate that gives
 * the expected result.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { createLabels } from "../../lib/labels/labels.ts";
import { BadRequest } from "../../model/errors.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import type { Querier } from "../../query/engine/querier.ts";
import {
  createLayoutQuerier,
  EPOCH,
  MEMORY,
  runRangeQuery,
  SECOND,
} from "../../server/routes/testing/storage-layouts.ts";
import { Random } from "../../sim/random.ts";
import { parseQuery } from "../syntax/parse.ts";
import { splitInput } from "./input.ts";
import { quotePhrase } from "./parse.ts";
import { findWiderReading, getPrecedenceWarning } from "./readings.ts";
import { compileSearch, translateSearch } from "./translate.ts";

type Fields = Record<string, string>;

interface Sample {
  readonly line: string;
  readonly app: string;
  readonly level: string;
  readonly fields: Fields;
  readonly metadata: Fields;
}

interface GeneratedSearch {
  readonly text: string;
  /** `isExcluded` is set under an odd number of negations. */
  readonly matches: (sample: Sample, isExcluded: boolean) => boolean;
}

/** A storage layout with all entries flushed to small blocks that have index segments. */
const INDEXED = { ...MEMORY, blockSize: 1024, flushedTenths: 10, hasSegments: true };
const WORDS = ["lease", "Lease", "timeout", "runtime", "--force", "connect()", "a.b", "größe"];
const IDS = ["4bf92f3577b34da6", "00f067aa0ba902b7", "A-1420"];
const FIELD_VALUES = {
  status: ["200", "500", "5000", "none"],
  took: ["900ms", "2s", "long"],
  user: ["ann", "anna", "bob"],
  offset: ["1", "2"],
};

function generateSample(random: Random, index: number): Sample {
  const level = random.pick(["info", "warn", "error", "fatal"]);
  const fields: Fields = {};
  for (const [name, values] of Object.entries(FIELD_VALUES)) {
    if (random.chance(0.6)) fields[name] = random.pick(values);
  }
  const words = [`#${index}`, random.pick(WORDS), random.pick([...WORDS, ...IDS])];
  // This assignment is part of the message, so `tries=1` must find it as text.
  if (random.chance(0.3)) words.push(`(tries=${random.pick(["1", "10", "1.5"])}),`);
  const message = words.join(" ");
  const pairs = Object.entries(fields).map(([name, value]) => `${name}=${value}`);
  const line = random.pick([
    JSON.stringify({ level, message, ...fields }),
    `level=${level} message="${message}" ${pairs.join(" ")}`,
    `${level.toUpperCase()} ${message} ${pairs.join(" ")}`,
  ]);
  const metadata: Fields = {};
  if (random.chance(0.5)) metadata["detected_level"] = level;
  if (random.chance(0.3)) metadata[random.pick(["trace_id", "session"])] = random.pick(IDS);
  return { line, app: random.pick(["payments", "payroll", "web"]), level, fields, metadata };
}

/** Lower-case text matches in any case; other text must match exactly. */
function containsText(line: string, text: string): boolean {
  return (text === text.toLowerCase() ? line.toLowerCase() : line).includes(text);
}

function generateTerm(random: Random): GeneratedSearch {
  const word = random.pick(WORDS);
  const phrase = `${word} ${random.pick(WORDS)}`;
  const id = random.pick(IDS);
  const [name, values] = random.pick(Object.entries(FIELD_VALUES));
  const value = random.pick(values);
  const terms: [string, GeneratedSearch["matches"]][] = [
    [word, ({ line }) => containsText(line, word)],
    [quotePhrase(phrase), ({ line }) => containsText(line, phrase)],
    ["*", () => true],
    ["time*", ({ line }) => line.includes("timeout")],
    ["*time", ({ line }) => line.includes("runtime")],
    [id, ({ line, metadata }) => line.includes(id) || Object.values(metadata).includes(id)],
    [`session=${id}`, ({ metadata }) => metadata["session"] === id],
    [`${name}=${value}`, ({ fields }) => fields[name] === value],
    [`${name}!="${value}"`, ({ fields }) => fields[name] !== value],
    [`${name}:'${value}'`, ({ fields }) => fields[name] === value],
    ["@status:5xx", ({ fields }) => fields["status"] === "500"],
    ["status:>=500", ({ fields }) => Number(fields["status"]) >= 500],
    ["app:web", ({ app }) => app === "web"],
    ["level:warn", ({ level }) => level === "warn"],
    [`${name}=*`, ({ fields }) => name in fields],
    // An exclusion does not look inside the field `message`.
    [
      "tries=1",
      ({ line }, isExcluded) =>
        line.includes("tries=1)") && !(isExcluded && line.includes("message")),
    ],
    ["user=an*", ({ fields }) => fields["user"]?.startsWith("an") === true],
    ["user=~(ann|bob)", ({ fields }) => fields["user"] === "ann" || fields["user"] === "bob"],
    ["status >= 500", ({ fields }) => Number(fields["status"]) >= 500],
    ["offset<2", ({ fields }) => fields["offset"] === "1"],
    ["took>1.5s", ({ fields }) => fields["took"] === "2s"],
    ["app=web", ({ app }) => app === "web"],
    ["app=pay*", ({ app }) => app.startsWith("pay")],
    ["level=error", ({ level }) => level === "error" || level === "fatal"],
    ["level=WARNING", ({ level }) => level === "warn"],
    ["level=unknown", () => false],
    ["level>info", ({ level }) => level !== "info"],
    ["level=~warn|info", ({ level }) => level === "warn" || level === "info"],
  ];
  const [text, matches] = random.pick(terms);
  return { text, matches };
}

function generateSearch(random: Random, depth: number): GeneratedSearch {
  if (depth === 0 || random.chance(0.2)) return generateTerm(random);
  const left = generateSearch(random, depth - 1);
  const right = generateSearch(random, depth - 1);
  // A second hyphen would be read as text, as in `--force`.
  const not = left.text.startsWith("-") ? "NOT " : random.pick(["-", "NOT "]);
  return random.pick<GeneratedSearch>([
    { text: not + left.text, matches: (sample, isExcluded) => !left.matches(sample, !isExcluded) },
    {
      text: `(${left.text} OR ${right.text})`,
      matches: (...input) => left.matches(...input) || right.matches(...input),
    },
    {
      text: `(${left.text}${random.pick([" ", " AND "])}${right.text})`,
      matches: (...input) => left.matches(...input) && right.matches(...input),
    },
  ]);
}

function createQuerierWith(
  samples: readonly Partial<Sample>[],
  layout = INDEXED,
): Promise<Querier> {
  const entries = samples.map(({ line = "", app = "web", metadata = {} }, index) => ({
    labels: createLabels({ app }),
    time: EPOCH + SECOND + BigInt(index) * 1_000_000n,
    line,
    metadata: createLabels(metadata),
  }));
  return createLayoutQuerier(entries, layout);
}

/** Returns the sorted lines of a log query, and the statistics of its scan. */
async function findLines(querier: Querier, query: string) {
  const range = { start: EPOCH, end: EPOCH + 60n * SECOND, stepMs: 1000, interval: 0n };
  const request = { kind: "range", query, ...range, limit: 1000, direction: "forward" } as const;
  const { batches, scan } = querier.lines([SINGLE_TENANT], request, new AbortController().signal);
  const lines: string[] = [];
  for await (const batch of batches) lines.push(...batch.map(({ line }) => line));
  return { lines: lines.sort(), scan };
}

async function countLines(querier: Querier, query: string): Promise<number> {
  const result = await runRangeQuery(querier, `sum(count_over_time(${query} [1h]))`);
  assert.equal(result.kind, "matrix");
  return result.series[0]?.values.at(-1) ?? 0;
}

test("generated searches find and count the same lines as a direct evaluation", async () => {
  const random = new Random(1);
  const samples = Array.from({ length: 120 }, (_, index) => generateSample(random, index));
  const queriers = [await createQuerierWith(samples, MEMORY), await createQuerierWith(samples)];
  for (let round = 0; round < 120; round++) {
    const { text, matches } = generateSearch(random, round % 3);
    // The result must be the same whether or not `app` is known to be a stream label.
    const isStreamLabel = async (name: string) => name === "app" && random.chance(0.5);
    const query = await translateSearch(splitInput(text), { isStreamLabel });
    const expected = samples.filter((sample) => matches(sample, false)).map(({ line }) => line);
    const querier = random.pick(queriers);
    assert.deepEqual((await findLines(querier, query)).lines, expected.sort(), `${text}\n${query}`);
    assert.equal(await countLines(querier, query), expected.length, `${text}\n${query}`);
  }
});

test("index segments spare common searches from reading the lines that do not match", async () => {
  const routine = Array.from({ length: 500 }, (_, index) => ({
    line: `{"msg":"served ${index}","status":200,"user":"bob"}`,
    metadata: { detected_level: "info", request: `request-${index}` },
  }));
  const line = String.raw`{"msg":"Timeout of order_id=4711, 00f067aa0ba902b7","status":502,"user":"ann","at":"\/api\/orders db:5432 \uacb0\uc81c","tags":["vip"]}`;
  const metadata = { detected_level: "error", request: "4bf92f3577b34da6" };
  const querier = await createQuerierWith([...routine, { line, metadata }]);
  for (const text of [
    "timeout",
    "time*",
    "4bf92f3577b34da6",
    "00f067aa0ba902b7",
    "level=error",
    "status>=500",
    "user=ann",
    "status=502",
    "user!=bob",
    "order_id=4711",
    "level>=info user=ann",
    "user=ann OR expired",
    "user:ann",
    "db:5432",
    "status=5xx",
    "tags=vip",
    "/api/orders",
    "결제",
  ]) {
    const { lines, scan } = await findLines(querier, compileSearch(splitInput(text)));
    assert.deepEqual(lines, [line], text);
    // The 500 routine lines fill more than 20 blocks of 1 KiB.
    assert.ok(scan.blocksSkipped >= 20, `${text} skipped ${scan.blocksSkipped} blocks`);
  }
});

test("counts by a field or a level read no text, and a field decides against a longer value", async () => {
  const entries = Array.from({ length: 600 }, (_, index) => ({
    line: `{"msg":"retried id=7","id":${[7, 70, 17][index % 3]},"zone":"${"ab"[index % 2]}"}`,
    metadata: { detected_level: index % 6 === 0 ? "error" : "info" },
  }));
  const querier = await createQuerierWith(entries);
  for (const [text, expected] of [
    ["id=7", 200],
    ["id!=7", 400],
    ["zone=a", 300],
    ["level=error", 100],
    ["level=info zone!=a", 300],
  ] as const) {
    const query = compileSearch(splitInput(text));
    assert.equal(await countLines(querier, query), expected, text);
    assert.equal((await measureCount(querier, query)).blocksRead, 0, text);
  }
});

test("pruning keeps lines whose label comes from elsewhere than the regexp stage", async () => {
  const querier = await createQuerierWith([
    { line: "needle" },
    { line: "metadata", metadata: { the_name: "x" } },
  ]);
  // `| json` extracts `the_name` from both lines, although neither contains that text.
  const parsed = await createQuerierWith([
    { line: '{"the":{"name":1}}' },
    { line: '{"th\\u0065_name":1}' },
  ]);
  const query = '{app="web"} | json | regexp "(?P<the_name>needle)" | the_name!=""';
  assert.equal((await findLines(querier, query)).lines.length, 2);
  assert.equal((await findLines(parsed, query)).lines.length, 2);
});

test("text that only resembles syntax is searched for as it is", async () => {
  const lines = ["List<String>", '{"status":500}', "/users/{id}", "YWI==", "a->b", "x***", "-"];
  const querier = await createQuerierWith(lines.map((line) => ({ line })));
  for (const text of lines) {
    const found = await findLines(querier, compileSearch(splitInput(text)));
    assert.deepEqual(found.lines, lines.filter((line) => line.includes(text)).sort());
  }
});

test("words start after colour codes and escaped newlines", async () => {
  const lines = ["\x1b[36mtimeout=5\x1b[0m", '{"msg":"failed\\ntimeout=5"}'];
  const querier = await createQuerierWith(lines.map((line) => ({ line })));
  for (const text of ["time*", "timeout=5"])
    assert.deepEqual((await findLines(querier, compileSearch(splitInput(text)))).lines, lines);
});

test("a search may follow LogQL", () => {
  for (const [text, expected] of [
    ['{a="b"} (X OR Y) Z', '{a="b"} |= "X" or "Y" |= "Z"'],
    // The empty filter keeps `!= "Y"` from being parsed as a matcher of `drop x`.
    ['{a="b"} | drop x -Y', '{a="b"} | drop x |= "" != "Y"'],
    ['{a="b"} # note\nX', '{a="b"} # note\n|= "X"'],
    ['{a="b"} | sort by n | first 3 X', '{a="b"} |= "X" | sort by n | first 3'],
    ['{a="b"} | jsn', '{a="b"} | jsn'],
  ] as const)
    assert.equal(compileSearch(splitInput(text)), expected);
});

test("mistakes are reported instead of being searched for", () => {
  for (const [text, message] of [
    ["(a OR b", /missing "\)" at column 8/],
    ["a b)", /unmatched "\)"/],
    ["a OR", /expected a search term/],
    ['"a b', /unclosed quote/],
    ["status>=5xx", /status>= needs a value like 500/],
    ["took>=+1s", /needs a value like/],
    ["status>=", /expected a value/],
    ["app=(a OR b)", /app=a OR app=b/],
    ["timeout | json", /\| is not a search operator/],
    ["(".repeat(10_000), /levels of nesting/],
  ] as const)
    assert.throws(() => compileSearch(splitInput(text)), message);
});

test("any search either becomes valid LogQL or is rejected", () => {
  const random = new Random(2);
  const pieces = [...'"`\\#aB1=-()[*.😀<!  ', "by", " NOT ", " OR ", "level", "a>1", "s"];
  for (let round = 0; round < 400; round++) {
    const words = Array.from({ length: random.int(1, 8) }, () => random.pick(pieces)).join("");
    let query: string;
    try {
      query = compileSearch({ logql: '{a="b"}', words });
    } catch (error) {
      assert.ok(error instanceof BadRequest, words);
      continue;
    }
    assert.doesNotThrow(() => parseQuery(query), query);
  }
});

test("counts by field or path read no text, although other lines lack the field", async () => {
  const lines = Array.from({ length: 300 }, (_, index) =>
    index % 3 === 0 ? "started" : `{"status":${index % 3 === 1 ? 200 : 502},"at":"/api/orders"}`,
  );
  const querier = await createQuerierWith(lines.map((line) => ({ line })));
  for (const text of ["status>=500", "status=502", "status!=200", "status=5xx", "/api/orders"]) {
    const scan = await measureCount(querier, compileSearch(splitInput(text)));
    assert.ok(scan.indexedLines > 0, text);
    assert.equal(scan.blocksRead, 0, text);
  }
});

async function measureCount(querier: Querier, log: string) {
  const range = { start: EPOCH, end: EPOCH + 60n * SECOND, stepMs: 60_000, interval: 0n };
  const query = `sum(count_over_time(${log} [1m]))`;
  const request = { kind: "range", query, ...range, limit: 1, direction: "forward" } as const;
  const { stats } = await querier
    .prepare([SINGLE_TENANT], request)
    .run(new AbortController().signal);
  return stats.scan;
}

/** Checks, in memory and from the index, which lines each search finds, by their positions. */
async function assertFinds(lines: string[], expected: Record<string, number[]>): Promise<void> {
  for (const layout of [MEMORY, INDEXED]) {
    const querier = await createQuerierWith(
      lines.map((line) => ({ line })),
      layout,
    );
    for (const [text, positions] of Object.entries(expected)) {
      const query = compileSearch(splitInput(text));
      const found = (await findLines(querier, query)).lines;
      assert.deepEqual(found, positions.map((position) => lines[position]).sort(), text);
      assert.equal(await countLines(querier, query), positions.length, text);
    }
  }
}

test("comparisons match their own text, array members and names in any script", () =>
  assertFinds(
    [
      "rpc error: code = Unavailable at db:5432",
      "needs numpy==1.99 and torch>=2.1",
      '{"tags":["eu", "vip"],"ports":[80,443],"관리자":"민수","사용자":"지우"}',
      String.raw`{"tags":["vips"],"\uc0ac\uc6a9\uc790":"\ubbfc\uc218","torch":3}`,
      'größe=12 사용자="민수" Limit überschritten',
    ],
    {
      "code = Unavailable": [0],
      "db:5432": [0],
      "“rpc error”": [0],
      "'error rpc'": [],
      "numpy==1.99": [1],
      "torch>=2.1": [1, 3],
      "-torch>=2.1": [0, 2, 4],
      "tags=vip": [2],
      "ports:443": [2],
      "ports=44": [],
      "사용자=민수": [3, 4],
      "größe>10": [4],
      "über*": [4],
      "ber*": [],
    },
  ));

test("access logs have a status, a method and a path", () =>
  assertFinds(
    [
      '10.0.0.1 - - [14/May/2024:09:30:07 +0000] "POST /pay?id=1 HTTP/1.1" 502 200 "-" "curl"',
      '10.0.0.1 - - [14/May/2024:09:30:07 +0000] "GET /health HTTP/1.1" 200 502',
      'h2 2024-05-14T09:30:07.1Z app/a/5 1.1.1.1:2 - -1 -1 -1 503 - 3 4 "GET https://a:443/pay HTTP/2.0" "curl"',
      'haproxy[1]: 1.1.1.1:2 [14/May/2024:09:30:07.655] in a/1 1/0/3/6/9 504 27 - - ---- 1/1/1/1/0 0/0 "PUT /a HTTP/1.1"',
      '[GIN] 2024/05/14 - 09:30:07 | 500 |  1.2ms |  ::1 | POST     "/pay"',
      String.raw`{"status":200,"upstream":"\"GET /b HTTP/1.1\" 500"}`,
    ],
    {
      "status>=500": [0, 2, 3, 4],
      "-status=5xx": [1, 5],
      "status=200": [1, 5],
      "method=POST": [0, 4],
      "path=/pay": [0, 2, 4],
      "path=~/he.* OR method:PUT": [1, 3],
    },
  ));

test("PostgreSQL's durations are compared like a field", () =>
  assertFinds(
    [
      "2026-03-02 10:00:00.000 UTC [7] LOG:  duration: 9007.983 ms  statement: SELECT count(*)\n\tFROM orders",
      "2026-03-02 10:00:01.000 UTC [7] LOG:  duration: 12.500 ms",
      "duration=2s",
      '{"duration":"5ms"}',
      "started",
    ],
    {
      "duration>1s": [0, 2],
      "duration<=12.5ms": [1, 3],
      "-duration>1s": [1, 3, 4],
      "duration>9s OR started": [0, 4],
    },
  ));

test("another reading of a search is offered only if it finds more lines", async () => {
  const lines = [
    '{"status":503,"msg":"connection refused"}',
    "exit code -1",
    'no "t" here',
    `{"msg":"I can't open (a.txt)"}`,
    "paid=1,234.5",
  ];
  const querier = await createQuerierWith(lines.map((line) => ({ line })));
  const hasLines = async (words: string) =>
    (await findLines(querier, compileSearch({ logql: '{app="web"}', words }))).lines.length > 0;
  for (const [typed, expected] of Object.entries({
    "code -1": '"code -1"',
    '"no "t" here"': String.raw`"no \"t\" here"`,
    "refused or timeout": "refused OR timeout",
    "refused|timeout": "(refused OR timeout)",
    "refused\\|timeout": "(refused OR timeout)",
    "status=500,503": "(status=500 OR status=503)",
    "status:[500 TO *]": "(status>=500)",
    "status: 503": "status:503",
    "msg:refused": 'msg=~"(?is).*refused.*"',
    "msg.keyword:conn*": "msg:conn*",
    'msg:"can\'t open (a.txt)"': `msg=~"(?is).*can't open [(]a[.]txt[)].*"`,
    "msg:a.txt": 'msg=~"(?is).*a[.]txt.*"',
    "5xx": "status=5xx",
    "conn.*refused": "(conn refused)",
    "lease AND lost OR refused": "(lease lost) OR refused",
    "lease AND (lost OR refused)": undefined,
    '"refused or timeout"': undefined,
    "connection not found": undefined,
    "lease or timeout": undefined,
    "code -2": undefined,
    "paid>100": 'paid=~"-?[0-9.]+,[0-9.,]+"',
    "paid>100 refused": undefined,
    "-paid>100": undefined,
  }))
    assert.equal((await findWiderReading(typed, hasLines))?.words, expected, typed);
  assert.match(getPrecedenceWarning("a AND b OR c")!, /means a \(b OR c\)$/);
  assert.equal(getPrecedenceWarning("a b OR c"), undefined);
});
