/**
 * Sorts the lines of a file by time in bounded memory, and keeps their line numbers. Sorted runs go
 * to a temporary file in frames. The merge holds one frame of each run that it has reached.
 */
import { closeSync, readSync, writeFileSync } from "node:fs";
import { setImmediate } from "node:timers/promises";
import { openUnnamedFile } from "../../../adapters/disk/unnamed-file.ts";
import type { Replay } from "../../../core/analysis/logfile/log-reader.ts";
import { Heap } from "../../../core/query/engine/operators/heap.ts";

/** Lines are ordered by time, then by rank, then by number. */
export interface NumberedLine {
  readonly time: bigint;
  readonly rank: number;
  readonly number: number;
  /** Without a final newline. It must stay unchanged until the sort ends. */
  readonly text: Uint8Array;
}

interface Run {
  /** The next line. Until the merge reaches the run, it is only a key that precedes all its lines. */
  head: NumberedLine;
  readonly rest: Iterator<NumberedLine>;
}

const RUN_BYTES = 8 << 20;
/** Many files may be merged at once, so each keeps at most this share of a run in memory. */
const RESIDENT_SHARE = 1 / 8;
const FRAME_BYTES = 1 << 16;
const LINE_OVERHEAD_BYTES = 150;
/** In a frame, each text follows its time, rank and number (8 bytes each) and its length (4). */
const KEY_BYTES = 28;
const NOT_LOADED = new Uint8Array(0);
const NEWLINE = 0x0a;

export class ExternalSort {
  readonly #runBytes: number;
  readonly #runs = new Heap<Run>((a, b) => compareLines(a.head, b.head) < 0);
  #lines: NumberedLine[] = [];
  #bytes = 0;
  #descriptor: number | undefined;
  #fileBytes = 0;

  constructor({ runBytes = RUN_BYTES } = {}) {
    this.#runBytes = runBytes;
  }

  add(line: NumberedLine): void {
    this.#lines.push(line);
    this.#bytes += line.text.length + LINE_OVERHEAD_BYTES;
  }

  async spillIfFull(): Promise<void> {
    if (this.#bytes >= this.#runBytes) await this.#endRun();
  }

  async finish(): Promise<Replay> {
    if (this.#lines.length > 0) await this.#endRun();
    return { next: () => this.#mergeBatch(), close: () => this.close() };
  }

  close(): void {
    if (this.#descriptor !== undefined) closeSync(this.#descriptor);
    this.#descriptor = undefined;
  }

  async #endRun(): Promise<void> {
    const lines = this.#lines.sort(compareLines);
    const rest =
      this.#bytes > RESIDENT_SHARE * this.#runBytes ? this.#spill(lines) : lines.values();
    this.#runs.push({ head: { ...lines[0]!, text: NOT_LOADED }, rest });
    this.#lines = [];
    this.#bytes = 0;
    // Files are read synchronously, so a signal needs this turn of the event loop.
    await setImmediate();
  }

  #spill(lines: readonly NumberedLine[]): Iterator<NumberedLine> {
    const offsets = [this.#fileBytes];
    for (let start = 0, end = 0; start < lines.length; start = end) {
      let size = 0;
      while (end < lines.length && size < FRAME_BYTES)
        size += KEY_BYTES + lines[end++]!.text.length;
      this.#append(encodeFrame(lines.slice(start, end), size));
      offsets.push(this.#fileBytes);
    }
    return this.#readFrames(offsets);
  }

  #append(frame: Uint8Array): void {
    try {
      this.#descriptor ??= openUnnamedFile();
      writeFileSync(this.#descriptor, frame);
      this.#fileBytes += frame.length;
    } catch (cause) {
      throw new Error(
        `sorting a file by time needs room in $TMPDIR (--plain reads it unsorted): ${(cause as Error).message}`,
        { cause },
      );
    }
  }

  *#readFrames(offsets: readonly number[]): Generator<NumberedLine> {
    for (let index = 1; index < offsets.length; index++) {
      const frame = new Uint8Array(offsets[index]! - offsets[index - 1]!);
      readSync(this.#descriptor!, frame, 0, frame.length, offsets[index - 1]!);
      yield* decodeFrame(frame);
    }
  }

  #mergeBatch(): ReturnType<Replay["next"]> {
    const lines: NumberedLine[] = [];
    let size = 0;
    while (size < FRAME_BYTES && this.#runs.size > 0) {
      const run = this.#runs.pop()!;
      if (run.head.text !== NOT_LOADED) {
        lines.push(run.head);
        size += run.head.text.length + 1;
      }
      const { value, done } = run.rest.next();
      if (done) continue;
      run.head = value;
      this.#runs.push(run);
    }
    return size === 0 ? undefined : joinLines(lines, size);
  }
}

function compareLines(a: NumberedLine, b: NumberedLine): number {
  if (a.time !== b.time) return a.time < b.time ? -1 : 1;
  return a.rank - b.rank || a.number - b.number;
}

function encodeFrame(lines: readonly NumberedLine[], size: number): Uint8Array {
  const frame = new Uint8Array(size);
  const view = new DataView(frame.buffer);
  let offset = 0;
  for (const { time, rank, number, text } of lines) {
    view.setBigInt64(offset, time);
    view.setFloat64(offset + 8, rank);
    view.setFloat64(offset + 16, number);
    view.setUint32(offset + 24, text.length);
    frame.set(text, offset + KEY_BYTES);
    offset += KEY_BYTES + text.length;
  }
  return frame;
}

function* decodeFrame(frame: Uint8Array): Generator<NumberedLine> {
  const view = new DataView(frame.buffer);
  for (let offset = 0; offset < frame.length; ) {
    const end = offset + KEY_BYTES + view.getUint32(offset + 24);
    yield {
      time: view.getBigInt64(offset),
      rank: view.getFloat64(offset + 8),
      number: view.getFloat64(offset + 16),
      text: frame.subarray(offset + KEY_BYTES, end),
    };
    offset = end;
  }
}

function joinLines(lines: readonly NumberedLine[], size: number) {
  const text = new Uint8Array(size).fill(NEWLINE);
  const lineNumbers: number[] = [];
  let offset = 0;
  for (const line of lines) {
    text.set(line.text, offset);
    const end = offset + line.text.length;
    // A record may span several lines.
    for (let { number } = line; offset <= end; offset = text.indexOf(NEWLINE, offset) + 1)
      lineNumbers.push(number++);
  }
  return { text, lineNumbers };
}
