/**
 * Counts how often simulated servers used the features that only load or memory pressure brings
 * out. A batch of seeds that never used one has not tested it, and fails.
 */

import { FAST_PATHS } from "../../../model/fast-paths.ts";
import type { Meter } from "../../../ports/meter.ts";
import type { RoleContext } from "../context.ts";

const FEATURES = [
  "partFiles",
  "indexedParts",
  "reusedResults",
  "waitedForMemory",
  "storedByReplicas",
  "spreadShares",
  "unlistedStreams",
] as const;

export type FeatureCounts = Record<(typeof FEATURES)[number], number>;

/** A smaller batch, such as the repetition of one seed, may miss a feature by chance. */
const MIN_BATCH_SEEDS = 50;

/** Returns the fast paths with which the few lines of a run fill many parts, on most seeds. */
export function chooseParts(seed: number): string {
  if (seed % 5 === 0) return "";
  const bufferBytes = [50, 150, 400, 3000][(seed % 5) - 1];
  const queriedBytes = seed % 3 === 0 ? 1 : 1000;
  const wastedBuffers = seed % 7 === 0 ? 8 : 0;
  return `,parts.bufferBytes=${bufferBytes},parts.queriedBytes=${queriedBytes},parts.wastedBuffers=${wastedBuffers}`;
}

/** The meter of all servers of one run. */
export class FeatureUsage implements Meter {
  readonly #counts = { partFiles: 0, indexedParts: 0, storedByReplicas: 0 };
  readonly #sharesBefore = FAST_PATHS.spread.uses;
  readonly #reusesBefore = FAST_PATHS.paneReuse.uses;
  readonly #unlistedBefore = FAST_PATHS.unlistedStreams.uses;
  readonly #contexts: RoleContext[] = [];

  track(context: RoleContext): void {
    this.#contexts.push(context);
  }

  count(name: string, value: number): void {
    if (name === "lokits_ingester_chunks_stored_by_replicas_total")
      this.#counts.storedByReplicas += value;
  }

  gauge(name: string, value: number): void {
    if (value === 0) return;
    if (name === "lokits_ingester_spill_files_bytes") this.#counts.partFiles = 1;
    if (name === "lokits_live_segment_lines") this.#counts.indexedParts = 1;
  }

  observe(): void {}

  summarize(): FeatureCounts {
    const reusedResults = FAST_PATHS.paneReuse.uses - this.#reusesBefore;
    const waitedForMemory = this.#contexts.reduce((sum, { memory }) => sum + memory.waitCount, 0);
    const spreadShares = FAST_PATHS.spread.uses - this.#sharesBefore;
    const unlistedStreams = FAST_PATHS.unlistedStreams.uses - this.#unlistedBefore;
    return {
      ...this.#counts,
      reusedResults,
      waitedForMemory,
      spreadShares,
      unlistedStreams,
    };
  }
}

export function listUnusedFeatures(
  totals: Readonly<Record<string, number>>,
  seeds: number,
  others: readonly string[] = [],
): string[] {
  return seeds < MIN_BATCH_SEEDS ? [] : [...FEATURES, ...others].filter((name) => !totals[name]);
}
