/**
 * Puts chunks into the store and lets go of them when their index is there too. One pass is `sweep`; a
 * full shutdown is a sweep that takes everything.
 *
 * A sweep over very many streams goes in portions, each with an upload of the index after it: memory comes
 * down on the way, and no index file takes long to make. A chunk stays in memory until an index file in the
 * store names it, and in the WAL until the checkpoint after the sweep: a crash before that brings stored
 * chunks back, and queries show their lines once.
 */

import { forEachConcurrent } from "../../lib/concurrency/for-each-concurrent.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import type { ChunkSink } from "../../storage/store/sink.ts";
import { type DueStream, dueStreams, flushReason, largestChunk, portionsOf } from "./due.ts";
import type { Ingester } from "./ingester.ts";
import { gaugeFlushQueue, meterFlushed } from "./meters.ts";
import { type ChunkOfStream, putChunk } from "./put-chunk.ts";
import { RetainedChunks } from "./retained.ts";

/** Packed bytes of the chunks that are being stored at once: each is there twice meanwhile. */
const FLUSHING_BYTES = 8 << 20;
const TURN_BYTES = 256 << 10;

export interface FlushOptions {
  /** Takes everything, whether it is due or not. */
  readonly force?: boolean;
  /** Streams stay, also without a chunk. */
  readonly keepStreams?: boolean;
  /** When aborted no further stream is begun, which is no failure. */
  readonly signal?: AbortSignal;
}

/** In streams. */
export interface FlushProgress {
  readonly stored: number;
  readonly due: number;
}

export class Flusher {
  readonly #ingester: Ingester;
  readonly #sink: ChunkSink;
  readonly #indexed: () => Promise<void>;
  /** Stored, and not yet named by an index file. */
  #unindexed: ChunkOfStream[] = [];
  #unindexedBytes = 0;
  readonly #retained: RetainedChunks;
  #indexedAtMs: number;
  #sweeping: Promise<unknown> = Promise.resolve();
  #progress = { stored: 0, due: 0 };
  /** A flush by hand that waits for its turn. */
  #flush: Promise<void> | undefined;

  /**
   * `indexed` is called when a sweep has brought the index up to date and let go of what it names: by
   * hand or on its rhythm. Uploads that come sooner, since much is stored, do not call it.
   */
  constructor(ingester: Ingester, sink: ChunkSink, indexed: () => Promise<void> = async () => {}) {
    this.#ingester = ingester;
    this.#sink = sink;
    this.#indexed = indexed;
    this.#retained = new RetainedChunks(ingester);
    this.#indexedAtMs = ingester.parts.clock.nowMs();
  }

  /** How far the sweep is that runs, or ran last. */
  get progress(): FlushProgress {
    return this.#progress;
  }

  /**
   * Flushes what is due, or everything, and drops what the store has. One sweep at a time. A chunk that
   * cannot be stored stays where it is for the next sweep; a forced sweep then throws.
   */
  sweep(options: FlushOptions = {}): Promise<void> {
    const sweep = this.#sweeping.then(() => this.#sweep(options));
    this.#sweeping = sweep.catch(() => {});
    return sweep;
  }

