/**
 * Finds the rotated files of a log that may still have unread lines.
 *
 * After a rename, these are the original file, under any name in the directory, and the files that
 * had the log's name after it. After copy-truncate, they are the copy, recognised by content, and
 * any later copies.
 */

import { readdirSync, realpathSync, type Stats } from "node:fs";
import { basename, dirname, extname, join, resolve } from "node:path";
import { formatFileId, matchesFileId, tryStat } from "../../../adapters/disk/file-identity.ts";
import { GlobScan, matchesPattern } from "../../../adapters/disk/glob.ts";
import { FileMoved, TailedFile } from "../../../adapters/disk/tailed-file.ts";
import { HEAD_BYTES, isCompressedName } from "./detect-encoding.ts";
import type { FilePosition, SavedOffsets } from "./saved-offsets.ts";

interface Candidate {
  readonly file: TailedFile;
  readonly stat: Stats;
}

export interface CompressedFile {
  readonly path: string;
  readonly modifiedMs: number;
  /** Whether this file's name puts it in the same rotation series as a recognised file. */
  follows(known: CompressedFile): boolean;
}

/**
 * One scan of a log's directory. Methods throw Moved if files are renamed meanwhile; the caller
 * must then scan again.
 */
export class RotatedFiles {
  /** Undefined while no file has the name. */
  readonly #log: TailedFile | undefined;
  readonly #savedOffsets: SavedOffsets;
  readonly #isTailed: (identity: string) => boolean;
  readonly #excludes: readonly string[];
  #excluded: ReadonlySet<string> | undefined;
  readonly #folder: string;
  readonly #name: string;
  /** Files whose names look like rotations of the log, oldest first. */
  readonly #siblings: readonly Candidate[];
  readonly #adopted = new Map<string, TailedFile>();

  /**
   * `isTailed` identifies files that are already being read; `excludes` are the exclusion globs of
   * the log's targets.
   */
  constructor(
    name: string,
    log: TailedFile | undefined,
    savedOffsets: SavedOffsets,
    isTailed: (identity: string) => boolean,
    excludes: readonly string[],
  ) {
    this.#excludes = excludes.filter((glob) => glob !== "");
    const path = orElse(() => realpathSync(name), name);
    this.#log = log;
    this.#savedOffsets = savedOffsets;
    this.#isTailed = isTailed;
    this.#folder = dirname(path);
    this.#name = basename(path);
    this.#siblings = this.#list((name) => isRotationOf(this.#name, name));
  }

