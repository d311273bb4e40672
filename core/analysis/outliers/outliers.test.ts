/** Tests how often the search for outliers is right. `TEST_ROUNDS=2` tries 200 runs of each kind. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { type GeneratedLine, generateIncident, INCIDENTS } from "../../../fixtures/incidents.ts";
import { rounds } from "../../../fixtures/rounds.ts";
import { lowerBound } from "../../lib/bytes/lower-bound.ts";
import { Random } from "../../lib/bytes/random.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { SimClock } from "../../sim/clock.ts";
import { BlockPicker } from "../sampling/block-picker.ts";
import type { Interval, LineSet } from "../sampling/line-set.ts";
import { StrideSampler } from "../sampling/stride-sampler.ts";
import { compareMatches } from "./filter-comparison.ts";
import { findOutliers } from "./outliers.ts";
import { compareTimes } from "./time-comparison.ts";

const RUNS = rounds(100);
const HOUR = { startMs: 0, endMs: 3_600_000 };

/** A thinned sample reads one block in this many, as it does for a million lines. */
const THINNING = 10;
/** A run has a hundredth of those lines, so this stands for blocks of 400. */
const BLOCK_LINES = 4;

/**
 * Stands in for the engine, whose counts the test of the route compares with the same lines. Each
 * line has the pattern of its app.
 */
function toLineSet(lines: readonly GeneratedLine[], isThinned = false): LineSet {
  const timesMs = lines.map(({ second }) => 1000 * second);
  const select = ({ startMs, endMs }: Interval) =>
    lines.slice(...[startMs, endMs].map((ms) => lowerBound(timesMs, ms, 0, lines.length)));
  const texts = new Map<string, Uint8Array>();
  const toSampled = ({ second, fields }: GeneratedLine, clusterSize: number) => {
    const prefix = texts.getOrInsertComputed(fields["app"]!, () => utf8(`${fields["app"]} event`));
    return {
      timeMs: 1000 * second,
      prefix,
      sizeBytes: prefix.length,
      stream: [],
      clusterSize,
      fields: Object.entries(fields),
    };
  };
  return {
    countLines: async (intervals) => intervals.map((interval) => select(interval).length),
    countValues: async (values, intervals) =>
      values.map(({ name, value }) =>
        intervals.map(
          (interval) => select(interval).filter(({ fields }) => fields[name] === value).length,
        ),
      ),
    countPatterns: async (patterns, intervals) =>
      patterns.map((pattern) =>
        intervals.map(
          (interval) =>
            select(interval).filter(({ fields }) => `${fields["app"]} event` === pattern).length,
        ),
      ),
    sampleFirstLines: async (stratum) =>
      Array.from(Map.groupBy(select(stratum), ({ fields }) => fields["app"]).values(), ([line]) =>
        toSampled(line!, 1),
      ),
    sample: async (strata) =>
      strata.flatMap((stratum) => {
        const random = new Random(1);
        if (!isThinned || !stratum.maySkipBlocks) {
          const sampler = new StrideSampler(stratum.stride, random);
          return select(stratum)
            .filter(() => sampler.advance(1) > 0)
            .map((line) => toSampled(line, 1));
        }
        // There are too few lines for a stride of ten, so each line of a block counts repeatedly.
        const [picker, sampler] = [
          new BlockPicker(random),
          new StrideSampler(stratum.stride, random),
        ];
        const blocks = [
          ...Map.groupBy(select(stratum), ({ fields }) => fields["pod"]).values(),
        ].flatMap((stream) =>
          [...Map.groupBy([...stream.keys()], (row) => Math.floor(row / BLOCK_LINES)).values()].map(
            (rows) => rows.map((row) => stream[row]!),
          ),
        );
        return blocks
          .filter(() => picker.pick(1 / THINNING))
          .flatMap((block) =>
            block.flatMap((line) =>
              Array.from({ length: sampler.advance(THINNING) }, () =>
                toSampled(line, (block.length * THINNING) / stratum.stride),
              ),
            ),
          );
      }),
  };
}

async function analyze(seed: number, hasIncident: boolean, isThinned: boolean) {
  const incident = INCIDENTS[seed % INCIDENTS.length];
  const { lines, selection, cause } = generateIncident(seed, hasIncident ? incident : undefined);
  const pacer = new Pacer(new SimClock(), new AbortController().signal);
  if (incident !== "slow") {
    const selected = { startMs: 1000 * selection.from, endMs: 1000 * selection.to };
    return {
      cause,
      ...(await findOutliers(
        await compareTimes(toLineSet(lines, isThinned), selected, HOUR),
        pacer,
      )),
    };
  }
  const where = (test: (took: number) => boolean) =>
    toLineSet(lines.filter(({ fields }) => test(Number(fields["took"]))));
  const sets = {
    matching: where((took) => took >= 500),
    all: where((took) => took >= 0),
    sampleOthers: where((took) => took < 500).sample,
  };
  return {
    cause,
    ...(await findOutliers(await compareMatches(sets, HOUR), pacer, new Set(["took"]))),
  };
}

for (const isThinned of [false, true]) {
  const sampled = isThinned ? "some blocks" : "all blocks";
  test(`the planted cause is the first row in 90% of incidents: ${sampled}`, async () => {
    const missedSeeds: number[] = [];
    for (let seed = 0; seed < RUNS; seed++) {
      const { cause, fields } = await analyze(seed, true, isThinned);
      const firstRow = fields.slice(0, 1).flatMap((row) => [row, ...row.correlated]);
      if (!firstRow.some(({ name, value }) => `${name}=${value}` === cause)) missedSeeds.push(seed);
    }
    assert.ok(missedSeeds.length <= 0.1 * RUNS, `${missedSeeds}`);
  });

  test(`at most 5% of the runs without an incident report anything: ${sampled}`, async () => {
    const reportingSeeds: number[] = [];
    for (let seed = 0; seed < RUNS; seed++) {
      const { fields, patterns } = await analyze(seed, false, isThinned);
      if (fields.length + patterns.length > 0) reportingSeeds.push(seed);
    }
    assert.ok(reportingSeeds.length <= 0.05 * RUNS, `${reportingSeeds}`);
  });
}
