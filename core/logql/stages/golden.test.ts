/**
 * Runs log queries recorded from Loki directly through compilePipeline(), and compares the results
 * with Loki's responses.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { GOLDEN } from "../../../fixtures/golden/recordings.ts";
import { KNOWN_LOKI_BUGS } from "../../../fixtures/logql/known-loki-bugs.ts";
import { fingerprint } from "../../lib/labels/fingerprint.ts";
import { compareLabels, createLabels, toObject } from "../../lib/labels/labels.ts";
import { compileMatcher, matchesAll } from "../../lib/labels/matcher.ts";
import type { StreamBlock } from "../../model/block.ts";
import type { Matcher } from "../../model/matcher.ts";
import type { LogExpr } from "../syntax/ast.ts";
import { parseQuery } from "../syntax/parse.ts";
import { compilePipeline } from "./pipeline.ts";
import { blockOf, type TestEntry } from "./testing/blocks.ts";

const OPTIONS = {
  /** A generous timeout, so that the tests pass on a busy machine. */
  timeout: 120_000,
};

test("log queries give the recorded streams", OPTIONS, () => {
  assertMatchesRecordings(readRecordings("answers.json"), readCorpus({ metadata: false }));
});

test("log queries over structured metadata give the recorded streams of Loki 3", OPTIONS, () => {
  assertMatchesRecordings(readRecordings("answers-3x.json"), readCorpus({ metadata: true }));
});

/** A request to Loki and its response (fixtures/golden/README.md). */
interface Recording {
  readonly id: string;
  readonly group: string;
  readonly path: string;
  readonly params: Readonly<Record<string, string>>;
  readonly status: number;
  readonly body: unknown;
  /** A second response that is also accepted. */
  readonly alt?: { readonly status: number; readonly body: unknown };
}

interface ResultStream {
  readonly stream: Record<string, string>;
  readonly values: (readonly [string, string])[];
}

/**
 * Asserts that each recorded log query gives Loki's response, except for known Loki bugs, where the
 * result must differ.
 */
function assertMatchesRecordings(
  recordings: readonly Recording[],
  corpus: readonly StreamBlock[],
): void {
  const failures: string[] = [];
  let count = 0;
  for (const recording of recordings) {
    const expr = parseRecordedQuery(recording);
    if (expr === undefined) continue;
    count++;
    const actual = runQuery(expr, recording, corpus);
    const expected = [recording, ...(recording.alt ? [{ ...recording, ...recording.alt }] : [])];
    const matchesLoki = expected.some((response) => matchesRecording(actual, response));
    // A known bug fails the test if it matches Loki; any other query fails if it differs.
    if (matchesLoki === KNOWN_LOKI_BUGS.has(recording.id))
      failures.push(describeDifference(actual, recording));
  }
  assert.ok(count > 0);
  assert.deepEqual(failures, []);
}

/**
 * Parses the query of a recorded range request. Returns undefined for other requests, for metric
 * queries, and if Loki responded with an error that does not name a pipeline stage.
 */
function parseRecordedQuery({ path, params, body }: Recording): LogExpr | undefined {
  if (path !== "/loki/api/v1/query_range" || params.start === undefined) return undefined;
  if (typeof body === "string" && !body.includes(": stage '")) return undefined;
  const expr = parseQuery(params.query!);
  return expr.kind === "log" ? expr : undefined;
}

