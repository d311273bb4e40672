/**
 * Sorts lines by time in bounded memory, for queries of files and for imports. Sorted runs go to a
 * temporary file in frames. The merge holds one frame of each run that it has reached.
 */
import { closeSync, readSync, writeFileSync } from "node:fs";
import { setImmediate } from "node:timers/promises";
import { openUnnamedFile } from "../../adapters/disk/unnamed-file.ts";
import { Heap } from "../../core/query/engine/operators/heap.ts";

/** Lines are ordered by stream, then by time, rank and number. */
export interface NumberedLine {
  readonly stream: number;
  readonly time: bigint;
  readonly rank: number;
  readonly number: number;
  /** Without a final newline. It must stay unchanged until the sort ends. */
  readonly text: Uint8Array;
  /** Bytes that stay with the line. */
  readonly metadata?: Uint8Array | undefined;
}

interface Run {
  /** The next line. Until the merge reaches the run, it is only a key that precedes all its lines. */
  head: NumberedLine;
  readonly rest: Iterator<NumberedLine>;
}

const RUN_BYTES = 8 << 20;
const FRAME_BYTES = 1 << 16;
const LINE_OVERHEAD_BYTES = 150;
/**
 * In a frame, a line has its time, rank and number (8 bytes each), its stream and the lengths of its
 * text and metadata (4 each), and then those two.
 */
const KEY_BYTES = 36;
const NOT_LOADED = new Uint8Array(0);

export class ExternalSort {
  readonly #runBytes: number;
  readonly #residentBytes: number;
  readonly #runs = new Heap<Run>((a, b) => compareLines(a.head, b.head) < 0);
  #lines: NumberedLine[] = [];
  #bytes = 0;
  #descriptor: number | undefined;
  #fileBytes = 0;

  /** A last run of less than `residentBytes` stays in memory. */
  constructor({
    runBytes = RUN_BYTES,
    residentBytes = runBytes,
  }: { runBytes?: number; residentBytes?: number } = {}) {
    this.#residentBytes = residentBytes;
    this.#runBytes = runBytes;
  }

  add(line: NumberedLine): void {
    this.#lines.push(line);
    this.#bytes += measure(line) + LINE_OVERHEAD_BYTES;
  }

  async spillIfFull(): Promise<void> {
    if (this.#bytes >= this.#runBytes) await this.#endRun();
  }

  /** Returns the sorted lines in batches. */
  async finish(): Promise<Generator<NumberedLine[]>> {
    if (this.#lines.length > 0) await this.#endRun();
    return this.#merge();
  }

  close(): void {
    if (this.#descriptor !== undefined) closeSync(this.#descriptor);
    this.#descriptor = undefined;
  }

  async #endRun(): Promise<void> {
    const lines = this.#lines.sort(compareLines);
    const rest = this.#bytes >= this.#residentBytes ? this.#spill(lines) : lines.values();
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
      while (end < lines.length && size < FRAME_BYTES) size += KEY_BYTES + measure(lines[end++]!);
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
        `sorting by time needs room in $TMPDIR (query --plain reads a file unsorted): ${(cause as Error).message}`,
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

  *#merge(): Generator<NumberedLine[]> {
    let lines: NumberedLine[] = [];
    let size = 0;
    for (let run = this.#runs.pop(); run !== undefined; run = this.#runs.pop()) {
      // Logs are nearly sorted, so a run usually stays ahead of the others for many lines.
      const other = this.#runs.peek()?.head;
      for (;;) {
        if (run.head.text !== NOT_LOADED) {
          lines.push(run.head);
          size += measure(run.head) + 1;
        }
        if (size >= FRAME_BYTES) {
          yield lines;
          lines = [];
          size = 0;
        }
        const { value, done } = run.rest.next();
        if (done) break;
        run.head = value;
        if (other !== undefined && compareLines(value, other) > 0) {
          this.#runs.push(run);
          break;
        }
      }
    }
    if (lines.length > 0) yield lines;
  }
}

function compareLines(a: NumberedLine, b: NumberedLine): number {
  if (a.stream !== b.stream) return a.stream - b.stream;
  if (a.time !== b.time) return a.time < b.time ? -1 : 1;
  return a.rank - b.rank || a.number - b.number;
}

function measure({ text, metadata }: NumberedLine): number {
  return text.length + (metadata?.length ?? 0);
}

function encodeFrame(lines: readonly NumberedLine[], size: number): Uint8Array {
  const frame = new Uint8Array(size);
  const view = new DataView(frame.buffer);
  let offset = 0;
  for (const { stream, time, rank, number, text, metadata } of lines) {
    view.setBigInt64(offset, time);
    view.setFloat64(offset + 8, rank);
    view.setFloat64(offset + 16, number);
    view.setUint32(offset + 24, stream);
    view.setUint32(offset + 28, text.length);
    view.setUint32(offset + 32, metadata?.length ?? 0);
    frame.set(text, offset + KEY_BYTES);
    offset += KEY_BYTES + text.length;
    if (metadata === undefined) continue;
    frame.set(metadata, offset);
    offset += metadata.length;
  }
  return frame;
}

function* decodeFrame(frame: Uint8Array): Generator<NumberedLine> {
  const view = new DataView(frame.buffer);
  for (let offset = 0; offset < frame.length; ) {
    const textEnd = offset + KEY_BYTES + view.getUint32(offset + 28);
    const end = textEnd + view.getUint32(offset + 32);
    yield {
      stream: view.getUint32(offset + 24),
      time: view.getBigInt64(offset),
      rank: view.getFloat64(offset + 8),
      number: view.getFloat64(offset + 16),
      text: frame.subarray(offset + KEY_BYTES, textEnd),
      metadata: end > textEnd ? frame.subarray(textEnd, end) : undefined,
    };
    offset = end;
  }
}
