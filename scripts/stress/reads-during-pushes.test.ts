/**
 * Checks that queries stay correct while the ingester reuses its line buffers, by pushing at full
 * speed during queries. Every returned line must match what was pushed at its timestamp, and counts
 * must include all acknowledged lines.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { NS_PER_MS } from "../../core/model/time.ts";
import { expectOk, push, runQuery } from "../harness/api.ts";
import { Testbed } from "../harness/testbed.ts";

const PODS = 16;
/** Lines per pod in each push. */
const PUSH_LINES = 300;
const RARE_EVERY = 97;
/** The lines of each pod. They are a millisecond apart, and none is in the future. */
const MAX_LINES = 15_000;
const FIRST_MS = 1000 * Math.floor(Date.now() / 1000) - MAX_LINES;

const countRare = (lines: number) => Math.ceil(lines / RARE_EVERY);
/**
 * Maps a LogQL pipeline to a function that returns how many of a pod's first `lines` lines it
 * matches.
 */
const EXPECTED_COUNTS: Readonly<Record<string, (lines: number) => number>> = {
  "": (lines) => lines,
  '|= "kind=rare"': countRare,
  '| logfmt | kind="plain"': (lines) => lines - countRare(lines),
};
const FILTERS = ["", '|= "kind=rare"', '|~ "n=[0-9]+ kind=rare h="'];

test("queries return the pushed lines and counts while pushes continue", async () => {
  const testbed = new Testbed({ scale: 1, limitsMib: {} });
  assert.ok(await testbed.run(() => readDuringPushes(testbed)));
});

async function readDuringPushes(testbed: Testbed): Promise<void> {
  const url = (await testbed.startSingle()).url("all");
  const end = formatTimestamp(MAX_LINES);
  /** The number of acknowledged lines per pod. */
  let acknowledged = 0;
  let checkedLines = 0;

  async function pushLines(): Promise<void> {
    const numbers = Array.from({ length: PUSH_LINES }, (_, index) => acknowledged + index);
    const streams = Array.from({ length: PODS }, (_, pod) => ({
      stream: { app: "a", pod: `${pod}` },
      values: numbers.map((lineNumber) => [
        formatTimestamp(lineNumber),
        formatLine(pod, lineNumber),
      ]),
    }));
    await expectOk(push(url, streams));
    acknowledged += PUSH_LINES;
  }

  async function checkLines(stages: string): Promise<void> {
    const params = { query: `{app="a"} ${stages}`, start: formatTimestamp(0), end, limit: "5000" };
    for (const { stream, values } of await runQuery(url, "query_range", params)) {
      checkedLines += values.length;
      for (const [time, line] of values) {
        const lineNumber = Number(BigInt(time) / NS_PER_MS) - FIRST_MS;
        assert.equal(line, formatLine(Number(stream["pod"]), lineNumber));
      }
    }
  }

  /** Checks a count query. The result may include up to `inFlight` unacknowledged lines per pod. */
  async function checkCount(stages: string, inFlight = PUSH_LINES): Promise<void> {
    const expected = (lines: number) => PODS * EXPECTED_COUNTS[stages]!(lines);
    const minCount = expected(acknowledged);
    const query = `sum(count_over_time({app="a"} ${stages} [1h]))`;
    // The range has a single step, whose one-hour window covers every line.
    const [series] = await runQuery(url, "query_range", { query, start: end, end, step: "1" });
    const count = Number(series?.values[0]?.[1] ?? 0);
    const maxCount = expected(acknowledged + inFlight);
    assert.ok(
      count >= minCount && count <= maxCount,
      `${query}: ${count}, not ${minCount} to ${maxCount}`,
    );
  }

  const pipelines = Object.keys(EXPECTED_COUNTS);
  const repeatUntilPushed = async (action: () => Promise<void>) => {
    do await action();
    while (acknowledged < MAX_LINES);
  };
  await Promise.all([
    repeatUntilPushed(pushLines),
    ...FILTERS.map((stages) => repeatUntilPushed(() => checkLines(stages))),
    ...pipelines.map((stages) => repeatUntilPushed(() => checkCount(stages))),
  ]);
  // Pushing has stopped, so the counts must now be exact.
  for (const stages of pipelines) await checkCount(stages, 0);
  assert.ok(checkedLines > 0, "no query returned a line");
}

function formatLine(pod: number, lineNumber: number): string {
  const kind = lineNumber % RARE_EVERY === 0 ? "rare" : "plain";
  const hash = Bun.hash(`${pod}:${lineNumber}`).toString(16);
  return `pod=${pod} n=${lineNumber} kind=${kind} h=${hash} ${"z".repeat(lineNumber % 200)}`;
}

function formatTimestamp(lineNumber: number): string {
  return `${BigInt(FIRST_MS + lineNumber) * NS_PER_MS}`;
}
