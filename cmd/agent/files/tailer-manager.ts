/**
 * Starts and stops the agent's file tailers so that log rotation neither loses nor repeats lines.
 *
 * For example, logrotate renames `app.log` to `app.log.1` and creates a new `app.log`. The
 * application may still write to the old file, so its tailer "drains": it keeps reading until the
 * file has been idle for a while. The new file gets a new tailer.
 *
 * If the rotation happened while the agent was stopped, `app.log.1` has no tailer. Starting
 * `app.log` then "adopts" the old file: it gets a draining tailer, which is read first.
 */
import { fstatSync, lstatSync, type Stats } from "node:fs";
import { matchesFileId, tryStat } from "../../../adapters/disk/file-identity.ts";
import { TailedFile } from "../../../adapters/disk/tailed-file.ts";
import { FINISHED } from "../../../core/agent/positions.ts";
import type { EntryProcessor } from "../../../core/agent/processor.ts";
import type { Clock } from "../../../core/ports/clock.ts";
import type { SourceDeps } from "../sources/source.ts";
import type { CompressedRotations } from "./compressed-rotations.ts";
import {
  COMPARED_BYTES,
  compareContent,
  guessOriginalNames,
  hasNumberBeforeExtension,
  isCopyOf,
  mayBeRotationOf,
  RotatedFiles,
  startsWith,
} from "./rotated-files.ts";
import { type FilePosition, isAmbiguous, SavedOffsets, toPosition } from "./saved-offsets.ts";
import { FileTailer, type FileTarget } from "./tailer.ts";
import { NotTextError } from "./text-check.ts";

/** How long a writer may keep appending to a renamed file before it reopens the log. */
export const DRAIN_MS = 30_000;
/** The longest expected delay between copying and truncating a log. */
const COPY_TRUNCATE_WINDOW_MS = 10_000;

/** A tailer, or only the name and targets of a log that currently has no file. */
type Log = Pick<FileTailer, "name" | "targets"> &
  Partial<Pick<FileTailer, "file" | "predecessor" | "copiedHead" | "savePosition">>;

export class TailerManager {
  /** The tailer of each log's current file, by path. */
  readonly active = new Map<string, FileTailer>();
  /** All active and draining tailers. Older files of a log come before newer ones. */
  readonly all = new Set<FileTailer>();
  readonly #draining = new Set<FileTailer>();
  readonly #byIdentity = new Map<string, FileTailer>();
  readonly #savedOffsets: SavedOffsets;
  readonly #processor: EntryProcessor;
  readonly #clock: Clock;
  readonly #compressed: CompressedRotations;

  constructor({ savedPositions, processor, clock }: SourceDeps, compressed: CompressedRotations) {
    this.#savedOffsets = new SavedOffsets(savedPositions);
    this.#processor = processor;
    this.#clock = clock;
    this.#compressed = compressed;
  }

  /** File names that have a saved position but no tailer yet. */
  get namesToResume(): ReadonlySet<string> {
    return this.#savedOffsets.namesToResume;
  }

