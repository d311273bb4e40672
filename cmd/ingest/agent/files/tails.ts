/**
 * The files that are read, and what becomes of each when its name goes to another:
 *
 *   begin ─► named ── renamed, deleted ──► leaving ── quiet for a while ──► left
 *              └───── emptied, no longer matched ─────────────────────────► left
 */
import { lstatSync, type Stats } from "node:fs";
import { isFileOf, statOf } from "../../../../adapters/disk/file-mark.ts";
import { TailedFile } from "../../../../adapters/disk/tailed-file.ts";
import type { Intake } from "../../../../core/agent/intake.ts";
import { FINISHED } from "../../../../core/agent/positions.ts";
import type { Clock } from "../../../../core/ports/clock.ts";
import type { SourceParts } from "../sources/source.ts";
import type { CompressedRotations } from "./compressed-rotations.ts";
import { FileTail, type FileTarget } from "./file-tail.ts";
import { LeftFiles, type Place, toPosition } from "./left-files.ts";
import {
  isCopyOf,
  isNumbered,
  isRotationOf,
  likeness,
  Predecessors,
  possibleLogs,
} from "./predecessors.ts";
import { NotText } from "./text-kind.ts";

/** Who writes to a file that was renamed may take so long to hear of the new one. */
export const LEAVING_MS = 30_000;
/** A log is emptied so soon after it was copied. */
const COPYING_MS = 10_000;

/** A tail, or only the name and targets of a log that has no file now. */
type Log = Pick<FileTail, "name" | "targets"> & Partial<Pick<FileTail, "file" | "after" | "save">>;

export class Tails {
  readonly named = new Map<string, FileTail>();
  /** Named and leaving ones, each behind those that had its name. */
  readonly all = new Set<FileTail>();
  readonly #held = new Map<string, FileTail>();
  readonly #left: LeftFiles;
  readonly #intake: Intake;
  readonly #clock: Clock;
  readonly #compressed: CompressedRotations;

  constructor({ saved, intake, clock }: SourceParts, compressed: CompressedRotations) {
    this.#left = new LeftFiles(saved);
    this.#intake = intake;
    this.#clock = clock;
    this.#compressed = compressed;
  }

  /** Names with a saved position that nothing reads yet. */
  get unclaimed(): ReadonlySet<string> {
    return this.#left.unclaimed;
  }

  /** Undefined when there is no such file, or it is read under another name. When it throws, nothing has changed. */
  begin(name: string, targets: readonly FileTarget[]): FileTail | undefined {
    const stat = statOf(name);
    if (stat?.isFIFO()) throw new NotText("it is a named pipe; read it with -stdin", false);
    if (stat === undefined || !stat.isFile()) return undefined;
    const [file, left] = [new TailedFile(name, stat), this.#left];
    if (this.#isElsewhere(file, stat)) return undefined;
    const tail = new FileTail(name, file, targets, this.#intake);
    const last = left.lastOf(name);
    try {
      const place = left.resume(file, stat, last) ?? this.#resumeReplacement(tail, last);
      if (place === undefined) left.takeOver(name, file);
      const before = place === last ? undefined : last;
      if (before !== undefined || left.rotatedOf(name).length > 0) {
        const truncated = before && isFileOf(before, stat) ? file : undefined;
        this.#adopt(tail, (found) => this.#findEarlier(found, name, before, truncated));
      }
    } catch (error) {
      file.close();
      throw error;
    }
    left.begun(name, file);
    this.named.set(name, tail);
    this.#add(tail);
    return tail;
  }

  /** Reads the rest of a log that was rotated while the agent was stopped, and not created again. */
  finish(name: string, targets: readonly FileTarget[]): void {
    const last = this.#left.lastOf(name);
    this.#adopt({ name, targets }, (found) => this.#findEarlier(found, name, last));
    this.#left.claim(name);
    if (last !== undefined) this.#intake.reached(name, toPosition({ ...last, isFinished: true }));
  }

  /** A log that was seen empty may have been filled, copied and emptied once more, which its bytes cannot tell. */
  adoptCopies(tail: FileTail): void {
    this.#adopt(tail, (found) => {
      found.addCopies(tail.file, { ...tail.file, offset: 0 });
      return [];
    });
  }

  /** Makes room for another file of that name. What is still written to one that lost it is read. */
  retire(tail: FileTail): void {
    const { file, name } = tail;
    this.named.delete(name);
    this.#left.leave(file, name);
    if (!file.isAsleep && (file.change === "gone" || file.change === "replaced")) this.#leave(tail);
    else this.#remove(tail);
  }

  /** Of one that is leaving, or cannot be read. */
  end(tail: FileTail): void {
    const { file, name } = tail;
    if (tail.leavesMs === undefined) {
      file.close();
      this.retire(tail);
      return;
    }
    const isLast = this.#left.lastOf(name)?.identity === file.identity;
    const place = { ...file, isFinished: true };
    this.#left.leave(place, isLast ? name : undefined);
    if (isLast) this.#intake.reached(name, toPosition(place));
    this.#intake.reached(tail.source, FINISHED);
    this.#remove(tail);
  }

  /**
   * A new file with the bytes that were read is the same log, restored or mirrored, if the old file is gone.
   * Otherwise it is a new log that begins like the old one.
   */
  #resumeReplacement(tail: FileTail, last: Place | undefined): Place | undefined {
    if (!last?.offset || last.isFinished || likeness(tail.file, last) !== "whole") return undefined;
    const old = this.#held.get(last.identity);
    const found = this.#predecessors(tail);
    try {
      const isGone = old
        ? old.name === tail.name && old.file.isUnlinked && old.file.offset === last.offset
        : !found.addRenamed(last);
      if (!isGone || found.compressed().some(({ modifiedMs }) => modifiedMs >= last.bornMs))
        return undefined;
    } finally {
      found.close();
    }
    if (old !== undefined) {
      this.#intake.reached(old.source, FINISHED);
      this.#remove(old);
    }
    tail.file.rewind(last.offset, last);
    return last;
  }

