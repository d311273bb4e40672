/**
 * Finds the field values and patterns that set some lines apart from the others.
 *
 * Counting every value of every field would cost a query for each field, most of it spent on IDs.
 * A uniform sample therefore nominates values, and shows which of them occur together. Only the
 * nominees are counted in all lines, and those counts decide what is reported and in which order.
 */

import type { Pacer } from "../../lib/concurrency/pacer.ts";
import type { FieldValue, Outliers, PatternOutlier, SideCounts } from "../../ports/analysis.ts";
import { createRegexBuilder, type EventGroup, groupEvents } from "../patterns/group-events.ts";
import type { SampledLine } from "../sampling/line-set.ts";
import {
  type ComparedLine,
  type Comparison,
  countSides,
  isCompared,
  type SampledField,
  toFieldValue,
} from "./comparison.ts";
import { createErrorTest, type ErrorCause, isLevelField } from "./error-causes.ts";
import {
  compareShares,
  NOMINATING_SIGNIFICANCE,
  SIGNIFICANT,
  type TestResult,
  testShare,
} from "./significance.ts";

const MAX_ROWS = 10;
/** More rows are counted than shown, since the counts refute some. */
const MAX_COUNTED_ROWS = 16;
const MAX_ROWS_PER_FIELD = 3;
const MAX_CORRELATED = 8;
const MAX_NOMINEES = 200;
const MIN_SAMPLED_LINES = 5;
/** Two values share a row if this fraction of the lines with either has both, on each side. */
const MIN_OVERLAP = 0.9;
const MIN_LINES_TO_JUDGE = 100;
const MAX_DETAIL_SHARE = 0.2;
/** An exception says more than the errors that it causes in other services. */
const TRACE_WEIGHT = 4;
const SIDES = ["lines", "baselineLines"] as const;
/** Dates and times differ between any two periods. */
const TIME_VALUE = /^(\d{4}[-/]\d\d[-/]\d\d|\d\d?:\d\d)[\d:.,TZ +-]*$/;

interface Nominee extends FieldValue {
  readonly sampled: readonly ComparedLine[];
  readonly score: number;
  readonly cause?: ErrorCause;
}

/** `ignoredFields` are those that define the two sides, and so differ trivially. */
export async function findOutliers(
  comparison: Comparison,
  pacer: Pacer,
  ignoredFields: ReadonlySet<string> = new Set(),
): Promise<Outliers> {
  const { totals, sample } = comparison;
  const linesByField = await groupByField(sample, pacer);
  const nominees = await nominateValues(comparison, linesByField, ignoredFields, pacer);
  const rows = await groupCorrelated(
    comparison.isOverTime
      ? await leadWithErrorCauses(comparison, linesByField, nominees, pacer)
      : nominees,
    pacer,
  );
  // The patterns are found while the counts wait for the store.
  const [results, groups] = await Promise.all([
    comparison.testExactly(
      rows.map(([leader]) => leader!),
      (name) => linesByField.get(name)!,
    ),
    groupEvents([...sample, ...(comparison.onset?.lines ?? [])], pacer),
  ]);
  const fields = rows.map((row, index) => {
    const [leader, ...others] = row.map(({ name, value, isStreamLabel }) => ({
      name,
      value,
      isStreamLabel,
    }));
    const { cause } = row[0]!;
    return {
      ...leader!,
      ...results[index]!,
      // Such a value need not differ among all lines. It keeps its place before the others.
      ...(cause && {
        significance: Infinity,
        score: Number.MAX_SAFE_INTEGER - index,
        errorShares: cause.errorShares,
      }),
      correlated: others.slice(0, MAX_CORRELATED),
    };
  });
  return {
    ...totals,
    fields: rankSignificant(fields),
    sample: countSides(sample),
    patterns: await rankPatterns(comparison, groups),
  };
}

async function rankPatterns(
  comparison: Comparison,
  groups: readonly EventGroup<SampledLine>[],
): Promise<PatternOutlier[]> {
  const totals = countSides(comparison.sample);
  const nominees = rankSignificant(
    groups.flatMap((group) => {
      const events = group.events.filter(isCompared);
      if (events.length < MIN_SAMPLED_LINES) return [];
      const result = comparison.testSample(events);
      const weight =
        group.frame !== undefined && compareShares(result, totals) > 0 ? TRACE_WEIGHT : 1;
      return [{ ...group, ...result, events, score: weight * result.score }];
    }),
  );
  const isConfirmed = await comparison.confirmPatterns(nominees);
  const frequent = nominees.flatMap(({ events: _, ...row }, index) =>
    isConfirmed[index] ? [row] : [],
  );
  const others = groups.filter(({ pattern }) => !frequent.some((row) => row.pattern === pattern));
  const buildRegex = createRegexBuilder(groups);
  return [...frequent, ...((await comparison.onset?.listNew(others)) ?? [])].map((row) => {
    const group = groups.find(
      ({ pattern, frame }) => pattern === row.pattern && frame === row.frame,
    );
    return { ...row, regex: buildRegex(group!) };
  });
}

function rankSignificant<Row extends TestResult>(rows: readonly Row[]) {
  return rows
    .filter(({ significance }) => significance >= SIGNIFICANT)
    .sort((a, b) => b.score - a.score)
    .slice(0, MAX_ROWS)
    .map(({ significance: _significance, score: _score, ...row }) => row);
}

