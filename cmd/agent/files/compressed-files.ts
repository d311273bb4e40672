/**
 * Lets the log-shipping agent read files such as `app.log.1.gz`, when a scrape config enables
 * `decompression`. A compressed file does not grow, so it is read once instead of being tailed.
 *
 * Progress is saved as a line count, as in promtail. A file ID is saved with the count, so that a
 * file is not read again after logrotate renames it.
 */
import { createReadStream, type Stats } from "node:fs";
import { pipeline } from "node:stream";
import { createInflate } from "node:zlib";
import { NodeByteStream } from "../../../adapters/disk/byte-streams.ts";
import { tryStat } from "../../../adapters/disk/file-identity.ts";
import { openLogFiles } from "../../../adapters/disk/log-file.ts";
import { TailedFile } from "../../../adapters/disk/tailed-file.ts";
import { crc32c } from "../../../core/lib/bytes/crc32c.ts";
import type { LogFile } from "../../../core/ports/log-file.ts";
import { errorMessage, type SourceDeps } from "../sources/source.ts";
import { readSequentially } from "./sequential-reader.ts";
import type { FileProgress } from "./status.ts";
import { buildDestinations, type FileTarget } from "./tailer.ts";

/** A checksum of this many bytes distinguishes a file from an earlier one with the same inode. */
const HEAD_BYTES = 256;
/** Distinguishes the saved IDs of compressed files from those of plain files. */
const FILE_ID_PREFIX = "packed:";

export class CompressedFiles {
  readonly #deps: SourceDeps;
  /** The files that have been opened, by name. */
  readonly files = new Map<string, FileProgress & { readonly changedMs: number }>();
  /** Lines read, keyed by file identity because logrotate renames files. */
  readonly #linesReadByFile = new Map<string, number>();
  /**
   * Line counts saved by promtail, by file name. Each is used only for the first file opened under
   * that name.
   */
  readonly #promtailOffsets = new Map<string, number>();
  readonly #pending = new Map<string, { targets: readonly FileTarget[]; dueMs: number }>();
  #running: Promise<void> | undefined;

  constructor(deps: SourceDeps) {
    this.#deps = deps;
    for (const [name, { offset, mark: fileId }] of deps.savedPositions) {
      // Promtail saves no file ID.
      if (fileId === "") this.#promtailOffsets.set(name, Number(offset) || 0);
      else if (fileId.startsWith(FILE_ID_PREFIX))
        this.#linesReadByFile.set(
          fileId,
          Math.max(Number(offset), this.#linesReadByFile.get(fileId) ?? 0),
        );
    }
  }

  /** Queues a file, unless it has been read and has not changed since. */
  add(name: string, targets: readonly FileTarget[]): void {
    const stat = tryStat(name);
    const previous = this.files.get(name);
    if (stat?.size === previous?.size && stat?.mtimeMs === previous?.changedMs) return;
    const dueMs = this.#deps.clock.ticksMs() + (targets[0]?.decompressDelayMs ?? 0);
    if (!this.#pending.has(name)) this.#pending.set(name, { targets, dueMs });
  }

  /** Forgets the opened files that are not among `names`. */
  retainOnly(names: { has(name: string): boolean }): void {
    for (const name of this.files.keys()) if (!names.has(name)) this.files.delete(name);
  }

  /**
   * Starts reading the queued files, and resolves when the queue is empty. Files are read one at a
   * time, because decompression occupies a whole CPU core.
   */
  start(signal: AbortSignal): Promise<void> {
    this.#running ??= this.#run(signal).finally(() => (this.#running = undefined));
    return this.#running;
  }

  async #run(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#deps;
    for (const [name, { targets, dueMs }] of this.#pending) {
      await clock.sleep(dueMs - clock.ticksMs(), signal);
      if (signal.aborted) return;
      this.#pending.delete(name);
      await this.#read(name, targets, signal).catch((error) =>
        logger.log("error", "failed to read a compressed file", {
          filename: name,
          error: errorMessage(error),
        }),
      );
    }
  }

  async #read(name: string, targets: readonly FileTarget[], signal: AbortSignal): Promise<void> {
    const { processor } = this.#deps;
    const stat = tryStat(name);
    if (stat === undefined) return;
    const file = { name, offset: 0, size: stat.size, lines: 0, changedMs: stat.mtimeMs };
    this.files.set(name, file);
    const fileId = identifyFile(name, stat);
    const linesToSkip = this.#linesReadByFile.get(fileId) ?? this.#promtailOffsets.get(name) ?? 0;
    this.#promtailOffsets.delete(name);
    const reader = {
      source: name,
      positionAt: (lines: number) => ({ offset: `${lines}`, mark: fileId }),
    };
    const onProgress = (lines: number) => {
      file.lines = lines - linesToSkip;
      this.#linesReadByFile.set(fileId, lines);
      processor.recordPosition(name, reader.positionAt(lines));
    };
    // Record the position under the current name, even if the file has no unread lines.
    onProgress(linesToSkip);
    const destinations = buildDestinations(name, targets);
    const { encoding } = targets[0]!;
    await readSequentially(await openLogs(name), {
      processor,
      destinations,
      encoding,
      linesToSkip,
      reader,
      onProgress,
      signal,
    });
    file.offset = file.size;
  }
}

/** Returns an ID that survives renames: the inode and a checksum of the first bytes. */
function identifyFile(name: string, stat: Stats): string {
  const file = new TailedFile(name, stat);
  try {
    const headChecksum = crc32c(file.readBytesAt(0, HEAD_BYTES));
    return `${FILE_ID_PREFIX}${stat.ino}:${headChecksum.toString(16)}`;
  } finally {
    file.close();
  }
}

/**
 * Opens the logs inside a compressed file. Plain text can begin with the same bytes as a zlib
 * header, so zlib is detected by the `.z` extension.
 */
async function openLogs(name: string): Promise<Pick<LogFile, "open">[]> {
  if (!/\.z$/i.test(name)) return await openLogFiles(name);
  const inflate = () => pipeline(createReadStream(name), createInflate(), () => {});
  return [{ open: async () => new NodeByteStream(inflate()) }];
}
