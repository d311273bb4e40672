/**
 * Runs the LogQL evaluation cases in fixtures/logql/eval. A case has input entries, a query, and
 * the expected result as lines of text (`want`).
 */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { portableSearch } from "../../lib/bytes/search.ts";
import { labelsEqual } from "../../lib/labels/labels.ts";
import { parseQuery } from "../../logql/syntax/parse.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import type { QueryResult } from "../../model/result.ts";
import { newScanStats } from "../../model/stats.ts";
import { MemoryScanner } from "./scan/memory-scanner.ts";
import { type Case, EPOCH, readCases, readLabels, readTime } from "./testing/cases.ts";
import { evaluate } from "./testing/evaluate.ts";
import { isClose } from "./testing/float-equality.ts";

const FOLDER = new URL("../../../fixtures/logql/eval/", import.meta.url);
const CLOCK = { now: () => 0n, nowMs: () => 0, ticksMs: () => 0, sleep: async () => {} };

for (const file of readdirSync(FOLDER).filter((name) => name.endsWith(".test"))) {
  for (const testCase of readCases(readFileSync(new URL(file, FOLDER), "utf8"))) {
    test(`${file}:${testCase.line} ${testCase.query}`, () => check(testCase));
  }
}

/** Runs a case and checks its result. An expected error has the form `fail [status] "message"`. */
async function check(testCase: Case): Promise<void> {
  const failure = testCase.want.find((line) => line.startsWith("fail "));
  if (failure !== undefined) {
    const [, status, message] = /^fail (?:(\d+) )?(".*")$/.exec(failure)!;
    await assert.rejects(run(testCase), {
      message: JSON.parse(message!),
      status: Number(status ?? 400),
    });
    return;
  }
  // Block bounds must not matter, so every case runs with large and with small blocks.
  for (const blockRows of [500, 1, 2]) {
    const got = await run(testCase, blockRows);
    if (testCase.form === "logs") checkStreams(got, testCase.want);
    else if (testCase.form === "range") checkMatrix(got, testCase.want);
    else checkInstant(got, testCase.want);
  }
}

async function run({ query, options, form, entries }: Case, blockRows = 500): Promise<QueryResult> {
  const limits = { ...DEFAULT_LIMITS, enableMultiVariantQueries: true };
  return await evaluate(
    parseQuery(query, { approxTopk: true }),
    { ...options, instant: form === "instant", limits },
    {
      scanner: new MemoryScanner(entries, blockRows),
      search: portableSearch,
      clock: CLOCK,
      stats: newScanStats(),
    },
  );
}

/** Each expected line has the form `{app="x"} 10s "line"`, in result order. */
function checkStreams(got: QueryResult, want: readonly string[]): void {
  assert.equal(got.kind, "streams");
  const lines = got.streams.flatMap(({ labels, entries }) =>
    entries.map(({ time, line }) => ({ labels, time: time - EPOCH, line })),
  );
  const expected = want.map((text) => {
    const [, labels, time, line] = /^(\{.*\}) (\S+) (".*")$/.exec(text)!;
    return {
      labels: readLabels(labels!),
      time: readTime(time!),
      line: JSON.parse(line!) as string,
    };
  });
  assert.deepEqual(lines, expected);
}

/** Each expected series has the form `{app="x"} 0s:1 10s:2.5`, in result order. */
function checkMatrix(got: QueryResult, want: readonly string[]): void {
  assert.equal(got.kind, "matrix");
  const texts = got.series.map(
    ({ labels, times, values }) =>
      `${JSON.stringify(labels)} ${times.map((time, index) => `${time - Number(EPOCH / 1_000_000n)}ms:${values[index]}`).join(" ")}`,
  );
  assert.equal(got.series.length, want.length, texts.join("\n"));
  want.forEach((text, index) => {
    const [, labels, points] = /^(\{.*?\}) (.*)$/.exec(text)!;
    const series = got.series[index]!;
    assert.ok(labelsEqual(series.labels, readLabels(labels!)), `${texts[index]}, want ${text}`);
    const expected = points!.split(" ").map((point) => point.split(":") as [string, string]);
    const times = expected.map(([time]) => Number((EPOCH + readTime(time)) / 1_000_000n));
    assert.deepEqual(series.times, times, `${texts[index]}, want ${text}`);
    expected.forEach(([, value], at) => {
      assert.ok(isClose(series.values[at], parseNumber(value)), `${texts[index]}, want ${text}`);
    });
  });
}

/** Expects `{app="x"} 2` for each sample in result order, or `scalar 2`. */
function checkInstant(got: QueryResult, want: readonly string[]): void {
  if (got.kind === "scalar") {
    assert.ok(isClose(got.value, parseNumber(want[0]!.replace("scalar ", ""))));
    return;
  }
  assert.equal(got.kind, "vector");
  const texts = got.samples.map(({ labels, value }) => `${JSON.stringify(labels)} ${value}`);
  assert.equal(got.samples.length, want.length, texts.join("\n"));
  want.forEach((text, index) => {
    const [, labels, value] = /^(\{.*\}) (\S+)$/.exec(text)!;
    const sample = got.samples[index]!;
    assert.ok(labelsEqual(sample.labels, readLabels(labels!)), `${texts[index]}, want ${text}`);
    assert.ok(isClose(sample.value, parseNumber(value!)), `${texts[index]}, want ${text}`);
  });
}

/** Parses a number, accepting Go's spellings `Inf` and `-Inf`. */
function parseNumber(text: string): number {
  return Number(text.replace("Inf", "Infinity"));
}
