/**
 * Plans the scans of a metric query so that lines are read as few times as possible. Range
 * aggregations with the same selector and overlapping time ranges share one scan. Within a scan,
 * equal pipelines run only once, and identical range aggregations become one leaf.
 */
import { printMatchers } from "../../../lib/labels/matcher.ts";
import {
  countsBytes,
  type Grouping,
  type RangeAggregation,
  type RangeOp,
} from "../../../logql/syntax/ast.ts";
import { compareBigInts, maxBigInt } from "../../../model/bigints.ts";
import type { Matcher } from "../../../model/matcher.ts";
import { lastStep, type Steps } from "./steps.ts";
import { scanMatchers } from "./stream-matchers.ts";

/** A range aggregation such as `rate(...[5m])`, which is a leaf of the operator tree. */
export interface Leaf {
  readonly op: RangeOp;
  /** The quantile of `quantile_over_time`. */
  readonly parameter?: number;
  /** Nanoseconds. The window of a step at t is (t − offset − range, t − offset]. */
  readonly range: bigint;
  readonly offset: bigint;
  /** Set if samples with equal labels belong to several series, which their digests tell apart. */
  readonly hasHiddenSeries?: boolean;
  /** For a single step: its window is cut into panes at the multiples of this, in Unix time. */
  readonly paneLength?: bigint;
  /**
   * Lets the leaf enforce the series limit of the query's result (its answer) during the scan. Set
   * only if each of the leaf's series, or each group of them under `grouping`, becomes a result
   * series.
   */
  readonly answer?: { readonly seriesMax: number; readonly grouping: Grouping | undefined };
}

/** One pipeline that runs over the lines of a scan, and the leaves that receive its samples. */
export interface ScanPipeline {
  /**
   * Defines the samples to extract. Leaves that share a pipeline differ only in how they aggregate
   * the samples.
   */
  readonly aggregation: RangeAggregation;
  /** If set, the parent operator uses only these labels of the samples. */
  readonly output?: Grouping;
  /** Unix nanoseconds, `through` exclusive. */
  readonly from: bigint;
  readonly through: bigint;
  /** Indexes into the plan's leaves. */
  readonly leaves: readonly number[];
}

/**
 * One pass over the selected streams in the time range [from, through). Its blocks are fetched and
 * decoded once for all its pipelines.
 */
export interface Scan {
  readonly matchers: readonly Matcher[];
  readonly from: bigint;
  readonly through: bigint;
  /** The pipelines that read the scanned lines. */
  readonly reads: readonly ScanPipeline[];
}

/** Collects the range aggregations of a query. */
export class LeafSet {
  readonly leaves: Leaf[] = [];
  readonly #steps: Steps;
  /** The pipeline of each leaf. Pipelines with equal keys extract the same samples. */
  readonly #pipelines: { readonly key: string; readonly read: ScanPipeline }[] = [];
  readonly #leafIndexByKey = new Map<string, number>();

  constructor(steps: Steps) {
    this.#steps = steps;
  }

  has(aggregation: RangeAggregation): boolean {
    const { leaf, key } = describeLeaf(aggregation);
    return this.#leafIndexByKey.has(key + treeKey(leaf));
  }

  /** Adds a range aggregation unless an identical one exists, and returns its index in `leaves`. */
  add(aggregation: RangeAggregation, output?: Grouping): number {
    const { range, offset } = aggregation.range;
    const { leaf, key } = describeLeaf(aggregation, output);
    const existing = this.#leafIndexByKey.get(key + treeKey(leaf));
    if (existing !== undefined) return existing;
    const index = this.leaves.push(leaf) - 1;
    this.#leafIndexByKey.set(key + treeKey(leaf), index);
    // Adding 1 ns converts the windows' (start, end] to the scan's [from, through).
    const from = this.#steps.first - offset - range + 1n;
    const through = lastStep(this.#steps) - offset + 1n;
    const read = { aggregation, ...(output && { output }), from, through, leaves: [index] };
    this.#pipelines.push({ key, read });
    return index;
  }

  /**
   * Groups the pipelines into scans. Time ranges with a gap between them get separate scans, so
   * that the gap is not read.
   */
  scans(): Scan[] {
    const scans: {
      selector: string;
      from: bigint;
      through: bigint;
      reads: Map<string, ScanPipeline>;
    }[] = [];
    const byStart = this.#pipelines.toSorted((a, b) => compareBigInts(a.read.from, b.read.from));
    for (const { key, read } of byStart) {
      const { from, through } = read;
      const selector = printMatchers(read.aggregation.range.log.matchers);
      let scan = scans.find((other) => other.selector === selector && other.through >= from);
      if (scan === undefined) {
        scan = { selector, from, through, reads: new Map() };
        scans.push(scan);
      }
      if (through > scan.through) scan.through = through;
      const shared = scan.reads.get(key) ?? { ...read, leaves: [] };
      scan.reads.set(key, {
        ...shared,
        through: maxBigInt(through, shared.through),
        leaves: [...shared.leaves, ...read.leaves],
      });
    }
    return scans.map(({ from, through, reads }) => {
      const logs = Array.from(reads.values(), ({ aggregation }) => aggregation.range.log);
      return { matchers: scanMatchers(logs), from, through, reads: [...reads.values()] };
    });
  }
}

/** Returns the leaf of a range aggregation, and the key of its pipeline. */
function describeLeaf(aggregation: RangeAggregation, output?: Grouping) {
  const { op, parameter } = aggregation;
  const { log, unwrap, range, offset } = aggregation.range;
  const leaf = {
    op,
    ...(parameter === undefined ? {} : { parameter }),
    range,
    offset,
    ...(output?.visibleNames && { hasHiddenSeries: true }),
  };
  // `absent_over_time` only asks whether any sample exists, so its samples need no labels.
  const grouping = op === "absent_over_time" ? ONE_GROUP : aggregation.grouping;
  return { leaf, key: treeKey({ log, unwrap, grouping, output, bytes: countsBytes(op) }) };
}

/** The grouping `by ()`, which puts all series in one group. */
export const ONE_GROUP: Grouping = { without: false, names: [] };

/** Serializes a syntax tree for use as a map key. */
export function treeKey(tree: unknown): string {
  return JSON.stringify(tree, (_, value: unknown) => {
    if (typeof value === "bigint") return `${value}n`;
    // JSON would print NaN and both infinities as null.
    return typeof value === "number" ? `${value}` : value;
  });
}
