/**
 * Merges the log patterns of many streams into one result, most frequent first, in two steps. First
 * the patterns are themselves clustered, because a stream with few lines yields overly specific
 * ones. Then a general pattern absorbs the rarer patterns that it matches, which reunites lines
 * that differ only in optional fields:
 *
 *     took=<_> trace=<_>     absorbs     took=<_> err="<_> <_>" trace=<_>
 */

import { compareText, utf8 } from "../../lib/bytes/text.ts";
import { PatternFilter } from "../../logql/stages/pattern-filter.ts";
import type { PatternRequest, PatternSeries } from "../../ports/patterns.ts";
import { BUCKET_MS } from "./bucket-counts.ts";
import type { Cluster } from "./cluster.ts";
import { Drain } from "./drain.ts";
import { Tokens } from "./tokens.ts";

export interface LevelCluster {
  readonly level: string;
  readonly cluster: Cluster;
}

/** Only this many of a level's most frequent patterns can absorb others. */
const MAX_ABSORBERS = 40;

type StepRange = Pick<PatternRequest, "startMs" | "endMs" | "stepMs">;

/** The line counts of one pattern, by the start of each step. */
export interface PatternSum {
  readonly pattern: string;
  readonly level: string;
  readonly steps: Map<number, number>;
  total: number;
}

/**
 * Yields each cluster's line counts per step, skipping clusters with no lines in the time range.
 */
export function* sumClusters(
  clusters: Iterable<LevelCluster>,
  bounds: StepRange,
): Generator<PatternSum> {
  for (const { level, cluster } of clusters) {
    const steps = new Map<number, number>();
    const total = cluster.counts.sum(bounds, steps);
    if (total > 0) yield { level, pattern: cluster.pattern, steps, total };
  }
}

/** Merges similar patterns of the same level, and returns their line counts as time series. */
export function mergePatterns(found: Iterable<PatternSum>, stepMs: number): PatternSeries[] {
  const groups = new PatternGroups();
  for (const sum of found) addTo(groups.get(sum.level, sum.pattern), sum);
  const sums = new Map<string, PatternSum>();
  for (const { level, pattern, ...counts } of groups.all()) {
    const key = `${level} ${pattern}`;
    const existing = sums.get(key);
    if (existing === undefined) sums.set(key, { level, pattern, ...counts });
    else addTo(existing, counts);
  }
  return absorbNarrowPatterns([...sums.values()])
    .sort(compareSums)
    .map((sum) => toSeries(sum, stepMs));
}

type StepCounts = Pick<PatternSum, "steps" | "total">;

/** Clusters patterns as if they were lines, treating a wildcard like any other value. */
class PatternGroups {
  readonly #tokens = new Tokens();
  readonly #drains = new Map<string, Drain>();
  /** Caches the group of each pattern, since many streams have the same patterns. */
  readonly #cache = new Map<string, StepCounts>();
  readonly #groups = new Map<Cluster, StepCounts & { readonly level: string }>();
  /** Open-ended patterns are not clustered, and keep their text. */
  readonly #openEndedSums: PatternSum[] = [];

  get(level: string, pattern: string): StepCounts {
    const key = `${level} ${pattern}`;
    return this.#cache.getOrInsertComputed(key, () => this.#findGroup(level, pattern));
  }

  #findGroup(level: string, pattern: string): StepCounts {
    const empty = { level, steps: new Map<number, number>(), total: 0 };
    if (OPEN_ENDED.test(pattern)) {
      const sum = { ...empty, pattern };
      this.#openEndedSums.push(sum);
      return sum;
    }
    const cluster = this.#cluster(level, pattern);
    return this.#groups.getOrInsert(cluster, empty);
  }

  *all(): Generator<PatternSum> {
    yield* this.#openEndedSums;
    for (const [{ pattern }, groupCounts] of this.#groups)
      yield { ...groupCounts, pattern: simplifyPattern(pattern) };
  }

  #cluster(level: string, pattern: string): Cluster {
    const drain = this.#drains.getOrInsertComputed(level, () => new Drain({ maxBuckets: 1 }));
    const text = utf8(pattern);
    this.#tokens.read(text, 0, text.length);
    return drain.add(this.#tokens, text, { start: 0, end: text.length }).cluster;
  }
}

/** Matches a pattern whose last wildcard stands for the rest of the line instead of a value. */
const OPEN_ENDED = /[^\s=,:;"'()[\]{}|]<_>$/;

/**
 * Collapses wildcards that only punctuation separates (`<_>:<_>.<_>` to `<_>`), and unifies quoted
 * and unquoted JSON values (`"id":"<_>"` to `"id":<_>`).
 */
function simplifyPattern(pattern: string): string {
  const simplified = pattern
    .replace(/<_>(?:[:,.;|+/]+<_>)+/g, "<_>")
    .replace(/":"<_>"(?=[,}])/g, '":<_>');
  // A wildcard ends at the first occurrence of the text after it, so the simplified pattern may no
  // longer match the original. Keep the original in that case.
  return simplified === pattern || matches(simplified, pattern) ? simplified : pattern;
}

/** Merges each pattern into the most frequent pattern of its level that matches it. */
function absorbNarrowPatterns(sums: readonly PatternSum[]): PatternSum[] {
  const kept: PatternSum[] = [];
  const absorbers = new Map<
    string,
    { readonly sum: PatternSum; readonly filter: PatternFilter }[]
  >();
  for (const sum of [...sums].sort(compareSums)) {
    const levelAbsorbers = absorbers.getOrInsertComputed(sum.level, () => []);
    const text = utf8(sum.pattern);
    const wider = levelAbsorbers.find(({ filter }) => filter.test(text, 0, text.length));
    if (wider !== undefined) {
      addTo(wider.sum, sum);
      continue;
    }
    kept.push(sum);
    if (levelAbsorbers.length < MAX_ABSORBERS)
      levelAbsorbers.push({ sum, filter: new PatternFilter(sum.pattern) });
  }
  return kept;
}

function matches(pattern: string, line: string): boolean {
  const text = utf8(line);
  return new PatternFilter(pattern).test(text, 0, text.length);
}

function addTo(sum: StepCounts, { steps, total }: StepCounts): void {
  sum.total += total;
  for (const [time, count] of steps) sum.steps.set(time, (sum.steps.get(time) ?? 0) + count);
}

function compareSums(a: PatternSum, b: PatternSum): number {
  return b.total - a.total || compareText(a.pattern, b.pattern);
}

/**
 * Converts counts to a time series. As in Loki, empty steps between the first and last line are
 * filled with zeros, unless the step is the minimum of ten seconds.
 */
function toSeries({ pattern, level, steps }: PatternSum, stepMs: number): PatternSeries {
  const times = [...steps.keys()].sort((a, b) => a - b);
  if (stepMs > BUCKET_MS) {
    const first = times[0]!;
    const last = times.at(-1)!;
    times.length = 0;
    for (let time = first; time <= last; time += stepMs) times.push(time);
  }
  return { pattern, level, times, counts: times.map((time) => steps.get(time) ?? 0) };
}
