/**
 * Runs the LogQL evaluation cases in fixtures/logql/eval. A case has input entries, a query, and
 * the expected result as lines of text.
 */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { unlimitedMemory } from "../../lib/concurrency/memory-budget.ts";
import { labelsEqual } from "../../lib/labels/labels.ts";
import { parseQuery } from "../../logql/syntax/parse.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import type { QueryResult } from "../../model/result.ts";
import { newScanStats } from "../../model/stats.ts";
import { MemoryScanner } from "./scan/memory-scanner.ts";
import { type Case, EPOCH, readCases, readLabels, readTime } from "./testing/cases.ts";
import { createStoppedClock, evaluate } from "./testing/evaluate.ts";
import { isClose } from "./testing/float-equality.ts";

const FOLDER = new URL("../../../fixtures/logql/eval/", import.meta.url);
const CLOCK = createStoppedClock(0n);

for (const file of readdirSync(FOLDER).filter((name) => name.endsWith(".test"))) {
  for (const testCase of readCases(readFileSync(new URL(file, FOLDER), "utf8"))) {
    test(`${file}:${testCase.line} ${testCase.query}`, () => check(testCase));
  }
}

/** Runs a case and checks its result. An expected error has the form `fail [status] "message"`. */
async function check(testCase: Case): Promise<void> {
  const failure = testCase.expectedLines.find((line) => line.startsWith("fail "));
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
    const actual = await run(testCase, blockRows);
    if (testCase.form === "logs") checkStreams(actual, testCase.expectedLines);
    else if (testCase.form === "range") checkMatrix(actual, testCase.expectedLines);
    else checkInstant(actual, testCase.expectedLines);
  }
}

async function run({ query, options, form, entries }: Case, blockRows = 500): Promise<QueryResult> {
  const limits = { ...DEFAULT_LIMITS, enableMultiVariantQueries: true };
  return await evaluate(
    parseQuery(query, { approxTopk: true }),
    { ...options, instant: form === "instant", limits },
    {
      scanner: new MemoryScanner(entries, { blockRows }),
      clock: CLOCK,
      stats: newScanStats(),
      memory: unlimitedMemory(),
    },
  );
}

/** Each expected line has the form `{app="x"} 10s "line"`, in result order. */
function checkStreams(actual: QueryResult, expectedLines: readonly string[]): void {
  assert.equal(actual.kind, "streams");
  const lines = actual.streams.flatMap(({ labels, entries }) =>
    entries.map(({ time, line }) => ({ labels, time: time - EPOCH, line })),
  );
  const expected = expectedLines.map((text) => {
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
function checkMatrix(actual: QueryResult, expectedLines: readonly string[]): void {
  assert.equal(actual.kind, "matrix");
  const texts = actual.series.map(
    ({ labels, times, values }) =>
      `${JSON.stringify(labels)} ${times.map((time, index) => `${time - Number(EPOCH / 1_000_000n)}ms:${values[index]}`).join(" ")}`,
  );
  assert.equal(actual.series.length, expectedLines.length, texts.join("\n"));
  expectedLines.forEach((text, index) => {
    const [, labels, points] = /^(\{.*?\}) (.*)$/.exec(text)!;
    const series = actual.series[index]!;
    assert.ok(labelsEqual(series.labels, readLabels(labels!)), `${texts[index]}, expected ${text}`);
    const expected = points!.split(" ").map((point) => point.split(":") as [string, string]);
    const times = expected.map(([time]) => Number((EPOCH + readTime(time)) / 1_000_000n));
    assert.deepEqual(series.times, times, `${texts[index]}, expected ${text}`);
    expected.forEach(([, value], pointIndex) => {
      assert.ok(
        isClose(series.values[pointIndex], parseNumber(value)),
        `${texts[index]}, expected ${text}`,
      );
    });
  });
}

/** Expects `{app="x"} 2` for each sample in result order, or `scalar 2`. */
function checkInstant(actual: QueryResult, expectedLines: readonly string[]): void {
  if (actual.kind === "scalar") {
    assert.ok(isClose(actual.value, parseNumber(expectedLines[0]!.replace("scalar ", ""))));
    return;
  }
  assert.equal(actual.kind, "vector");
  const texts = actual.samples.map(({ labels, value }) => `${JSON.stringify(labels)} ${value}`);
  assert.equal(actual.samples.length, expectedLines.length, texts.join("\n"));
  expectedLines.forEach((text, index) => {
    const [, labels, value] = /^(\{.*\}) (\S+)$/.exec(text)!;
    const sample = actual.samples[index]!;
    assert.ok(labelsEqual(sample.labels, readLabels(labels!)), `${texts[index]}, expected ${text}`);
    assert.ok(isClose(sample.value, parseNumber(value!)), `${texts[index]}, expected ${text}`);
  });
}

/** Parses a number, accepting Go's spellings `Inf` and `-Inf`. */
function parseNumber(text: string): number {
  return Number(text.replace("Inf", "Infinity"));
}
