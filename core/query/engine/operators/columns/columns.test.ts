/**
 * Tests on random data that queries return the same results from index columns as from line text.
 * The generators use very few label names, so that name collisions are frequent.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { rounds } from "../../../../../fixtures/rounds.ts";
import { createLabels } from "../../../../lib/labels/labels.ts";
import { PipelineError } from "../../../../logql/stages/pipeline-error.ts";
import { SINGLE_TENANT } from "../../../../model/tenant.ts";
import {
  createLayoutQuerier,
  EPOCH,
  INDEXED_LAYOUT,
  isSameMatrix,
  MEMORY,
  runRangeQuery,
  SECOND,
} from "../../../../server/routes/testing/storage-layouts.ts";
import { Random } from "../../../../sim/random.ts";
import type { Querier } from "../../querier.ts";
import type { TestEntry } from "../../scan/memory-scanner.ts";

/** Repeated names are picked more often. */
const NAMES = ["a", "a", "a", "b", "b", "a_b", "a_extracted"];
const RARE_NAMES = ["__error__", "__error_details__", "a_extracted_extracted", "pod"];
const VALUES = [
  "1",
  "2",
  "3",
  "4",
  "",
  "ask",
  "ASK",
  // A long s and a Kelvin sign, which make this value equal to "ask" under case folding.
  "a\u017f\u212a",
  "2s",
  "x y",
  "1.2.3.4",
  "NaN",
  "2e0",
];
const JSON_TOKENS = ["1", "2", "3", "null", "true", "[1]", '"\\u0061sk"', '"\\q"', "nope", "-0"];
/** Offsets in nanoseconds that place timestamps on or near a window boundary. */
const JITTER = [0n, 0n, 1n, -1n, 500n, 1_000_000n, 300_000_000n, 700_000_000n];
const QUERIES_PER_ROUND = 20;

/**
 * Generates random log entries and LogQL queries. Each method returns one random instance of what
 * it names.
 */
class Generator extends Random {
  arrayOf<T>(min: number, max: number, make: () => T): T[] {
    return Array.from({ length: this.int(min, max + 1) }, make);
  }

  name(): string {
    return this.pick(this.chance(0.1) ? RARE_NAMES : NAMES);
  }

  key(): string {
    return this.chance(0.15) ? this.pick(["a.b", "a-b", "", " a", "c"]) : this.name();
  }

  value(): string {
    return `"${this.pick(VALUES)}"`;
  }

  json(): string {
    const value = () => {
      if (this.chance(0.15)) return this.json();
      return this.chance(0.4) ? this.pick(JSON_TOKENS) : this.value();
    };
    return `{${this.arrayOf(0, 3, () => `"${this.key()}":${value()}`).join()}}`;
  }

  line(): string {
    const value = () => (this.chance(0.3) ? this.value() : this.pick([...VALUES, '"\\u0061sk"']));
    const pair = () => (this.chance(0.1) ? this.key() : `${this.key()}=${value()}`);
    const line = this.chance(0.5) ? this.json() : this.arrayOf(1, 3, pair).join(" ");
    // Some lines are cut short, to test malformed input.
    return this.chance(0.2) ? line.slice(0, -this.int(1, 4)) : line;
  }

  entries(): TestEntry[] {
    const pairs = (name: () => string, values: readonly string[]) =>
      Object.fromEntries(this.arrayOf(0, 2, () => [name(), this.pick(values)]));
    const streams = ["p", "q", "r"].map((pod) =>
      createLabels({
        app: "x",
        pod,
        ...pairs(() => this.pick([...NAMES, ..."cdefg"]), ["1", "ask"]),
      }),
    );
    const lines = this.arrayOf(4, 24, () => this.line());
    const metadata = this.arrayOf(1, 4, () => createLabels(pairs(() => this.name(), VALUES)));
    return Array.from({ length: 120 }, (_, index) => ({
      labels: this.pick(streams),
      // There are eight lines per second, for 15 seconds.
      time: EPOCH + BigInt(index >> 3) * SECOND + this.pick(JITTER),
      // The padding makes lines distinct. It also makes them long enough for the index to store all
      // their columns.
      line: this.pick(lines) + " ".repeat(60 + (index % 8)),
      metadata: this.chance(0.6) ? [] : this.pick(metadata),
    }));
  }

  comparison(): string {
    const test = this.pick([`=${this.value()}`, `!=${this.value()}`, ">1", "<=3", "==2", ">=2"]);
    const rare = ['=~"ask|1"', '=~"(?i)ask"', '!~"2"', '=~".+"', ">1s", '=ip("1.2.3.4")', '=""'];
    return this.name() + (this.chance(0.3) ? this.pick(rare) : test);
  }

