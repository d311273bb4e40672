/**
 * Manages the set of tailers across rotations.
 *
 * A tailer starts as active. If its file is renamed or deleted, it drains until the file has been
 * idle for a while, and then closes. If the file is truncated or no longer matched, it closes at
 * once.
 */
import { lstatSync, type Stats } from "node:fs";
import { matchesFileId, tryStat } from "../../../adapters/disk/file-identity.ts";
import { TailedFile } from "../../../adapters/disk/tailed-file.ts";
import { FINISHED } from "../../../core/agent/positions.ts";
import type { EntryProcessor } from "../../../core/agent/processor.ts";
import type { Clock } from "../../../core/ports/clock.ts";
import type { SourceDeps } from "../sources/source.ts";
import type { CompressedRotations } from "./compressed-rotations.ts";
import { NotText } from "./detect-encoding.ts";
import {
  compareContent,
  guessOriginalNames,
  isCopyOf,
  isNumbered,
  isRotationOf,
  RotatedFiles,
} from "./rotated-files.ts";
import { type FilePosition, SavedOffsets, toPosition } from "./saved-offsets.ts";
import { FileTailer, type FileTarget } from "./tailer.ts";

/** How long a writer may keep appending to a renamed file before it reopens the log. */
export const DRAIN_MS = 30_000;
/** The longest expected delay between copying and truncating a log. */
const COPY_TRUNCATE_WINDOW_MS = 10_000;

/** A tailer, or only the name and targets of a log that currently has no file. */
type Log = Pick<FileTailer, "name" | "targets"> &
  Partial<Pick<FileTailer, "file" | "after" | "save">>;

export class TailerManager {
  readonly active = new Map<string, FileTailer>();
  /** Active and draining tailers, each after its predecessors. */
  readonly all = new Set<FileTailer>();
  readonly #byIdentity = new Map<string, FileTailer>();
  readonly #savedOffsets: SavedOffsets;
  readonly #processor: EntryProcessor;
  readonly #clock: Clock;
  readonly #compressed: CompressedRotations;

  constructor({ saved, processor, clock }: SourceDeps, compressed: CompressedRotations) {
    this.#savedOffsets = new SavedOffsets(saved);
    this.#processor = processor;
    this.#clock = clock;
    this.#compressed = compressed;
  }

  /** Names with a saved position that nothing reads yet. */
  get unclaimed(): ReadonlySet<string> {
    return this.#savedOffsets.unclaimed;
  }

  /**
   * Returns undefined if the file is missing or already read under another name. If it throws, no
   * state has changed.
   */
  start(name: string, targets: readonly FileTarget[]): FileTailer | undefined {
    const stat = tryStat(name);
    if (stat?.isFIFO()) throw new NotText("it is a named pipe; read it with -stdin", false);
    if (stat === undefined || !stat.isFile()) return undefined;
    const file = new TailedFile(name, stat);
    const savedOffsets = this.#savedOffsets;
    if (this.#isReadUnderOtherName(file, stat)) return undefined;
    const tailer = new FileTailer(name, file, targets, this.#processor);
    const last = savedOffsets.getLast(name);
    try {
      const position =
        savedOffsets.resume(file, stat, last) ?? this.#resumeReplacement(tailer, last);
      if (position === undefined) savedOffsets.resumeFromPromtail(name, file);
      const before = position === last ? undefined : last;
      if (before !== undefined || savedOffsets.getRotated(name).length > 0) {
        const truncated = before && matchesFileId(before, stat) ? file : undefined;
        this.#adopt(tailer, (rotated) => this.#findEarlier(rotated, name, before, truncated));
      }
    } catch (error) {
      file.close();
      throw error;
    }
    savedOffsets.markStarted(name, file);
    this.active.set(name, tailer);
    this.#add(tailer);
    return tailer;
  }

  /** Reads the rest of a log that was rotated while the agent was stopped, and not created again. */
  finish(name: string, targets: readonly FileTarget[]): void {
    const last = this.#savedOffsets.getLast(name);
    this.#adopt({ name, targets }, (rotated) => this.#findEarlier(rotated, name, last));
    this.#savedOffsets.claim(name);
    if (last !== undefined)
      this.#processor.recordPosition(name, toPosition({ ...last, isFinished: true }));
  }

  /**
   * A log last seen empty may have been filled, copied and truncated again, which its content
   * cannot reveal.
   */
  adoptCopies(tailer: FileTailer): void {
    this.#adopt(tailer, (rotated) => {
      rotated.addCopies(tailer.file, { ...tailer.file, offset: 0 });
      return [];
    });
  }

  /** Frees the name for another file. A renamed or deleted file is still drained. */
  retire(tailer: FileTailer): void {
    const { file, name } = tailer;
    this.active.delete(name);
    this.#savedOffsets.record(file, name);
    if (!file.isClosed && (file.change === "gone" || file.change === "replaced"))
      this.#startDraining(tailer);
    else this.#remove(tailer);
  }

