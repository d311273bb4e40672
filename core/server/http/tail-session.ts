/**
 * Runs one live tail: forwards new log entries from the querier to a WebSocket client. Three loops
 * run concurrently: one queues the querier's entries as frames (WebSocket messages), one sends the
 * frames, and one pings the client. The first loop to end supplies the close reason. Reading never
 * waits for a slow client: if the queue is full, entries are dropped and reported in the next
 * frame.
 */

import { ChangeNotifier } from "../../lib/concurrency/change-notifier.ts";
import type { MemoryHolder, MemoryReservation } from "../../lib/concurrency/memory-budget.ts";
import { DroppedEntries } from "../../model/dropped-entries.ts";
import { Unavailable } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import {
  ABNORMAL_CLOSURE,
  type ServerSocket,
  truncateCloseReason,
} from "../../ports/http-server.ts";
import type { DroppedEntry, TailBatch, TailEntry } from "../../ports/tail.ts";
import { toHttpError } from "./errors.ts";

/**
 * Thrown when the connection to the querier breaks. The client's connection is then dropped too, so
 * that the client reconnects.
 */
export class TailInterrupted extends Unavailable {}

/** The most entries per frame. */
const MAX_ENTRIES_PER_FRAME = 100;
/** A frame also ends once its lines take this much memory. */
const MAX_FRAME_BYTES = 1 << 20;
/** While more than this fraction of the memory for responses is in use, less is queued. */
const CROWDED_FRACTION = 1 / 4;
/** The number of frames that may be queued for a slow client before entries are dropped. */
const MAX_QUEUED_FRAMES = 10;
/** The most dropped entries that are listed individually. Further ones are only counted. */
const MAX_LISTED_DROPS = 50_000;
const MAX_DROPS_PER_FRAME = 1000;
const PING_MS = 1000;

/** The WebSocket close code for a server error. */
const SERVER_ERROR = 1011;

export interface TailFrame {
  readonly entries: readonly TailEntry[];
  readonly dropped: readonly DroppedEntry[];
  /** The number of dropped entries that `dropped` does not list. */
  readonly unlistedDropCount?: number;
}

export interface TailSessionOptions {
  readonly socket: ServerSocket;
  /** Starts the query. If it throws at any point, the socket is closed with the error message. */
  readonly batches: (signal: AbortSignal) => AsyncIterable<TailBatch>;
  readonly encode: (frame: TailFrame) => string;
  readonly clock: Clock;
  readonly maxDurationMs: number;
  /** Whether the client has lost its access. It is asked before each ping. */
  readonly hasLostAccess?: (() => Promise<boolean>) | undefined;
  /** Is charged for the entries that wait for the client. */
  readonly memory: MemoryHolder;
}

/**
 * Runs until the client disconnects, the query fails or the maximum duration passes. It never
 * rejects.
 */
export async function runTailSession(options: TailSessionOptions): Promise<void> {
  const { socket, clock } = options;
  const controller = new AbortController();
  const end = () => controller.abort();
  socket.gone.addEventListener("abort", end, { once: true });
  if (socket.gone.aborted) end();
  const memory = options.memory.createReservation();
  const queue = new FrameQueue(memory);
  try {
    const reason = await Promise.race([
      runReadLoop(options, queue, controller.signal),
      runSendLoop(options, queue, controller.signal),
      runPingLoop(options, controller.signal),
      clock
        .sleep(options.maxDurationMs, controller.signal)
        .then(() => "reached tail max duration limit"),
    ]);
    if (socket.gone.aborted) return;
    if (reason instanceof TailInterrupted) socket.close(ABNORMAL_CLOSURE, "");
    else socket.close(SERVER_ERROR, truncateCloseReason(reason));
  } finally {
    socket.gone.removeEventListener("abort", end);
    end();
    memory.close();
  }
}

/** Moves entries from the querier to the queue; resolves with the reason to stop. */
async function runReadLoop(
  { batches }: TailSessionOptions,
  queue: FrameQueue,
  signal: AbortSignal,
): Promise<string | TailInterrupted> {
  try {
    for await (const batch of batches(signal)) {
      if (signal.aborted) break;
      queue.add(batch);
    }
    return "all ingesters closed the connection";
  } catch (error) {
    return error instanceof TailInterrupted ? error : toHttpError(error).text;
  } finally {
    // Queued frames are sent before this loop's result closes the socket.
    await queue.waitUntilDrained(signal);
  }
}

