/** Sorts lines by time in bounded memory, for queries of files and for imports. */
import { setImmediate } from "node:timers/promises";
import { createScratchDisk } from "../../adapters/disk/unnamed-file.ts";
import { ExternalSort, type SortFormat } from "../../core/lib/spill/external-sort.ts";
import { Scratch } from "../../core/lib/spill/scratch.ts";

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

const RUN_BYTES = 8 << 20;
const BATCH_BYTES = 1 << 16;
const LINE_OVERHEAD_BYTES = 150;
const DISK_NAME = "$TMPDIR (query --plain reads a file unsorted)";

export class LineSort {
  readonly #sort: ExternalSort<NumberedLine>;
  readonly #runBytes: number;
  readonly #residentBytes: number;
  #bytes = 0;
  #pausedAtBytes = 0;

  /** Lines of less than `residentBytes` in all stay in memory. */
  constructor({
    runBytes = RUN_BYTES,
    residentBytes = runBytes,
  }: { runBytes?: number; residentBytes?: number } = {}) {
    const disk = { ...createScratchDisk(), name: DISK_NAME };
    this.#sort = new ExternalSort(LINES, new Scratch({ disk, bufferBytes: runBytes, maxBytes: 0 }));
    this.#runBytes = runBytes;
    this.#residentBytes = residentBytes;
  }

  add(line: NumberedLine): void {
    this.#sort.add(line);
    this.#bytes += LINES.measure(line);
  }

  /** Files are read synchronously, so a signal needs a turn of the event loop now and then. */
  async pauseIfDue(): Promise<void> {
    if (this.#bytes - this.#pausedAtBytes < this.#runBytes) return;
    this.#pausedAtBytes = this.#bytes;
    await setImmediate();
  }

  /** Returns the sorted lines in batches. */
  finish(): Generator<NumberedLine[]> {
    if (this.#bytes >= this.#residentBytes) this.#sort.endRun();
    return inBatches(this.#sort.sorted());
  }

  close(): void {
    this.#sort.close();
  }
}

function* inBatches(sorted: Iterable<NumberedLine>): Generator<NumberedLine[]> {
  let lines: NumberedLine[] = [];
  let size = 0;
  for (const line of sorted) {
    lines.push(line);
    size += line.text.length + (line.metadata?.length ?? 0) + 1;
    if (size < BATCH_BYTES) continue;
    yield lines;
    lines = [];
    size = 0;
  }
  if (lines.length > 0) yield lines;
}

const LINES: SortFormat<NumberedLine> = {
  compare(a, b) {
    if (a.stream !== b.stream) return a.stream - b.stream;
    if (a.time !== b.time) return a.time < b.time ? -1 : 1;
    return a.rank - b.rank || a.number - b.number;
  },
  measure: ({ text, metadata }) => text.length + (metadata?.length ?? 0) + LINE_OVERHEAD_BYTES,
  write(out, { stream, time, rank, number, text, metadata }) {
    out.uvarint(stream);
    out.u64(time);
    // A rank may be negative.
    out.uvarint(rank < 0 ? -2 * rank - 1 : 2 * rank);
    out.uvarint(number);
    out.uvarint(text.length);
    out.raw(text);
    out.uvarint(metadata?.length ?? 0);
    if (metadata !== undefined) out.raw(metadata);
  },
  read(cursor) {
    const stream = cursor.uvarint();
    const time = cursor.i64();
    const zigzag = cursor.uvarint();
    const rank = zigzag % 2 === 0 ? zigzag / 2 : -(zigzag + 1) / 2;
    const number = cursor.uvarint();
    const text = cursor.take(cursor.uvarint());
    const size = cursor.uvarint();
    return { stream, time, rank, number, text, metadata: size > 0 ? cursor.take(size) : undefined };
  },
};