  /** Closes a tailer that is draining or whose file is unreadable. */
  end(tailer: FileTailer): void {
    tailer.hasMore = false;
    const { file, name } = tailer;
    if (tailer.drainUntilMs === undefined) {
      file.close();
      this.retire(tailer);
      return;
    }
    const isLast = this.#savedOffsets.getLast(name)?.identity === file.identity;
    const position = { ...file, isFinished: true };
    this.#savedOffsets.record(position, isLast ? name : undefined);
    if (isLast) this.#processor.recordPosition(name, toPosition(position));
    this.#processor.recordPosition(tailer.source, FINISHED);
    this.#remove(tailer);
  }

  /**
   * A new file with the bytes that were read is the same log, restored or mirrored, if the old file is gone.
   * Otherwise it is a new log that begins like the old one.
   */
  #resumeReplacement(tailer: FileTailer, last: FilePosition | undefined): FilePosition | undefined {
    if (!last?.offset || last.isFinished || compareContent(tailer.file, last) !== "whole")
      return undefined;
    const old = this.#byIdentity.get(last.identity);
    const rotated = this.#scanRotatedFiles(tailer);
    try {
      const isGone = old
        ? old.name === tailer.name && old.file.isUnlinked && old.file.offset === last.offset
        : !rotated.addRenamed(last);
      if (!isGone || rotated.compressed().some(({ modifiedMs }) => modifiedMs >= last.bornMs))
        return undefined;
    } finally {
      rotated.close();
    }
    if (old !== undefined) {
      this.#processor.recordPosition(old.source, FINISHED);
      this.#remove(old);
    }
    tailer.file.rewind(last.offset, last);
    return last;
  }

  /** Returns the positions whose plain files were not found. */
  #findEarlier(
    rotated: RotatedFiles,
    name: string,
    last: FilePosition | undefined,
    truncated?: TailedFile,
  ): FilePosition[] {
    const missing = this.#savedOffsets
      .getRotated(name)
      .filter((position) => !rotated.addRenamed(position));
    if (last === undefined) return missing;
    const isFound = truncated ? rotated.addCopies(truncated, last) : rotated.addRenamed(last);
    if (!truncated) rotated.addBetween(last);
    const isListed = missing.some(({ identity }) => identity === last.identity);
    return isFound || isListed || last.isFinished ? missing : [...missing, last];
  }

  #scanRotatedFiles({ name, file, targets }: Log): RotatedFiles {
    const excludes = targets.map(({ exclude }) => exclude);
    return new RotatedFiles(
      name,
      file,
      this.#savedOffsets,
      (identity) => this.#byIdentity.has(identity),
      excludes,
    );
  }

  /** `find` adds the plain files, and returns the positions that only a compressed file can continue. */
  #adopt(log: Log, find: (rotated: RotatedFiles) => readonly FilePosition[]): void {
    const { name, targets } = log;
    const rotated = this.#scanRotatedFiles(log);
    const copiedMs = log.file?.copiedMs ?? 0;
    try {
      const positions = find(rotated);
      const { files } = rotated;
      if (positions.length > 0) {
        const truncated = positions.find(({ bornMs }) => bornMs === log.file?.bornMs);
        const recovery = {
          name,
          targets,
          positions,
          truncated,
          candidates: rotated.compressed(),
          hasCaughtUp: false,
        };
        this.#compressed.add(recovery);
        log.after = recovery;
      }
      for (const file of files) {
        const earlier = new FileTailer(name, file, targets, this.#processor);
        [earlier.after, log.after] = [log.after, earlier];
        this.#add(earlier);
        this.#startDraining(earlier);
      }
    } catch (error) {
      rotated.close();
      if (log.file) log.file.copiedMs = copiedMs;
      throw error;
    }
    // Save this position with those of the rotated files, so that all or none survive a crash.
    if (log.after !== undefined) log.save?.();
  }

  /**
   * A rotated file that also matches a pattern is read under its original name only. A symlink's
   * target may be read under several names.
   */
  #isReadUnderOtherName(file: TailedFile, stat: Stats): boolean {
    const other = this.#byIdentity.get(file.identity);
    if (other?.name === file.path) {
      // The file was renamed back.
      this.end(other);
      return false;
    }
    if (other !== undefined) return ![file.path, other.name].some(isLink);
    const log = guessOriginalNames(file.path)
      .map((name) => this.active.get(name))
      .findLast(Boolean)?.file;
    if (log === undefined) return false;
    const wasTruncated = log.offset > 0 && log.checksumsAt(log.offset).trail !== log.trail;
    // `worker-1.log` may be another log that begins like `worker.log`, and must not wait for ever.
    if (isNumbered(log.path, file.path) || !isRotationOf(log.path, file.path)) return wasTruncated;
    return (
      wasTruncated ||
      (this.#clock.nowMs() - stat.ctimeMs < COPY_TRUNCATE_WINDOW_MS && isCopyOf(file, log))
    );
  }

  #startDraining(tailer: FileTailer): void {
    tailer.drainUntilMs = this.#clock.ticksMs() + DRAIN_MS;
    tailer.save();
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
    if (this.#byIdentity.get(file.identity) === tailer) this.#byIdentity.delete(file.identity);
  }
}

function isLink(path: string): boolean {
  return lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() ?? false;
}
