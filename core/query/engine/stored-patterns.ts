/**
 * Finds log patterns (recurring line shapes) in the stored lines that ingesters do not cover.
 * Ingesters keep patterns only in memory, and lose them at a restart or when they expire.
 *
 * A metric query counts the lines of each time step. A step in which the detected patterns account
 * for clearly fewer lines is a gap. The patterns of the gaps are mined from a bounded sample of
 * lines, and their counts are scaled to the number of lines in each step.
 */
import { BUCKET_MS } from "../../analysis/patterns/bucket-counts.ts";
import type { Cluster } from "../../analysis/patterns/cluster.ts";
import { Drain } from "../../analysis/patterns/drain.ts";
import { mergePatterns, type PatternSum } from "../../analysis/patterns/merge.ts";
import { Tokens } from "../../analysis/patterns/tokens.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { labelValue } from "../../lib/labels/labels.ts";
import { printMatchers } from "../../lib/labels/matcher.ts";
import { BadRequest, Unavailable } from "../../model/errors.ts";
import { DETECTED_LEVEL, LEVEL_WORDS } from "../../model/levels.ts";
import type { Tenant } from "../../model/tenant.ts";
import { msToNs, nsToMs } from "../../model/time.ts";
import { asNote } from "../../model/warnings.ts";
import type { PatternRequest, PatternSeries, PatternSource } from "../../ports/patterns.ts";
import type { LineEntry, QueryRequest, QueryService } from "../../ports/query-service.ts";

/** A request takes about this many samples, spread over its gaps. */
const MAX_SAMPLES = 16;
const LINES_PER_SAMPLE = 500;
/** A step is a gap if its patterns have less than this share of its lines. */
const MIN_COVERAGE = 0.9;
/** Keeps the counting query below the limit on points per series. */
const MAX_COUNTED_BUCKETS = 10_000;

/** Numbers of lines by the start of their step, in Unix milliseconds. */
type StepCounts = Map<number, number>;

interface StoredPatternOptions {
  readonly querier: QueryService;
  /** Longer lines have no pattern, as at ingestion. */
  readonly maxLineBytes: number;
}

/** Wraps the source of the patterns that ingesters detected, and fills its gaps. */
export function withStoredPatterns(
  source: PatternSource,
  { querier, maxLineBytes }: StoredPatternOptions,
): PatternSource {
  return {
    async patterns(tenant, request, signal = new AbortController().signal) {
      const gaps: string[] = [];
      const warn = (text: string) => void gaps.push(text);
      const detected = await source.patterns(tenant, { ...request, warn }, signal);
      if (request.endMs < request.startMs) return detected;
      const service = request.policy ? querier.restrict(request.policy) : querier;
      const reader = new StepReader(request, { service, tenant, signal });
      try {
        const patterns = await fillGaps(detected, reader, new SampleMiner(maxLineBytes));
        // The lines themselves have made up for the detectors that did not respond.
        for (const text of gaps) request.warn?.(asNote(text));
        return patterns;
      } catch (error) {
        // Query limits and store outages must not hide the patterns that are in memory.
        if (!(error instanceof BadRequest || error instanceof Unavailable)) throw error;
        for (const text of gaps) request.warn?.(text);
        request.warn?.(`patterns of stored lines are missing: ${error.message}`);
        return detected;
      }
    },
  };
}

async function fillGaps(
  detected: readonly PatternSeries[],
  reader: StepReader,
  miner: SampleMiner,
): Promise<readonly PatternSeries[]> {
  const detectedSums = detected.map(toSum);
  const detectedCounts = countByStep(detectedSums);
  const findGaps = (counts: StepCounts): StepCounts =>
    filterSteps(counts, (step, count) => (detectedCounts.get(step) ?? 0) < MIN_COVERAGE * count);

  for (const group of groupForSampling(findGaps(await reader.countLines()))) {
    const lines = await reader.readSample(group, miner.maxLineBytes);
    // A sample below the limit holds all of the group's lines, so they are counted exactly.
    if (lines.length < LINES_PER_SAMPLE) {
      for (const line of lines) miner.addLine(line, reader.stepAt(nsToMs(line.time)));
    } else {
      miner.addSample(lines, group);
    }
  }
  const minedSums = miner.sums();
  // Empty and long lines have no pattern, so some steps only appeared to be gaps.
  const gaps = findGaps(countByStep(minedSums));
  if (gaps.size === 0) return detected;
  const sums = [
    ...keepSteps(detectedSums, (step) => !gaps.has(step)),
    ...keepSteps(minedSums, (step) => gaps.has(step)),
  ];
  return mergePatterns(sums, reader.stepMs);
}

