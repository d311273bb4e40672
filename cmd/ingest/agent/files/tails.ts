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
import { type Position, rotatedSource } from "../../../../core/agent/positions.ts";
import type { Clock } from "../../../../core/ports/clock.ts";
import { FileTail, type FileTarget } from "./file-tail.ts";
import { LeftFiles } from "./left-files.ts";
import { isCopyOf, logNameOf, Predecessors } from "./predecessors.ts";

/** Who writes to a file that was renamed may take so long to hear of the new one. */
export const LEAVING_MS = 30_000;
/** A log is emptied so soon after it was copied. */
const COPYING_MS = 10_000;

const DONE: Position = { offset: "", mark: "" };

export class Tails {
  readonly named = new Map<string, FileTail>();
  /** Named and leaving ones, each behind those that had its name. */
  readonly all = new Set<FileTail>();
  readonly #held = new Map<string, FileTail>();
  readonly #left: LeftFiles;
  readonly #intake: Intake;
  readonly #clock: Clock;

  constructor(
    saved: ReadonlyMap<string, Position>,
    { intake, clock }: { intake: Intake; clock: Clock },
  ) {
    this.#left = new LeftFiles(saved);
    this.#intake = intake;
    this.#clock = clock;
  }

  /** Undefined when there is no such file, or it is read under another name. When it throws, nothing has changed. */
  begin(name: string, targets: readonly FileTarget[]): FileTail | undefined {
    const stat = statOf(name);
    if (stat === undefined || !stat.isFile()) return undefined;
    const [file, left] = [new TailedFile(name, stat), this.#left];
    if (this.#isElsewhere(file, stat)) return undefined;
    const tail = new FileTail(name, file, targets, this.#intake);
    const [last, rotated] = [left.lastOf(name), left.rotatedOf(name)];
    try {
      const place = left.resume(file, stat, last);
      if (place === undefined) left.takeOver(name, file);
      const before = place === last ? undefined : last;
      if (before !== undefined || rotated.length > 0) {
        this.#adopt(tail, (found) => {
          for (const each of rotated)
            if (!found.addRenamed(each))
              this.#intake.reached(rotatedSource(name, each.identity), DONE);
          if (before === undefined) return;
          if (isFileOf(before, stat)) return found.addCopies(before);
          found.addRenamed(before);
          found.addBetween(before);
        });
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

  /** A log that was seen empty may have been filled, copied and emptied once more, which its bytes cannot tell. */
  adoptCopies(tail: FileTail): void {
    this.#adopt(tail, (found) => found.addCopies({ ...tail.file, offset: 0 }));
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
    this.#left.leave(file, isLast ? name : undefined);
    if (isLast) this.#intake.reached(name, tail.position);
    this.#intake.reached(tail.source, DONE);
    this.#remove(tail);
  }

  #adopt(tail: FileTail, find: (found: Predecessors) => void): void {
    const found = new Predecessors(
      tail.file,
      this.#left,
      (identity) => this.#held.has(identity),
      tail.targets.map(({ exclude }) => exclude),
    );
    const { copiedMs } = tail.file;
    try {
      find(found);
      for (const file of found.files) {
        const earlier = new FileTail(tail.name, file, tail.targets, this.#intake);
        [earlier.after, tail.after] = [tail.after, earlier];
        this.#add(earlier);
        this.#leave(earlier);
      }
    } catch (error) {
      found.close();
      tail.file.copiedMs = copiedMs;
      throw error;
    }
    // With those of the others, so that after a crash all of them count or none.
    if (tail.after !== undefined) tail.save();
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
    const log = this.named.get(logNameOf(file.path))?.file;
    if (log === undefined) return false;
    const hasTurned = log.offset > 0 && log.sumsAt(log.offset).trail !== log.trail;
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
