/**
 * The files that hold what a log had before it was rotated, and that may not be read to their end:
 *
 *   by rename          the file that had the name, wherever it is in the folder, and those that had it after that one
 *   by copy-truncate   the copy, known by its bytes, and the copies that were made after it
 */

import { readdirSync, realpathSync, type Stats } from "node:fs";
import { basename, dirname, extname, join, resolve } from "node:path";
import { identityOf, isFileOf, statOf } from "../../../../adapters/disk/file-mark.ts";
import { FileRound, matchesPattern } from "../../../../adapters/disk/matching-files.ts";
import { Moved, TailedFile } from "../../../../adapters/disk/tailed-file.ts";
import type { LeftFiles, Place } from "./left-files.ts";
import { HEAD_BYTES, isPackedName } from "./text-kind.ts";

interface Found {
  readonly file: TailedFile;
  readonly stat: Stats;
}

export interface CompressedFile {
  readonly path: string;
  readonly modifiedMs: number;
  /** Whether its name is reason enough to read it, given a file that is known to be the old log. */
  follows(known: CompressedFile): boolean;
}

/** One look into the folder of a log. Everything throws Moved when names change meanwhile: then it is to be done again. */
export class Predecessors {
  /** Undefined while no file has the name. */
  readonly #log: TailedFile | undefined;
  readonly #left: LeftFiles;
  readonly #isHeld: (identity: string) => boolean;
  readonly #excludes: readonly string[];
  #excluded: ReadonlySet<string> | undefined;
  readonly #folder: string;
  readonly #name: string;
  /** Those that are called as rotated logs are, the oldest first. */
  readonly #siblings: readonly Found[];
  readonly #taken = new Map<string, TailedFile>();

  /** `isHeld` tells the files that are read already; `excludes` are the exclusion globs of the log's targets. */
  constructor(
    name: string,
    log: TailedFile | undefined,
    left: LeftFiles,
    isHeld: (identity: string) => boolean,
    excludes: readonly string[],
  ) {
    this.#excludes = excludes.filter((glob) => glob !== "");
    const path = orElse(() => realpathSync(name), name);
    this.#log = log;
    this.#left = left;
    this.#isHeld = isHeld;
    this.#folder = dirname(path);
    this.#name = basename(path);
    this.#siblings = this.#list((name) => isRotationOf(this.#name, name));
  }

