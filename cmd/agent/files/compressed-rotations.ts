/**
 * Recovers the unread lines of logs that were rotated and compressed before the agent reached their
 * end.
 *
 * A saved position includes checksums of the file's first bytes and of the bytes just
 * before the offset. Each candidate is decompressed until one matches both, and reading
 * continues there. Progress is saved in the same form, so recovery survives a restart.
 */
import { openLogFiles } from "../../../adapters/disk/log-file.ts";
import { HEAD_BYTES, TAIL_BYTES } from "../../../adapters/disk/tailed-file.ts";
import { FINISHED, formatRotatedSource } from "../../../core/agent/positions.ts";
import { READ_BLOCK_BYTES } from "../../../core/agent/processor.ts";
import { crc32c } from "../../../core/lib/bytes/crc32c.ts";
import { CR_ALONE, findLastLineEnd, hasCrLineEnds } from "../../../core/lib/text/encoding.ts";
import type { ByteStream } from "../../../core/ports/log-file.ts";
import { errorMessage, type SourceDeps } from "../sources/source.ts";
import { splitBlock } from "./block-lines.ts";
import { COMPARED_BYTES, type CompressedFile } from "./rotated-files.ts";
import { type FilePosition, isAmbiguous, toPosition } from "./saved-offsets.ts";
import { buildDestinations, type FileTarget } from "./tailer.ts";
import { checkTextFile } from "./text-check.ts";

/** The recovery work for one log, whose original path is `name`. */
export interface Recovery {
  readonly name: string;
  readonly targets: readonly FileTarget[];
  /** The saved positions for which no uncompressed file was found. */
  readonly positions: readonly FilePosition[];
  /** The position whose file was truncated, if any. */
  readonly truncated: FilePosition | undefined;
  /** The compressed rotations to search, oldest first. */
  readonly candidates: readonly CompressedFile[];
  /** Whether the log begins with these bytes, as it does if it was copied but not truncated. */
  logStartsWith(head: Uint8Array): boolean;
  /** Moves the log back to `truncated` if it still fits that position. Returns whether it did. */
  resumeLog(): boolean;
  /** Set when the recovery has finished. Newer files of the same log are not read until then. */
  hasCaughtUp: boolean;
}

/** Compressors may keep modification times only to the second. */
const MTIME_SLACK_MS = 1000;
const MAX_LINE_BYTES = 4 << 20;

/** How long after a rotation a program may still write to the previous file. */
const REOPEN_MS = 60_000;

/** A queue of recoveries, which run one at a time in the background. */
export class CompressedRotations {
  readonly #deps: SourceDeps;
  readonly #pending = new Set<Recovery>();
  #running: Promise<void> | undefined;

  constructor(deps: SourceDeps) {
    this.#deps = deps;
    // Counting zero makes the metric appear before the first loss.
    deps.meter.count("lokits_agent_unrecovered_files_total", 0);
  }

