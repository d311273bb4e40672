/**
 * Follows a file like `tail -F`. A rotated file is read to its end before the new one; a truncated
 * file is read from its start. The agent, which must resume after a restart, uses tailed-file.ts
 * instead.
 */
import { closeSync, fstatSync, openSync, readSync, type Stats, statSync } from "node:fs";
import type { ByteStream, LogFile } from "../../core/ports/log-file.ts";

/** The file is polled because OS notifications miss network disks and container volumes. */
const POLL_MS = 200;
const NEWLINE = 10;
const PIECE_BYTES = 1 << 16;

export interface FollowedFile {
  /** The complete lines written so far. */
  readonly existingLines: LogFile;
  /** Lines appended later, until the signal aborts. */
  readonly futureLines: LogFile;
}

/**
 * Opens a file for following, split into its existing and future lines. Throws if the file does not
 * exist.
 */
export function openFollowedFile(path: string, signal: AbortSignal): FollowedFile {
  const { mtimeMs: modifiedMs } = statSync(path);
  const file = openSync(path, "r");
  const end = findLastLineEnd(file);
  const openExisting = async (): Promise<ByteStream> => {
    let offset = 0;
    const read = (into: Uint8Array) => {
      const size = Math.min(into.length, end - offset);
      const bytesRead = size <= 0 ? 0 : readSync(file, into, 0, size, offset);
      offset += bytesRead;
      return bytesRead;
    };
    return { read, close: () => {} };
  };
  const openFuture = async () => new FollowStream(path, { file, offset: end, signal });
  return {
    existingLines: { name: path, modifiedMs, size: end, open: openExisting },
    futureLines: { name: path, modifiedMs: Date.now(), size: undefined, open: openFuture },
  };
}

/** Returns the offset after the last newline. */
function findLastLineEnd(file: number): number {
  const piece = new Uint8Array(PIECE_BYTES);
  for (let end = fstatSync(file).size; end > 0; end -= PIECE_BYTES) {
    const from = Math.max(0, end - PIECE_BYTES);
    const size = readSync(file, piece, 0, end - from, from);
    const last = piece.subarray(0, size).lastIndexOf(NEWLINE);
    if (last >= 0) return from + last + 1;
  }
  return 0;
}

class FollowStream implements ByteStream {
  readonly #path: string;
  readonly #signal: AbortSignal;
  #file: number;
  #offset: number;

  constructor(
    path: string,
    { file, offset, signal }: { file: number; offset: number; signal: AbortSignal },
  ) {
    this.#path = path;
    this.#signal = signal;
    this.#file = file;
    this.#offset = offset;
  }

  async read(into: Uint8Array): Promise<number> {
    while (!this.#signal.aborted) {
      const size = readSync(this.#file, into, 0, into.length, this.#offset);
      this.#offset += size;
      if (size > 0) return size;
      if (!this.#handleRotation()) await this.#wait();
    }
    return 0;
  }

  close(): void {
    closeSync(this.#file);
  }

  /** Returns true if the file was replaced or truncated. */
  #handleRotation(): boolean {
    const opened = fstatSync(this.#file);
    if (opened.size < this.#offset) {
      this.#offset = 0;
      return true;
    }
    const atPath = statSync(this.#path, { throwIfNoEntry: false });
    if (atPath === undefined || isSameFile(atPath, opened)) return false;
    const next = openSync(this.#path, "r");
    closeSync(this.#file);
    this.#file = next;
    this.#offset = 0;
    return true;
  }

  #wait(): Promise<void> {
    return new Promise((resolve) => {
      const done = () => {
        clearTimeout(timer);
        this.#signal.removeEventListener("abort", done);
        resolve();
      };
      const timer = setTimeout(done, POLL_MS);
      this.#signal.addEventListener("abort", done, { once: true });
    });
  }
}

function isSameFile(a: Stats, b: Stats): boolean {
  return a.ino === b.ino && a.dev === b.dev;
}