  /** Open and at their offsets, the oldest first. */
  get files(): TailedFile[] {
    const now = this.#list((name) => isRotationOf(this.#name, name));
    const text = (all: readonly Found[]) => all.map(({ file }) => file.path + file.identity).join();
    if (text(now) !== text(this.#siblings)) throw new Moved(`names in ${this.#folder} change`);
    return [...this.#taken.values()].sort((a, b) => a.bornMs - b.bornMs);
  }

  /** Compressed rotations, oldest first. One whose plain file still exists may be incomplete. */
  compressed(): CompressedFile[] {
    const plain = (path: string) => path.slice(0, -extname(path).length);
    return this.#list((name) => isRotationOf(this.#name, plain(name)), true)
      .filter(({ file }) => statOf(plain(file.path)) === undefined)
      .map(({ file: { path, identity }, stat }) => {
        const isExcluded =
          this.#isExcluded(identity) ||
          this.#excludes.some((glob) => matchesPattern(resolve(glob), plain(path)));
        return {
          path,
          modifiedMs: stat.mtimeMs,
          follows: (known: CompressedFile) =>
            !isExcluded && this.#isSameSeries(plain(path), plain(known.path)),
        };
      })
      .sort((a, b) => a.modifiedMs - b.modifiedMs);
  }

  close(): void {
    for (const file of this.#taken.values()) file.close();
  }

  /** False when that file is nowhere. */
  addRenamed(place: Place): boolean {
    if (this.#isHeld(place.identity) || this.#taken.has(place.identity)) return true;
    const isIt = ({ stat }: Found) => isFileOf(place, stat);
    const found = this.#siblings.find(isIt) ?? this.#list(() => true).find(isIt);
    if (found === undefined || likeness(found.file, place) !== "whole") return false;
    this.#take(found, place.offset);
    return true;
  }

  /** Those that were rotated again before anybody looked. */
  addBetween(place: Place): void {
    const { bornMs } = place;
    if (bornMs === 0) return;
    const known = this.#siblings.find(({ stat }) => isFileOf(place, stat));
    // The clock of files is coarse, so that both ends may be among them.
    for (const found of this.#siblings)
      if (
        found.file.bornMs >= bornMs &&
        found.file.bornMs <= (this.#log?.bornMs ?? Infinity) &&
        this.#mayAdopt(found, known)
      )
        this.#take(found, 0);
  }

  /** Of the log as it was at a place, and later ones. The log then knows of the last. False when the first is not found. */
  addCopies(log: TailedFile, place: Place): boolean {
    const newer = this.#siblings.filter(({ file }) => file.bornMs > place.copiedMs || !file.bornMs);
    const like = (how: string) => newer.findLast(({ file }) => likeness(file, place) === how);
    // Lines that came between copying and emptying may have been read, and are not in the copy.
    const own = place.offset === 0 ? undefined : (like("whole") ?? like("shorter"));
    const sinceMs = place.copiedMs || own?.file.bornMs || Number.POSITIVE_INFINITY;
    log.copiedMs = place.copiedMs;
    for (const found of newer) {
      const { file } = found;
      if (
        found !== own &&
        (file.bornMs <= sinceMs || isCopyOf(file, log) || !this.#mayAdopt(found, own))
      )
        continue;
      this.#take(found, found === own ? Math.min(place.offset, file.size) : 0);
      log.copiedMs = file.bornMs;
    }
    return own !== undefined;
  }

  /** For a file that only its name ties to the log. */
  #mayAdopt({ file }: Found, known: Found | undefined): boolean {
    return this.#isSameSeries(file.path, known?.file.path) && !this.#isExcluded(file.identity);
  }

  /** `app.1.log` could be another log, so it counts only when the file `known` to be the old log got such a name too. */
  #isSameSeries(path: string, known = ""): boolean {
    if (!isNumbered(this.#name, basename(path)))
      return hasRotationSuffix(this.#name, basename(path));
    const shape = (each: string) => basename(each).replace(/\d{1,3}(?=\.\w+$)/, "");
    return shape(path) === shape(known);
  }

  /** Exclusion goes by identity, because links give a file several paths. */
  #isExcluded(identity: string): boolean {
    this.#excluded ??= new Set(
      this.#excludes
        .flatMap((glob) => new FileRound().matching(resolve(glob)))
        .flatMap((path) => statOf(path) ?? [])
        .map(identityOf),
    );
    return this.#excluded.has(identity);
  }

  #take({ file, stat }: Found, offset: number): void {
    if (this.#isHeld(file.identity) || this.#taken.has(file.identity)) return;
    try {
      file.open();
    } catch (error) {
      if (error instanceof Moved) throw error;
      // A rotated file that we may not read must not keep us from the log.
      return;
    }
    this.#taken.set(file.identity, file);
    if (this.#left.resume(file, stat) === undefined) file.rewind(offset);
  }

  #list(isWanted: (name: string) => boolean, isCompressed = false): Found[] {
    const names = orElse(() => readdirSync(this.#folder), []);
    const found = names.flatMap((name) => {
      if (!isWanted(name) || isPackedName(name) !== isCompressed) return [];
      const path = join(this.#folder, name);
      const stat = statOf(path);
      const isOther = stat?.isFile() && identityOf(stat) !== this.#log?.identity;
      return isOther ? [{ file: new TailedFile(path, stat!), stat: stat! }] : [];
    });
    return found.sort((a, b) => a.file.bornMs - b.file.bornMs);
  }
}

const ROTATION = /(?:[.-]\d[\d_.-]*|[._-](?:old|bak|prev|backup|save)|~)$/;
const ROTATION_INFIX = /[.-]\d[\dT_.-]*(?=\.[a-z]\w*$)/i;

/** The logs that a file may be a rotation of: `app.log` for `app.log.1`, `app.log.old` and `app-20261224.log`. */
export function possibleLogs(path: string): string[] {
  const match = ROTATION.exec(path) ?? ROTATION_INFIX.exec(path);
  if (match === null) return [];
  const ending = path.slice(match.index + match[0].length);
  // The log's own name may end in digits.
  return Array.from(
    match[0].matchAll(/^.|[.-]/g),
    ({ index }) => path.slice(0, match.index + index) + ending,
  );
}

/** `app.1.log` or `app-1.log`. */
export function isNumbered(log: string, name: string): boolean {
  return name !== log && name.replace(/[.-]\d{1,3}(?=\.\w+$)/, "") === log;
}

/** Whether a name is worth a look at the file's inode or content. */
export function isRotationOf(log: string, name: string): boolean {
  if (isNumbered(log, name)) return true;
  if (name.startsWith(log)) return ROTATION.exec(name.slice(log.length))?.index === 0;
  const ending = extname(log);
  const stem = log.slice(0, log.length - ending.length);
  const isLike = name.startsWith(stem) && name.endsWith(ending);
  return isLike && /^[.-]20\d\d-?\d\d-?\d\d/.test(name.slice(stem.length));
}

/** A counter, a Unix time, or a date with an optional time and counter. */
const ROTATION_SUFFIX = /^(?:[.-]\d+|[.-]20\d\d[-_.]?\d\d[-_.]?\d\d(?:[T_.-]?\d)*)$/;

/** Stricter than `isRotationOf`: `app.log-10.0.0.7` and `app-2024-05-14-audit.log` are other logs. */
function hasRotationSuffix(log: string, name: string): boolean {
  const ending = name.startsWith(log) ? 0 : extname(log).length;
  return ROTATION_SUFFIX.test(name.slice(log.length - ending, name.length - ending));
}

/** Whether a file begins as a log does now: it is being copied, and not emptied yet. */
export function isCopyOf(file: TailedFile, log: TailedFile): boolean {
  const head = peek(file, () => file.bytesAt(0, HEAD_BYTES));
  const own = peek(log, () => log.bytesAt(0, HEAD_BYTES));
  return head?.every((byte, at) => byte === own?.[at]) ?? false;
}

/** How much a file has of what was read up to a place. */
export function likeness(file: TailedFile, place: Place): "whole" | "shorter" | "none" {
  const sums = peek(file, () => file.sumsAt(place.offset));
  if (sums?.head !== place.head) return "none";
  return file.size < place.offset ? "shorter" : sums.trail === place.trail ? "whole" : "none";
}

/** Leaves the file open or closed as it was. Undefined when it may not be read. */
function peek<T>(file: TailedFile, read: () => T): T | undefined {
  const { isAsleep } = file;
  try {
    return orElse(read, undefined);
  } finally {
    if (isAsleep) file.close();
  }
}

function orElse<T>(read: () => T, otherwise: T): T {
  try {
    return read();
  } catch (error) {
    if (error instanceof Moved) throw error;
    return otherwise;
  }
}