  parser(): string {
    if (this.chance(0.5)) return this.pick(["| json", "| logfmt"]);
    return this.pick([
      `| logfmt ${this.pick(["--strict", "--keep-empty"])}`,
      `| json ${this.name()}="${this.pick(["a", "b", "a.b", "a[0]"])}", ${this.name()}`,
      `| logfmt ${this.name()}="${this.pick(["a", "b", "a_b"])}"`,
      `| logfmt ${this.name()}, ${this.name()}`,
      `| regexp "=(?P<${this.pick(NAMES)}>[^ ]*)"`,
    ]);
  }

  stage(): string {
    const regex = () => this.pick(['"(?i)ask"', '"ask|ASK"', '".*"', '"ask.+b"', '"a=|"']);
    return this.pick([
      this.parser(),
      `| ${this.comparison()}`,
      `| ${this.comparison()}`,
      `| ${this.comparison()} ${this.pick(["and", "or"])} ${this.comparison()}`,
      `| ${this.pick(["drop", "keep"])} ${this.name()}, ${this.name()}=${this.value()}`,
      `| label_format ${this.pick(NAMES)}=${this.pick([this.name(), `"{{.${this.name()}}}"`])}`,
      this.pick(['| __error__=""', '| __error__!=""', "| drop __error__"]),
      this.pick([
        `| decolorize ${this.pick(["|=", "!="])} ${this.value()}`,
        `|= ${this.arrayOf(1, 2, () => this.value()).join(" or ")}`,
        `|~ ${regex()} ${this.pick(["or", "!~"])} ${regex()}`,
        `| line_format "b={{.${this.name()}}}"`,
      ]),
    ]);
  }

  log(): string {
    const stages = this.arrayOf(0, 3, () => this.stage());
    return `{app="x"} ${this.chance(0.8) ? this.parser() : ""} ${stages.join(" ")}`;
  }

  metric(): string {
    const by = () =>
      `${this.chance(0.85) ? "by" : "without"} (${this.arrayOf(0, 2, () => this.name()).join()})`;
    const log = `${this.log()} ${this.pick(['| __error__=""', "| drop __error__", ""])}`;
    const range = this.pick(["[5s]", "[2s]", "[7s] offset 1s"]);
    const unwrapped = `${log} | unwrap ${this.pick(NAMES)} | __error__="" ${range}`;
    return this.pick([
      `sum ${by()} (count_over_time(${log} ${range}))`,
      `sum ${by()} (bytes_over_time(${log} ${range}))`,
      `count_over_time(${log} ${range})`,
      `sum ${by()} (sum_over_time(${unwrapped}))`,
      `max ${by()} (max_over_time(${unwrapped}) ${this.pick(["", by()])})`,
      `min_over_time(${unwrapped}) ${by()}`,
      `quantile_over_time(0.3, ${unwrapped}) ${by()}`,
    ]);
  }

  request() {
    const start = EPOCH + this.pick(JITTER) + this.pick([0n, 4n * SECOND]);
    return {
      kind: "range",
      query: this.chance(0.25) ? this.log() : this.arrayOf(1, 2, () => this.metric()).join(" or "),
      start,
      end: start + 10n * SECOND,
      stepMs: 5000,
      interval: 0n,
      limit: this.pick([7, 1000]),
      direction: this.pick(["forward", "backward"] as const),
    } as const;
  }
}

/**
 * Returns undefined on a pipeline error. Such errors cannot be compared, because the line that they
 * report depends on the scan order.
 */
async function run(querier: Querier, request: ReturnType<Generator["request"]>) {
  try {
    return await querier.prepare([SINGLE_TENANT], request).run(new AbortController().signal);
  } catch (error) {
    if (error instanceof PipelineError) return undefined;
    throw new Error(request.query, { cause: error });
  }
}

