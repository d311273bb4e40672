import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { RECORDED_TRACES } from "../../../fixtures/traces/traces.ts";
import type { Clock } from "../../ports/clock.ts";
import { Entry } from "../entry.ts";
import { LabelSet } from "../label-set.ts";
import type { StageDeps } from "../stage.ts";
import type { YamlValue } from "../stage-config.ts";
import { CriStage } from "./cri.ts";
import { StackTracesStage } from "./stack-traces.ts";

const FRAME = "\tat a.B.c(B.java:1)";
const reader = { source: "log", positionAt: () => undefined };

function createStage(config: YamlValue = null) {
  let nowMs = 0;
  const stage = new StackTracesStage(config, { clock: { ticksMs: () => nowMs } as Clock });
  const output: string[] = [];
  const next = ({ line }: Entry) => output.push(line);
  return {
    output,
    add(line: string, stream = "stdout", start = 0) {
      const labels = LabelSet.from([["stream", stream]]);
      stage.run(new Entry(labels, BigInt(nowMs * 1e6), line, { reader, start }), next);
    },
    wait(ms: number) {
      nowMs += ms;
      stage.tick(next);
    },
    end: () => stage.end(next),
    findResumeIndex: () => [...stage.bufferedEntries()][0]?.origin?.start,
  };
}

test("interleaved streams give each event once, wherever a crash interrupts them", async () => {
  const events = fc
    .array(fc.constantFrom(...RECORDED_TRACES), { maxLength: 4 })
    .map((traces) => traces.flatMap(({ lines }) => [lines, ["INFO served"]]));
  const choices = fc.iterator(fc.boolean(), { minLength: Infinity });
  await fc.assert(
    fc.property(events, events, choices, fc.nat(), (stdout, stderr, choice, crash) => {
      const unread = { stdout: stdout.flat(), stderr: stderr.flat() };
      const log: [line: string, stream: string][] = [];
      while (unread.stdout.length + unread.stderr.length > 0) {
        const stream = choice.next().value ? "stdout" : "stderr";
        if (unread[stream].length > 0) log.push([unread[stream].shift()!, stream]);
      }
      const crashIndex = crash % (log.length + 1);
      const [before, after] = [createStage(), createStage()];
      for (const [index, line] of log.slice(0, crashIndex).entries()) before.add(...line, index);
      for (const line of log.slice(before.findResumeIndex() ?? crashIndex)) after.add(...line);
      after.end();
      assert.deepEqual(
        [...before.output, ...after.output].sort(),
        [...stdout, ...stderr].map((lines) => lines.join("\n").replace(/^\n|\n$/g, "")).sort(),
      );
    }),
    { seed: 1, numRuns: 200 },
  );
});

test("an ordinary line passes at once, and a trace after a second of silence", () => {
  const { add, wait, output } = createStage();
  for (const line of ["served", "a.BException\n", `${FRAME}\n`]) add(line);
  wait(999);
  assert.deepEqual(output, ["served"]);
  wait(1);
  assert.deepEqual(output, ["served", `a.BException\n${FRAME}\n`]);
});

test("no line waits for more than five seconds, or for more than 4,000 others", () => {
  const { add, wait, output } = createStage();
  for (let count = 0; count < 10; count++) {
    add(FRAME);
    wait(500);
  }
  assert.equal(output.length, 1);
  add("Error: alone", "stderr");
  for (let count = 0; count < 4000; count++) add("served");
  assert.equal(output.length, 4002);
});

test("an error that was logged a moment earlier is not part of the trace", () => {
  const { add, wait, end, output } = createStage();
  add("ERROR declined");
  wait(200);
  for (const line of ["a.BException", FRAME]) add(line);
  end();
  assert.deepEqual(output, ["ERROR declined", `a.BException\n${FRAME}`]);
});

test("a trace above max_size continues in further entries", () => {
  const { add, end, output } = createStage({ max_size: 2 * FRAME.length + 1 });
  for (let count = 0; count < 3; count++) add(FRAME);
  end();
  assert.deepEqual(output, [`${FRAME}\n${FRAME}`, FRAME]);
  assert.throws(() => createStage({ max_size: "big" }), /max_size is "big"/);
});

test("a waiting line that cri has joined is read again from its first part", () => {
  const deps = { clock: { ticksMs: () => 0, nowMs: () => 0, now: () => 0n } } as StageDeps;
  const [cri, traces] = [new CriStage(null, deps), new StackTracesStage(null, deps)];
  for (const [start, part] of ["P Error: a", "F b"].entries()) {
    const line = `2026-01-02T03:04:05Z stderr ${part}`;
    cri.run(new Entry(LabelSet.from([]), 0n, line, { reader, start }), (entry) =>
      traces.run(entry, () => assert.fail("the line may start a trace")),
    );
  }
  const [waiting] = traces.bufferedEntries();
  assert.deepEqual([waiting?.line, waiting?.origin?.start], ["Error: ab", 0]);
});
