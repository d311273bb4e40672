/**
 * Receives lines from all of the agent's sources, runs their job's pipeline, applies limits and
 * batches them.
 *
 * A source submits lines and then records its read position. A flush hands the batches and the
 * positions to the sink in one call, a "put", so that a position is never saved without the lines
 * before it. Only a few puts may be in flight, so a slow sink blocks the sources.
 */

import { rawText } from "../lib/bytes/raw-text.ts";
import { ChangeNotifier } from "../lib/concurrency/change-notifier.ts";
import type { Clock, Random } from "../ports/clock.ts";
import type { Meter } from "../ports/meter.ts";
import { type Batch, Batcher } from "./batcher.ts";
import type { CollectorHooks } from "./collector-hooks.ts";
import type { AgentConfig } from "./config/config.ts";
import { Entry, type Origin } from "./entry.ts";
import type { Lines } from "./entry-writer.ts";
import type { LabelSet } from "./label-set.ts";
import { Limits } from "./limits.ts";
import type { Pipeline } from "./pipeline.ts";
import type { Position, UsedTimes } from "./positions.ts";
import { RepeatedLines } from "./repeated-lines.ts";
import { splitLine } from "./split-line.ts";

/**
 * Hands batches and their source positions to the sink, which handles calls in order. Resolves with
 * true when the lines are durable, or with false if the sink accepts no more. Never rejects.
 */
export type Put = (
  batches: readonly Batch[],
  positions: ReadonlyMap<string, Position>,
) => Promise<boolean>;

export interface ProcessorOptions {
  readonly config: AgentConfig;
  readonly clock: Clock;
  readonly random: Random;
  readonly meter: Meter;
  readonly put: Put;
  readonly savedPositions?: ReadonlyMap<string, Position>;
  /** The server's limit on a line, if it is known. A longer line is sent in pieces. */
  readonly maxLineBytes?: number | undefined;
  /** May change the labels of an entry that has left its pipeline. */
  readonly limitStreams?: ((entry: Entry) => void) | undefined;
  /** Set for a dry run. Entries are passed to this callback for printing and are not batched. */
  readonly printEntry?: ((entry: Entry) => void) | undefined;
}

/** The runtime state of a scrape config. */
export interface Job {
  readonly name: string;
  readonly pipeline: Pipeline;
  /** A `limit` stage has paused the job until this time. */
  pausedUntilMs: number;
  /** Set for a job of `serve --collect`. */
  readonly collector?: CollectorHooks | undefined;
}

/** The job and labels that a source's lines belong to. */
export interface Destination {
  readonly job: Job;
  readonly labels: LabelSet;
}

/** How much a source reads at a time. */
export const READ_BLOCK_BYTES = 1 << 18;
/** The limit on puts in flight while reading continues. */
const MAX_PENDING_PUTS = 4;
/**
 * If the sink blocks a flush for at least this long, stage timeouts are suspended for this long
 * afterwards, so that sources can read the rest of a buffered entry.
 */
const STALL_MS = 500;
/** If the clock is set back by less than this, timestamps keep increasing. */
const MAX_CLOCK_STEP_NS = 60_000_000_000n;
const DEFAULT_BATCH_BYTES = 1 << 20;
const DEFAULT_BATCH_WAIT_MS = 1000;

function smallest(values: readonly number[]): number | undefined {
  return values.length > 0 ? Math.min(...values) : undefined;
}

function withUsedTimes(position: Position, usedTimes: UsedTimes | undefined): Position {
  return usedTimes === undefined ? position : { ...position, usedTimes };
}

export class EntryProcessor {
  readonly #options: ProcessorOptions;
  readonly #jobs: readonly Job[];
  readonly #batcher: Batcher;
  readonly #limits: Limits;
  readonly #flushBytes: number;
  readonly #batchWaitMs: number;
  readonly #pendingPuts = new Set<Promise<void>>();
  readonly #input = new ChangeNotifier();
  /** Positions that have not been flushed yet. */
  #positions = new Map<string, Position>();
  #repeatedLines: RepeatedLines;
  #oldestUnflushedMs: number | undefined;
  #nextTime = 0n;
  #timeoutsPausedUntilMs = 0;
  /** Whether the sink has rejected a put. */
  isRejected = false;