/** Returns the resulting streams, or the error message if the query fails. */
function runQuery(
  expr: LogExpr,
  { params }: Recording,
  corpus: readonly StreamBlock[],
): ResultStream[] | string {
  const backward = params.direction !== "forward";
  const [start, end] = [params.start!, params.end!].map(
    (text) => BigInt(Date.parse(text)) * 1_000_000n,
  );
  try {
    const pipeline = compilePipeline(expr);
    const lines = selectStreams(corpus, expr.matchers).flatMap(({ stream, block }) => {
      const matched = pipeline.forStream(stream).run(block, { first: 0, end: block.rows });
      return Array.from({ length: matched.count }, (_, index) => ({
        time: matched.time(index),
        set: matched.labelsOf(index),
        line: matched.line(index),
      }));
    });
    const inRange = lines.filter(({ time }) => time >= start! && time < end!);
    const direction = backward ? -1 : 1;
    inRange.sort((a, b) => direction * (a.time < b.time ? -1 : 1));
    const chosen = inRange.slice(0, Number(params.limit ?? 100));
    const streams = new Map<object, ResultStream>();
    for (const { time, set, line } of chosen) {
      const stream = streams.get(set) ?? { stream: toObject(set.labels), values: [] };
      streams.set(set, stream);
      stream.values.push([String(time), line]);
    }
    return [...streams.values()];
  } catch (error) {
    // Loki's recorded error responses end in a newline.
    return `${(error as Error).message}\n`;
  }
}

function matchesRecording(
  actual: ResultStream[] | string,
  recording: Pick<Recording, "body">,
): boolean {
  return JSON.stringify(normalize(actual)) === JSON.stringify(normalize(getExpected(recording)));
}

function getExpected({ body }: Pick<Recording, "body">): ResultStream[] | string {
  if (typeof body === "string") return body;
  return (body as { data: { result: ResultStream[] } }).data.result;
}

function normalize(streams: ResultStream[] | string): unknown {
  if (typeof streams === "string") return streams;
  const keyed = streams.map(({ stream, values }) => [
    JSON.stringify(Object.entries(stream).sort()),
    values,
  ]);
  return keyed.sort(([a], [b]) => (a! < b! ? -1 : 1));
}

function describeDifference(actual: ResultStream[] | string, recording: Recording): string {
  const actualJson = JSON.stringify(normalize(actual));
  const expectedJson = JSON.stringify(normalize(getExpected(recording)));
  let offset = 0;
  while (actualJson[offset] === expectedJson[offset] && offset < expectedJson.length) offset++;
  const excerpt = (json: string) => json.slice(Math.max(0, offset - 60), offset + 120);
  return [
    `${recording.id} ${recording.params.query}`,
    `actual   …${excerpt(actualJson)}`,
    `expected …${excerpt(expectedJson)}`,
  ].join("\n");
}

function readRecordings(name: "answers.json" | "answers-3x.json"): Recording[] {
  return JSON.parse(readFileSync(join(GOLDEN, name), "utf8")) as Recording[];
}

/**
 * Loads the corpus as one block per stream. `metadata` adds the structured metadata that was pushed
 * for the Loki 3 recordings.
 */
function readCorpus(options: { metadata: boolean }): StreamBlock[] {
  const text = gunzipSync(readFileSync(join(GOLDEN, "corpus.jsonl.gz"))).toString();
  const streams = new Map<string, { labels: Record<string, string>; entries: TestEntry[] }>();
  for (const [index, json] of text.trimEnd().split("\n").entries()) {
    const { labels, ts, line } = JSON.parse(json);
    const key = JSON.stringify(labels);
    const stream = streams.get(key) ?? { labels, entries: [] as TestEntry[] };
    streams.set(key, stream);
    const metadata = createLabels({ request_id: `r${index % 97}`, shard: `${index % 3}` });
    stream.entries.push({ time: BigInt(ts), line, ...(options.metadata ? { metadata } : {}) });
  }
  return [...streams.values()].map(({ labels, entries }) => {
    const sorted = createLabels(labels);
    return {
      stream: { labels: sorted, fingerprint: fingerprint(sorted) },
      block: blockOf(entries),
    };
  });
}

function selectStreams(
  corpus: readonly StreamBlock[],
  matchers: readonly Matcher[],
): StreamBlock[] {
  const compiled = matchers.map(compileMatcher);
  return corpus
    .filter(({ stream }) => matchesAll(compiled, stream.labels))
    .sort((a, b) => compareLabels(a.stream.labels, b.stream.labels));
}