async function runSendLoop(
  { socket, encode }: TailSessionOptions,
  queue: FrameQueue,
  signal: AbortSignal,
): Promise<string> {
  while (!signal.aborted) {
    const frame = await queue.next(signal);
    if (frame === undefined) break;
    try {
      await socket.send(encode(frame));
    } catch (error) {
      return toHttpError(error).text;
    }
    queue.markSent();
  }
  return "tail is over";
}

async function runPingLoop(
  { socket, clock, hasLostAccess }: TailSessionOptions,
  signal: AbortSignal,
): Promise<string> {
  for (;;) {
    await clock.sleep(PING_MS, signal);
    if (hasLostAccess && (await hasLostAccess())) return "the session has ended: sign in again";
    if (signal.aborted) return "tail is over";
    socket.ping();
  }
}

/** Estimates the memory of the entries' lines, at two bytes for each character. */
function estimateBytes(entries: readonly TailEntry[]): number {
  return entries.reduce((sum, { line }) => sum + 2 * line.length, 0);
}

function* splitIntoFrames(entries: readonly TailEntry[]): Generator<TailEntry[]> {
  const frame: TailEntry[] = [];
  let bytes = 0;
  for (const entry of entries) {
    frame.push(entry);
    bytes += estimateBytes([entry]);
    if (frame.length < MAX_ENTRIES_PER_FRAME && bytes < MAX_FRAME_BYTES) continue;
    yield frame.splice(0);
    bytes = 0;
  }
  if (frame.length > 0) yield frame;
}

/** Frames on their way to the client. */
class FrameQueue {
  readonly #frames: (readonly TailEntry[])[] = [];
  readonly #dropped = new DroppedEntries<DroppedEntry>(MAX_LISTED_DROPS);
  #sending = false;
  readonly #changes = new ChangeNotifier();
  readonly #memory: MemoryReservation;

  constructor(memory: MemoryReservation) {
    this.#memory = memory;
  }

  /**
   * Enqueues a batch, or drops all of it if the queue is already full. An accepted batch may
   * overfill the queue, so that the long first batch of past lines arrives complete.
   */
  add({ entries, dropped = [], unlistedDropCount = 0 }: TailBatch): void {
    this.#drop(dropped);
    this.#dropped.addUnlisted(unlistedDropCount);
    if (this.#isFull()) {
      this.#drop(entries);
    } else {
      this.#memory.forceReserve(estimateBytes(entries));
      for (const frame of splitIntoFrames(entries)) this.#frames.push(frame);
    }
    this.#changes.notify();
  }

  /** Waits for the next frame. Returns undefined if the signal aborts first. */
  async next(signal: AbortSignal): Promise<TailFrame | undefined> {
    while (this.#frames.length === 0 && this.#dropped.isEmpty) {
      if (signal.aborted) return undefined;
      await this.#changes.next(signal);
    }
    const { listed: dropped, unlistedCount: unlistedDropCount } =
      this.#dropped.take(MAX_DROPS_PER_FRAME);
    this.#sending = true;
    return { entries: this.#takeFrame(), dropped, unlistedDropCount };
  }

  markSent(): void {
    this.#sending = false;
    this.#changes.notify();
  }

  /** Resolves when everything has been sent. */
  async waitUntilDrained(signal: AbortSignal): Promise<void> {
    const isEmpty = () => this.#frames.length === 0 && this.#dropped.isEmpty && !this.#sending;
    while (!isEmpty() && !signal.aborted) {
      await this.#changes.next(signal);
    }
  }

  #isFull(): boolean {
    if (this.#frames.length >= MAX_QUEUED_FRAMES) return true;
    const { usedBytes, holder } = this.#memory;
    return usedBytes >= MAX_FRAME_BYTES && holder.usedBytes > CROWDED_FRACTION * holder.limitBytes;
  }

  #takeFrame(): readonly TailEntry[] {
    const entries = this.#frames.shift() ?? [];
    this.#memory.release(estimateBytes(entries));
    return entries;
  }

  #drop(entries: readonly DroppedEntry[]): void {
    // Only the time and labels are copied, so that the dropped lines are not kept in memory.
    for (const { time, labels } of entries) this.#dropped.add({ time, labels });
  }
}
