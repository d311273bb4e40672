/**
 * One tail: entries from the querier out to a WebSocket. Reading never
 * waits for the client; what a slow one cannot take is dropped, and the next frame says so.
 */

import { DroppedEntries } from "../../model/dropped-entries.ts";
import { Unavailable } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import { ABNORMAL_CLOSURE } from "../../ports/http-server.ts";
import type { DroppedEntry, TailBatch, TailEntry } from "../../ports/tail.ts";
import { answerOf } from "./errors.ts";
import type { TailSocket } from "./tail-socket.ts";

/** The connection to the querier broke. That of the client is dropped too, so that it reconnects. */
export class TailInterrupted extends Unavailable {}

/** Entries of one frame. */
const ENTRIES_MAX = 100;
/** Frames that wait for a slow client before entries are dropped. */
const FRAMES_MAX = 10;
/** Dropped entries that are remembered until the client is told; others are counted. */
const DROPPED_MAX = 50_000;
/** Dropped entries of one frame. */
const DROPPED_OF_FRAME = 1000;
const PING_MS = 1000;

/** Close code of a server that cannot go on, and the most bytes that its reason may have. */
const SERVER_ERROR = 1011;
const REASON_BYTES_MAX = 123;

export interface TailFrame {
  readonly entries: readonly TailEntry[];
  readonly dropped: readonly DroppedEntry[];
  /** How many were dropped beside those. */
  readonly droppedMore?: number;
}

export interface TailSessionOptions {
  readonly socket: TailSocket;
  /** Starts the query; what it throws, now or later, closes the socket with its text. */
  readonly batches: (signal: AbortSignal) => AsyncIterable<TailBatch>;
  readonly encode: (frame: TailFrame) => string;
  readonly clock: Clock;
  readonly durationMaxMs: number;
}

/** Runs until the client goes, the query fails, or the time is up. Never rejects. */
export async function tailSession(options: TailSessionOptions): Promise<void> {
  const { socket, clock } = options;
  const over = new AbortController();
  const end = () => over.abort();
  socket.gone.addEventListener("abort", end, { once: true });
  if (socket.gone.aborted) end();
  const queue = new FrameQueue();
  try {
    const reason = await Promise.race([
      pump(options, queue, over.signal),
      write(options, queue, over.signal),
      ping(socket, clock, over.signal),
      clock.sleep(options.durationMaxMs, over.signal).then(() => "reached tail max duration limit"),
    ]);
    if (socket.gone.aborted) return;
    if (reason instanceof TailInterrupted) socket.close(ABNORMAL_CLOSURE, "");
    else socket.close(SERVER_ERROR, cutReason(reason));
  } finally {
    socket.gone.removeEventListener("abort", end);
    end();
  }
}

/** Moves entries from the querier to the queue; resolves with the reason to stop. */
async function pump(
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
    return error instanceof TailInterrupted ? error : answerOf(error).text;
  } finally {
    await queue.drained(signal);
  }
}

async function write(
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
      return answerOf(error).text;
    }
    queue.sent();
  }
  return "tail is over";
}

async function ping(socket: TailSocket, clock: Clock, signal: AbortSignal): Promise<string> {
  for (;;) {
    await clock.sleep(PING_MS, signal);
    if (signal.aborted) return "tail is over";
    socket.ping();
  }
}

/** Frames on their way to the client. */
class FrameQueue {
  readonly #frames: (readonly TailEntry[])[] = [];
  readonly #dropped = new DroppedEntries<DroppedEntry>(DROPPED_MAX);
  #sending = false;
  /** Called when something may have changed for whoever waits. */
  readonly #waiting = new Set<() => void>();

  /** Takes a batch whole unless there is a backlog: the past that a client asked for may be long. */
  add({ entries, dropped = [], droppedMore = 0 }: TailBatch): void {
    this.#drop(dropped);
    this.#dropped.addUnlisted(droppedMore);
    for (let at = 0; at < entries.length; at += ENTRIES_MAX) {
      const frame = entries.slice(at, at + ENTRIES_MAX);
      const isBacklog = this.#frames.length >= FRAMES_MAX && at === 0;
      if (isBacklog) {
        this.#drop(entries);
        break;
      }
      this.#frames.push(frame);
    }
    this.#wake();
  }

  /** The next frame, once there is one; undefined when the signal comes first. */
  async next(signal: AbortSignal): Promise<TailFrame | undefined> {
    while (this.#frames.length === 0 && this.#dropped.isEmpty) {
      if (signal.aborted) return undefined;
      await this.#change(signal);
    }
    const { named: dropped, more: droppedMore } = this.#dropped.take(DROPPED_OF_FRAME);
    this.#sending = true;
    return { entries: this.#frames.shift() ?? [], dropped, droppedMore };
  }

  sent(): void {
    this.#sending = false;
    this.#wake();
  }

  /** Resolves when everything has been sent. */
  async drained(signal: AbortSignal): Promise<void> {
    const isEmpty = () => this.#frames.length === 0 && this.#dropped.isEmpty && !this.#sending;
    while (!isEmpty() && !signal.aborted) {
      await this.#change(signal);
    }
  }

  #drop(entries: readonly DroppedEntry[]): void {
    for (const { time, labels } of entries) this.#dropped.add({ time, labels });
  }

  #wake(): void {
    for (const wake of [...this.#waiting]) wake();
  }

  #change(signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const done = () => {
        this.#waiting.delete(done);
        signal.removeEventListener("abort", done);
        resolve();
      };
      this.#waiting.add(done);
      signal.addEventListener("abort", done, { once: true });
    });
  }
}

/** Cuts a text to what a close frame can carry, between characters. */
function cutReason(text: string): string {
  const bytes = new TextEncoder().encode(text);
  if (bytes.length <= REASON_BYTES_MAX) return text;
  let end = REASON_BYTES_MAX;
  while ((bytes[end]! & 0xc0) === 0x80) end--;
  return new TextDecoder().decode(bytes.subarray(0, end));
}
