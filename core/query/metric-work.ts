/** The first half of a metric query as plain data: what is to be read, and what it comes to. */

import type { PackedSeries } from "./operators/range/packed-series.ts";
import type { Leaf, Scan } from "./plan/scans.ts";
import type { Steps } from "./plan/steps.ts";

/** A scan of a metric query, and what becomes of its samples. */
export interface MetricWork {
  readonly scan: Scan;
  /** All leaves of the plan: the scan's reads name theirs by number. */
  readonly leaves: readonly Leaf[];
  readonly steps: Steps;
}

/** What the leaves of a scan have collected, by their numbers in the plan. */
export type MetricPart = readonly (readonly [leaf: number, part: PackedSeries])[];