test("a query gives the same result from index columns as from text", async () => {
  let indexedLines = 0;
  for (let seed = 0; seed < rounds(4); seed++) {
    const random = new Generator(seed);
    const entries = random.entries();
    const plain = await createLayoutQuerier(entries, MEMORY);
    const layout = {
      blockSize: random.pick([400, 4000]),
      targetSize: random.pick([500, 50_000]),
      flushedTenths: random.pick([10, 10, 7]),
      // Flush at whole seconds, because equal timestamps in overlapping chunks have no defined
      // order.
      linesPerFlush: random.pick([120, 40, 24]),
      pushesFlushedAgain: random.chance(0.1),
      hasSegments: true,
    };
    const indexed = await createLayoutQuerier(entries, layout, random.pick([undefined, 2000]));
    for (let count = 0; count < QUERIES_PER_ROUND; count++) {
      const request = random.request();
      const want = await run(plain, request);
      const got = await run(indexed, request);
      indexedLines += got?.stats.scan.indexedLines ?? 0;
      if (got && want && isSameMatrix(got.result, want.result)) continue;
      assert.deepEqual(got?.result, want?.result, `seed ${seed}: ${request.query}`);
    }
  }
  // Check that the queries really used the index, for over ten lines each on average.
  assert.ok(indexedLines > 10 * QUERIES_PER_ROUND * rounds(4), `${indexedLines} indexed lines`);
});

test("the top values of a label are the same from columns as from text, for any pipeline", async () => {
  for (let seed = 0; seed < rounds(3); seed++) {
    const random = new Generator(seed);
    const entries = random.entries();
    const plain = await createLayoutQuerier(entries, MEMORY);
    const indexed = await createLayoutQuerier(entries, {
      ...MEMORY,
      flushedTenths: 9,
      hasSegments: true,
    });
    for (let count = 0; count < QUERIES_PER_ROUND; count++) {
      const log = `${random.log()} ${random.pick(['| __error__=""', "| drop __error__", ""])}`;
      const sum = `sum by (${random.name()}) (count_over_time(${log} [10s]))`;
      const query = `topk(${random.pick([1, 2, 20])}, ${sum})`;
      const range = random.request();
      // The top values are counted from columns only for a query with a single step.
      const request = { ...range, query, start: range.end };
      const expected = await run(plain, request);
      assert.deepEqual((await run(indexed, request))?.result, expected?.result, query);
    }
  }
});

test("topk breaks ties among many values the same way from columns as from text", async () => {
  for (let seed = 0; seed < rounds(3); seed++) {
    const random = new Random(seed);
    const entries = Array.from({ length: 600 }, (_, index) => ({
      labels: createLabels({ app: "x" }),
      time: EPOCH + BigInt(index),
      // The last two prefixes sort differently in UTF-8 and UTF-16.
      line: `user=${random.pick(["u", "\uff5e", "\u{1f600}"])}${random.int(0, 80)}`,
      metadata: [],
    }));
    const plain = await createLayoutQuerier(entries, MEMORY);
    const layout = {
      ...MEMORY,
      flushedTenths: random.pick([9, 10]),
      linesPerFlush: 300,
      hasSegments: true,
    };
    const indexed = await createLayoutQuerier(entries, layout);
    const oneStep = { start: EPOCH + SECOND, end: EPOCH + SECOND };
    for (const limit of [1, 3, 10, 40]) {
      const query = `topk(${limit}, sum by (user) (rate({app="x"} | logfmt [1m])))`;
      const expected = await runRangeQuery(plain, query, oneStep);
      assert.equal(expected.kind === "matrix" && expected.series.length, limit);
      assert.deepEqual(await runRangeQuery(indexed, query, oneStep), expected, `seed ${seed}`);
    }
  }
});

/** The padding makes the lines long enough for the index to store their columns. */
const SINGLE_WORD_ENTRIES: TestEntry[] = Array.from({ length: 20 }, (_, index) => ({
  labels: createLabels({ app: "x" }),
  time: EPOCH + BigInt(index) * SECOND,
  line: `a=word ${" ".repeat(60)}`,
  metadata: [],
}));

test("`date` of a non-time value falls back to the clock on index columns too", async () => {
  // "2006" is Go's layout for a year, and the test clock is in 2023.
  const query = '{app="x"} | logfmt | label_format year=`{{ date "2006" .a }}` | year="2023"';
  const result = await runRangeQuery(
    await createLayoutQuerier(SINGLE_WORD_ENTRIES, INDEXED_LAYOUT),
    query,
  );
  assert.equal(
    result.kind === "streams" && result.streams[0]?.entries.length,
    SINGLE_WORD_ENTRIES.length,
  );
});

test("`pattern` and `logfmt` agree when an __error__ filter precedes a failing numeric filter", async () => {
  const querier = await createLayoutQuerier(SINGLE_WORD_ENTRIES, MEMORY);
  for (const filter of ['__error__=""', '__error__!=""']) {
    const runWithParser = (parser: string) =>
      runRangeQuery(querier, `{app="x"} | ${parser} | ${filter} | a > 1`);
    assert.deepEqual(await runWithParser('pattern "a=<a> "'), await runWithParser("logfmt"));
  }
});
