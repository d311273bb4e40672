/** What a tail asks of the query service, and what it gets. */
import type { Labels } from "../model/labels.ts";

export interface TailRequest {
  readonly query: string;
  /** First nanosecond of the past that is wanted. */
  readonly start: bigint;
  readonly limit: number;
  readonly delayMs: number;
}

export interface TailBatch {
  /** Oldest first. */
  readonly entries: readonly TailEntry[];
  /** Entries that a source had to drop before they reached us. */
  readonly dropped?: readonly DroppedEntry[];
  /** How many it dropped beside those. */
  readonly droppedMore?: number;
}

export interface TailEntry {
  /** Final labels, as in a query's answer. */
  readonly labels: Labels;
  readonly time: bigint;
  readonly line: string;
  readonly metadata?: Labels;
  readonly parsed?: Labels;
}

export interface DroppedEntry {
  readonly time: bigint;
  readonly labels: Labels;
}
