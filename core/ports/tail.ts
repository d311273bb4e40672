/** The request and results of a live tail. */

import type { StreamBlock } from "../model/block.ts";
import type { Labels } from "../model/labels.ts";
import type { Matcher } from "../model/matcher.ts";

export interface TailRequest {
  readonly query: string;
  /** The earliest timestamp of past entries to include, in Unix nanoseconds. */
  readonly start: bigint;
  /** The maximum number of past entries to send before the live ones. */
  readonly limit: number;
  /** How long live entries are held back before they are sent. */
  readonly delayMs: number;
  /** Otherwise the tail fails if some of the past entries cannot be read. */
  readonly acceptsIncomplete?: true;
}

/** The incoming lines that a subscriber wants. */
export interface TailSelect {
  readonly matchers: readonly Matcher[];
  readonly filter?: TailFilter | undefined;
}

/** Lets a source omit the rows that a query would drop. It delivers the other rows unchanged. */
export interface TailFilter {
  /** The query, for a source in another process. */
  readonly query: string;
  /** Returns the rows that pass. Calls must not overlap. */
  findRows(input: StreamBlock): Promise<Uint32Array>;
}

export interface TailBatch {
  /** Oldest first. */
  readonly entries: readonly TailEntry[];
  /** Entries that a source had to drop before they reached us. */
  readonly dropped?: readonly DroppedEntry[];
  /** The number of further dropped entries that are not listed. */
  readonly unlistedDropCount?: number;
}

export interface TailEntry {
  /** The final labels, as in a query result. */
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