  /** Stores all that is in memory when its turn comes; whoever asks before that shares it. */
  flush(): Promise<void> {
    this.#flush ??= this.#sweeping.then(() => {
      this.#flush = undefined;
      return this.sweep({ force: true });
    });
    return this.#flush;
  }

  /** Uploads the index of what is stored, whether it is due or not; says whether there was any. */
  uploadIndex(): Promise<boolean> {
    const upload = this.#sweeping.then(() => this.#uploadIndex());
    this.#sweeping = upload.catch(() => {});
    return upload;
  }

  async #sweep({ force = false, keepStreams = false, signal }: FlushOptions): Promise<void> {
    const { clock, journal, settings } = this.#ingester.parts;
    const { flushPortion: size, indexUploadBytes: bytes } = settings;
    const pacer = new Pacer(clock, undefined, "ingest");
    this.#ingester.sweeping();
    const empty = keepStreams ? () => {} : (stream: DueStream) => this.#remove(stream);
    const due = await dueStreams(this.#ingester, { force, pacer, empty });
    this.#progress = { stored: 0, due: due.length };
    const failures: unknown[] = [];
    let uploaded = false;
    const upload = async () => {
      const some = await this.#uploadIndex().catch((error) => void failures.push(error));
      uploaded ||= some === true;
      await this.#retained.release({ pacer, empty });
    };
    for (const portion of portionsOf(due, { size, bytes })) {
      if (signal?.aborted) break;
      failures.push(...(await this.#flushAll(portion, { force, signal, pacer })));
      if (this.#indexIsLarge()) await upload();
    }
    const onTime = force || this.#indexIsOld();
    if (onTime) await upload();
    else await this.#retained.release({ pacer, empty });
    if (onTime && uploaded) await this.#indexed();
    if (failures.length === 0) return;
    const [first] = failures;
    journal.log("error", "failed to flush", { err: String(first), failures: failures.length });
    if (force) throw first;
  }

  /** Stores the due chunks of some streams, several streams at once; gives what failed. */
  async #flushAll(
    streams: readonly DueStream[],
    { force, signal, pacer }: { force: boolean; signal: AbortSignal | undefined; pacer: Pacer },
  ): Promise<unknown[]> {
    const { settings, meter } = this.#ingester.parts;
    const failures: unknown[] = [];
    const flush = async (each: DueStream) => {
      // Several begin at once, and a full chunk takes some milliseconds to wrap.
      if (largestChunk(each) >= TURN_BYTES) await pacer.yield();
      await this.#flushStream(each, force).catch((error) => failures.push(error));
      this.#progress.stored++;
      gaugeFlushQueue(meter, this.#progress.due - this.#progress.stored);
      await pacer.step();
    };
    const bounds = { width: settings.concurrentFlushes, bytesMax: FLUSHING_BYTES };
    await forEachConcurrent(streams, flush, { ...bounds, sizeOf: largestChunk, signal });
    return failures;
  }

  async #flushStream({ instance, stream }: DueStream, force: boolean): Promise<void> {
    const { tenant } = instance;
    const { journal, meter, clock } = this.#ingester.parts;
    const chunks = stream.chunks
      .map((chunk) => ({ chunk, reason: flushReason(this.#ingester.parts, chunk, force) }))
      .filter(({ reason }) => reason !== undefined);
    journal.log("info", "flushing stream", {
      user: tenant,
      fp: stream.fingerprint.toString(16).padStart(16, "0"),
      immediate: force,
      num_chunks: chunks.length,
      reason: [...new Set(chunks.map(({ reason }) => reason))].join(","),
      labels: stream.labelText,
    });
    for (const { chunk, reason } of chunks) {
      // From here on new entries open a new chunk, also when the store refuses this one.
      chunk.closed = true;
      const { ref, bytes, encodeMs } = await putChunk(
        { instance, stream, chunk },
        this.#sink,
        clock,
      );
      chunk.storedAs = ref;
      chunk.flushedMs = clock.nowMs();
      stream.held = undefined;
      this.#unindexed.push({ instance, stream, chunk });
      this.#unindexedBytes += bytes;
      const { builder, flushedMs: nowMs } = chunk;
      meterFlushed(meter, { tenant, reason: reason!, builder, bytes, encodeMs, nowMs });
    }
  }

  /**
   * At multiples of the period, so that replicas upload at the same time what they have in common: as long as an index
   * names lines that another member has in memory, sizes count them twice.
   */
  #indexIsOld(): boolean {
    const { settings, clock } = this.#ingester.parts;
    const periodOf = (ms: number) => Math.floor(ms / settings.indexUploadPeriodMs);
    return periodOf(clock.nowMs()) > periodOf(this.#indexedAtMs);
  }

  #indexIsLarge(): boolean {
    const { indexUploadBytes, flushPortion } = this.#ingester.parts.settings;
    return this.#unindexedBytes >= indexUploadBytes || this.#unindexed.length >= flushPortion;
  }

  /** Whether there was anything to upload. */
  async #uploadIndex(): Promise<boolean> {
    if (this.#unindexed.length === 0) return false;
    await this.#sink.uploadIndex();
    const indexedMs = this.#ingester.parts.clock.nowMs();
    // No flush runs beside the upload, so what is waiting now is what was waiting then.
    for (const stored of this.#unindexed) {
      stored.chunk.indexed = true;
      this.#retained.add(stored, indexedMs);
    }
    this.#unindexed = [];
    this.#unindexedBytes = 0;
    this.#indexedAtMs = indexedMs;
    return true;
  }

  #remove({ instance, stream }: DueStream): void {
    const { meter } = this.#ingester.parts;
    instance.remove(stream);
    meter.count("loki_ingester_streams_removed_total", 1, { tenant: instance.tenant });
  }
}