/** Divides the gaps, in time order, into groups with about equally many lines. */
function groupForSampling(gaps: StepCounts): StepCounts[] {
  const linesPerGroup = Math.max(LINES_PER_SAMPLE / 2, sumCounts(gaps) / MAX_SAMPLES);
  const groups: StepCounts[] = [];
  // Starting at Infinity makes the first step open a group.
  let linesInGroup = Infinity;
  for (const [step, count] of gaps) {
    if (linesInGroup >= linesPerGroup) {
      groups.push(new Map());
      linesInGroup = 0;
    }
    groups.at(-1)!.set(step, count);
    linesInGroup += count;
  }
  return groups;
}

interface QueryTarget {
  readonly service: QueryService;
  readonly tenant: Tenant;
  readonly signal: AbortSignal;
}

/**
 * Fields that every request must have. The counting query ignores `limit`, and sampling overrides
 * it.
 */
const QUERY_DEFAULTS = { limit: 1, direction: "forward", interval: 0n } as const;

/** Counts and reads the lines of a pattern request by step. */
class StepReader {
  readonly stepMs: number;
  readonly #selector: string;
  readonly #startMs: number;
  /** Exclusive. */
  readonly #endMs: number;
  readonly #target: QueryTarget;
  readonly #warn: PatternRequest["warn"];

  constructor({ matchers, startMs, endMs, stepMs, warn }: PatternRequest, target: QueryTarget) {
    this.stepMs = Math.max(BUCKET_MS, stepMs);
    this.#selector = printMatchers(matchers);
    // Ingesters count whole buckets, so the range is widened in the same way.
    this.#startMs = floorTo(startMs, BUCKET_MS);
    this.#endMs = floorTo(endMs, BUCKET_MS) + BUCKET_MS;
    this.#target = target;
    this.#warn = warn;
  }

  /** Returns the start of the step to which ingesters assign a line with this time. */
  stepAt(timeMs: number): number {
    return floorTo(floorTo(timeMs, BUCKET_MS), this.stepMs);
  }