  constructor(jobs: readonly Job[], options: ProcessorOptions) {
    const { clients } = options.config;
    const maxBatchBytes =
      smallest(clients.map((client) => client.batchBytes)) ?? DEFAULT_BATCH_BYTES;
    this.#options = options;
    this.#jobs = jobs;
    this.#batcher = new Batcher(maxBatchBytes);
    // Flush early if one more block would overflow into a small extra batch.
    this.#flushBytes =
      maxBatchBytes >= 2 * READ_BLOCK_BYTES ? maxBatchBytes - READ_BLOCK_BYTES : maxBatchBytes;
    this.#batchWaitMs =
      smallest(clients.map((client) => client.batchWaitMs)) ?? DEFAULT_BATCH_WAIT_MS;
    this.#limits = new Limits(options.config, options);
    this.#repeatedLines = new RepeatedLines(options.savedPositions);
  }

  /**
   * Reserves one timestamp per line, a nanosecond apart, and returns the first. They must differ,
   * because a server deduplicates identical lines with the same timestamp.
   */
  nextTimestamp(lines = 1): bigint {
    const now = this.#options.clock.now();
    const next = this.#nextTime;
    const time = now < next && next - now < MAX_CLOCK_STEP_NS ? next : now;
    this.#nextTime = time + BigInt(lines);
    return time;
  }