  /**
   * Starts tailing a file, and any of its rotated files that have unread lines. Returns undefined
   * if the file is missing or already read under another name. No state changes if this method
   * throws. `hasChanged` says that the file is known to have changed since its last position.
   */
  start(name: string, targets: readonly FileTarget[], hasChanged = false): FileTailer | undefined {
    const stat = tryStat(name);
    if (stat?.isFIFO()) throw new NotTextError("it is a named pipe; read it with -stdin");
    if (stat === undefined || !stat.isFile()) return undefined;
    const file = new TailedFile(name, stat);
    if (this.#isReadUnderOtherName(file, stat, targets)) return undefined;
    const tailer = this.#createTailer(name, file, targets);
    try {
      const rotatedPosition = this.#seekToSavedPosition(tailer, stat, hasChanged);
      this.#adoptUnreadRotations(tailer, stat, rotatedPosition);
    } catch (error) {
      file.close();
      throw error;
    }
    this.#savedOffsets.markStarted(name, file);
    this.active.set(name, tailer);
    this.#add(tailer);
    return tailer;
  }

  /** Reads the rest of a log that was rotated while the agent was stopped, and not created again. */
  finishRotatedLog(name: string, targets: readonly FileTarget[]): void {
    const lastPosition = this.#savedOffsets.getLast(name);
    this.#adoptRotatedFiles({ name, targets }, lastPosition);
    this.#savedOffsets.markFinished(name);
    if (lastPosition !== undefined)
      this.#processor.recordPosition(name, toPosition({ ...lastPosition, isFinished: true }));
  }

  /** Frees the name for another file. A renamed or deleted file is still drained. */
  retire(tailer: FileTailer): void {
    const { file, name } = tailer;
    this.#reviewDrainingFiles(tailer);
    this.active.delete(name);
    this.#savedOffsets.record(file, name);
    if (!file.isClosed && (file.status === "gone" || file.status === "replaced"))
      this.#startDraining(tailer);
    else this.#remove(tailer);
  }

  /** Closes a tailer that is draining or whose file is unreadable. */
  stop(tailer: FileTailer): void {
    tailer.hasMore = false;
    const isDraining = tailer.drainUntilMs !== undefined;
    if (isDraining) {
      const log = this.active.get(tailer.name);
      if (log) skipArchiveOf(tailer.file, log.file);
      this.recordFinished(tailer);
      this.#remove(tailer);
      // A restart would overlook a change of the log that has not been examined yet.
      if (log && tryStat(log.name)?.mtimeMs === log.file.mtimeMs) log.savePosition();
    } else {
      // The file is closed first, so that `retire` removes the tailer instead of draining it.
      tailer.file.close();
      this.retire(tailer);
    }
  }

  /** Keeps the files that are draining from hiding a new copy of their log, or passing for one. */
  #reviewDrainingFiles(log: FileTailer): void {
    for (const tailer of this.#draining) {
      if (tailer.name !== log.name || tailer.file.isClosed) continue;
      skipArchiveOf(tailer.file, log.file);
      // A copy that was overwritten by the next one has to be adopted again.
      if (compareContent(tailer.file, tailer.file) !== "different") continue;
      this.#processor.recordPosition(tailer.source, FINISHED);
      this.#remove(tailer);
    }
  }

