/**
 * Puts the lines of several logs into one run in time order, where each log keeps its own order: a line that was
 * written late stays where it lies, and draws none of the others back.
 */

import { Heap } from "../operators/heap.ts";
import type { OrderedLine } from "../operators/ordered-lines.ts";

/** A line of a log file. */
export interface FileLine extends OrderedLine {
  /** From 1; where it was asked for. */
  readonly number?: number;
  /** Lines of one group stay together: a match and its neighbours. */
  readonly group?: number;
  readonly match?: boolean;
}

/** The lines that one log has for a query, top to bottom. */
export interface LineQueue {
  /** The first time in the log, nanoseconds: until then it need not be opened. */
  readonly first: bigint;
  read(): AsyncIterable<readonly FileLine[]>;
}

/** Lines that are handed out together. */
const BATCH_LINES = 1024;

export async function* inOneOrder(
  queues: readonly LineQueue[],
): AsyncGenerator<readonly FileLine[]> {
  const [only, ...others] = queues;
  if (only === undefined) return;
  if (others.length === 0) {
    yield* only.read();
    return;
  }
  const open = new Heap<Place>(isBefore);
  for (const [order, queue] of queues.entries()) open.push(new Place(queue, order));
  let batch: FileLine[] = [];
  for (let place = open.pop(); place !== undefined; place = open.pop()) {
    const next = open.peek();
    // What begins here may have its first line much later.
    if (!place.isOpen) {
      if (await place.advance()) open.push(place);
      continue;
    }
    let isLeft = true;
    do {
      batch.push(place.line);
      if (batch.length >= BATCH_LINES) {
        yield batch;
        batch = [];
      }
      const step = place.next();
      isLeft = typeof step === "boolean" ? step : await step;
    } while (isLeft && (place.isJoined || next === undefined || isBefore(place, next)));
    if (isLeft) open.push(place);
  }
  if (batch.length > 0) yield batch;
}

function isBefore(a: Place, b: Place): boolean {
  return a.time < b.time || (a.time === b.time && a.order < b.order);
}

/** Where we are in one log. */
class Place {
  /** The latest time so far: what comes behind it in the log does not come before it in the run. */
  time: bigint;
  readonly order: number;
  /** Whether the line belongs to the group of the one before it. */
  isJoined = false;
  isOpen = false;
  readonly #batches: AsyncIterator<readonly FileLine[]>;
  #lines: readonly FileLine[] = [];
  #at = 0;

  constructor(queue: LineQueue, order: number) {
    this.time = queue.first;
    this.order = order;
    this.#batches = queue.read()[Symbol.asyncIterator]();
  }

  get line(): FileLine {
    return this.#lines[this.#at]!;
  }

  /** False when there are no more lines. */
  next(): boolean | Promise<boolean> {
    if (this.#at + 1 >= this.#lines.length) return this.advance();
    this.#move(this.#at + 1);
    return true;
  }

  async advance(): Promise<boolean> {
    this.isOpen = true;
    const before = this.#lines[this.#at];
    for (;;) {
      const { value, done } = await this.#batches.next();
      if (done === true) return false;
      if (value.length === 0) continue;
      this.#lines = value;
      this.#move(0, before);
      return true;
    }
  }

  #move(at: number, before = this.#lines[at - 1]): void {
    this.#at = at;
    const { time, group } = this.line;
    this.isJoined = group !== undefined && group === before?.group;
    if (time > this.time) this.time = time;
  }
}
