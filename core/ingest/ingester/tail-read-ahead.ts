/**
 * Reads the spilled parts of the next chunks of an index cut. After a restart, a cut needs those of
 * every chunk, and in a busy process each read takes several turns of the event loop.
 */

import type { MemoryReservation } from "../../lib/concurrency/memory-budget.ts";
import type { BlockHandle } from "../../ports/log-source.ts";
import type { PartList } from "../../storage/chunk/chunk-part.ts";
import type { UncoveredChunk } from "./stream.ts";

const MAX_READS = 128;
const MAX_BYTES = 1 << 20;
/** The time to read a larger tail goes to its bytes. */
const MAX_TAIL_BYTES = 128 << 10;
const MAX_CHUNKS = 512;

interface StartedReads {
  readonly parts: PartList;
  readonly fromMs: number;
  readonly handles: readonly BlockHandle[];
  readonly bytes: number;
}

export class TailReadAhead {
  readonly #chunks: readonly UncoveredChunk[];
  readonly #memory: MemoryReservation;
  /** By the chunk's position, ascending. */
  readonly #started = new Map<number, StartedReads>();
  #next = 0;
  #reads = 0;
  #bytes = 0;

  /** The caller closes `memory`. */
  constructor(chunks: readonly UncoveredChunk[], memory: MemoryReservation) {
    this.#chunks = chunks;
    this.#memory = memory;
  }

  /**
   * Returns the handles of a chunk's parts that may have rows from a millisecond on. Each may be read
   * once. Positions must not descend.
   */
  listParts(position: number, fromMs: number): readonly BlockHandle[] {
    const { parts } = this.#chunks[position]!.builder;
    if (parts === undefined || parts.lastMs < fromMs) return [];
    const started = this.#started.get(position);
    this.#advance(position);
    // A spill or a late line may have come in between.
    const isValid = started?.parts === parts && started.fromMs <= fromMs;
    return isValid ? started.handles : parts.handles(fromMs);
  }

  #advance(position: number): void {
    for (const [earlier, { handles, bytes }] of this.#started) {
      if (earlier > position) break;
      this.#started.delete(earlier);
      this.#reads -= handles.length;
      this.#bytes -= bytes;
    }
    this.#next = Math.max(this.#next, position + 1);
    const end = Math.min(this.#chunks.length, position + MAX_CHUNKS);
    while (this.#next < end && this.#reads < MAX_READS && this.#bytes < MAX_BYTES)
      this.#start(this.#next++);
    this.#memory.resize(this.#bytes);
  }

  #start(position: number): void {
    const { builder, coverage } = this.#chunks[position]!;
    const { parts } = builder;
    if (parts === undefined || coverage.isStopped) return;
    const fromMs = coverage.runs.length === 0 ? -Infinity : coverage.tailStartMs;
    const unread = parts.handles(fromMs);
    const bytes = unread.reduce((sum, handle) => sum + handle.bytes, 0);
    if (unread.length === 0 || bytes > MAX_TAIL_BYTES) return;
    const handles = unread.map((handle) => {
      const block = Promise.resolve(handle.read());
      // A failure is thrown where the block is needed.
      block.catch(() => {});
      return { ...handle, read: () => block };
    });
    this.#started.set(position, { parts, fromMs, handles, bytes });
    this.#reads += handles.length;
    this.#bytes += bytes;
  }
}
