/**
 * Holds the rows that are not yet stored: the newest in a buffer, and the others in immutable parts.
 * Sealing turns the buffer into a part. A row stays readable for as long as its chunk is registered.
 */

import { release } from "../../lib/bytes/release.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { type CacheRegion, MemoryCache } from "../../lib/cache/cache.ts";
import type { MemoryHolder, MemoryReservation } from "../../lib/concurrency/memory-budget.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { Semaphore } from "../../lib/concurrency/semaphore.ts";
import { hashLabels32 } from "../../lib/labels/stream-pass.ts";
import { type Corrupt, Unavailable } from "../../model/errors.ts";
import { FAST_PATHS } from "../../model/fast-paths.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import type { InMemoryBlock, MsBounds } from "../../ports/log-source.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import { PartWriter } from "../../storage/part/part-writer.ts";
import { RunCursor } from "../../storage/wal/runs.ts";
import { Part } from "./part.ts";
import { byKey, type ChunkStream, PlannedChunk } from "./planned-chunk.ts";
import { DECLARATIONS_PER_CHUNK, RowBuffer } from "./row-buffer.ts";
import { checkRuns } from "./row-order.ts";
import { readRows, requestAll, type ViewDeps } from "./rows-view.ts";

/** The buffer is sealed at this fraction of the memory for chunks, if that is less than its size. */
const BUFFER_FRACTION = 1 / 8;
const INITIAL_BUFFER_BYTES = 16 << 10;
/** The room for the pushes that arrive while the log is rolled. */
const BUFFER_HEADROOM = 9 / 8;
const MAX_FRAME_CACHE_BYTES = 32 << 20;
/** A view that nobody has closed by then belongs to a query that has timed out. */
const MAX_VIEW_MS = 10 * 60_000;
/** A key is a hash of the service in its high bits, so that similar rows are adjacent, and a counter. */
export const KEYS_PER_SERVICE = 2 ** 32;
const SERVICE_HASH_MASK = 2 ** 20 - 1;
/** More chunks than one buffer can begin, and so more than arise between two checkpoints. */
const RESERVED_KEYS = 2 ** 18;
const NO_PARTS: ReadonlySet<Part> = new Set();

export interface RecentLinesDeps {
  readonly holder: MemoryHolder;
  readonly cache?: MemoryCache | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly meter: Meter;
}

export interface LostRows extends MsBounds {
  readonly tenant: Tenant;
}

/** Keeps the files and buffers that a reader may need. */
interface Pin {
  readonly epoch: number;
  readonly untilMs: number;
}

export class RecentLines<Stream extends ChunkStream = ChunkStream> {
  readonly chunks = new Map<number, PlannedChunk<Stream>>();
  readonly maxBufferBytes: number;
  /** In the order of their numbers. The list is replaced, never changed. */
  parts: readonly Part[] = [];
  buffer: RowBuffer;
  /** Counts the changes of `parts`. */
  epoch = 0;
  /** Counts the times that chunks got an earlier `firstIndexedPart`, which older indexes do not meet. */
  extensions = 0;
  /** Called when rows turn out to be lost. They are skipped once it has resolved. */
  onLoss: ((lost: LostRows) => Promise<void>) | undefined;
  /** Held while the list of parts is changed. */
  readonly lock = new Semaphore(1);
  readonly #deps: RecentLinesDeps;
  readonly #memory: MemoryReservation;
  readonly #frameCache: CacheRegion<Uint8Array>;
  readonly #orderLock = new Semaphore(1);
  readonly #pins = new Set<Pin>();
  /** The buffers that are no longer appended to, and are not yet parts. */
  #sealing: readonly RowBuffer[] = [];
  #sealed: ReturnType<typeof Promise.withResolvers<void>> | undefined;
  #spare: ByteWriter | undefined;
  #partsMemoryBytes = 0;
  #nextCounter = 0;
  /** The size of the last large part, as a fraction of its buffer. */
  #partRatio = 1 / 2;

  constructor(deps: RecentLinesDeps) {
    const { holder, cache = new MemoryCache() } = deps;
    this.#deps = deps;
    this.#memory = holder.createReservation();
    const fractionBytes = BUFFER_FRACTION * holder.maxBytes;
    this.maxBufferBytes = Math.min(FAST_PATHS.parts.thresholds.bufferBytes, fractionBytes);
    const maxBytes = Math.min(MAX_FRAME_CACHE_BYTES, fractionBytes);
    this.#frameCache = cache.region("recent_lines", { maxBytes });
    this.buffer = new RowBuffer(0, new ByteWriter(INITIAL_BUFFER_BYTES));
  }

