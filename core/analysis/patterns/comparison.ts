/**
 * Counts lines by pattern and compares them with a baseline, in bounded memory. Both sides go through the same
 * clusters: patterns that were mined separately would differ in their wildcards and could not be paired.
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
}

export interface PatternCount {
  /** In the syntax of the `|>` filter. */
  readonly pattern: string;
  readonly level: string;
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

type Tally = { -readonly [Key in Exclude<keyof PatternCount, "pattern">]: PatternCount[Key] };

/** Only the start of a longer line is clustered. */
const LINE_BYTES_MAX = 1024;
/** "More frequent" needs this factor, and an excess of this many standard deviations. */
const MORE_FACTOR = 3;
const MORE_DEVIATIONS = 3;

export class PatternComparison {
  /** Lines that came after the pattern limit and fit no pattern. If the baseline has any, "new" is not certain. */
  readonly ungrouped: Record<Side, number> = { current: 0, baseline: 0 };
  readonly #patternsMax: (level: string) => number;
  readonly #levels = new Map<string, { drain: Drain; created: Record<Side, number> }>();
  readonly #tallies = new Map<Cluster, Tally>();
  readonly #truncated = new Set<Cluster>();
  readonly #tokens = new Tokens();
  readonly #encoder = new TextEncoder();
  readonly #text = new Uint8Array(LINE_BYTES_MAX);

  /** The limit holds for each level and side, so noise cannot crowd out errors. */
  constructor({ patternsMax = () => 4000 }: { patternsMax?: (level: string) => number } = {}) {
    this.#patternsMax = patternsMax;
  }

  /** Returns how many baseline lines have had this line's pattern so far. */
  add(side: Side, { line, level, timeMs }: PatternLine): number {
    const { read, written } = this.#encoder.encodeInto(line, this.#text);
    const text = this.#text.subarray(0, written);
    const cluster = this.#cluster(side, level, text);
    if (cluster === undefined) {
      this.ungrouped[side]++;
      return 0;
    }
    if (read < line.length) this.#truncated.add(cluster);
    let tally = this.#tallies.get(cluster);
    if (tally === undefined) {
      // Decoded anew: a substring would keep the caller's whole buffer alive.
      const example = fromUtf8(text);
      tally = { level, example, count: 0, baselineCount: 0, firstMs: undefined, lastMs: undefined };
      this.#tallies.set(cluster, tally);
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
    return Array.from(this.#tallies, ([cluster, tally]) => {
      const isOpen = this.#truncated.has(cluster) && !cluster.pattern.endsWith("<_>");
      return { ...tally, pattern: isOpen ? `${cluster.pattern}<_>` : cluster.pattern };
    }).sort((a, b) => b.count - a.count || b.baselineCount - a.baselineCount);
  }

  /**
   * New patterns, then more frequent ones, then those that are gone. `scale` is the size of the current side relative
   * to the baseline: 1 for two runs of a job, 0.25 for 15 minutes against an hour.
   */
  changes(scale = 1): PatternChange[] {
    return this.patterns()
      .flatMap((pattern) => {
        const change = classify(pattern, scale);
        return change === undefined ? [] : [{ ...pattern, change }];
      })
      .sort((a, b) => ORDER.indexOf(a.change) - ORDER.indexOf(b.change));
  }

  #cluster(side: Side, level: string, text: Uint8Array): Cluster | undefined {
    let tree = this.#levels.get(level);
    if (tree === undefined) {
      tree = { drain: new Drain({ bucketsMax: 1 }), created: { current: 0, baseline: 0 } };
      this.#levels.set(level, tree);
    }
    const bounds = { start: 0, end: text.length };
    this.#tokens.read(text, 0, text.length);
    if (tree.created[side] >= this.#patternsMax(level))
      return tree.drain.join(this.#tokens, text, bounds);
    const { cluster, isNew } = tree.drain.add(this.#tokens, text, bounds);
    if (isNew) tree.created[side]++;
    return cluster;
  }
}

const ORDER = ["new", "more", "gone"];

function classify(
  { count, baselineCount }: PatternCount,
  scale: number,
): PatternChange["change"] | undefined {
  if (baselineCount === 0) return "new";
  const expected = baselineCount * scale;
  if (count === 0) return expected >= 1 ? "gone" : undefined;
  const isSignificant = count - expected >= MORE_DEVIATIONS * Math.sqrt(Math.max(1, expected));
  return isSignificant && count >= MORE_FACTOR * expected ? "more" : undefined;
}