/** Leaves out the values of a single line, such as IDs, which are most of the values. */
async function groupByField(
  sample: readonly ComparedLine[],
  pacer: Pacer,
): Promise<Map<string, SampledField>> {
  const linesByField = new Map<string, Map<string, ComparedLine[]>>();
  const firstLinesByField = new Map<string, Map<string, ComparedLine>>();
  for (let index = 0; index < sample.length; index++) {
    if (index % 256 === 0) await pacer.step();
    addLine(sample[index]!);
  }
  return linesByField;

  function addLine(line: ComparedLine): void {
    for (const field of line.fields) {
      const name = field[0];
      const value = field[1];
      const linesByValue = linesByField.getOrInsertComputed(name, createMap<ComparedLine[]>);
      const lines = linesByValue.get(value);
      if (lines !== undefined) {
        lines.push(line);
        continue;
      }
      const firstLines = firstLinesByField.getOrInsertComputed(name, createMap<ComparedLine>);
      const first = firstLines.get(value);
      if (first === undefined) firstLines.set(value, line);
      else linesByValue.set(value, [first, line]);
    }
  }
}

function createMap<Value>(): Map<string, Value> {
  return new Map();
}

/** Returns the values that differ in the sample, the best first. */
async function nominateValues(
  comparison: Comparison,
  linesByField: ReadonlyMap<string, SampledField>,
  ignoredFields: ReadonlySet<string>,
  pacer: Pacer,
): Promise<Nominee[]> {
  const nominees: Nominee[] = [];
  for (const [name, linesByValue] of linesByField) {
    if (ignoredFields.has(name) || name.startsWith("__")) continue;
    await pacer.step();
    for (const [value, sampled] of linesByValue) {
      if (sampled.length < MIN_SAMPLED_LINES || TIME_VALUE.test(value)) continue;
      const result = comparison.testSample(sampled);
      if (result.significance < NOMINATING_SIGNIFICANCE) continue;
      nominees.push({ ...toFieldValue(name, value, sampled), sampled, score: result.score });
    }
  }
  return nominees
    .sort((a, b) => b.score - a.score || a.name.length - b.name.length)
    .slice(0, MAX_NOMINEES);
}

/** In a spike of errors, puts the values that explain it in the place of the levels. */
async function leadWithErrorCauses(
  comparison: Comparison,
  linesByField: ReadonlyMap<string, SampledField>,
  nominees: readonly Nominee[],
  pacer: Pacer,
): Promise<readonly Nominee[]> {
  const test = await createErrorTest(comparison, pacer);
  if (test === undefined) return nominees;
  const causes: Nominee[] = [];
  for (const [name, linesByValue] of linesByField) {
    if (isLevelField({ name }) || name.startsWith("__")) continue;
    await pacer.step();
    for (const [value, sampled] of linesByValue) {
      if (sampled.length < MIN_SAMPLED_LINES || TIME_VALUE.test(value)) continue;
      const candidate = { ...toFieldValue(name, value, sampled), sampled };
      const cause = test(candidate);
      if (cause) causes.push({ ...candidate, score: cause.score, cause });
    }
  }
  causes.sort((a, b) => b.score - a.score || a.name.length - b.name.length);
  const isCause = ({ sampled }: Nominee) => causes.some((cause) => cause.sampled === sampled);
  const others = nominees.filter((nominee) => !isLevelField(nominee) && !isCause(nominee));
  return [...causes, ...others].slice(0, MAX_NOMINEES);
}

/** Returns the rows. Each begins with its best value. */
async function groupCorrelated(nominees: readonly Nominee[], pacer: Pacer): Promise<Nominee[][]> {
  const rows: {
    members: Nominee[];
    lines: Set<ComparedLine>;
    counts: SideCounts;
    isListed: boolean;
  }[] = [];
  for (const nominee of nominees) {
    await pacer.step();
    const { name, sampled } = nominee;
    const counts = countSides(sampled);
    const overlaps = rows.map((other) => ({
      ...other,
      shared: countSides(sampled.filter((line) => other.lines.has(line))),
    }));
    const row = overlaps.find(({ shared, counts: other }) =>
      SIDES.every(
        (side) => shared[side] >= MIN_OVERLAP * (counts[side] + other[side] - shared[side]),
      ),
    );
    // If a service differs, so does each of its pods. One of them matters only if it differs within
    // the service, which can be judged if that has lines on both sides.
    const isExplained = overlaps.some(
      ({ shared, counts: other, isListed }) =>
        isListed &&
        SIDES.every(
          (side) => other[side] >= MIN_LINES_TO_JUDGE && shared[side] >= MIN_OVERLAP * counts[side],
        ) &&
        testShare(shared, other) < NOMINATING_SIGNIFICANCE,
    );
    // Every duration and ID in a new kind of line is new too.
    const isDetail = overlaps.some(
      ({ shared, counts: other, isListed }) =>
        isListed &&
        other.baselineLines < MIN_LINES_TO_JUDGE &&
        counts.lines > counts.baselineLines &&
        counts.lines < MAX_DETAIL_SHARE * other.lines &&
        SIDES.every((side) => shared[side] + 1 >= MIN_OVERLAP * counts[side]),
    );
    if (row !== undefined) row.members.push(nominee);
    else if (!isExplained && !isDetail) {
      // A row past its field's limit still takes its correlated values, such as the UID of a pod.
      const rowsOfField = rows.filter(({ members }) => members[0]!.name === name).length;
      const isListed = rowsOfField < MAX_ROWS_PER_FIELD;
      rows.push({ members: [nominee], lines: new Set(sampled), counts, isListed });
    }
  }
  return rows
    .filter(({ isListed }) => isListed)
    .slice(0, MAX_COUNTED_ROWS)
    .map(({ members }) => members);
}
