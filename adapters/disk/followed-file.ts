/**
 * Follows a file like `tail -F`, as a stream of UTF-8. A rotated file is read to its end before the
 * new one; a truncated file is read from its start.
 */
import { readSync, statSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { chooseEncoding, findLastLineEnd, hasCrLineEnds } from "../../core/lib/text/encoding.ts";
import type { ByteStream, LogFile } from "../../core/ports/log-file.ts";
import { tryStat } from "./file-identity.ts";
import { FileMoved, HEAD_BYTES, TailedFile, toUtf8 } from "./tailed-file.ts";

/** The file is polled because OS notifications miss network disks and container volumes. */
const POLL_MS = 200;
const NEWLINE = 10;
const PIECE_BYTES = 1 << 16;

export interface FollowedFile {
  /** The complete lines written so far, in the file's own encoding. */
  readonly existingLines: LogFile;
  /** Lines appended later, until the signal aborts. */
  readonly futureLines: LogFile;
}

/**
 * Opens a file for following, split into its existing and future lines. Throws if the file does not
 * exist.
 */
export function openFollowedFile(
  path: string,
  signal: AbortSignal,
  encoding?: string,
): FollowedFile {
  const stat = statSync(path);
  const file = new TailedFile(path, stat);
  setEncoding(file, encoding);
  const end = findEndOfLines(file);
  file.seek(end);
  const openExisting = async (): Promise<ByteStream> => {
    let offset = 0;
    const read = (into: Uint8Array) => {
      const size = Math.min(into.length, end - offset);
      const bytesRead = size <= 0 ? 0 : readSync(file.open(), into, 0, size, offset);
      offset += bytesRead;
      return bytesRead;
    };
    return { read, close: () => {} };
  };
  const openFuture = async () => new FollowStream(file, signal, encoding);
  return {
    existingLines: { name: path, modifiedMs: stat.mtimeMs, size: end, open: openExisting },
    futureLines: { name: path, modifiedMs: Date.now(), size: undefined, open: openFuture },
  };
}

function setEncoding(file: TailedFile, named: string | undefined): void {
  file.encoding = chooseEncoding(file.readBytesAt(0, HEAD_BYTES), named).encoding;
}

function findEndOfLines(file: TailedFile): number {
  for (let start = file.size - (file.size % PIECE_BYTES); start >= 0; start -= PIECE_BYTES) {
    const end = findLastLineEnd(file.readBytesAt(start, PIECE_BYTES), file.encoding);
    if (end > 0) return start + end;
  }
  // The reader of the existing lines rejects such a file. To wait for a newline would hide the cause.
  return hasCrLineEnds(file.readBytesAt(0, PIECE_BYTES), file.encoding) ? file.size : 0;
}

class FollowStream implements ByteStream {
  readonly #signal: AbortSignal;
  readonly #encoding: string | undefined;
  #file: TailedFile;
  #pending: Uint8Array = new Uint8Array(0);

  constructor(file: TailedFile, signal: AbortSignal, encoding: string | undefined) {
    this.#file = file;
    this.#signal = signal;
    this.#encoding = encoding;
  }

  async read(into: Uint8Array): Promise<number> {
    const signal = this.#signal;
    while (this.#pending.length === 0 && !signal.aborted)
      if (!this.#readBlock() && !this.#reopen())
        await setTimeout(POLL_MS, undefined, { signal }).catch(() => {});
    const size = Math.min(into.length, this.#pending.length);
    into.set(this.#pending.subarray(0, size));
    this.#pending = this.#pending.subarray(size);
    return size;
  }

  close(): void {
    this.#file.close();
  }

  #readBlock(): boolean {
    const file = this.#file;
    file.poll();
    if (file.offset === 0) setEncoding(file, this.#encoding);
    const isReplaced = file.status === "replaced";
    const block = file.read(isReplaced);
    if (block === undefined) return false;
    const text = toUtf8(block, file.encoding);
    // An unfinished last line must not be joined to the first line of the next file.
    const ending = isReplaced && !block.hasMore && text.at(-1) !== NEWLINE ? [NEWLINE] : [];
    this.#pending = Buffer.concat([text, Uint8Array.from(ending)]);
    return true;
  }

  /** Starts again if the file was replaced or truncated, and returns whether it did. */
  #reopen(): boolean {
    const { path, status } = this.#file;
    const stat = status === "replaced" || status === "truncated" ? tryStat(path) : undefined;
    if (stat === undefined) return false;
    const next = new TailedFile(path, stat);
    try {
      next.open();
    } catch (error) {
      if (error instanceof FileMoved) return false;
      throw error;
    }
    this.#file.close();
    this.#file = next;
    return true;
  }
}
