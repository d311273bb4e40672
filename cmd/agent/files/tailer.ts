/**
 * Tails one file for the log-shipping agent: reads the lines appended to it, passes them to the
 * pipeline of every target whose glob matches the file, and records how far it has read.
 * `FileSource` decides when each tailer reads, and keeps its schedule in the tailer's public
 * fields.
 */
import { formatFileFingerprint } from "../../../adapters/disk/file-identity.ts";
import type { FileBlock, TailedFile } from "../../../adapters/disk/tailed-file.ts";
import type { TimeLines } from "../../../core/agent/collector-hooks.ts";
import type { Reader } from "../../../core/agent/entry.ts";
import { LabelSet } from "../../../core/agent/label-set.ts";
import { formatRotatedSource, type Position } from "../../../core/agent/positions.ts";
import type { Destination, EntryProcessor } from "../../../core/agent/processor.ts";
import { CR_ALONE, hasCrLineEnds, isUtf16 } from "../../../core/lib/text/encoding.ts";
import { type Clock, toTicksMs } from "../../../core/ports/clock.ts";
import { splitBlock } from "./block-lines.ts";
import {
  FILE_TIME_LAG_MS,
  type FilePosition,
  IMPORT_SUFFIX,
  isAmbiguous,
} from "./saved-offsets.ts";
import { checkSparseFile, checkTextFile, HEAD_BYTES, NotTextError } from "./text-check.ts";

/**
 * A set of files to tail, selected by the globs `path` and `exclude`, with their job and labels.
 */
export interface FileTarget extends Destination {
  readonly path: string;
  readonly exclude: string;
  readonly encoding: string;
  /**
   * How long to wait for a compressed file to be complete. Undefined if decompression is disabled.
   */
  readonly decompressDelayMs: number | undefined;
}

/** A file with more unread bytes than this counts as having a backlog. */
const BACKLOG_BYTES = 16 << 20;
/** A last line without a newline is sent once it has been unchanged for this long. */
const PARTIAL_LINE_MS = 10_000;
/** A program that writes whole buffers cuts lines anywhere, and has the rest in its memory. */
const WRITE_BUFFER_BYTES = 4096;
const BUFFERED_LINE_MS = 600_000;

/** Returns the distinct pairs of job and labels for a file's lines, with `filename` added. */
export function buildDestinations(name: string, targets: readonly FileTarget[]): Destination[] {
  const isFirst = (target: FileTarget) =>
    targets.find(({ job, labels }) => job === target.job && labels.text === target.labels.text) ===
    target;
  return targets.filter(isFirst).map(({ job, labels }) => ({
    job,
    labels: LabelSet.from([
      ...labels.labels,
      ...(job.collector?.labelFile(name) ?? []),
      ["filename", name],
    ]),
  }));
}

interface TailerDeps {
  readonly processor: EntryProcessor;
  readonly clock: Clock;
  /** Whether the log may have been copied and truncated since it was at `position`. */
  mayHaveCopy(tailer: FileTailer, position: FilePosition): boolean;
}

export class FileTailer implements Reader {
  /** The path used in the positions file and the `filename` label. */
  readonly name: string;
  readonly file: TailedFile;
  targets: readonly FileTarget[];
  readonly #processor: EntryProcessor;
  readonly #clock: Clock;
  readonly #mayHaveCopy: TailerDeps["mayHaveCopy"];
  /** The end of the file's data, and when a line that is unfinished there is sent. */
  #lastLine = { end: 0, dueMs: Infinity };
  /** False until the file has content that shows it to be text. */
  #isText = false;
  #destinations: readonly Destination[] | undefined;
  /** Set until the lines that the file already had are read. */
  #timeBacklog: TimeLines | undefined;
  /** The offset at which the first import ends. It is Infinity until that is known. */
  #importEnd: number;
  /** Whether a position has been recorded for this file at least once. */
  #isSaved = false;
  /** The number of lines that this tailer has processed. */
  lines = 0;
  /** When the file should next be polled. */
  nextPollMs = 0;
  /** The current poll interval, which grows while the file is idle. */
  pollIntervalMs = 0;
  /** Whether the file has been read to its end at least once. */
  hasCaughtUp = false;
  /** Whether the last read stopped before the end of the file. */
  hasMore = false;
  /** The previous file with this name, whose lines must be read first. */
  predecessor: { readonly hasCaughtUp: boolean } | undefined;
  /** A renamed or deleted file is still read until this time. Undefined for an active file. */
  drainUntilMs: number | undefined;
  /** The first bytes of a log that was found to be copied, but not yet truncated. */
  copiedHead: Uint8Array | undefined;

