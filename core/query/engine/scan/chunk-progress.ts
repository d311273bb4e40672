/**
 * Tells a repeated query what has become of the ingester's chunks that it read last time.
 *
 * Those chunks grow, are indexed, merged and flushed between any two refreshes of a large tenant, so
 * nothing about their location identifies their lines. But they are only appended to. It is therefore
 * enough to record the last millisecond that was read of each, and to continue from there. Only an
 * out-of-order line, a chunk that is gone, or a snapshot that is older than the earlier scan's makes a
 * part of the earlier result unusable.
 */

import { maxBigInt, minBigInt } from "../../../model/bigints.ts";
import { msToNs, nsToMsCeil, startOfMs } from "../../../model/time.ts";
import type { ChunkHistory, MemorySpan } from "../../../ports/log-source.ts";
import type { OrderedSpan, ScanBounds } from "../spans/scan-order.ts";

/** The numbers that are recorded of each chunk. Milliseconds are rounded up. */
const FIELD = { firstMs: 0, lastMs: 1, isCut: 2, lateAppends: 3 } as const;
const FIELDS = 4;
/** Those numbers, and the history that they keep alive. */
const CHUNK_BYTES = 8 * FIELDS + 64;

/** The in-memory chunks that one scan has read. */
export class ChunkProgress {
  readonly histories: ChunkHistory[] = [];
  readonly numbers: number[] = [];

  get bytes(): number {
    return CHUNK_BYTES * this.histories.length;
  }

  /** Records a span that `canResume`. */
  add(ordered: OrderedSpan, range: ScanBounds): void {
    const { span, low } = ordered;
    if (span.kind !== "memory") return;
    const isCut = isCutAtStart(ordered, range);
    this.histories.push(span.history!);
    const firstMs = nsToMsCeil(isCut ? low : span.minTime);
    this.numbers.push(firstMs, nsToMsCeil(span.maxTime), Number(isCut), span.lateAppends!);
  }
}

/**
 * Whether the span is an ingester's chunk that is read to its end, and from a whole millisecond. An
 * ingester may be asked for any part of a chunk. `range` is the time of the scan's panes.
 */
export function canResume(ordered: OrderedSpan, range: ScanBounds): boolean {
  const { span, low } = ordered;
  if (span.kind !== "memory" || span.history === undefined) return false;
  if (isCutAtEnd(ordered, range)) return false;
  return !isCutAtStart(ordered, range) || low === startOfMs(nsToMsCeil(low));
}

export function isCutAtStart({ span, chunk, low }: OrderedSpan, range: ScanBounds): boolean {
  return low > range.low && low > (chunk ?? span).minTime;
}

export function isCutAtEnd({ span, chunk, high }: OrderedSpan, range: ScanBounds): boolean {
  return high < range.high && high < (chunk ?? span).maxTime;
}

/** Matches the spans of a scan with the chunks that an earlier one has read. */
export class ProgressComparison {
  /** For the spans that have unread lines: from when. The earlier scan's panes lack those lines. */
  readonly unreadFrom = new Map<OrderedSpan, bigint>();
  readonly #numbers: readonly number[];
  readonly #range: ScanBounds;
  readonly #invalidate: (low: bigint, high: bigint) => void;
  /** The positions of the chunks that no span has matched yet. */
  readonly #unmatched = new Map<ChunkHistory, number>();
  readonly #flushedByChecksum = new Map<number, ChunkHistory>();

  /** `invalidate` gets the times in which the earlier scan's panes cannot be completed. */
  constructor(
    { histories, numbers }: ChunkProgress,
    range: ScanBounds,
    invalidate: (low: bigint, high: bigint) => void,
  ) {
    this.#numbers = numbers;
    this.#range = range;
    this.#invalidate = invalidate;
    histories.forEach((history, position) => {
      this.#unmatched.set(history, position);
      if (history.storedAs !== undefined)
        this.#flushedByChecksum.set(history.storedAs.checksum, history);
    });
  }

  /** Compares a span that `canResume`. `others` are all spans of its stream. */
  compareInMemory(ordered: OrderedSpan, others: readonly OrderedSpan[]): void {
    const { span, low } = ordered;
    if (span.kind !== "memory") return;
    const cutMs = isCutAtStart(ordered, this.#range) ? nsToMsCeil(low) : undefined;
    this.#resume(ordered, this.#match(span.history!, cutMs, span) ?? low, others);
  }

  /** Returns whether the span is the stored copy of a chunk that was read in memory. */
  compareStored(ordered: OrderedSpan, others: readonly OrderedSpan[]): boolean {
    const { span } = ordered;
    if (span.kind !== "stored" || span.hasDeletes || this.#flushedByChecksum.size === 0)
      return false;
    const { checksum, fromMs, throughMs } = span.chunk.ref;
    const history = this.#flushedByChecksum.get(checksum);
    if (history?.storedAs?.fromMs !== fromMs || history.storedAs.throughMs !== throughMs)
      return false;
    if (isCutAtStart(ordered, this.#range) || isCutAtEnd(ordered, this.#range)) return false;
    const unreadFrom = this.#match(history);
    if (unreadFrom !== undefined) this.#resume(ordered, unreadFrom, others);
    return unreadFrom !== undefined;
  }

  /** After the last span, yields the earlier scan's chunks that are gone, with the times that it read. */
  *listMissing(): Generator<ScanBounds & { position: number }> {
    for (const position of this.#unmatched.values()) {
      const [firstMs, lastMs] = this.#numbers.slice(FIELDS * position, FIELDS * (position + 1));
      yield { position, low: startOfMs(firstMs!), high: msToNs(lastMs!) };
    }
  }

  /**
   * Returns where the earlier scan stopped, if it read the chunk from the same start and no further
   * than `snapshot` goes. A query may be scanned after one that began later, and so saw more lines.
   */
  #match(history: ChunkHistory, cutMs?: number, snapshot?: MemorySpan): bigint | undefined {
    const position = this.#unmatched.get(history);
    if (position === undefined) return undefined;
    const read = (field: number) => this.#numbers[FIELDS * position + field]!;
    if (cutMs !== (read(FIELD.isCut) ? read(FIELD.firstMs) : undefined)) return undefined;
    if (snapshot !== undefined) {
      if (nsToMsCeil(snapshot.maxTime) < read(FIELD.lastMs)) return undefined;
      if (snapshot.lateAppends! < read(FIELD.lateAppends)) return undefined;
    }
    this.#unmatched.delete(history);
    const lastMs = read(FIELD.lastMs);
    if (history.lateAppends !== read(FIELD.lateAppends))
      this.#invalidate(startOfMs(lastMs - history.maxLateMs), msToNs(lastMs));
    return startOfMs(lastMs + 1);
  }

  /** Lines can be added to earlier panes only where no other span may have them too. */
  #resume(ordered: OrderedSpan, from: bigint, others: readonly OrderedSpan[]): void {
    const low = maxBigInt(from, ordered.low);
    if (low > ordered.high) return;
    this.unreadFrom.set(ordered, low);
    for (const other of others) {
      if (other !== ordered && other.low <= ordered.high && other.high >= low)
        this.#invalidate(maxBigInt(low, other.low), minBigInt(ordered.high, other.high));
    }
  }
}