  process(job: Job, entry: Entry): void {
    if (job.collector !== undefined && entry.time < job.collector.sinceNs) return;
    job.collector?.observe(entry);
    job.pipeline.run(entry, this.#deliver);
    const { origin } = entry;
    if (origin) origin.usedTimes = this.#repeatedLines.getUsedTimes(origin.reader.source);
  }

  /**
   * Processes the entries of one received push. Only repeats within it are moved, because its
   * sender may send it again.
   */
  processPush(job: Job, entries: Iterable<Entry>): void {
    const repeatedLines = this.#repeatedLines;
    this.#repeatedLines = new RepeatedLines();
    try {
      for (const entry of entries) this.process(job, entry);
    } finally {
      this.#repeatedLines = repeatedLines;
    }
  }

  /**
   * Processes lines for every destination. Returns the number consumed, which is lower than the
   * count if a job is paused. Without `times`, lines get the current time.
   */
  processLines(
    destinations: readonly Destination[],
    lines: Lines,
    getOrigin?: (row: number) => Origin,
    times?: BigInt64Array,
  ): number {
    const { clock, printEntry } = this.#options;
    const { text, starts, ends, count } = lines;
    const now = clock.ticksMs();
    let time = this.nextTimestamp(count);
    if (
      this.#limits.areDisabled &&
      printEntry === undefined &&
      times === undefined &&
      destinations.every(({ job }) => job.pipeline.isEmpty)
    ) {
      // Fast path: the lines are copied without creating entries.
      for (const { labels } of destinations) this.#batcher.addLines(labels, lines, time);
      this.#oldestUnflushedMs ??= now;
      return count;
    }
    for (let row = 0; row < count; row++, time++) {
      const line = rawText(text.subarray(starts[row], ends[row]));
      let isPaused = false;
      for (const { job, labels } of destinations) {
        this.process(job, new Entry(labels, times?.[row] ?? time, line, getOrigin?.(row)));
        isPaused ||= this.pausedUntilMs(job) > now;
      }
      if (isPaused) return row + 1;
    }
    return count;
  }

  /**
   * Records how far a source has been read. Do not await between processing the lines and this
   * call, so that both end up in the same flush.
   */
  recordPosition(source: string, position: Position): void {
    this.#positions.set(source, position);
    this.#input.notify();
    this.#oldestUnflushedMs ??= this.#options.clock.ticksMs();
  }

  /** Waits until `tick` may have something to do. Only sources that record positions end the wait. */
  async waitWhileIdle(signal: AbortSignal): Promise<void> {
    const isBuffering = ({ pipeline }: Job) => [...pipeline.bufferedEntries()].length > 0;
    const isIdle = this.#oldestUnflushedMs === undefined && !this.#jobs.some(isBuffering);
    if (isIdle) await this.#input.next(signal);
  }

  pausedUntilMs(job: Job): number {
    return Math.max(job.pausedUntilMs, this.#limits.pausedUntilMs);
  }

  /** Whether enough is buffered that the caller should flush. */
  get isFull(): boolean {
    return this.#batcher.hasClosedBatches || this.#batcher.bytes >= this.#flushBytes;
  }

  /** Resolves when the job may submit more lines. */
  async waitForCapacity(job: Job, signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    if (this.isFull) await this.flush();
    const waitMs = this.pausedUntilMs(job) - clock.ticksMs();
    // A backlog arrives without pauses, and must leave time for the server and the other sources.
    if (waitMs > 0 || job.collector !== undefined) await clock.sleep(waitMs, signal);
  }

  /** Runs the timeouts of buffering stages, and flushes if a batch is due. */
  async tick(): Promise<void> {
    const now = this.#options.clock.ticksMs();
    // While the sink blocks the sources, the rest of a buffered entry may be waiting to be read.
    if (this.#pendingPuts.size < MAX_PENDING_PUTS && now >= this.#timeoutsPausedUntilMs)
      for (const { pipeline } of this.#jobs) pipeline.tick(this.#deliver);
    const isDue =
      this.#oldestUnflushedMs !== undefined && now - this.#oldestUnflushedMs >= this.#batchWaitMs;
    if (isDue || this.isFull) await this.flush();
  }

  /**
   * Passes the buffered batches to the sink once a put slot is free. Does not wait for the write.
   */
  async flush(): Promise<void> {
    const { clock, random } = this.#options;
    const startMs = clock.ticksMs();
    while (this.#pendingPuts.size >= MAX_PENDING_PUTS) await Promise.race(this.#pendingPuts);
    if (clock.ticksMs() - startMs >= STALL_MS)
      this.#timeoutsPausedUntilMs = clock.ticksMs() + STALL_MS;
    const positions = this.#takePositions();
    const batches = this.#batcher
      .take()
      .map((batch) => ({ ...batch, id: random.bytes(16).toHex() }));
    this.#oldestUnflushedMs = undefined;
    if (batches.length === 0 && positions.size === 0) return;
    const put: Promise<void> = this.#options.put(batches, positions).then((isAccepted) => {
      this.isRejected ||= !isAccepted;
      this.#pendingPuts.delete(put);
    });
    this.#pendingPuts.add(put);
  }

  /**
   * Flushes, and resolves with true once all earlier lines are durable. Concurrent callers share
   * one write.
   */
  async sync(): Promise<boolean> {
    // Waiting first lets the lines of concurrent callers gather into one flush.
    await Promise.all(this.#pendingPuts);
    await this.flush();
    await Promise.all(this.#pendingPuts);
    return !this.isRejected;
  }

  /** Flushes the stages and batches at the end of input. */
  async end(): Promise<void> {
    for (const { pipeline } of this.#jobs) pipeline.end(this.#deliver);
    await this.sync();
  }

  /** Receives the entries that leave a pipeline. */
  readonly #deliver = (entry: Entry): void => {
    const { clock, printEntry, maxLineBytes = Infinity } = this.#options;
    if (!this.#limits.admit(entry, this.#batcher)) return;
    this.#options.limitStreams?.(entry);
    const { line, time } = entry;
    if (printEntry !== undefined) printEntry(entry);
    // A UTF-16 code unit takes at most three bytes, so a short line need not be measured.
    else if (3 * line.length <= maxLineBytes) this.#addToBatch(entry, time === entry.sourceTime);
    else {
      const pieces = splitLine(line, maxLineBytes);
      for (const [index, piece] of pieces.entries()) {
        entry.line = piece;
        entry.time = time + BigInt(index);
        this.#addToBatch(entry, pieces.length === 1 && time === entry.sourceTime);
      }
    }
    this.#oldestUnflushedMs ??= clock.ticksMs();
  };

  #addToBatch(entry: Entry, hasUniqueTime: boolean): void {
    if (!hasUniqueTime) this.#repeatedLines.separate(entry);
    this.#batcher.add(entry);
  }

  /**
   * Removes and returns the positions to flush. If a stage still buffers a line of a source, the
   * position returned is that line's start, and the real position is kept for the next flush.
   */
  #takePositions(): Map<string, Position> {
    const positions = this.#positions;
    this.#positions = new Map();
    for (const [source, position] of positions)
      positions.set(source, withUsedTimes(position, this.#repeatedLines.getUsedTimes(source)));
    const buffered = this.#jobs.flatMap(({ pipeline }) => [...pipeline.bufferedEntries()]);
    const origins = buffered
      .flatMap(({ origin }) => origin ?? [])
      .sort((a, b) => a.start - b.start);
    for (const { reader, start, usedTimes } of origins) {
      const { source } = reader;
      const position = positions.get(source);
      // A source that is back in `#positions` has already been rewound to its earliest buffered
      // line.
      if (position === undefined || this.#positions.has(source)) continue;
      const safePosition = reader.positionAt(start);
      if (safePosition === undefined) continue;
      this.#positions.set(source, position);
      positions.set(source, withUsedTimes(safePosition, usedTimes));
    }
    return positions;
  }
}
