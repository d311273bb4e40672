/**
 * The agent's source for log files: tails every file that matches a target's `__path__` glob.
 *
 * A single loop expands the globs (`FileMatcher`), starts a tailer for each new file
 * (`TailerManager`), and reads the files in turn. Compressed files are read by background tasks.
 */
import { existsSync, readFileSync, realpathSync } from "node:fs";
import { FileMoved } from "../../../adapters/disk/tailed-file.ts";
import { asMillis } from "../../../core/agent/config/values.ts";
import type { TargetStatus } from "../../../core/agent/status-pages.ts";
import type { TargetTable } from "../../../core/agent/target-table.ts";
import type { Item } from "../../../core/config/value.ts";
import type { Meter } from "../../../core/ports/meter.ts";
import { errorMessage, type Source, type SourceDeps } from "../sources/source.ts";
import { CompressedFiles } from "./compressed-files.ts";
import { CompressedRotations } from "./compressed-rotations.ts";
import { FileMatcher, POLLS_PER_SECOND } from "./file-matcher.ts";
import { guessOriginalNames } from "./rotated-files.ts";
import { describeFileTargets, type FileProgress, recordFileMetrics } from "./status.ts";
import type { FileTailer, FileTarget } from "./tailer.ts";
import { DRAIN_MS, TailerManager } from "./tailer-manager.ts";
import { isCompressedName, NotTextError } from "./text-check.ts";

/** The read loop yields to sockets and timers after this long. */
const TIME_SLICE_MS = 5;
const MAX_OPEN_FILES = 8000;

export class FileSource implements Source {
  readonly #deps: SourceDeps;
  readonly #table: TargetTable;
  readonly #tailers: TailerManager;
  readonly #compressedFiles: CompressedFiles;
  readonly #compressedRotations: CompressedRotations;
  readonly #matcher: FileMatcher;
  /** The poll intervals for an active file (min) and an idle one (max). */
  readonly #pollMs: { readonly min: number; readonly max: number };
  /** The limit on open files. Above it, a file is kept open only while it is being read. */
  readonly #maxOpenFiles = Math.min(MAX_OPEN_FILES, readOpenFileLimit() / 2);
  /** The error for each file or pattern that cannot be read. */
  readonly #errorsByPath = new Map<string, string>();
  /** True once a log was resumed that now exists only as rotated files, which counts as a match. */
  #hasFinishedRotated = false;