  add(recovery: Recovery): void {
    for (const position of recovery.positions)
      this.#deps.processor.recordPosition(
        formatRotatedSource(recovery.name, position.identity),
        toPosition(position),
      );
    this.#pending.add(recovery);
  }

  /** Resolves when all pending recoveries have finished. */
  start(signal: AbortSignal): Promise<void> {
    this.#running ??= this.#run(signal).finally(() => (this.#running = undefined));
    return this.#running;
  }

  async #run(signal: AbortSignal): Promise<void> {
    for (const recovery of this.#pending) {
      await this.#recover(recovery, signal);
      if (signal.aborted) return;
      for (const { identity } of recovery.positions)
        this.#deps.processor.recordPosition(formatRotatedSource(recovery.name, identity), FINISHED);
      recovery.hasCaughtUp = true;
      this.#pending.delete(recovery);
    }
  }

  async #recover(recovery: Recovery, signal: AbortSignal): Promise<void> {
    const matched = new Map<CompressedFile, FilePosition>();
    // At offset 0, the checksums would match every file, so such positions choose last.
    for (const position of recovery.positions.toSorted((a, b) => b.offset - a.offset)) {
      let file = await findFileByTime(recovery, position, matched, signal);
      if (signal.aborted) return;
      const mayBeIntact = file === undefined && position === recovery.truncated;
      if (mayBeIntact && (await Promise.try(recovery.resumeLog).catch(() => false))) continue;
      if (position.offset > 0) file ??= await findFile(recovery, position, signal);
      if (signal.aborted) return;
      if (file !== undefined) matched.set(file, position);
      else
        this.#reportLoss(
          recovery.name,
          `the file that was read up to byte ${position.offset} was not found`,
        );
    }
    // Read the matched files, and the later rotations of each, oldest first.
    let lastMatched: CompressedFile | undefined;
    for (const file of recovery.candidates) {
      if (matched.has(file)) lastMatched = file;
      if (lastMatched === undefined || signal.aborted) continue;
      if (file !== lastMatched && !file.isInSameSeriesAs(lastMatched)) continue;
      // Files that were rotated after a recognised one have never been read.
      const position = matched.get(file) ?? { ...matched.get(lastMatched)!, offset: 0 };
      await this.#read(recovery, file.path, position, signal).catch((error) =>
        this.#reportLoss(file.path, errorMessage(error)),
      );
    }
  }

  async #read(
    { name, targets }: Recovery,
    path: string,
    position: FilePosition,
    signal: AbortSignal,
  ): Promise<void> {
    const { processor, clock } = this.#deps;
    const source = formatRotatedSource(name, position.identity);
    const destinations = buildDestinations(name, targets);
    const text = await DecompressedWindow.open(path);
    try {
      await text.seek(position.offset, signal);
      const encoding = checkTextFile(text.head, targets[0]!.encoding);
      for (let readSize = READ_BLOCK_BYTES; !signal.aborted;) {
        const upcomingBytes = await text.peek(readSize);
        const isLast = upcomingBytes.length < readSize;
        const completeBytes = findLastLineEnd(upcomingBytes, encoding);
        if (completeBytes === 0 && isLast && text.fault !== undefined) throw new Error(text.fault);
        if (upcomingBytes.length === 0) return;
        if (completeBytes === 0 && !isLast && readSize < MAX_LINE_BYTES) {
          readSize *= 2;
          continue;
        }
        readSize = READ_BLOCK_BYTES;
        const start = text.offset;
        // Without a newline, this is the unterminated last line or a part of an overlong one.
        const block = upcomingBytes.subarray(0, completeBytes || upcomingBytes.length);
        if (start === 0 && hasCrLineEnds(block, encoding)) throw new Error(CR_ALONE);
        const checksumsAt = text.snapshotChecksums();
        const reader = {
          source,
          positionAt: (offset: number) =>
            toPosition({ ...position, ...checksumsAt(offset), offset }),
        };
        const lines = splitBlock({ text: block, start, hasMore: !isLast }, encoding);
        const consumed = processor.processLines(destinations, lines, (row) => ({
          reader,
          start: start + lines.offsets[row]!,
        }));
        // If the processor took only some lines, continue at the first one that it left.
        text.offset += consumed < lines.count ? lines.offsets[consumed]! : block.length;
        processor.recordPosition(source, reader.positionAt(text.offset));
        for (const { job } of destinations) await processor.waitForCapacity(job, signal);
        await clock.sleep(0);
      }
    } finally {
      text.close();
    }
  }

  #reportLoss(filename: string, error: string): void {
    const { logger, meter } = this.#deps;
    logger.log("warn", "a rotated log cannot be finished, lines may be lost", { filename, error });
    meter.count("lokits_agent_unrecovered_files_total", 1);
  }
}

/**
 * Returns the candidate whose content matches the position's checksums. Files last modified before
 * the log was created are not tried.
 */
async function findFile(
  { candidates, truncated }: Recovery,
  position: FilePosition,
  signal: AbortSignal,
): Promise<CompressedFile | undefined> {
  const recent = candidates.filter(
    ({ modifiedMs }) => modifiedMs >= position.createdMs - MTIME_SLACK_MS,
  );
  // After copy-truncate, several copies may start with the same bytes, and the log's creation time
  // rules none of them out. Try the newest copy first.
  for (const file of position === truncated ? recent.toReversed() : recent) {
    if (await matchesChecksums(file.path, position, signal).catch(() => false)) return file;
  }
  return undefined;
}

/**
 * Several rotations may fit a position near the start of a log. Returns the first that was written
 * to after the position was saved, or the renamed log itself if it has not grown since.
 */
