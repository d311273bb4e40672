/**
 * Reads small files and ranges on the calling thread. When the data is in the page cache, that takes
 * less CPU time than waking an I/O thread, and a query makes hundreds of such reads.
 *
 * An inline read blocks the event loop, so there are two safeguards. Only known local file systems
 * are read this way, because a network mount can hang. And the reads of one event loop iteration
 * share a small time budget, which a slow disk exhausts at once. The caller then uses I/O threads,
 * which can wait for many reads in parallel.
 */
import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import { statfs } from "node:fs/promises";

/** The numbers by which Linux's `statfs` identifies local file systems. */
const LOCAL_FILE_SYSTEMS = {
  btrfs: 0x9123683e,
  ext4: 0xef53,
  overlay: 0x794c7630,
  tmpfs: 0x01021994,
  xfs: 0x58465342,
  zfs: 0x2fc12fc1,
};
const MAX_READ_BYTES = 256 << 10;
const FIRST_READ = new Uint8Array(32 << 10);
const BUDGET_MS = 2;
/** After a read that alone exceeds the budget, inline reads pause for this many times as long. */
const PAUSE_FACTOR = 10;
/**
 * Inline reads stop this long after the first one of an iteration. A loop that only awaits reads
 * therefore still lets other work run.
 */
const MAX_ITERATION_MS = 8;

export async function isOnLocalDisk(path: string): Promise<boolean> {
  const fileSystem = await statfs(path).catch(() => undefined);
  return Object.values(LOCAL_FILE_SYSTEMS).some((type) => type === fileSystem?.type);
}

export class InlineReader {
  readonly #ticksMs: () => number;
  /** When the first read of this event loop iteration began, and the time that its reads took. */
  #iteration: { readonly startMs: number; spentMs: number } | undefined;
  #pausedUntilMs = 0;

  constructor(ticksMs = () => performance.now()) {
    this.#ticksMs = ticksMs;
  }

  /**
   * Returns the range, by default the whole file. Returns undefined if the caller must read it
   * asynchronously, which includes every failure.
   */
  tryRead(path: string, offset = 0, size = Number.POSITIVE_INFINITY): Uint8Array | undefined {
    const startMs = this.#ticksMs();
    const iteration = this.#iteration ?? this.#beginIteration(startMs);
    const hasTime = iteration.spentMs < BUDGET_MS && startMs - iteration.startMs < MAX_ITERATION_MS;
    if (!hasTime || startMs < this.#pausedUntilMs) return undefined;
    try {
      return readIfSmall(path, offset, size);
    } catch {
      return undefined;
    } finally {
      const elapsedMs = this.#ticksMs() - startMs;
      iteration.spentMs += elapsedMs;
      if (elapsedMs > BUDGET_MS) this.#pausedUntilMs = startMs + PAUSE_FACTOR * elapsedMs;
    }
  }

  #beginIteration(startMs: number) {
    this.#iteration = { startMs, spentMs: 0 };
    setImmediate(() => {
      this.#iteration = undefined;
    });
    return this.#iteration;
  }
}

/** Returns undefined if the range is large or empty, or if the file ends within it. */
function readIfSmall(path: string, offset: number, size: number): Uint8Array | undefined {
  const file = openSync(path, "r");
  try {
    if (offset === 0 && !Number.isFinite(size)) {
      // A short read shows the size of a small file for less than `fstat` costs.
      const length = readSync(file, FIRST_READ, 0, FIRST_READ.length, 0);
      if (length > 0 && length < FIRST_READ.length) return FIRST_READ.slice(0, length);
    }
    const length = Number.isFinite(size) ? size : fstatSync(file).size - offset;
    if (length <= 0 || length > MAX_READ_BYTES) return undefined;
    const bytes = new Uint8Array(length);
    return readSync(file, bytes, 0, length, offset) === length ? bytes : undefined;
  } finally {
    closeSync(file);
  }
}