  #mayHaveCopy(tailer: FileTailer, position: FilePosition): boolean {
    const { file, copiedHead } = tailer;
    tailer.copiedHead = undefined;
    if (copiedHead !== undefined && startsWith(file, copiedHead)) return false;
    this.#reviewDrainingFiles(tailer);
    return this.#scanRotatedFiles(tailer).mayHaveCopy(file, { ...position, seenMs: file.seenMs });
  }

  /** Records that a file needs no more reading, both in memory and for the next restart. */
  recordFinished(tailer: FileTailer): void {
    const { file, name } = tailer;
    const finalPosition = { ...file, isFinished: true };
    // Once a newer file has taken the name, the position under that name belongs to the newer file.
    const stillOwnsName = this.#savedOffsets.getLast(name)?.identity === file.identity;
    if (stillOwnsName) {
      this.#savedOffsets.record(finalPosition, name);
      this.#processor.recordPosition(name, toPosition(finalPosition));
    } else {
      this.#savedOffsets.record(finalPosition);
    }
    this.#processor.recordPosition(tailer.source, FINISHED);
  }

  /**
   * Moves a new tailer to where reading of its file stopped, if that is known. If the position saved
   * under its name may belong to content that was rotated away, it is returned instead.
   */
  #seekToSavedPosition(
    tailer: FileTailer,
    stat: Stats,
    hasChanged: boolean,
  ): FilePosition | undefined {
    const { file, name } = tailer;
    const lastPosition = this.#savedOffsets.getLast(name);
    const resumedPosition =
      this.#savedOffsets.resume(file, stat, lastPosition) ??
      this.#resumeReplacement(tailer, lastPosition);
    if (resumedPosition === undefined) this.#savedOffsets.resumeFromPromtail(name, file);
    if (lastPosition === undefined || resumedPosition !== lastPosition) return lastPosition;
    // A log that was empty, or had only a header, still fits its position after a truncation.
    const mayBeTruncated =
      isAmbiguous(lastPosition) &&
      (hasChanged || stat.mtimeMs > lastPosition.seenMs) &&
      matchesFileId(lastPosition, stat, name) &&
      this.#scanRotatedFiles(tailer).mayHaveCopy(file, lastPosition);
    if (!mayBeTruncated) return undefined;
    file.seek(0);
    return lastPosition;
  }

  /** Adopts the file that `rotatedPosition` refers to, and any that were draining at shutdown. */
  #adoptUnreadRotations(
    tailer: FileTailer,
    stat: Stats,
    rotatedPosition: FilePosition | undefined,
  ): void {
    const { file, name } = tailer;
    if (rotatedPosition === undefined && this.#savedOffsets.getRotated(name).length === 0) return;
    // The same inode with different content means that the file was truncated.
    const truncated =
      rotatedPosition && matchesFileId(rotatedPosition, stat, name) ? file : undefined;
    this.#adoptRotatedFiles(tailer, rotatedPosition, truncated);
  }

  /**
   * Resumes at the saved position if the log was replaced by a copy of itself, as a restore or
   * mirror does. This requires that the content matches and that the old file is gone. If the old
   * file still exists, the new file is a different log that happens to start with the same bytes.
   */
  #resumeReplacement(
    tailer: FileTailer,
    lastPosition: FilePosition | undefined,
  ): FilePosition | undefined {
    if (
      !lastPosition?.offset ||
      lastPosition.isFinished ||
      compareContent(tailer.file, lastPosition) !== "same"
    )
      return undefined;
    const oldTailer = this.#byIdentity.get(lastPosition.identity);
    const rotated = this.#scanRotatedFiles(tailer);
    try {
      // Without a tailer for the old file, `adoptRenamed` serves only to search for it.
      const isGone = oldTailer
        ? oldTailer.name === tailer.name &&
          oldTailer.file.isUnlinked &&
          oldTailer.file.offset === lastPosition.offset
        : !rotated.adoptRenamed(lastPosition);
      // A recent compressed rotation could be the old file too.
      if (
        !isGone ||
        rotated.listCompressed().some(({ modifiedMs }) => modifiedMs >= lastPosition.createdMs)
      )
        return undefined;
    } finally {
      rotated.close();
    }
    if (oldTailer !== undefined) {
      this.#processor.recordPosition(oldTailer.source, FINISHED);
      this.#remove(oldTailer);
    }
    tailer.file.seek(lastPosition.offset, lastPosition);
    return lastPosition;
  }

  /**
   * Adds the log's earlier files to `rotated`. `truncated` is the log's file if it was truncated
   * instead of renamed. Returns the saved positions for which no uncompressed file was found.
   */
  #adoptEarlierFiles(
    rotated: RotatedFiles,
    name: string,
    lastPosition: FilePosition | undefined,
    truncated?: TailedFile,
  ): FilePosition[] {
    const missing = this.#savedOffsets
      .getRotated(name)
      .filter((position) => !rotated.adoptRenamed(position));
    if (lastPosition === undefined) return missing;
    const isFound = truncated
      ? rotated.adoptCopies(truncated, lastPosition)
      : rotated.adoptRenamed(lastPosition);
    if (!truncated) rotated.adoptIntermediate(lastPosition);
    const isListed = missing.some(({ identity }) => identity === lastPosition.identity);
    return isFound || isListed || lastPosition.isFinished ? missing : [...missing, lastPosition];
  }

  #scanRotatedFiles({ name, file, targets }: Log): RotatedFiles {
    return new RotatedFiles(
      name,
      file,
      this.#savedOffsets,
      (identity) => this.#byIdentity.has(identity),
      targets,
    );
  }

  /** Schedules a log's rotated files to be read before the log itself. */
  #adoptRotatedFiles(
    log: Log,
    lastPosition: FilePosition | undefined,
    truncatedFile?: TailedFile,
  ): void {
    const { name, targets } = log;
    const rotated = this.#scanRotatedFiles(log);
    try {
      const positions = this.#adoptEarlierFiles(rotated, name, lastPosition, truncatedFile);
      const { files } = rotated;
      if (positions.length > 0) {
        // A position with the current file's creation time was saved before that file was
        // truncated.
        const truncated = positions.find(({ createdMs }) => createdMs === log.file?.createdMs);
        const candidates = rotated.listCompressed();
        // The recovery deals with all of these, even if one is dated in the future.
        if (log.file)
          log.file.seenMs = Math.max(log.file.seenMs, candidates.at(-1)?.modifiedMs ?? 0);
        const recovery = {
          name,
          targets,
          positions,
          truncated,
          candidates,
          logStartsWith: (head: Uint8Array) => startsWith(log.file!, head),
          resumeLog: () => resumeLog(log, truncated!),
          hasCaughtUp: false,
        };
        this.#compressed.add(recovery);
        log.predecessor = recovery;
      }
      for (const file of files) {
        const earlier = this.#createTailer(name, file, targets);
        earlier.predecessor = log.predecessor;
        log.predecessor = earlier;
        this.#add(earlier);
        this.#startDraining(earlier);
      }
    } catch (error) {
      rotated.close();
      throw error;
    }
    // Save this position with those of the rotated files, so that all or none survive a crash.
    if (log.predecessor !== undefined) log.savePosition?.();
  }

  /**
   * Whether to skip a file because it is a rotation of a log that is already tailed. Such a file is
   * read only under the log's name, even if its new name matches a pattern too. An agent's
   * symlinks are exempt, because each name may belong to a target with other labels.
   */
  #isReadUnderOtherName(file: TailedFile, stat: Stats, targets: readonly FileTarget[]): boolean {
    const other = this.#byIdentity.get(file.identity);
    if (other?.name === file.path) {
      // The file was renamed back.
      this.stop(other);
      return false;
    }
    if (other !== undefined)
      return targets[0]?.job.collector !== undefined || ![file.path, other.name].some(isLink);
    const log = guessOriginalNames(file.path)
      .map((name) => this.active.get(name))
      .findLast(Boolean)?.file;
    if (log === undefined) return false;
    // If the log was just truncated, this file may be its copy, which the log's next tailer adopts.
    const wasTruncated =
      log.offset > 0 && log.checksumsAt(log.offset).tailChecksum !== log.tailChecksum;
    // `worker-1.log` may be an unrelated log with the same first bytes as `worker.log`. Treating it
    // as a fresh copy would keep it from ever being read.
    if (hasNumberBeforeExtension(log.path, file.path) || !mayBeRotationOf(log.path, file.path))
      return wasTruncated;
    return (
      wasTruncated ||
      (this.#clock.nowMs() - stat.ctimeMs < COPY_TRUNCATE_WINDOW_MS && isCopyOf(file, log))
    );
  }

  #createTailer(name: string, file: TailedFile, targets: readonly FileTarget[]): FileTailer {
    const wasFollowed = this.#savedOffsets.followedNames.has(name);
    const mayHaveCopy = this.#mayHaveCopy.bind(this);
    const deps = { processor: this.#processor, clock: this.#clock, mayHaveCopy };
    return new FileTailer(name, file, targets, deps, wasFollowed);
  }

  #startDraining(tailer: FileTailer): void {
    tailer.drainUntilMs = this.#clock.ticksMs() + DRAIN_MS;
    this.#draining.add(tailer);
    tailer.savePosition();
  }

  #add(tailer: FileTailer): void {
    this.all.add(tailer);
    this.#byIdentity.set(tailer.file.identity, tailer);
  }

  #remove(tailer: FileTailer): void {
    const { file } = tailer;
    file.close();
    tailer.hasCaughtUp = true;
    this.all.delete(tailer);
    this.#draining.delete(tailer);
    if (this.#byIdentity.get(file.identity) === tailer) this.#byIdentity.delete(file.identity);
  }
}

/** Moves a log back to a position if it still fits it, and returns whether it does. */
function resumeLog(log: Log, position: FilePosition): boolean {
  const file = log.file!;
  if (compareContent(file, position) !== "same") return false;
  file.seek(position.offset, position);
  const head = file.readBytesAt(0, COMPARED_BYTES);
  if (head.length > position.offset) {
    // The truncation may still come before the next read, and then the copy is needed after all.
    file.seenMs = position.seenMs;
    log.copiedHead = head;
  }
  log.savePosition?.();
  return true;
}

/**
 * A file that is deleted while it drains has usually been compressed just before. That archive has
 * no unread lines, so it must not count as written since the log was last seen.
 */
function skipArchiveOf(drained: TailedFile, log: TailedFile): void {
  if (drained.isUnlinked) log.seenMs = Math.max(log.seenMs, fstatSync(drained.open()).ctimeMs);
}

function isLink(path: string): boolean {
  return lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() ?? false;
}
