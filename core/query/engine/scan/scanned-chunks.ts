/**
 * Records the chunks that a log query has scanned, so that its next run can tell from when each
 * stream may have other lines. Streams are told apart by their fingerprints alone: those that share
 * one are merely scanned from the earlier of their times.
 */

import { minBigInt } from "../../../model/bigints.ts";
import type { StreamId } from "../../../model/block.ts";
import type { Span } from "../../../ports/log-source.ts";
import type { OrderedSpan, ScanBounds, SourceSpan } from "../spans/scan-order.ts";
import { ChunkProgress, canResume, ProgressComparison } from "./chunk-progress.ts";

export interface TimedRow {
  readonly time: bigint;
  readonly stream: StreamId;
}

/** All rows that passed a pipeline in [from, through), newest first, and the chunks that had them. */
export interface CachedRows {
  readonly from: bigint;
  readonly through: bigint;
  readonly rows: readonly TimedRow[];
  readonly chunks: ScannedChunks;
}

interface StreamRange extends ScanBounds {
  readonly fingerprint: bigint;
}

/** The memory of a `StreamRange` with its key, and of a fingerprint. */
const RANGE_BYTES = 240;
const FINGERPRINT_BYTES = 8;

export class ScannedChunks {
  readonly #inMemory = new ChunkProgress();
  /** The stream of each chunk in `#inMemory`. */
  readonly #fingerprints: bigint[] = [];
  readonly #stored = new Map<string, StreamRange>();
  /** Remote lines and chunks with a pending delete have no identity, so they never match. */
  readonly #volatile: StreamRange[] = [];

  get bytes(): number {
    const inMemory = this.#inMemory.bytes + FINGERPRINT_BYTES * this.#fingerprints.length;
    return inMemory + RANGE_BYTES * (this.#stored.size + this.#volatile.length);
  }

  /**
   * Records the spans of a scan. Returns, by fingerprint, the first time at which a stream may have
   * gained or lost a line within `range` since an earlier scan. Unchanged streams are left out.
   */
  record(
    inputs: readonly SourceSpan[],
    range: ScanBounds,
    earlier: ScannedChunks,
  ): Map<bigint, bigint> {
    const changes = new Map<bigint, bigint>();
    const noteChange = ({ fingerprint, low, high }: StreamRange) => {
      if (high >= range.low)
        changes.set(fingerprint, minBigInt(low, changes.get(fingerprint) ?? low));
    };
    let fingerprint = 0n;
    const comparison = new ProgressComparison(earlier.#inMemory, range, (low, high) =>
      noteChange({ fingerprint, low, high }),
    );
    for (const { stream, span, age } of inputs) {
      fingerprint = stream.fingerprint;
      const whole: OrderedSpan = { span: span!, age, low: span!.minTime, high: span!.maxTime };
      const { low, high } = whole;
      if (canResume(whole, range)) {
        this.#inMemory.add(whole, range);
        this.#fingerprints.push(fingerprint);
        comparison.compareInMemory(whole, []);
      } else {
        const key = identifyStored(whole.span, fingerprint);
        const streamRange = { fingerprint, low, high };
        if (key === undefined) this.#volatile.push(streamRange);
        else this.#stored.set(key, streamRange);
        const isUnchanged = key !== undefined && earlier.#stored.has(key);
        if (!isUnchanged && !comparison.compareStored(whole, [])) noteChange(streamRange);
      }
      const unreadFrom = comparison.unreadFrom.get(whole);
      if (unreadFrom !== undefined) noteChange({ fingerprint, low: unreadFrom, high });
    }
    for (const { position, low, high } of comparison.listMissing())
      noteChange({ fingerprint: earlier.#fingerprints[position]!, low, high });
    for (const [key, streamRange] of earlier.#stored)
      if (!this.#stored.has(key)) noteChange(streamRange);
    earlier.#volatile.forEach(noteChange);
    return changes;
  }
}

function identifyStored(span: Span, fingerprint: bigint): string | undefined {
  if (span.kind !== "stored" || span.hasDeletes) return undefined;
  const { checksum, fromMs, throughMs } = span.chunk.ref;
  return `${fingerprint}:${fromMs}:${throughMs}:${checksum}`;
}