  /** Returns the number of lines in each step that has any, in time order. */
  async countLines(): Promise<StepCounts> {
    const windowMs = this.#chooseWindowMs();
    const { service, tenant, signal } = this.#target;
    const request: QueryRequest = {
      ...QUERY_DEFAULTS,
      kind: "range",
      // The offset makes a window include its first millisecond instead of its last.
      query: `sum(count_over_time(${this.#selector}[${windowMs}ms] offset 1ms))`,
      start: msToNs(floorTo(this.#startMs, windowMs) + windowMs),
      end: msToNs(floorTo(this.#endMs - 1, windowMs) + windowMs),
      stepMs: windowMs,
    };
    const { result, warnings } = await service.prepare([tenant], request).run(signal);
    for (const text of warnings) this.#warn?.(text);
    const counts: StepCounts = new Map();
    for (const { times, values } of result.kind === "matrix" ? result.series : []) {
      for (const [index, endMs] of times.entries()) {
        addCount(counts, this.stepAt(endMs - windowMs), values[index]!);
      }
    }
    return counts;
  }

  /** Counts by bucket, which matches the ingesters exactly, unless the range has too many. */
  #chooseWindowMs(): number {
    const buckets = (this.#endMs - this.#startMs) / BUCKET_MS;
    return buckets <= MAX_COUNTED_BUCKETS ? BUCKET_MS : this.stepMs;
  }

  /**
   * Returns the first lines in the time that the steps span. A line that is too long to have a
   * pattern still counts toward the sample, but is returned without its text.
   */
  async readSample(group: StepCounts, maxLineBytes: number): Promise<LineEntry[]> {
    const steps = [...group.keys()];
    const toBucketStart = (timeMs: number) => Math.ceil(timeMs / BUCKET_MS) * BUCKET_MS;
    const { service, tenant, signal } = this.#target;
    const request: QueryRequest = {
      ...QUERY_DEFAULTS,
      kind: "range",
      query: this.#selector,
      start: msToNs(Math.max(this.#startMs, toBucketStart(steps[0]!))),
      end: msToNs(Math.min(this.#endMs, toBucketStart(steps.at(-1)! + this.stepMs))),
      stepMs: this.stepMs,
      limit: LINES_PER_SAMPLE,
    };
    const lines: LineEntry[] = [];
    const { batches, scan } = service.lines([tenant], request, signal);
    for await (const batch of batches) {
      for (const entry of batch)
        lines.push(entry.line.length > maxLineBytes ? { ...entry, line: "" } : entry);
    }
    for (const text of scan.warnings) this.#warn?.(text);
    return lines;
  }
}

interface MinedPattern {
  readonly level: string;
  readonly steps: StepCounts;
}

/** Groups lines into patterns, with one `Drain` tree per level, and counts them by step. */
class SampleMiner {
  readonly maxLineBytes: number;
  readonly #tokens = new Tokens();
  readonly #drainsByLevel = new Map<string, Drain>();
  readonly #patterns = new Map<Cluster, MinedPattern>();

  constructor(maxLineBytes: number) {
    this.maxLineBytes = maxLineBytes;
  }

  /** Counts a line once. */
  addLine(line: LineEntry, step: number): void {
    const pattern = this.#findPattern(line);
    if (pattern !== undefined) addCount(pattern.steps, step, 1);
  }

  /** Divides the lines of each step among the patterns, by their shares of the sample. */
  addSample(sample: readonly LineEntry[], counts: StepCounts): void {
    const shares = new Map<MinedPattern, number>();
    for (const line of sample) {
      const pattern = this.#findPattern(line);
      if (pattern !== undefined) addCount(shares, pattern, 1 / sample.length);
    }
    for (const [pattern, share] of shares) {
      // Carrying the rounding error forward keeps a rare pattern from vanishing.
      let remainder = 0;
      for (const [step, count] of counts) {
        const estimate = share * count + remainder;
        const rounded = Math.round(estimate);
        remainder = estimate - rounded;
        if (rounded > 0) addCount(pattern.steps, step, rounded);
      }
    }
  }

  sums(): PatternSum[] {
    return Array.from(this.#patterns, ([{ pattern }, { level, steps }]) => ({
      pattern,
      level,
      steps,
      total: sumCounts(steps),
    }));
  }

  #findPattern({ line, labels }: LineEntry): MinedPattern | undefined {
    const text = utf8(line);
    if (text.length === 0 || text.length > this.maxLineBytes) return undefined;
    this.#tokens.read(text, 0, text.length);
    const levelText =
      labelValue(labels.labels, DETECTED_LEVEL) ||
      this.#tokens.level ||
      labelValue(labels.labels, "level");
    const level = LEVEL_WORDS.get(levelText.toLowerCase()) ?? "unknown";
    // The miner counts by step itself, so the tree's own time buckets are kept to the minimum.
    const drain = this.#drainsByLevel.getOrInsertComputed(
      level,
      () => new Drain({ maxBuckets: 1 }),
    );
    const { cluster } = drain.add(this.#tokens, text, { start: 0, end: text.length });
    return this.#patterns.getOrInsertComputed(cluster, () => ({ level, steps: new Map() }));
  }
}

function toSum({ pattern, level, times, counts }: PatternSeries): PatternSum {
  const steps = new Map(times.map((time, index) => [time, counts[index]!]));
  return { pattern, level, steps, total: sumCounts(steps) };
}

/** Removes the steps that fail the test, and then the patterns without lines. */
function keepSteps(sums: readonly PatternSum[], keeps: (step: number) => boolean): PatternSum[] {
  return sums.flatMap((sum) => {
    const steps = filterSteps(sum.steps, keeps);
    const total = sumCounts(steps);
    return total > 0 ? [{ ...sum, steps, total }] : [];
  });
}

function filterSteps(
  counts: StepCounts,
  keeps: (step: number, count: number) => boolean,
): StepCounts {
  return new Map([...counts].filter(([step, count]) => keeps(step, count)));
}

function countByStep(sums: readonly PatternSum[]): StepCounts {
  const counts: StepCounts = new Map();
  for (const { steps } of sums) {
    for (const [step, count] of steps) addCount(counts, step, count);
  }
  return counts;
}

function addCount<Key>(counts: Map<Key, number>, key: Key, count: number): void {
  counts.set(key, (counts.get(key) ?? 0) + count);
}

function sumCounts(counts: StepCounts): number {
  return [...counts.values()].reduce((sum, count) => sum + count, 0);
}

function floorTo(timeMs: number, unitMs: number): number {
  return Math.floor(timeMs / unitMs) * unitMs;
}
