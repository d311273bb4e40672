/**
 * A stable sort in bounded memory. Items are sorted in runs, which go to a scratch buffer in frames.
 * The merge holds one frame of each run that it has reached.
 */
import { assert, Unavailable } from "../../model/errors.ts";
import { ByteCursor } from "../bytes/cursor.ts";
import type { ByteWriter } from "../bytes/writer.ts";
import type { MemoryReservation } from "../concurrency/memory-budget.ts";
import { Heap } from "./heap.ts";
import type { Scratch, ScratchBuffer } from "./scratch.ts";

export interface SortFormat<T> {
  compare(a: T, b: T): number;
  /** The memory that an item takes. */
  measure(item: T): number;
  write(out: ByteWriter, item: T): void;
  /** The item may keep views of the cursor's bytes. */
  read(cursor: ByteCursor): T;
}

interface Run<T> {
  head: T;
  readonly rest: Iterator<T>;
  readonly number: number;
}

const MAX_FRAME_BYTES = 32 << 10;

export class ExternalSort<T> {
  readonly #format: SortFormat<T>;
  readonly #scratch: Scratch;
  readonly #memory: MemoryReservation;
  readonly #runs: Heap<Run<T>>;
  readonly #frames: ScratchBuffer;
  #items: T[] = [];
  #bytes = 0;
  #hasLostItems = false;
  #wasRead = false;

  constructor(format: SortFormat<T>, scratch: Scratch) {
    this.#format = format;
    this.#scratch = scratch;
    this.#memory = scratch.memory.child();
    this.#frames = scratch.createBuffer(0);
    this.#runs = new Heap((a, b) => (format.compare(a.head, b.head) || a.number - b.number) < 0);
  }

  /** The item must stay unchanged until the sort ends. */
  add(item: T): void {
    this.#items.push(item);
    this.#bytes += this.#format.measure(item);
    if (this.#bytes >= this.#scratch.bufferBytes) this.endRun();
    // Reserving for each item would take longer than sorting it.
    else if (this.#bytes > this.#memory.usedBytes) this.#memory.resize(1.25 * this.#bytes);
  }

  /** Moves the items that are in memory to the disk. */
  endRun(): void {
    const items = this.#items.sort(this.#format.compare);
    this.#items = [];
    this.#bytes = 0;
    this.#memory.resize(0);
    const hadLostItems = this.#hasLostItems;
    this.#hasLostItems = true;
    const frames = this.#frames;
    const offsets = [frames.length];
    for (let next = 0; next < items.length; offsets.push(frames.length)) {
      const out = frames.tail;
      // The first item has a frame to itself, because the merge reads it before it reaches the run.
      const end = out.size + (next === 0 ? 1 : MAX_FRAME_BYTES);
      while (next < items.length && out.size < end) this.#format.write(out, items[next++]!);
      frames.commit();
    }
    this.#addRun(this.#readFrames(offsets));
    this.#hasLostItems = hadLostItems;
  }

  /** Yields the items in order, once. At the end, their memory and disk space are freed. */
  *sorted(): Generator<T, undefined> {
    if (this.#hasLostItems) throw new Unavailable("temporary data could not be stored");
    // A second reader would find fewer items, also if the first has failed.
    assert(!this.#wasRead, "a sort was read twice");
    this.#wasRead = true;
    const { compare } = this.#format;
    this.#addRun(this.#items.sort(compare).values());
    this.#items = [];
    for (let run = this.#runs.pop(); run !== undefined; run = this.#runs.pop()) {
      // In nearly sorted input, a run stays ahead of the others for many items.
      const other = this.#runs.peek();
      for (;;) {
        yield run.head;
        const { value, done } = run.rest.next();
        if (done) break;
        run.head = value;
        if (other !== undefined && (compare(value, other.head) || run.number - other.number) > 0) {
          this.#runs.push(run);
          break;
        }
      }
    }
    this.close();
  }

  close(): void {
    this.#frames.close();
    this.#memory.close();
  }

  #addRun(rest: Iterator<T>): void {
    const { value, done } = rest.next();
    if (!done) this.#runs.push({ head: value, rest, number: this.#runs.size });
  }

  *#readFrames(offsets: readonly number[]): Generator<T> {
    for (let index = 1; index < offsets.length; index++) {
      const cursor = new ByteCursor(this.#frames.subarray(offsets[index - 1]!, offsets[index]!));
      while (cursor.remaining > 0) yield this.#format.read(cursor);
    }
  }
}
