/**
 * Fetches spans (usually chunks) ahead of the scan that reads them. The prefetch window starts
 * small and grows as the scan consumes spans, up to a limit on bytes and on spans.
 */
import type { MemoryReservation } from "../../../lib/concurrency/memory-budget.ts";
import type { BlockHandle, Span } from "../../../ports/log-source.ts";

export interface FetchBounds {
  /** The maximum bytes that one scan may have prefetched but not yet consumed. */
  readonly bytes: number;
  /** The maximum number of spans that one scan may have prefetched or in flight. */
  readonly spans: number;
}

/**
 * The initial window in spans, for a scan that may end early and for other scans. Each consumed
 * span widens the window by two.
 */
const SHORT_SCAN_INITIAL_SPANS = 4;
const INITIAL_SPANS = 32;
const SMALL_SPAN_BYTES = 16 << 10;

export const FETCH_BOUNDS: FetchBounds = { bytes: 48 << 20, spans: 128 };

/**
 * A chunk that does not compress is this many times its estimated size, but ingesters cut it at
 * about FULL_CHUNK_BYTES.
 */
const MAX_UNDERESTIMATE = 3.5;
const FULL_CHUNK_BYTES = 1.5 * 2 ** 20;

interface PendingFetch {
  readonly blocks: Promise<readonly BlockHandle[]>;
  /** An estimate until the fetch completes. */
  bytes: number;
  /** What is charged to the query's memory: the worst case until the fetch completes. */
  reservedBytes: number;
}

/** Returns the memory that the handles of an open span keep alive. */
export function openSpanBytes(span: Span, handles: readonly BlockHandle[]): number {
  if (handles.every(({ isDecoded }) => isDecoded))
    return handles.reduce((sum, { bytes }) => sum + bytes, 0);
  return span.kind === "stored" ? span.heldBytes() : span.bytes;
}

/** Returns the memory to reserve before a span is fetched. */
function worstCaseBytes({ kind, bytes }: Span): number {
  if (kind !== "stored") return bytes;
  return Math.max(bytes, Math.min(MAX_UNDERESTIMATE * bytes, FULL_CHUNK_BYTES));
}

/** The objects that describe an in-memory span to a task, on both threads. */
const TASK_SPAN_BYTES = 4096;

/** Returns the memory to reserve before a span is handed to a task. */
export function taskInputBytes(span: Span): number {
  if (span.kind !== "memory") return worstCaseBytes(span);
  return TASK_SPAN_BYTES + (span.bytes || (span.lineBytes ?? 0));
}

/**
 * Small chunks of an ingester share frames, and those that are opened together decode each frame only
 * once. They therefore count as a fraction of a span, which is a power of two so that sums are exact.
 */
function countSpan({ kind, bytes }: Span): number {
  return kind === "memory" && bytes > 0 && bytes < SMALL_SPAN_BYTES ? 1 / 64 : 1;
}

export function isBeyondPage(span: Span): boolean {
  return span.kind === "remote" && span.isBeyondPage === true;
}

export class Prefetcher {
  readonly #spans: readonly Span[];
  readonly #bounds: FetchBounds;
  readonly #memory: MemoryReservation;
  readonly #pending = new Map<Span, PendingFetch>();
  readonly #taken = new Set<Span>();
  /** Set by `expectEarlyEnd`. */
  #requiredBytes: number | undefined;
  #next = 0;
  /** Whether the scan has needed more lines than the ingesters sent at once. */
  #isBeyondPage = false;
  #pendingSpans = 0;
  #pendingBytes = 0;
  /** Running totals since the start of the scan. */
  #openedBytes = 0;
  #takenBytes = 0;
  /** The number of fetched spans consumed after `requiredBytes` was exceeded. */
  #takenSpans = 0;

  /**
   * `spans` must be in roughly the order in which they will be taken. The caller may append to the
   * array later.
   */
  constructor(spans: readonly Span[], bounds: FetchBounds, memory: MemoryReservation) {
    this.#spans = spans;
    this.#bounds = bounds;
    this.#memory = memory.child();
  }

