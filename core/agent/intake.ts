/**
 * Where lines come in: they go through the pipeline of their job, are held against the limits, gathered, and put away
 * together with how far their sources were read.
 */

import { rawText } from "../bytes/raw-text.ts";
import { toHex } from "../bytes/text.ts";
import type { Clock, Random } from "../ports/clock.ts";
import type { Meter } from "../ports/meter.ts";
import { type Batch, Batcher } from "./batcher.ts";
import type { AgentConfig } from "./config/config.ts";
import { Entry, type Origin } from "./entry.ts";
import type { Lines } from "./entry-writer.ts";
import type { LabelSet } from "./label-set.ts";
import { Limits } from "./limits.ts";
import type { Pipeline } from "./pipeline.ts";
import type { Position } from "./positions.ts";

/** Takes calls in their order. Resolves when the lines are safe, with false when it takes no more. Never rejects. */
export type Put = (
  batches: readonly Batch[],
  positions: ReadonlyMap<string, Position>,
) => Promise<boolean>;

export interface IntakeOptions {
  readonly config: AgentConfig;
  readonly clock: Clock;
  readonly random: Random;
  readonly meter: Meter;
  readonly put: Put;
  /** Takes the entries where none are to be sent. */
  readonly show?: ((entry: Entry) => void) | undefined;
}

/** A scrape config at work. */
export interface Job {
  readonly name: string;
  readonly pipeline: Pipeline;
  /** Until then a `limit` stage wants no more lines. */
  pausedUntilMs: number;
}

/** Whose lines they are. */
export interface Destination {
  readonly job: Job;
  readonly labels: LabelSet;
}

/** What sources read at a time. */
export const PIECE_BYTES = 1 << 18;
/** Puts that may be under way while reading goes on. */
const PUTS_MAX = 4;
/** A clock that is set back by less does not turn the order of lines round. */
const SET_BACK_NS = 60_000_000_000n;

export class Intake {
  readonly #options: IntakeOptions;
  readonly #jobs: readonly Job[];
  readonly #batcher: Batcher;
  readonly #limits: Limits;
  readonly #enoughBytes: number;
  readonly #waitMs: number;
  readonly #puts = new Set<Promise<void>>();
  /** Those that are not put away yet. */
  #positions = new Map<string, Position>();
  #oldestMs: number | undefined;
  #nextTime = 0n;
  /** Whether a put was not taken. */
  isRefused = false;

