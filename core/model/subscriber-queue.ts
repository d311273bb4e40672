/**
 * Buffers newly pushed lines for one client of a live tail. The queue is bounded and never blocks a
 * push: a slow client loses lines, and is told which.
 */
import type { StreamBlock, StreamId } from "./block.ts";
import { DroppedEntries } from "./dropped-entries.ts";

export const MAX_QUEUED_BYTES = 8 << 20;
/** This much may be queued even while memory is short. */
const GUARANTEED_BYTES = 1 << 20;
/** The number of dropped entries that are listed individually. Further ones are only counted. */
const MAX_LISTED_DROPS = 50_000;

interface Dropped {
  readonly stream: StreamId;
  readonly time: bigint;
}

/** The part of a memory reservation that a queue uses. */
interface QueueMemory {
  tryReserveOptional(bytes: number): boolean;
  resize(bytes: number): void;
}

export class SubscriberQueue {
  readonly #memory: QueueMemory;
  #blocks: StreamBlock[] = [];
  #bytes = 0;
  readonly #dropped = new DroppedEntries<Dropped>(MAX_LISTED_DROPS);
  #wake: (() => void) | undefined;
  #accepts: (stream: StreamId) => boolean = () => true;

  constructor(memory: QueueMemory) {
    this.#memory = memory;
  }

  /** From now on, ignores the lines of streams that fail the test. */
  acceptOnly(accepts: (stream: StreamId) => boolean): void {
    this.#accepts = accepts;
  }

  accepts(stream: StreamId): boolean {
    return this.#accepts(stream);
  }

  /** `bytes` is the memory that the rows retain. */
  add(rows: StreamBlock, bytes: number): void {
    if (!this.#accepts(rows.stream)) return;
    // An empty queue takes any push that fits its limit, or large pushes would never be delivered.
    const isGuaranteed = this.#bytes === 0 || this.#bytes + bytes <= GUARANTEED_BYTES;
    if (
      this.#bytes + bytes > MAX_QUEUED_BYTES ||
      !(isGuaranteed || this.#memory.tryReserveOptional(bytes))
    ) {
      this.drop(rows.stream, rows.block.times);
      return;
    }
    this.#blocks.push(rows);
    this.#bytes += bytes;
    this.#memory.resize(this.#bytes);
    this.#wake?.();
  }

  /** Reports lines that the client will not get. */
  drop(stream: StreamId, times: Iterable<bigint>): void {
    if (!this.#accepts(stream)) return;
    for (const time of times) this.#dropped.add({ stream, time });
    this.#wake?.();
  }

  /**
   * Drains the queue without waiting. Both lists may be empty. `unlistedDropCount` counts the dropped
   * entries beyond those listed in `dropped`.
   */
  take(): { rows: StreamBlock[]; dropped: Dropped[]; unlistedDropCount: number } {
    const { listed: dropped, unlistedCount: unlistedDropCount } = this.#dropped.take();
    const batch = { rows: this.#blocks, dropped, unlistedDropCount };
    this.#blocks = [];
    this.#bytes = 0;
    this.#memory.resize(0);
    return batch;
  }

  /** Resolves when there is something to take, or the signal is aborted. */
  async wait(signal: AbortSignal): Promise<void> {
    if (this.#blocks.length > 0 || !this.#dropped.isEmpty || signal.aborted) return;
    await new Promise<void>((resolve) => {
      const done = () => {
        signal.removeEventListener("abort", done);
        this.#wake = undefined;
        resolve();
      };
      this.#wake = done;
      signal.addEventListener("abort", done);
    });
  }
}