  /** The adopted files, open and at their offsets, oldest first. */
  get files(): TailedFile[] {
    const now = this.#list((name) => isRotationOf(this.#name, name));
    const text = (all: readonly Candidate[]) =>
      all.map(({ file }) => file.path + file.identity).join();
    if (text(now) !== text(this.#siblings))
      throw new FileMoved(`files in ${this.#folder} are being renamed`);
    return [...this.#adopted.values()].sort((a, b) => a.bornMs - b.bornMs);
  }

  /** Compressed rotations, oldest first. One whose plain file still exists may be incomplete. */
  compressed(): CompressedFile[] {
    const plain = (path: string) => path.slice(0, -extname(path).length);
    return this.#list((name) => isRotationOf(this.#name, plain(name)), true)
      .filter(({ file }) => tryStat(plain(file.path)) === undefined)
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
    for (const file of this.#adopted.values()) file.close();
  }

  /** Adopts the renamed file for a position. Returns false if it is not found. */
  addRenamed(position: FilePosition): boolean {
    if (this.#isTailed(position.identity) || this.#adopted.has(position.identity)) return true;
    const isMatch = ({ stat }: Candidate) => matchesFileId(position, stat);
    const candidate = this.#siblings.find(isMatch) ?? this.#list(() => true).find(isMatch);
    if (candidate === undefined || compareContent(candidate.file, position) !== "whole")
      return false;
    this.#adopt(candidate, position.offset);
    return true;
  }

  /** Adopts files that were created and rotated again before the agent saw them. */
  addBetween(position: FilePosition): void {
    const { bornMs } = position;
    if (bornMs === 0) return;
    const known = this.#siblings.find(({ stat }) => matchesFileId(position, stat));
    // File timestamps are coarse, so both bounds are inclusive.
    for (const candidate of this.#siblings)
      if (
        candidate.file.bornMs >= bornMs &&
        candidate.file.bornMs <= (this.#log?.bornMs ?? Infinity) &&
        this.#mayAdopt(candidate, known)
      )
        this.#adopt(candidate, 0);
  }

  /**
   * Adopts the copy that matches a position and any later copies, and records the newest in
   * `log.copiedMs`. Returns false if no copy matches.
   */
  addCopies(log: TailedFile, position: FilePosition): boolean {
    const newer = this.#siblings.filter(
      ({ file }) => file.bornMs > position.copiedMs || !file.bornMs,
    );
    const findCopy = (match: string) =>
      newer.findLast(({ file }) => compareContent(file, position) === match);
    // Lines written between the copy and the truncation may have been read, but are not in the
    // copy.
    const matchingCopy =
      position.offset === 0 ? undefined : (findCopy("whole") ?? findCopy("shorter"));
    const sinceMs = position.copiedMs || matchingCopy?.file.bornMs || Number.POSITIVE_INFINITY;
    log.copiedMs = position.copiedMs;
    for (const candidate of newer) {
      const { file } = candidate;
      if (
        candidate !== matchingCopy &&
        (file.bornMs <= sinceMs || isCopyOf(file, log) || !this.#mayAdopt(candidate, matchingCopy))
      )
        continue;
      this.#adopt(candidate, candidate === matchingCopy ? Math.min(position.offset, file.size) : 0);
      log.copiedMs = file.bornMs;
    }
    return matchingCopy !== undefined;
  }

  /** Decides about a file that is tied to the log only by its name. */
  #mayAdopt({ file }: Candidate, known: Candidate | undefined): boolean {
    return this.#isSameSeries(file.path, known?.file.path) && !this.#isExcluded(file.identity);
  }

  /** `app.1.log` could be another log, so it counts only when the file `known` to be the old log got such a name too. */
  #isSameSeries(path: string, known = ""): boolean {
    if (!isNumbered(this.#name, basename(path)))
      return hasRotationSuffix(this.#name, basename(path));
    const shape = (filePath: string) => basename(filePath).replace(/\d{1,3}(?=\.\w+$)/, "");
    return shape(path) === shape(known);
  }

  /** Exclusion goes by identity, because links give a file several paths. */
  #isExcluded(identity: string): boolean {
    this.#excluded ??= new Set(
      this.#excludes
        .flatMap((glob) => new GlobScan().matching(resolve(glob)))
        .flatMap((path) => tryStat(path) ?? [])
        .map(formatFileId),
    );
    return this.#excluded.has(identity);
  }

  #adopt({ file, stat }: Candidate, offset: number): void {
    if (this.#isTailed(file.identity) || this.#adopted.has(file.identity)) return;
    try {
      file.open();
    } catch (error) {
      if (error instanceof FileMoved) throw error;
      // An unreadable rotated file must not prevent reading the log itself.
      return;
    }
    this.#adopted.set(file.identity, file);
    if (this.#savedOffsets.resume(file, stat) === undefined) file.rewind(offset);
  }

  #list(isWanted: (name: string) => boolean, isCompressed = false): Candidate[] {
    const names = orElse(() => readdirSync(this.#folder), []);
    const candidates = names.flatMap((name) => {
      if (!isWanted(name) || isCompressedName(name) !== isCompressed) return [];
      const path = join(this.#folder, name);
      const stat = tryStat(path);
      const isOther = stat?.isFile() && formatFileId(stat) !== this.#log?.identity;
      return isOther ? [{ file: new TailedFile(path, stat!), stat: stat! }] : [];
    });
    return candidates.sort((a, b) => a.file.bornMs - b.file.bornMs);
  }
}

const ROTATION = /(?:[.-]\d[\d_.-]*|[._-](?:old|bak|prev|backup|save)|~)$/;
const ROTATION_INFIX = /[.-]\d[\dT_.-]*(?=\.[a-z]\w*$)/i;

/** The logs that a file may be a rotation of: `app.log` for `app.log.1`, `app.log.old` and `app-20261224.log`. */
export function guessOriginalNames(path: string): string[] {
  const match = ROTATION.exec(path) ?? ROTATION_INFIX.exec(path);
  if (match === null) return [];
  const extension = path.slice(match.index + match[0].length);
  // The log's own name may end in digits.
  return Array.from(
    match[0].matchAll(/^.|[.-]/g),
    ({ index }) => path.slice(0, match.index + index) + extension,
  );
}

/** `app.1.log` or `app-1.log`. */
export function isNumbered(log: string, name: string): boolean {
  return name !== log && name.replace(/[.-]\d{1,3}(?=\.\w+$)/, "") === log;
}

/** Whether a name is similar enough to justify checking the file's inode or content. */
export function isRotationOf(log: string, name: string): boolean {
  if (isNumbered(log, name)) return true;
  if (name.startsWith(log)) return ROTATION.exec(name.slice(log.length))?.index === 0;
  const extension = extname(log);
  const stem = log.slice(0, log.length - extension.length);
  const isLike = name.startsWith(stem) && name.endsWith(extension);
  return isLike && /^[.-]20\d\d-?\d\d-?\d\d/.test(name.slice(stem.length));
}

/** A counter, a Unix time, or a date with an optional time and counter. */
const ROTATION_SUFFIX = /^(?:[.-]\d+|[.-]20\d\d[-_.]?\d\d[-_.]?\d\d(?:[T_.-]?\d)*)$/;

/** Stricter than `isRotationOf`: `app.log-10.0.0.7` and `app-2024-05-14-audit.log` are other logs. */
function hasRotationSuffix(log: string, name: string): boolean {
  const extension = name.startsWith(log) ? 0 : extname(log).length;
  return ROTATION_SUFFIX.test(name.slice(log.length - extension, name.length - extension));
}

/** Whether a file starts like the current log, which has then been copied but not yet truncated. */
export function isCopyOf(file: TailedFile, log: TailedFile): boolean {
  const head = peek(file, () => file.bytesAt(0, HEAD_BYTES));
  const logHead = peek(log, () => log.bytesAt(0, HEAD_BYTES));
  return head?.every((byte, at) => byte === logHead?.[at]) ?? false;
}

/** Checks how much of the content before a position the file contains. */
export function compareContent(
  file: TailedFile,
  position: FilePosition,
): "whole" | "shorter" | "none" {
  const sums = peek(file, () => file.checksumsAt(position.offset));
  if (sums?.head !== position.head) return "none";
  return file.size < position.offset ? "shorter" : sums.trail === position.trail ? "whole" : "none";
}

/** Leaves the file open or closed as it was. Returns undefined if it is unreadable. */
function peek<T>(file: TailedFile, read: () => T): T | undefined {
  const { isClosed } = file;
  try {
    return orElse(read, undefined);
  } finally {
    if (isClosed) file.close();
  }
}

function orElse<T>(read: () => T, fallback: T): T {
  try {
    return read();
  } catch (error) {
    if (error instanceof FileMoved) throw error;
    return fallback;
  }
}