async function findFileByTime(
  { candidates, truncated, logStartsWith }: Recovery,
  position: FilePosition,
  matched: ReadonlyMap<CompressedFile, unknown>,
  signal: AbortSignal,
): Promise<CompressedFile | undefined> {
  const { offset, createdMs, lastCopyCreatedMs } = position;
  if (!isAmbiguous(position) && (offset > 0 || createdMs === 0)) return undefined;
  const seenMs = position.seenMs || Math.max(createdMs, lastCopyCreatedMs) + REOPEN_MS;
  const earliestMs = position === truncated ? seenMs : createdMs - MTIME_SLACK_MS;
  for (const file of candidates) {
    if (file.modifiedMs <= earliestMs || matched.has(file)) continue;
    if (offset === 0 && !file.isInSameSeriesAs(file)) continue;
    if (
      position === truncated &&
      (await readHead(file)
        .then(logStartsWith)
        .catch(() => false))
    )
      continue;
    const options = { mustEndThere: file.modifiedMs <= seenMs };
    if (await matchesChecksums(file.path, position, signal, options).catch(() => false))
      return file;
  }
  return undefined;
}

async function readHead({ path }: CompressedFile): Promise<Uint8Array> {
  const text = await DecompressedWindow.open(path);
  return await text.peek(COMPARED_BYTES).finally(() => text.close());
}

async function matchesChecksums(
  path: string,
  position: FilePosition,
  signal: AbortSignal,
  { mustEndThere = false } = {},
): Promise<boolean> {
  const text = await DecompressedWindow.open(path);
  try {
    // This seek only loads `head`, for a cheap check before the rest is decompressed.
    await text.seek(0, signal);
    if (crc32c(text.head.subarray(0, position.offset)) !== position.headChecksum) return false;
    await text.seek(position.offset, signal);
    const checksumsAt = text.snapshotChecksums();
    return (
      text.offset === position.offset &&
      checksumsAt(position.offset).tailChecksum === position.tailChecksum &&
      !(mustEndThere && (await text.peek(1)).length > 0)
    );
  } finally {
    text.close();
  }
}

/** A window that moves forward over the text of a compressed file. */
class DecompressedWindow {
  readonly #stream: ByteStream;
  #window = new Uint8Array(0);
  #windowStart = 0;
  /** The first bytes of the decompressed text, filled in by the first `seek`. */
  head: Uint8Array = new Uint8Array(0);
  /** The read position in the decompressed text. The caller advances it after a `peek`. */
  offset = 0;

  static async open(path: string): Promise<DecompressedWindow> {
    const logs = await openLogFiles(path);
    if (logs.length !== 1) throw new Error(`the archive has ${logs.length} files, want one`);
    return new DecompressedWindow(await logs[0]!.open());
  }

  private constructor(stream: ByteStream) {
    this.#stream = stream;
  }

  /** The error message if the compressed data is corrupt or cut short. */
  get fault(): string | undefined {
    return this.#stream.fault;
  }

  /** Skips forward to `offset`, or to the end of the text if that comes first. */
  async seek(offset: number, signal: AbortSignal): Promise<void> {
    if (this.offset === 0) this.head = (await this.peek(HEAD_BYTES)).slice();
    while (this.offset < offset && !signal.aborted) {
      const { length } = await this.peek(Math.min(READ_BLOCK_BYTES, offset - this.offset));
      if (length === 0) return;
      this.offset += length;
    }
  }

  /** Returns `size` bytes from the offset, or fewer at the end of the text. */
  async peek(size: number): Promise<Uint8Array> {
    // The window keeps some bytes before the offset, from which the tail checksum is computed.
    const lookbackBytes = Math.min(TAIL_BYTES, this.offset);
    const retained = this.#window.subarray(this.offset - lookbackBytes - this.#windowStart);
    const window = new Uint8Array(Math.max(retained.length, lookbackBytes + size));
    window.set(retained);
    let filled = retained.length;
    while (filled < window.length) {
      const bytesRead = await this.#stream.read(window.subarray(filled));
      if (bytesRead === 0) break;
      filled += bytesRead;
    }
    this.#window = window.subarray(0, filled);
    this.#windowStart = this.offset - lookbackBytes;
    return this.#window.subarray(lookbackBytes, lookbackBytes + size);
  }

  /**
   * Returns a function that computes the checksums for any offset within the last `peek`. The
   * function stays valid after later peeks, because a pipeline stage may buffer a line and ask for
   * its position later.
   */
  snapshotChecksums(): (offset: number) => Pick<FilePosition, "headChecksum" | "tailChecksum"> {
    const window = this.#window;
    const start = this.#windowStart;
    return (offset) => ({
      headChecksum: crc32c(this.head.subarray(0, offset)),
      tailChecksum: crc32c(window, Math.max(0, offset - start - TAIL_BYTES), offset - start),
    });
  }

  close(): void {
    this.#stream.close();
  }
}
