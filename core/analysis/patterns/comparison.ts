/**
 * Compares the log patterns of two sets of lines, the "current" side and the "baseline" side, in
 * bounded memory. Both sides are clustered together, because separately detected patterns would
 * have different wildcards and could not be paired.
 */
import { fromUtf8 } from "../../lib/bytes/text.ts";
import type { Cluster } from "./cluster.ts";
import { Drain } from "./drain.ts";
import { Tokens } from "./tokens.ts";

export type Side = "current" | "baseline";

export interface PatternLine {
  readonly line: string;
  /** Lines of different levels never share a pattern. Callers keep the number of levels small. */
  readonly level: string;
  readonly timeMs?: number | undefined;
  /** Lines of one pattern are counted apart by `key`. The `text` of the first describes them all. */
  readonly detail?: { readonly key: string; readonly text: string } | undefined;
}

export interface PatternCount {
  /** The pattern, in the syntax of LogQL's `|>` filter. */
  readonly pattern: string;
  readonly level: string;
  /** What tells these lines from the others of the pattern, such as an exception or a status. */
  readonly detail?: string;
  readonly count: number;
  readonly baselineCount: number;
  /** The first current line, or the first of the baseline if there is none. */
  readonly example: string;
  /** The time range of the current lines. */
  readonly firstMs: number | undefined;
  readonly lastMs: number | undefined;
}

export interface PatternChange extends PatternCount {
  readonly change: "new" | "more" | "gone";
}

type Tally = { -readonly [Key in keyof Omit<PatternCount, "pattern">]: PatternCount[Key] };

/** Only the start of a longer line is clustered. */
const MAX_LINE_BYTES = 1024;
/** Further details are counted with their pattern's lines that have none. */
const MAX_DETAILS = 2000;
/**
 * A pattern counts as more frequent if it exceeds its expected count both by this factor and by the
 * number of standard deviations below.
 */
const MIN_INCREASE_FACTOR = 3;
const MIN_INCREASE_STDDEVS = 3;

export class PatternComparison {
  /**
   * The number of lines that matched no pattern after the pattern limit was reached. If the
   * baseline has such lines, a pattern reported as new may not be new.
   */
  readonly ungrouped: Record<Side, number> = { current: 0, baseline: 0 };
  readonly #maxPatterns: (level: string) => number;
  readonly #levels = new Map<string, { drain: Drain; created: Record<Side, number> }>();
  readonly #tallies = new Map<Cluster, Map<string, Tally>>();
  #detailCount = 0;
  readonly #truncated = new Set<Cluster>();
  readonly #tokens = new Tokens();
  readonly #encoder = new TextEncoder();
  readonly #text = new Uint8Array(MAX_LINE_BYTES);

  /**
   * `getMaxPatterns` applies separately to each level and side, so that noisy info lines cannot crowd
   * out error patterns.
   */
  constructor({
    getMaxPatterns = () => 4000,
  }: { getMaxPatterns?: (level: string) => number } = {}) {
    this.#maxPatterns = getMaxPatterns;
  }

  /** Counts a line, and returns the number of baseline lines seen so far with the same pattern. */
  add(side: Side, { line, level, timeMs, detail }: PatternLine): number {
    const { read, written } = this.#encoder.encodeInto(line, this.#text);
    const text = this.#text.subarray(0, written);
    const cluster = this.#assignCluster(side, level, text);
    if (cluster === undefined) {
      this.ungrouped[side]++;
      return 0;
    }
    if (read < line.length) this.#truncated.add(cluster);
    let tallies = this.#tallies.get(cluster);
    if (tallies === undefined) this.#tallies.set(cluster, (tallies = new Map()));
    const hasDetail = detail && (this.#detailCount < MAX_DETAILS || tallies.has(detail.key));
    const key = hasDetail ? detail.key : "";
    let tally = tallies.get(key);
    if (tally === undefined) {
      // Decode a fresh string, because a substring would keep the caller's whole buffer alive.
      const example = fromUtf8(text);
      tally = { level, example, count: 0, baselineCount: 0, firstMs: undefined, lastMs: undefined };
      if (hasDetail) {
        tally.detail = structuredClone(detail.text);
        this.#detailCount++;
      }
      tallies.set(structuredClone(key), tally);
    }
    if (side === "baseline") return ++tally.baselineCount;
    if (tally.count++ === 0) tally.example = fromUtf8(text);
    if (timeMs !== undefined) {
      tally.firstMs = Math.min(tally.firstMs ?? timeMs, timeMs);
      tally.lastMs = Math.max(tally.lastMs ?? timeMs, timeMs);
    }
    return tally.baselineCount;
  }

  /** The patterns of both sides: the most frequent first, then in order of appearance. */
  patterns(): PatternCount[] {
    return [...this.#tallies]
      .flatMap(([cluster, tallies]) => {
        const needsTrailingWildcard =
          this.#truncated.has(cluster) && !cluster.pattern.endsWith("<_>");
        const pattern = needsTrailingWildcard ? `${cluster.pattern}<_>` : cluster.pattern;
        return Array.from(tallies.values(), (tally) => ({ ...tally, pattern }));
      })
      .sort((a, b) => b.count - a.count || b.baselineCount - a.baselineCount);
  }

  /**
   * Returns the changed patterns: new ones, then more frequent ones, then those that are gone.
   * `scale` is the size of the current side relative to the baseline: 1 for two runs of a job, 0.25
   * for 15 minutes against an hour.
   */
  changes(scale = 1): PatternChange[] {
    return this.patterns()
      .flatMap((pattern) => {
        const change = classify(pattern, scale);
        return change === undefined ? [] : [{ ...pattern, change }];
      })
      .sort((a, b) => CHANGE_ORDER.indexOf(a.change) - CHANGE_ORDER.indexOf(b.change));
  }

  #assignCluster(side: Side, level: string, text: Uint8Array): Cluster | undefined {
    let tree = this.#levels.get(level);
    if (tree === undefined) {
      // The clusters' time buckets are not used here.
      tree = { drain: new Drain({ maxBuckets: 1 }), created: { current: 0, baseline: 0 } };
      this.#levels.set(level, tree);
    }
    const bounds = { start: 0, end: text.length };
    this.#tokens.read(text, 0, text.length);
    if (tree.created[side] >= this.#maxPatterns(level))
      return tree.drain.addToExisting(this.#tokens, text, bounds);
    const { cluster, isNew } = tree.drain.add(this.#tokens, text, bounds);
    if (isNew) tree.created[side]++;
    return cluster;
  }
}

const CHANGE_ORDER = ["new", "more", "gone"];

function classify(
  { count, baselineCount }: PatternCount,
  scale: number,
): PatternChange["change"] | undefined {
  if (baselineCount === 0) return "new";
  const expected = baselineCount * scale;
  if (count === 0) return expected >= 1 ? "gone" : undefined;
  // For a count of random events, the standard deviation is the square root of the expected count.
  const isSignificant = count - expected >= MIN_INCREASE_STDDEVS * Math.sqrt(Math.max(1, expected));
  return isSignificant && count >= MIN_INCREASE_FACTOR * expected ? "more" : undefined;
}