  get buffers(): readonly RowBuffer[] {
    return [...this.#sealing, this.buffer];
  }

  get isBufferFull(): boolean {
    return this.buffer.out.size >= this.maxBufferBytes;
  }

  createChunk(stream: Stream, nowMs: number): PlannedChunk<Stream> {
    const service = stream.labels.filter(([name]) => name === "service_name");
    const hash = hashLabels32({ labels: service, fingerprint: 0n }) & SERVICE_HASH_MASK;
    return this.restoreChunk(KEYS_PER_SERVICE * hash + this.#nextCounter, stream, nowMs);
  }

  restoreChunk(key: number, stream: Stream, nowMs: number): PlannedChunk<Stream> {
    const chunk = new PlannedChunk(key, stream, nowMs);
    this.chunks.set(key, chunk);
    this.reserveKey(key);
    return chunk;
  }

  /** Keeps new chunks from getting a key that some file has. */
  reserveKey(key: number): void {
    const next = ((key % KEYS_PER_SERVICE) + 1) % KEYS_PER_SERVICE;
    if (next > this.#nextCounter || next === 0) this.#nextCounter = next;
  }

  /**
   * The counter after which the next process must number its chunks. A recovery without a manifest also
   * reads files that were to be removed, and would mix two streams that had the same key.
   */
  get lastReservedKey(): number {
    // Starting over early leaves the counter room to follow the parts that are still listed.
    return (this.#nextCounter + RESERVED_KEYS) % (KEYS_PER_SERVICE / 2);
  }

  /** Takes over the parts of an earlier process. Call it before the first row is appended. */
  restoreParts(parts: readonly Part[], nextNumber: number): void {
    this.buffer = new RowBuffer(nextNumber, this.buffer.out);
    this.setParts(parts);
  }

  setParts(parts: readonly Part[]): void {
    this.parts = parts;
    this.epoch++;
    this.#partsMemoryBytes = parts.reduce((sum, part) => sum + part.memoryBytes, 0);
    this.updateMemory();
  }

  updateMemory(): void {
    let bytes = this.#partsMemoryBytes + this.buffer.memoryBytes + (this.#spare?.capacity ?? 0);
    for (const buffer of this.#sealing) bytes += buffer.memoryBytes;
    this.#memory.resize(bytes);
  }

  /** Makes all rows that were appended so far readable. Returns undefined if they already are. */
  settle(): Promise<void> | undefined {
    if (this.buffers.every(({ uncheckedRuns }) => uncheckedRuns.size === 0)) return undefined;
    return this.#orderLock.run(() =>
      this.#whilePinned(async () => {
        const pacer = new Pacer(this.#deps.clock, undefined, "ingest");
        for (const buffer of this.buffers)
          await checkRuns(buffer, (tenant) => this.#createTextView(tenant), pacer);
      }),
    );
  }

  /** Turns the rows so far into parts, which stay in memory until they are written. */
  seal(): Promise<void> {
    const { buffer } = this;
    if (!buffer.isEmpty) {
      const capacity = this.isBufferFull ? BUFFER_HEADROOM * this.maxBufferBytes : 0;
      const out = this.#spare ?? new ByteWriter(Math.max(INITIAL_BUFFER_BYTES, capacity | 0));
      this.#spare = undefined;
      this.buffer = new RowBuffer(buffer.number + 1, out);
      this.#sealing = [...this.#sealing, buffer];
    }
    return this.lock.run(async () => {
      while (this.#sealing.length > 0) await this.#sealOldest();
    });
  }

  /** Resolves when the next buffer has become a part, which need not be on the disk yet. */
  whenSealed(): Promise<void> {
    this.#sealed ??= Promise.withResolvers<void>();
    return this.#sealed.promise;
  }

  /** Opens a view for a query. It lasts until the signal aborts. */
  openView(tenant: Tenant, usesIndex: boolean, signal: AbortSignal | undefined): ViewDeps {
    const pin = this.#pin();
    signal?.addEventListener("abort", () => this.#pins.delete(pin), { once: true });
    const parts = this.parts.filter(({ directory }) => directory.tenants.has(tenant));
    const indexed = usesIndex ? new Set(parts.filter(({ index }) => index)) : NO_PARTS;
    const onDamage: ViewDeps["onDamage"] = async (part, frame, error) => {
      // The file of a part that has been replaced is removed if the disk is full.
      if (this.parts.includes(part)) await this.noteDamage(part, frame, error);
      throw new Unavailable(`${part.path} in the WAL directory is damaged: ${error.message}`);
    };
    return {
      tenant,
      parts,
      buffers: this.buffers,
      indexed,
      frameCache: this.#frameCache,
      onDamage,
    };
  }

  /**
   * Returns the blocks of some chunks of one tenant. Each is in time order, but they may overlap.
   * With `endPart`, only the parts before it are read.
   */
  async readChunks(
    chunks: readonly PlannedChunk[],
    pacer: Pacer,
    endPart = Number.POSITIVE_INFINITY,
  ): Promise<InMemoryBlock[][]> {
    await this.settle();
    const requests = chunks.map((chunk) => requestAll(chunk));
    const view = this.#createTextView(chunks[0]!.stream.tenant);
    const parts = view.parts.filter(({ number }) => number < endPart);
    const buffers = view.buffers.filter(({ number }) => number < endPart);
    return await this.#whilePinned(() => readRows({ ...view, parts, buffers }, requests, pacer));
  }

  /** Records the loss of a frame's rows, unless the store has them all. */
  async noteDamage(part: Part, frame: number, { message }: Corrupt): Promise<void> {
    const { logger, meter } = this.#deps;
    const { frames, tenants } = part.directory;
    const [tenant] = [...tenants].find(([, { endFrame }]) => frame < endFrame)!;
    if (part.lostFrames.size === 0) {
      meter.count("loki_ingester_wal_corruptions_total", 1);
      logger.log("error", "damage in the WAL", { segment: part.path, what: message });
    }
    const bounds = { firstMs: frames.firstMs[frame]!, lastMs: frames.lastMs[frame]! };
    let isLost = false;
    for (const chunk of this.chunks.values()) {
      const { key, stream, firstPart, lastPart, history } = chunk;
      if (stream.tenant !== tenant || part.number < firstPart || part.number > lastPart) continue;
      if (key < frames.firstKeys[frame]! || key > frames.lastKeys[frame]!) continue;
      isLost ||= !chunk.indexed;
      // What is left of the chunk must not stand in for a stored one, or for a replica's copy.
      chunk.storedAs = chunk.digests = undefined;
      if (history !== undefined) history.storedAs = undefined;
      chunk.isDamaged = true;
    }
    if (isLost) await this.onLoss?.({ tenant: tenant as Tenant, ...bounds });
    part.lostFrames.add(frame);
    // It would go on counting the lost rows.
    part.index = undefined;
  }

  /** Returns the epoch of the oldest view that is still in use. */
  findOldestEpoch({ ignoresQueries = false } = {}): number {
    const nowMs = this.#deps.clock.ticksMs();
    for (const pin of this.#pins) {
      if (pin.untilMs <= nowMs) this.#pins.delete(pin);
      else if (!ignoresQueries || pin.untilMs === Number.POSITIVE_INFINITY) return pin.epoch;
    }
    return Number.POSITIVE_INFINITY;
  }

  /** Frees the memory that only a busy ingester needs. */
  dropSpareBuffer(): void {
    this.#spare = undefined;
    this.updateMemory();
  }

  async #sealOldest(): Promise<void> {
    const buffer = this.#sealing[0]!;
    await this.settle();
    const pacer = new Pacer(this.#deps.clock, undefined, "ingest");
    const writer = new PartWriter(Math.ceil(BUFFER_HEADROOM * this.#partRatio * buffer.out.size));
    const run = new RunCursor(buffer.out.view());
    const declared: PlannedChunk[] = [];
    const live = [...buffer.runs.keys()].filter(({ key }) => this.chunks.has(key));
    for (const [tenant, chunks] of Map.groupBy(live, ({ stream }) => stream.tenant)) {
      for (const chunk of chunks.sort(byKey)) {
        for (const offset of buffer.runs.get(chunk)!) writer.add(run.moveTo(offset));
        if (chunk.declarations < DECLARATIONS_PER_CHUNK) {
          writer.declare(chunk);
          declared.push(chunk);
        }
        const pause = pacer.step();
        if (pause !== undefined) await pause;
      }
      writer.endTenant(tenant);
    }
    const built = writer.finish();
    const id = { number: buffer.number, generation: 0 };
    const part = built && new Part(id, built.directory, built.bytes.length, built.bytes);
    if (buffer.out.size >= this.maxBufferBytes)
      this.#partRatio = (part?.size ?? 0) / buffer.out.size;
    if (part !== undefined) part.declared = declared;
    this.#sealing = this.#sealing.slice(1);
    const isUnused = buffer.pendingRecords === 0 && this.findOldestEpoch() === Infinity;
    // A buffer that a large push has doubled would stay that large for ever.
    const hasGrown = buffer.out.capacity > BUFFER_HEADROOM * this.maxBufferBytes;
    if (isUnused && !hasGrown && buffer.out.size >= this.maxBufferBytes) {
      buffer.out.reset();
      this.#spare = buffer.out;
    } else if (isUnused) release(new Uint8Array(buffer.out.view().buffer));
    this.setParts(part === undefined ? this.parts : [...this.parts, part]);
    this.#sealed?.resolve();
    this.#sealed = undefined;
  }

  #createTextView(tenant: Tenant): ViewDeps {
    const { parts, buffers } = this;
    const onDamage = this.noteDamage.bind(this);
    return { tenant, parts, buffers, indexed: NO_PARTS, frameCache: undefined, onDamage };
  }

  #pin(lifetimeMs = MAX_VIEW_MS): Pin {
    const pin = { epoch: this.epoch, untilMs: this.#deps.clock.ticksMs() + lifetimeMs };
    this.#pins.add(pin);
    return pin;
  }

  #whilePinned<T>(work: () => Promise<T>): Promise<T> {
    const pin = this.#pin(Number.POSITIVE_INFINITY);
    return work().finally(() => this.#pins.delete(pin));
  }
}
