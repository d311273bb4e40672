/**
 * Keeps the ingester within its part of the memory budget. With a working disk, only the buffer and the
 * descriptions of streams, chunks and parts take memory. If that is too much, chunks are closed and
 * stored early. As a last resort, pushes wait and are rejected.
 */

import type { MemoryHolder, MemoryReservation } from "../../lib/concurrency/memory-budget.ts";
import { Unavailable } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Meter } from "../../ports/meter.ts";
import type { RecentLines } from "../recent/recent-lines.ts";
import type { Chunk, Stream } from "./active-stream.ts";
import type { InstanceMap } from "./instance.ts";

/** The approximate sizes of the objects, with their entries in maps and in the label index. */
const STREAM_BYTES = 900;
const CHUNK_BYTES = 450;
/** Beyond these fractions of the holder's maximum, chunks are closed. */
const MAX_PARTS_FRACTION = 1 / 4;
const MAX_DESCRIPTIONS_FRACTION = 3 / 4;
/** The fraction of the chunks that is closed to free their descriptions. */
const CLOSED_FRACTION = 1 / 8;
const PUSH_WAIT_MS = 3000;
/** Looking for chunks to close visits all of them, which not every waiting push should do. */
const RELIEF_INTERVAL_MS = 250;

export interface IngesterMemoryDeps {
  readonly holder: MemoryHolder;
  readonly instances: InstanceMap;
  readonly lines: RecentLines<Stream>;
  /** Starts uploading and indexing the closed chunks. */
  readonly startFlush: () => void;
  readonly clock: Clock;
  readonly meter: Meter;
}

export class IngesterMemory {
  readonly holder: MemoryHolder;
  readonly #deps: IngesterMemoryDeps;
  readonly #descriptions: MemoryReservation;
  #nextReliefMs = Number.NEGATIVE_INFINITY;

  constructor(deps: IngesterMemoryDeps) {
    this.#deps = deps;
    this.holder = deps.holder;
    this.#descriptions = deps.holder.createReservation();
  }

  get isFull(): boolean {
    return this.holder.usedBytes > this.holder.maxBytes;
  }

  addChunk({ stream }: Chunk): void {
    const streamBytes = stream.chunks.length === 1 ? measureStream(stream) : 0;
    this.#descriptions.forceReserve(CHUNK_BYTES + streamBytes);
  }

  /** Replaces the sum of the additions with what the streams take now. */
  measure(): void {
    let bytes = 0;
    for (const instance of this.#deps.instances) {
      for (const stream of instance.streams()) {
        bytes += measureStream(stream);
        for (const { digests } of stream.chunks) bytes += CHUNK_BYTES + (digests?.memoryBytes ?? 0);
      }
    }
    this.#descriptions.resize(bytes);
  }

  /** Waits until a push may be appended. Throws Unavailable if that takes too long. */
  async waitForRoom(): Promise<void> {
    const { clock, meter } = this.#deps;
    if (clock.ticksMs() >= this.#nextReliefMs) this.relieve();
    await this.holder.waitQueue.wait({ isReady: () => !this.isFull }, { clock, ms: PUSH_WAIT_MS });
    const { usedBytes, maxBytes } = this.holder;
    if (usedBytes <= maxBytes) return;
    meter.count("lokits_pushes_refused_total", 1, { limit: "memory" });
    throw new Unavailable(
      `unflushed lines use ${usedBytes} bytes, and the memory limit of the ingester allows ${maxBytes}; check the object store and the WAL disk, or raise the limit`,
    );
  }

  /** Closes chunks and starts their flush if memory is short. It does not wait for the store. */
  relieve(): void {
    const { lines, startFlush, clock } = this.#deps;
    const { maxBytes } = this.holder;
    const inMemory = lines.parts.filter(({ isInMemory }) => isInMemory);
    const partBytes = inMemory.reduce((sum, { size }) => sum + size, 0);
    const hasManyParts = partBytes > MAX_PARTS_FRACTION * maxBytes;
    const hasManyChunks = this.#descriptions.usedBytes > MAX_DESCRIPTIONS_FRACTION * maxBytes;
    if (!hasManyParts && !hasManyChunks && !this.isFull) return;
    this.#nextReliefMs = clock.ticksMs() + RELIEF_INTERVAL_MS;
    lines.dropSpareBuffer();
    const chunks = [...lines.chunks.values()];
    const open = chunks.filter(({ closed }) => !closed);
    if (hasManyParts) {
      for (const chunk of open) chunk.closed = true;
    } else if (hasManyChunks || this.isFull) {
      const count = CLOSED_FRACTION * chunks.length - (chunks.length - open.length);
      open.sort((a, b) => a.lastUpdatedMs - b.lastUpdatedMs);
      for (const chunk of open.slice(0, Math.max(0, Math.ceil(count)))) chunk.closed = true;
    }
    startFlush();
  }
}

function measureStream({ labelText }: Stream): number {
  return STREAM_BYTES + labelText.length;
}
