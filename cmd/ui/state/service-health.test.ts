/** Tests the detection of error spikes and silent services for the overview screen. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../../../core/sim/random.ts";
import { assessHealth, type Health, sum } from "./service-health.ts";

interface Simulation {
  readonly seed?: number;
  readonly linesPerStep: (step: number) => number;
  /** The probability that a line is an error. */
  readonly errorProbability?: (step: number) => number;
}

/** Assesses a simulated service over 60 time steps. */
function simulateService({
  seed = 1,
  linesPerStep,
  errorProbability = () => 0,
}: Simulation): Health {
  const random = new Random(seed);
  const lines = Array.from({ length: 60 }, (_, step) => linesPerStep(step));
  const errors = lines.map((length, step) =>
    sum(Array.from({ length }, () => Number(random.chance(errorProbability(step))))),
  );
  return assessHealth({ lines, errors, warnings: lines.map(() => 0) });
}

test("a short outage ranks above a constant error rate, which is not reported as an incident", () => {
  const outage = simulateService({
    seed: 0,
    linesPerStep: () => 4,
    errorProbability: (step) => (step >= 40 && step < 45 ? 1 : 0.03),
  });
  assert.deepEqual(outage.incident, { kind: "errors", from: 40, to: 45 });
  for (let seed = 1; seed <= 60; seed++) {
    const steady = simulateService({
      seed,
      linesPerStep: (step) => seed * (1 + (step % 7)),
      errorProbability: () => 0.05,
    });
    assert.equal(steady.incident, undefined);
    assert.ok(steady.severity < outage.severity);
  }
});

test("a steady service that stops is reported, an occasional job is not", () => {
  const stopped = simulateService({ linesPerStep: (step) => (step < 50 ? 9 : 0) });
  assert.deepEqual(stopped.incident, { kind: "silence", from: 50, to: 60 });
  const brief = simulateService({ linesPerStep: (step) => (step >= 30 && step < 36 ? 9 : 0) });
  assert.deepEqual(brief.incident, { kind: "silence", from: 36, to: 60 });
  const occasional = simulateService({ linesPerStep: (step) => (step % 20 === 0 ? 9 : 0) });
  assert.equal(occasional.incident, undefined);
});

test("steps after the end of all logs do not count as silence", () => {
  const lines = Array.from({ length: 60 }, (_, step) => Number(step < 30));
  const none = lines.map(() => 0);
  assert.equal(assessHealth({ lines, errors: none, warnings: none }, 30).incident, undefined);
});
