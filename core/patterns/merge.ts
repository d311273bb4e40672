/**
 * Patterns of many streams as one answer, the most frequent first. What few lines have in common in one
 * stream many have over all: so patterns are grouped once more, as their lines were. Lines that differ in
 * what some of them have and others lack came to patterns of their own; of these one that finds the lines of
 * another takes it in:
 *
 *     took=<_> trace=<_>                 finds all of     took=<_> err="<_> <_>" trace=<_>
 */
import { compareText, utf8 } from "../bytes/text.ts";
import { PatternFilter } from "../logql/stages/pattern-filter.ts";
import type { PatternRequest, PatternSeries } from "../ports/patterns.ts";
import type { Cluster } from "./cluster.ts";
import { BUCKET_MS } from "./counts.ts";
import { Drain } from "./drain.ts";
import { Tokens } from "./tokens.ts";

export interface LevelCluster {
  readonly level: string;
  readonly cluster: Cluster;
}

/** Patterns of a level that may take in others: those of the most lines. */
const WIDE_MAX = 40;

type StepTimes = Pick<PatternRequest, "startMs" | "endMs" | "stepMs">;

/** Lines of one pattern, by the start of each step. */
export interface Sum {
  readonly pattern: string;
  readonly level: string;
  readonly steps: Map<number, number>;
  total: number;
}

/** Of the clusters that have lines within the bounds. */
export function* sumClusters(clusters: Iterable<LevelCluster>, bounds: StepTimes): Generator<Sum> {
  for (const { level, cluster } of clusters) {
    const steps = new Map<number, number>();
    const total = cluster.counts.sum(bounds, steps);
    if (total > 0) yield { level, pattern: cluster.pattern, steps, total };
  }
}

export function mergePatterns(found: Iterable<Sum>, stepMs: number): PatternSeries[] {
  const groups = new Groups();
  for (const sum of found) addTo(groups.of(sum.level, sum.pattern), sum);
  const sums = new Map<string, Sum>();
  for (const { level, pattern, ...own } of groups.all()) {
    const key = `${level} ${pattern}`;
    const known = sums.get(key);
    if (known === undefined) sums.set(key, { level, pattern, ...own });
    else addTo(known, own);
  }
  return widest([...sums.values()])
    .sort(compareSums)
    .map((sum) => seriesOf(sum, stepMs));
}

type Total = Pick<Sum, "steps" | "total">;

/** Patterns that are lines to a second look: in them a wildcard is a value as any other. */
class Groups {
  readonly #tokens = new Tokens();
  readonly #drains = new Map<string, Drain>();
  /** Many streams have the same ones. */
  readonly #known = new Map<string, Total>();
  readonly #groups = new Map<Cluster, Total & { readonly level: string }>();
  readonly #open: Sum[] = [];

  of(level: string, pattern: string): Total {
    const key = `${level} ${pattern}`;
    let total = this.#known.get(key);
    if (total === undefined) this.#known.set(key, (total = this.#groupOf(level, pattern)));
    return total;
  }

  #groupOf(level: string, pattern: string): Total {
    const none = { level, steps: new Map<number, number>(), total: 0 };
    if (OPEN.test(pattern)) {
      const sum = { ...none, pattern };
      this.#open.push(sum);
      return sum;
    }
    const cluster = this.#clusterOf(level, pattern);
    const known = this.#groups.get(cluster) ?? none;
    this.#groups.set(cluster, known);
    return known;
  }

  *all(): Generator<Sum> {
    yield* this.#open;
    for (const [{ pattern }, total] of this.#groups) yield { ...total, pattern: plainer(pattern) };
  }

  #clusterOf(level: string, pattern: string): Cluster {
    let drain = this.#drains.get(level);
    if (drain === undefined) this.#drains.set(level, (drain = new Drain({ bucketsMax: 1 })));
    const text = utf8(pattern);
    this.#tokens.read(text, 0, text.length);
    return drain.add(this.#tokens, text, { start: 0, end: text.length }).cluster;
  }
}

/** A pattern whose lines go on after a word: its last wildcard is no value. */
const OPEN = /[^\s=,:;"'()[\]{}|]<_>$/;

/**
 * Wildcards with nothing but punctuation between them are one: `<_>:<_>.<_>` says no more than `<_>`. So are
 * the values of a key that is now text, now none: `"id":"<_>"` and `"id":<_>`.
 */
function plainer(pattern: string): string {
  const plain = pattern
    .replace(/<_>(?:[:,.;|+/]+<_>)+/g, "<_>")
    .replace(/":"<_>"(?=[,}])/g, '":<_>');
  // Where the end of the one wildcard would be found too early, all stay.
  return plain === pattern || finds(plain, pattern) ? plain : pattern;
}

/** Takes into each pattern those of the same level whose lines it finds, beginning with the largest. */
function widest(sums: readonly Sum[]): Sum[] {
  const kept: Sum[] = [];
  const wide = new Map<string, { readonly sum: Sum; readonly filter: PatternFilter }[]>();
  for (const sum of [...sums].sort(compareSums)) {
    let others = wide.get(sum.level);
    if (others === undefined) wide.set(sum.level, (others = []));
    const text = utf8(sum.pattern);
    const wider = others.find(({ filter }) => filter.test(text, 0, text.length));
    if (wider !== undefined) {
      addTo(wider.sum, sum);
      continue;
    }
    kept.push(sum);
    if (others.length < WIDE_MAX) others.push({ sum, filter: new PatternFilter(sum.pattern) });
  }
  return kept;
}

function finds(pattern: string, line: string): boolean {
  const text = utf8(line);
  return new PatternFilter(pattern).test(text, 0, text.length);
}

function addTo(sum: Total, { steps, total }: Total): void {
  sum.total += total;
  for (const [time, count] of steps) sum.steps.set(time, (sum.steps.get(time) ?? 0) + count);
}

function compareSums(a: Sum, b: Sum): number {
  return b.total - a.total || compareText(a.pattern, b.pattern);
}

/** Between the first line and the last a step without lines has a 0, but for the shortest steps: so it is in Loki. */
function seriesOf({ pattern, level, steps }: Sum, stepMs: number): PatternSeries {
  const times = [...steps.keys()].sort((a, b) => a - b);
  if (stepMs > BUCKET_MS) {
    const [first, last] = [times[0]!, times.at(-1)!];
    times.length = 0;
    for (let time = first; time <= last; time += stepMs) times.push(time);
  }
  return { pattern, level, times, counts: times.map((time) => steps.get(time) ?? 0) };
}
