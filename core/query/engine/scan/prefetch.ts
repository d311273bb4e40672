/** Prefetches spans in scan order, within a byte limit. */
import type { MemoryReservation } from "../../../lib/concurrency/memory-pool.ts";
import type { BlockHandle, Span } from "../../../ports/log-source.ts";

export interface FetchBounds {
  /** Fetched but not yet taken bytes of one scan. */
  readonly bytes: number;
  /** Spans of one scan being fetched at once. */
  readonly spans: number;
  /**
   * For a scan that may end early: the bytes that it certainly needs. Beyond them the prefetch window
   * grows with consumption, or the newest thousand lines would cost thirty chunks.
   */
  readonly requiredBytes?: number;
}

/** Spans prefetched at first, by a scan that may end soon and by any other. Each one taken adds two. */
const FIRST_SPANS_SHORT = 4;
const FIRST_SPANS = 32;

export const FETCH_BOUNDS: FetchBounds = { bytes: 48 << 20, spans: 128 };

interface Opening {
  readonly blocks: Promise<readonly BlockHandle[]>;
  /** An estimate until the fetch completes. */
  bytes: number;
}

export class Prefetcher {
  readonly #spans: readonly Span[];
  readonly #bounds: FetchBounds;
  readonly #memory: MemoryReservation | undefined;
  readonly #opening = new Map<Span, Opening>();
  readonly #taken = new Set<Span>();
  #next = 0;
  #bytes = 0;
  /** Cumulative. */
  #openedBytes = 0;
  #takenBytes = 0;
  /** Fetched spans taken beyond the required bytes. */
  #takenSpans = 0;

  /** Spans in roughly the order in which they will be taken. The caller may append more. */
  constructor(spans: readonly Span[], bounds = FETCH_BOUNDS, memory?: MemoryReservation) {
    this.#spans = spans;
    this.#bounds = bounds;
    this.#memory = memory;
  }

  /** Each span may be taken once. Throws MemoryShort if its memory cannot be reserved. */
  async take(span: Span): Promise<readonly BlockHandle[]> {
    this.#taken.add(span);
    const { requiredBytes = 0 } = this.#bounds;
    if (span.bytes > 0 && this.#takenBytes > requiredBytes) this.#takenSpans++;
    this.#takenBytes += span.bytes;
    const opening = this.#opening.get(span) ?? this.#openNow(span);
    this.#prefetch();
    try {
      return await opening.blocks;
    } finally {
      this.#opening.delete(span);
      this.#bytes -= opening.bytes;
      this.#memory?.release(span.bytes);
    }
  }

  #openNow(span: Span): Opening {
    this.#memory?.hold(span.bytes);
    return this.#open(span);
  }

  #prefetch(): void {
    const { requiredBytes } = this.#bounds;
    // In-memory spans count as zero bytes, so nothing is fetched while they suffice.
    const short = this.#takenBytes > 0 ? FIRST_SPANS_SHORT : 0;
    const window = (requiredBytes === undefined ? FIRST_SPANS : short) + 2 * this.#takenSpans;
    for (; this.#next < this.#spans.length; this.#next++) {
      const span = this.#spans[this.#next]!;
      if (this.#taken.has(span) || this.#opening.has(span)) continue;
      const hasRoom = this.#bytes + span.bytes <= this.#bounds.bytes;
      if (!hasRoom || this.#opening.size >= this.#bounds.spans) return;
      const isRequired =
        requiredBytes !== undefined && this.#openedBytes + span.bytes <= requiredBytes;
      if (!isRequired && this.#opening.size >= window) return;
      if (span.bytes > 0 && this.#memory?.tryHoldOptional(span.bytes) === false) return;
      this.#open(span);
    }
  }

  #open(span: Span): Opening {
    const opening: Opening = { blocks: span.open(), bytes: span.bytes };
    this.#opening.set(span, opening);
    this.#bytes += opening.bytes;
    this.#openedBytes += span.bytes;
    // `take` reports the failure; until then it must not count as unhandled.
    opening.blocks.then(
      () => this.#correct(span, opening),
      () => {},
    );
    return opening;
  }

  /** A chunk that compresses poorly is larger than the estimate from the index. */
  #correct(span: Span, opening: Opening): void {
    if (this.#opening.get(span) !== opening || span.kind !== "stored") return;
    const held = span.heldBytes();
    this.#bytes += held - opening.bytes;
    opening.bytes = held;
  }
}