  constructor(
    name: string,
    file: TailedFile,
    targets: readonly FileTarget[],
    { processor, clock, mayHaveCopy }: TailerDeps,
    wasFollowed: boolean,
  ) {
    this.name = name;
    this.file = file;
    this.targets = targets;
    this.#processor = processor;
    this.#clock = clock;
    this.#mayHaveCopy = mayHaveCopy;
    file.seenMs = Math.max(clock.nowMs(), file.mtimeMs);
    this.#timeBacklog = targets[0]?.job.collector?.timeBacklog(name, wasFollowed);
    this.#importEnd = this.#timeBacklog === undefined || wasFollowed ? 0 : Infinity;
  }

  /**
   * The key under which this file's position is saved. A rotated file gets a derived key, because
   * the new file at the same path uses the path as its key.
   */
  get source(): string {
    return this.drainUntilMs === undefined
      ? this.name
      : formatRotatedSource(this.name, this.file.identity);
  }

  get position(): Position {
    return this.#toPosition(this.file);
  }

  #toPosition(position: FilePosition): Position {
    const { offset } = position;
    const { size, mtimeMs } = this.file;
    // A file with unread bytes counts as written since. The clock of a file server may be ahead.
    const seenMs = offset < size ? mtimeMs - 1 : Math.max(position.seenMs, mtimeMs);
    const suffix = offset < this.#importEnd ? IMPORT_SUFFIX : "";
    return {
      offset: String(offset),
      mark: formatFileFingerprint({ ...position, seenMs }) + suffix,
    };
  }

  /** Whether a large part of the initial content is unread and can safely stay in the file. */
  hasBacklog(): boolean {
    const { file } = this;
    const isLong = !this.hasCaughtUp && file.offset > 0 && file.size - file.offset > BACKLOG_BYTES;
    return isLong && this.drainUntilMs === undefined && file.poll() && file.status === "same";
  }

  /**
   * Returns the position from which a restart would read the line at byte `start` again, or
   * undefined if the file was truncated or is gone.
   */
  positionAt(start: number): Position | undefined {
    const { file } = this;
    const { isClosed } = file;
    if (file.status === "truncated") return undefined;
    try {
      return this.#toPosition({ ...file, ...file.checksumsAt(start), offset: start });
    } catch {
      // The file is gone, so the line cannot be read again.
      return undefined;
    } finally {
      if (isClosed) file.close();
    }
  }

  /** Sets the targets for subsequent lines. */
  setTargets(targets: readonly FileTarget[]): void {
    this.targets = targets;
    this.#destinations = undefined;
  }

  /**
   * Processes and returns the next block of lines, or returns undefined if there is none. With
   * `includePartialLine`, a final line without a newline is included at once. Throws I/O errors and NotTextError.
   */
  read(includePartialLine = false): FileBlock | undefined {
    const { file } = this;
    const nowMs = this.#clock.nowMs();
    const previousMtimeMs = file.mtimeMs;
    const hasNewData = file.poll() || (includePartialLine && file.size > file.offset);
    const isCurrentLog = file.status === "same" && this.drainUntilMs === undefined;
    const hasChanged = isCurrentLog && file.mtimeMs !== previousMtimeMs;
    const before = hasChanged && isAmbiguous(file) ? { ...file } : undefined;
    let block = hasNewData && this.#checkText() ? file.read(includePartialLine) : undefined;
    // A log that was empty, or had only a header, still fits its position after a truncation. The
    // check follows the read, so that no truncation can fall between the two unnoticed.
    if (before !== undefined && this.#wasCopied(before)) return undefined;
    if (block !== undefined) block = this.#processBlock(block);
    if (!block?.hasMore && this.#isLastLineDue()) {
      const partial = file.read("whole-characters");
      if (partial !== undefined) block = this.#processBlock(partial);
    }
    const endsImport = this.#importEnd === Infinity && !block?.hasMore;
    if (endsImport) this.#importEnd = file.offset;
    if (file.status === "same" && file.offset >= file.size)
      file.seenMs = Math.max(file.seenMs, file.mtimeMs, nowMs - FILE_TIME_LAG_MS);
    // An empty file gets a position too, because it may be filled and rotated while the agent is
    // stopped.
    if (block !== undefined || !this.#isSaved || endsImport) this.savePosition();
    this.hasMore = block?.hasMore === true;
    this.hasCaughtUp ||= !this.hasMore;
    if (this.hasCaughtUp) this.#timeBacklog = undefined;
    return block;
  }

  savePosition(): void {
    this.#processor.recordPosition(this.source, this.position);
    this.#isSaved = true;
  }

  /** Takes back the last read and marks the file as truncated, if it may have been. */
  #wasCopied(before: FilePosition): boolean {
    const { file } = this;
    const after = { ...file };
    // If the check throws, the lines of the last read must count as unread.
    file.seek(before.offset, before);
    const wasCopied = this.#mayHaveCopy(this, before);
    if (wasCopied) file.status = "truncated";
    else file.seek(after.offset, after);
    return wasCopied;
  }

  #isLastLineDue(): boolean {
    const { dataEnd: end, offset, mtimeMs, size, status } = this.file;
    if (end !== this.#lastLine.end) {
      const isBuffered = [end, end - this.#lastLine.end].some(
        (bytes) => bytes % WRITE_BUFFER_BYTES === 0,
      );
      // An old file is imported whole. Writes to a preallocated one may not change its time.
      const changeMs =
        this.hasCaughtUp || end < size ? this.#clock.ticksMs() : toTicksMs(this.#clock, mtimeMs);
      this.#lastLine = { end, dueMs: changeMs + (isBuffered ? BUFFERED_LINE_MS : PARTIAL_LINE_MS) };
    }
    // A closed file may have left its path.
    const isReadable = status === "same" || (status !== "truncated" && !this.file.isClosed);
    return offset < end && isReadable && this.#clock.ticksMs() >= this.#lastLine.dueMs;
  }

  /** Returns false while the file is empty and nothing has been read from it. */
  #checkText(): boolean {
    if (this.#isText) return true;
    const head = this.file.readBytesAt(0, Math.min(this.file.size, HEAD_BYTES));
    if (head.length === 0 && this.file.offset === 0) return false;
    this.file.encoding = checkTextFile(head, this.targets[0]!.encoding);
    // Zeros are normal in UTF-16. Otherwise they suggest a sparse file.
    if (this.file.offset === 0 && !isUtf16(this.file.encoding) && head.includes(0)) {
      if (head[0] === 0 && this.file.findDataEnd() === 0) {
        // The file is preallocated and still empty. The seek makes the next poll read it again.
        this.file.seek(0);
        return false;
      }
      checkSparseFile(this.file);
    }
    this.#isText = true;
    return true;
  }

  #processBlock(block: FileBlock): FileBlock {
    const { file } = this;
    if (
      block.start < HEAD_BYTES &&
      hasCrLineEnds(file.readBytesAt(0, file.offset), file.encoding)
    ) {
      // The file is tried again later, when the text may have become a line with a newline.
      file.seek(block.start);
      throw new NotTextError(CR_ALONE);
    }
    const lines = splitBlock(block, file.encoding);
    const getOrigin = (row: number) => ({ reader: this, start: block.start + lines.offsets[row]! });
    this.#destinations ??= buildDestinations(this.name, this.targets);
    const times = this.#timeBacklog?.(lines, block.start);
    const consumed = this.#processor.processLines(this.#destinations, lines, getOrigin, times);
    this.lines += consumed;
    if (consumed === lines.count) return block;
    // A rate limit paused the job, so the remaining lines are read again later.
    file.seek(getOrigin(consumed).start);
    return { ...block, hasMore: true };
  }
}