  constructor(jobs: readonly Job[], options: IntakeOptions) {
    const { clients } = options.config;
    const least = (values: number[], none: number) => (values.length ? Math.min(...values) : none);
    const bytes = least(
      clients.map(({ batchBytes }) => batchBytes),
      1 << 20,
    );
    this.#options = options;
    this.#jobs = jobs;
    this.#batcher = new Batcher(bytes);
    // One more piece would leave a small batch behind a full one.
    this.#enoughBytes = bytes >= 2 * PIECE_BYTES ? bytes - PIECE_BYTES : bytes;
    this.#waitMs = least(
      clients.map(({ batchWaitMs }) => batchWaitMs),
      1000,
    );
    this.#limits = new Limits(options.config, options);
  }

  /** The time of reading for so many lines, which are a nanosecond apart: a server takes equal lines of one moment for one. */
  stamp(lines = 1): bigint {
    const [now, next] = [this.#options.clock.now(), this.#nextTime];
    const time = now < next && next - now < SET_BACK_NS ? next : now;
    this.#nextTime = time + BigInt(lines);
    return time;
  }

  /** One line, from wherever. */
  take(job: Job, entry: Entry): void {
    job.pipeline.run(entry, this.#deliver);
  }

  /** Lines for each of the destinations. Gives how many were taken: fewer than there are when a job wants to wait. */
  takeLines(all: readonly Destination[], lines: Lines, originOf?: (row: number) => Origin): number {
    const { clock, show } = this.#options;
    const { text, starts, ends, count } = lines;
    const now = clock.ticksMs();
    let time = this.stamp(count);
    if (
      this.#limits.areNone &&
      show === undefined &&
      all.every(({ job }) => job.pipeline.isEmpty)
    ) {
      // Fast path: the lines go as they are.
      for (const { labels } of all) this.#batcher.addLines(labels, lines, time);
      this.#oldestMs ??= now;
      return count;
    }
    for (let row = 0; row < count; row++, time++) {
      const line = rawText(text.subarray(starts[row], ends[row]));
      let waits = false;
      for (const { job, labels } of all) {
        this.take(job, new Entry(labels, time, line, originOf?.(row)));
        waits ||= this.pausedUntilMs(job) > now;
      }
      if (waits) return row + 1;
    }
    return count;
  }

  /** How far a source was read. To be told with its lines, before anything is waited for. */
  reached(source: string, position: Position): void {
    this.#positions.set(source, position);
    this.#oldestMs ??= this.#options.clock.ticksMs();
  }

  pausedUntilMs(job: Job): number {
    return Math.max(job.pausedUntilMs, this.#limits.pausedUntilMs);
  }

  /** True when there is so much that whoever reads should flush. */
  get isFull(): boolean {
    return this.#batcher.hasFull || this.#batcher.bytes >= this.#enoughBytes;
  }

  /** Resolves when the job may bring more lines. */
  async room(job: Job, signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    if (this.isFull) await this.flush();
    const waitMs = this.pausedUntilMs(job) - clock.ticksMs();
    if (waitMs > 0) await clock.sleep(waitMs, signal);
  }

  /** Lets stages go on that wait for time to pass, and flushes what is due. */
  async tick(): Promise<void> {
    for (const { pipeline } of this.#jobs) pipeline.tick(this.#deliver);
    const now = this.#options.clock.ticksMs();
    const isDue = this.#oldestMs !== undefined && now - this.#oldestMs >= this.#waitMs;
    if (isDue || this.isFull) await this.flush();
  }

  /** Puts away what was gathered, once there is room for it; does not wait until it is written. */
  async flush(): Promise<void> {
    while (this.#puts.size >= PUTS_MAX) await Promise.race(this.#puts);
    const { random } = this.#options;
    const positions = this.#takePositions();
    const batches = this.#batcher.take().map((each) => ({ ...each, id: toHex(random.bytes(16)) }));
    this.#oldestMs = undefined;
    if (batches.length === 0 && positions.size === 0) return;
    const put: Promise<void> = this.#options.put(batches, positions).then((isTaken) => {
      this.isRefused ||= !isTaken;
      this.#puts.delete(put);
    });
    this.#puts.add(put);
  }

  /** True once everything that came before is safe. All who ask during one write share the next. */
  async synced(): Promise<boolean> {
    await Promise.all(this.#puts);
    await this.flush();
    await Promise.all(this.#puts);
    return !this.isRefused;
  }

  /** Nothing more will come: open blocks are let go. */
  async end(): Promise<void> {
    for (const { pipeline } of this.#jobs) pipeline.end(this.#deliver);
    await this.synced();
  }

  /** Past the pipeline. */
  readonly #deliver = (entry: Entry): void => {
    const { clock, show } = this.#options;
    if (!this.#limits.admit(entry, this.#batcher)) return;
    if (show !== undefined) show(entry);
    else this.#batcher.add(entry);
    this.#oldestMs ??= clock.ticksMs();
  };

  /** None is behind a line that a stage still holds; such a one stays for the next time. */
  #takePositions(): Map<string, Position> {
    const positions = this.#positions;
    this.#positions = new Map();
    const held = this.#jobs.flatMap(({ pipeline }) => [...pipeline.held()]);
    const origins = held.flatMap(({ origin }) => origin ?? []).sort((a, b) => a.start - b.start);
    for (const { reader, start } of origins) {
      const { source } = reader;
      const position = positions.get(source);
      if (position === undefined || this.#positions.has(source)) continue;
      const before = reader.positionAt(start);
      if (before === undefined) continue;
      this.#positions.set(source, position);
      positions.set(source, before);
    }
    return positions;
  }
}