  /**
   * Declares that the scan may end after the bytes that it certainly needs. Beyond those, prefetching
   * starts slowly, so that a query for the newest thousand lines does not fetch thirty chunks.
   */
  expectEarlyEnd(requiredBytes: number): void {
    this.#requiredBytes ??= requiredBytes;
  }

  /**
   * Returns a span's blocks and prefetches further spans. Call it once per span. Throws
   * MemoryExhausted if the span's memory cannot be reserved.
   */
  async take(span: Span): Promise<readonly BlockHandle[]> {
    this.#taken.add(span);
    this.#isBeyondPage ||= isBeyondPage(span);
    const requiredBytes = this.#requiredBytes ?? 0;
    if (span.bytes > 0 && this.#takenBytes > requiredBytes) this.#takenSpans++;
    this.#takenBytes += span.bytes;
    const pending = this.#pending.get(span) ?? this.#openNow(span);
    this.#prefetch();
    try {
      return await pending.blocks;
    } finally {
      this.#pending.delete(span);
      this.#pendingSpans -= countSpan(span);
      this.#pendingBytes -= pending.bytes;
      this.#memory.release(pending.reservedBytes);
    }
  }

  /** Releases the memory of the spans that were prefetched but never taken. */
  close(): void {
    this.#memory.close();
    this.#pending.clear();
  }

  #openNow(span: Span): PendingFetch {
    this.#memory.reserve(worstCaseBytes(span));
    return this.#open(span);
  }

  #prefetch(): void {
    const requiredBytes = this.#requiredBytes;
    // In-memory spans count as zero bytes, so nothing is fetched while they suffice.
    const shortWindow = this.#takenBytes > 0 ? SHORT_SCAN_INITIAL_SPANS : 0;
    const window =
      (requiredBytes === undefined ? INITIAL_SPANS : shortWindow) + 2 * this.#takenSpans;
    for (; this.#next < this.#spans.length; this.#next++) {
      const span = this.#spans[this.#next]!;
      if (this.#taken.has(span) || this.#pending.has(span)) continue;
      const hasRoom = this.#pendingBytes + span.bytes <= this.#bounds.bytes;
      if (!hasRoom || this.#pendingSpans >= this.#bounds.spans) return;
      const isRequired =
        requiredBytes !== undefined && this.#openedBytes + span.bytes <= requiredBytes;
      if (!isRequired && this.#pendingSpans >= window) return;
      if (isBeyondPage(span) && !this.#isBeyondPage) return;
      // Remote spans arrive in batches, so a large guess would delay the spans that are needed.
      const isGuess = requiredBytes !== undefined && !isRequired;
      if (isGuess && span.kind === "remote" && this.#pendingBytes > this.#takenBytes) return;
      if (span.bytes > 0 && !this.#memory.tryReserveOptional(worstCaseBytes(span))) return;
      this.#open(span);
    }
  }

  #open(span: Span): PendingFetch {
    const pending: PendingFetch = {
      blocks: span.open(),
      bytes: span.bytes,
      reservedBytes: worstCaseBytes(span),
    };
    this.#pending.set(span, pending);
    this.#pendingSpans += countSpan(span);
    this.#pendingBytes += pending.bytes;
    this.#openedBytes += span.bytes;
    // `take` reports the failure; until then it must not count as unhandled.
    pending.blocks.then(
      (handles) => this.#updateSize(span, pending, handles),
      () => {},
    );
    return pending;
  }

  /**
   * Replaces the estimated size with the actual size, which is larger if the chunk compresses
   * poorly.
   */
  #updateSize(span: Span, pending: PendingFetch, handles: readonly BlockHandle[]): void {
    if (this.#pending.get(span) !== pending || span.kind !== "stored") return;
    const actualBytes = Math.max(span.heldBytes(), openSpanBytes(span, handles));
    const surplusBytes = Math.max(0, pending.reservedBytes - actualBytes);
    this.#memory.release(surplusBytes);
    pending.reservedBytes -= surplusBytes;
    this.#pendingBytes += actualBytes - pending.bytes;
    pending.bytes = actualBytes;
  }
}