  /** Returns the positions whose plain files were not found. */
  #findEarlier(
    found: Predecessors,
    name: string,
    last: Place | undefined,
    truncated?: TailedFile,
  ): Place[] {
    const missing = this.#left.rotatedOf(name).filter((place) => !found.addRenamed(place));
    if (last === undefined) return missing;
    const isFound = truncated ? found.addCopies(truncated, last) : found.addRenamed(last);
    if (!truncated) found.addBetween(last);
    const isListed = missing.some(({ identity }) => identity === last.identity);
    return isFound || isListed || last.isFinished ? missing : [...missing, last];
  }

  #predecessors({ name, file, targets }: Log): Predecessors {
    const excludes = targets.map(({ exclude }) => exclude);
    return new Predecessors(
      name,
      file,
      this.#left,
      (identity) => this.#held.has(identity),
      excludes,
    );
  }

  /** `find` adds the plain files, and returns the positions that only a compressed file can continue. */
  #adopt(log: Log, find: (found: Predecessors) => readonly Place[]): void {
    const { name, targets } = log;
    const found = this.#predecessors(log);
    const copiedMs = log.file?.copiedMs ?? 0;
    try {
      const places = find(found);
      const { files } = found;
      if (places.length > 0) {
        const truncated = places.find(({ bornMs }) => bornMs === log.file?.bornMs);
        const recovery = {
          name,
          targets,
          places,
          truncated,
          candidates: found.compressed(),
          hasCaughtUp: false,
        };
        this.#compressed.add(recovery);
        log.after = recovery;
      }
      for (const file of files) {
        const earlier = new FileTail(name, file, targets, this.#intake);
        [earlier.after, log.after] = [log.after, earlier];
        this.#add(earlier);
        this.#leave(earlier);
      }
    } catch (error) {
      found.close();
      if (log.file) log.file.copiedMs = copiedMs;
      throw error;
    }
    // With those of the others, so that after a crash all of them count or none.
    if (log.after !== undefined) log.save?.();
  }

  /** A rotated file that a path matches too is read as the log that it was. Links lead to files that others may read too. */
  #isElsewhere(file: TailedFile, stat: Stats): boolean {
    const other = this.#held.get(file.identity);
    if (other?.name === file.path) {
      // It has its name again.
      this.end(other);
      return false;
    }
    if (other !== undefined) return ![file.path, other.name].some(isLink);
    const log = possibleLogs(file.path)
      .map((name) => this.named.get(name))
      .findLast(Boolean)?.file;
    if (log === undefined) return false;
    const hasTurned = log.offset > 0 && log.sumsAt(log.offset).trail !== log.trail;
    // `worker-1.log` may be another log that begins like `worker.log`, and must not wait for ever.
    if (isNumbered(log.path, file.path) || !isRotationOf(log.path, file.path)) return hasTurned;
    return hasTurned || (this.#clock.nowMs() - stat.ctimeMs < COPYING_MS && isCopyOf(file, log));
  }

  #leave(tail: FileTail): void {
    tail.leavesMs = this.#clock.ticksMs() + LEAVING_MS;
    tail.save();
  }

  #add(tail: FileTail): void {
    this.all.add(tail);
    this.#held.set(tail.file.identity, tail);
  }

  #remove(tail: FileTail): void {
    const { file } = tail;
    file.close();
    tail.hasCaughtUp = true;
    this.all.delete(tail);
    if (this.#held.get(file.identity) === tail) this.#held.delete(file.identity);
  }
}

function isLink(path: string): boolean {
  return lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() ?? false;
}