  constructor(table: TargetTable, settings: Item, deps: SourceDeps) {
    const getPollIntervalMs = (bound: string) =>
      Math.max(1, asMillis(settings[`global.file_watch_config.${bound}_poll_frequency`]));
    this.#deps = deps;
    this.#table = table;
    this.#pollMs = { min: getPollIntervalMs("min"), max: getPollIntervalMs("max") };
    this.#compressedRotations = new CompressedRotations(deps);
    this.#tailers = new TailerManager(deps, this.#compressedRotations);
    this.#compressedFiles = new CompressedFiles(deps);
    this.#matcher = new FileMatcher({
      table,
      clock: deps.clock,
      syncMs: asMillis(settings["target_config.sync_period"]),
      pollMs: this.#pollMs.min,
      onError: (path, error) => this.#handleError(path, [], error),
      onUnreadable: (filename, error) =>
        deps.logger.log("warn", "cannot open", { filename, error }),
    });
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock, isOneShot, logger } = this.#deps;
    const tailers = this.#tailers.all;
    for (let isFirst = true; !signal.aborted; isFirst = false) {
      // A one-shot run expands the patterns only once.
      if ((isFirst || !isOneShot) && this.#matcher.refresh()) this.#syncTailers();
      this.#compressedFiles.start(signal);
      this.#compressedRotations.start(signal);
      const nextPollMs = await this.#pollFiles(signal);
      if (isOneShot && [...tailers].every(({ hasCaughtUp }) => hasCaughtUp)) break;
      await clock.sleep(nextPollMs - clock.ticksMs(), signal);
    }
    await this.#compressedFiles.start(signal);
    await this.#compressedRotations.start(signal);
    if (
      isOneShot &&
      this.#matcher.files.size === 0 &&
      !this.#hasFinishedRotated &&
      this.targets().length > 0
    )
      logger.log("error", "no file matches the __path__ of a target");
  }

  close(): void {
    for (const { file } of this.#tailers.all) file.close();
  }

  targets(): TargetStatus[] {
    const progress = new Map(this.#listProgress().map((file) => [file.name, file]));
    return describeFileTargets(this.#table, {
      targetsByFile: this.#matcher.files,
      progress,
      errors: this.#errorsByPath,
    });
  }

  recordMetrics(meter: Meter): void {
    recordFileMetrics(this.#listProgress(), meter);
  }

  #listProgress(): FileProgress[] {
    const uncompressed = Array.from(this.#tailers.active.values(), ({ name, lines, file }) => ({
      name,
      lines,
      offset: file.offset,
      size: file.size,
    }));
    return [...uncompressed, ...this.#compressedFiles.files.values()];
  }

  #syncTailers(): void {
    const { files } = this.#matcher;
    const rotations: string[] = [];
    for (const [name, targets] of files) {
      const tailer = this.#tailers.active.get(name);
      if (tailer !== undefined) tailer.setTargets(targets);
      else if (guessOriginalNames(name).some((log) => files.has(log))) rotations.push(name);
      else this.#startTailing(name, targets);
    }
    // Start shorter names first, so that a log is tailed before its rotated files and can adopt
    // them.
    for (const name of rotations.sort((a, b) => a.length - b.length))
      this.#startTailing(name, files.get(name)!);
    for (const name of this.#tailers.namesToResume)
      if (!existsSync(name)) this.#finishRotated(name);
    this.#compressedFiles.retainOnly(files);
    // Forget the errors of files that no longer match. A key with `[` or a backslash may be an
    // invalid pattern rather than a file, so it is kept.
    for (const name of this.#errorsByPath.keys()) {
      const mayBeInvalidPattern = /[[\\]/.test(name);
      if (!files.has(name) && !mayBeInvalidPattern) this.#errorsByPath.delete(name);
    }
  }

  #finishRotated(name: string): void {
    try {
      const targets = this.#matcher.targetsFor(name);
      if (targets.length === 0) return;
      this.#tailers.finishRotatedLog(name, targets);
      this.#hasFinishedRotated = true;
    } catch (error) {
      this.#handleError(name, [], error);
    }
  }

  /**
   * Reads the files that are due, and returns the time of the next poll. Only one block of each is
   * read, so that a large file cannot starve the others. While a file is idle, its poll interval
   * doubles, up to a limit.
   */
  async #pollFiles(signal: AbortSignal): Promise<number> {
    const { clock, processor, isOneShot } = this.#deps;
    const tailers = this.#tailers.all;
    const { min, max } = this.#pollMs;
    const now = clock.ticksMs();
    const maxIdleIntervalMs = Math.max(max, (1000 * tailers.size) / POLLS_PER_SECOND);
    let nextPollMs = now + min;
    let lastYieldMs = now;
    for (const tailer of tailers) {
      // Files that are nearly due are read now, which saves a wake-up.
      if (tailer.nextPollMs > now + min / 2 || (isOneShot && tailer.hasCaughtUp)) continue;
      if (signal.aborted) break;
      // After a rotation, the old file is read to its end first, which keeps lines in order.
      if (tailer.predecessor?.hasCaughtUp === false) continue;
      tailer.predecessor = undefined;
      const pausedUntilMs = tailer.targets.reduce(
        (ms, { job }) => Math.max(ms, processor.pausedUntilMs(job)),
        0,
      );
      if (pausedUntilMs > now) {
        nextPollMs = Math.min(nextPollMs, pausedUntilMs);
        continue;
      }
      // While the sink is behind, leave a large backlog unread in its file. Queueing the backlog
      // would delay the new lines of all other files.
      if (!tailer.hasCaughtUp && this.#deps.isBehind() && tailer.hasBacklog()) {
        // Back off gradually. Adding 2 ms lets the interval grow from 0.
        tailer.pollIntervalMs = Math.min(min, 1.5 * tailer.pollIntervalMs + 2);
        nextPollMs = Math.min(nextPollMs, now + tailer.pollIntervalMs);
        continue;
      }
      const result = this.#read(tailer);
      if (result === "has-more") {
        tailer.pollIntervalMs = 0;
        nextPollMs = now;
      } else if (result === "reached-end") tailer.pollIntervalMs = min;
      else
        tailer.pollIntervalMs = Math.min(
          maxIdleIntervalMs,
          Math.max(min, 2 * tailer.pollIntervalMs),
        );
      tailer.nextPollMs = now + tailer.pollIntervalMs;
      // A file that has exhausted its rate limit moves to the end of the order.
      const isRateLimited = tailer.targets.some(({ job }) => processor.pausedUntilMs(job) > now);
      if (isRateLimited && tailers.delete(tailer)) tailers.add(tailer);
      if (processor.isFull) await processor.flush();
      if (clock.ticksMs() - lastYieldMs < TIME_SLICE_MS) continue;
      await clock.sleep(0);
      lastYieldMs = clock.ticksMs();
    }
    return nextPollMs;
  }

  /** Reads one block of a file. */
  #read(tailer: FileTailer): "has-more" | "reached-end" | "no-data" {
    const { file, name } = tailer;
    const tailers = this.#tailers;
    const { clock, isOneShot } = this.#deps;
    try {
      const isActive = tailer.drainUntilMs === undefined;
      const block = tailer.read(isOneShot);
      if (block !== undefined && !isActive) tailer.drainUntilMs = clock.ticksMs() + DRAIN_MS;
      this.#errorsByPath.delete(name);
      if (isActive && file.status === "same" && tailers.all.size > this.#maxOpenFiles) file.close();
      if (block?.hasMore) return "has-more";
      this.#handleEndOfFile(tailer, block === undefined);
      return block === undefined ? "no-data" : "reached-end";
    } catch (error) {
      tailers.stop(tailer);
      // No line of a rejected file is owed, so its disappearance is no loss.
      if (error instanceof NotTextError && file.offset === 0) tailers.recordFinished(tailer);
      this.#handleError(name, tailer.targets, error);
      return "no-data";
    }
  }

  /**
   * Handles rotation and removal once a file has been read to its current end. A rotated file is
   * "drained": it is read until it has been idle for `DRAIN_MS`.
   */
  #handleEndOfFile(tailer: FileTailer, isQuiet: boolean): void {
    const { file, name, drainUntilMs } = tailer;
    const targets = this.#matcher.files.get(name);
    // A file without a drain deadline is still active. It is retired once it is rotated or no
    // longer matches.
    if (drainUntilMs === undefined) {
      if (file.status === "same" && targets !== undefined) return;
      this.#tailers.retire(tailer);
      if (targets !== undefined) this.#startTailing(name, targets, file.status === "truncated");
    } else if (isQuiet && (file.isUnlinked || this.#deps.clock.ticksMs() >= drainUntilMs)) {
      // Draining is over, so also read a last line that has no newline.
      if (tailer.read(true)?.hasMore) return;
      this.#tailers.stop(tailer);
      // A pattern may match the file under its new name.
      this.#matcher.expire();
    }
  }

  #startTailing(name: string, targets: readonly FileTarget[], hasChanged = false): void {
    try {
      // `#handleError` queues the file for decompression if a target enables that.
      if (isCompressedName(name))
        throw new NotTextError("it is compressed", { isCompressed: true });
      if (targets[0]?.job.collector && this.#isLinkToMatchedFile(name)) return;
      const file = this.#tailers.start(name, targets, hasChanged)?.file;
      if (this.#matcher.files.size > this.#maxOpenFiles) file?.close();
      else file?.open();
    } catch (error) {
      this.#handleError(name, targets, error);
    }
  }

  /** The collector reads such a file under its own name, which stays when the link is changed. */
  #isLinkToMatchedFile(name: string): boolean {
    const target = existsSync(name) ? realpathSync(name) : name;
    return target !== name && this.#matcher.targetsFor(target).length > 0;
  }

  /** An unreadable file is logged once and retried the next time that patterns are matched. */
  #handleError(name: string, targets: readonly FileTarget[], error: unknown): void {
    const { logger, meter } = this.#deps;
    const isCompressed = error instanceof NotTextError && error.isCompressed;
    const decompressing = targets.filter(
      ({ decompressDelayMs }) => decompressDelayMs !== undefined,
    );
    if (error instanceof FileMoved && !this.#deps.isOneShot) this.#matcher.expire();
    else if (isCompressed && decompressing.length > 0)
      this.#compressedFiles.add(name, decompressing);
    else if (!this.#errorsByPath.has(name)) {
      const reason =
        errorMessage(error) + (isCompressed ? ", and decompression is not enabled" : "");
      this.#errorsByPath.set(name, reason);
      const level = error instanceof NotTextError ? "warn" : "error";
      logger.log(level, "failed to start tailer", { filename: name, error: reason });
      meter.count("promtail_targets_failed_total", 1, { reason: "tailer" });
    }
  }
}

/** Returns this process's limit on open files. */
function readOpenFileLimit(): number {
  try {
    return Number(/Max open files\s+(\d+)/.exec(readFileSync("/proc/self/limits", "utf8"))![1]);
  } catch {
    // Only Linux has this file.
    return 4096;
  }
}
