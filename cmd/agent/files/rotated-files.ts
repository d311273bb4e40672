/**
 * Finds the rotated files of a log that may still have unread lines. Each one is "adopted": opened
 * at the right offset, to be read under the log's name.
 *
 * If the log was rotated by renaming, the original is found under any name in the directory. If it
 * was copied and truncated, the copy is recognised by its content. In both cases, the files of
 * later rotations are adopted too.
 */

import { readdirSync, realpathSync, type Stats } from "node:fs";
import { basename, dirname, extname, join, resolve } from "node:path";
import { formatFileId, matchesFileId, tryStat } from "../../../adapters/disk/file-identity.ts";
import { GlobScan, matchesPattern } from "../../../adapters/disk/glob.ts";
import { FileMoved, TailedFile } from "../../../adapters/disk/tailed-file.ts";
import {
  FILE_TIME_LAG_MS,
  type FilePosition,
  isAmbiguous,
  type SavedOffsets,
  SHORT_LOG_BYTES,
} from "./saved-offsets.ts";
import type { FileTarget } from "./tailer.ts";
import { isCompressedName } from "./text-check.ts";

interface Candidate {
  readonly file: TailedFile;
  readonly stat: Stats;
}

export interface CompressedFile {
  readonly path: string;
  readonly modifiedMs: number;
  /** Whether this file's name puts it in the same rotation series as a recognised file. */
  isInSameSeriesAs(confirmedRotation: CompressedFile): boolean;
}

/**
 * One scan of a log's directory. Methods throw FileMoved if files are renamed during the scan; the
 * caller must then scan again.
 */
export class RotatedFiles {
  /** The file that currently has the log's name, if there is one. */
  readonly #log: TailedFile | undefined;
  readonly #savedOffsets: SavedOffsets;
  readonly #isTailed: (identity: string) => boolean;
  readonly #targets: readonly FileTarget[];
  readonly #excludes: readonly string[];
  /** The identities of the files that `#excludes` match, computed on first use. */
  #excluded: ReadonlySet<string> | undefined;
  readonly #folder: string;
  readonly #name: string;
  /** Files whose names look like rotations of the log, oldest first. */
  readonly #siblings: readonly Candidate[];
  readonly #adopted = new Map<string, TailedFile>();

  /** `isTailed` identifies files that are already being read. */
  constructor(
    name: string,
    log: TailedFile | undefined,
    savedOffsets: SavedOffsets,
    isTailed: (identity: string) => boolean,
    targets: readonly FileTarget[],
  ) {
    this.#targets = targets;
    this.#excludes = targets.map(({ exclude }) => exclude).filter((glob) => glob !== "");
    const path = tryOrDefault(() => realpathSync(name), name);
    this.#log = log;
    this.#savedOffsets = savedOffsets;
    this.#isTailed = isTailed;
    this.#folder = dirname(path);
    this.#name = basename(path);
    this.#siblings = this.#listSiblings();
  }

  /** The adopted files, open and at their offsets, oldest first. */
  get files(): TailedFile[] {
    // Not every file system changes a directory's time with its entries.
    lastListing = undefined;
    const currentSiblings = this.#listSiblings();
    const toSignature = (all: readonly Candidate[]) =>
      all.map(({ file }) => file.path + file.identity).join();
    if (toSignature(currentSiblings) !== toSignature(this.#siblings))
      throw new FileMoved(`files in ${this.#folder} are being renamed`);
    return [...this.#adopted.values()].sort((a, b) => a.createdMs - b.createdMs);
  }

  /**
   * Lists the compressed rotations, oldest first. A file is skipped while its uncompressed original
   * exists, because compression may still be in progress.
   */
  listCompressed(): CompressedFile[] {
    return this.#listSiblings({ isCompressed: true })
      .filter(({ file }) => tryStat(stripExtension(file.path)) === undefined)
      .map(({ file: { path, identity }, stat }) => {
        const isExcluded =
          this.#isExcluded(identity) ||
          this.#excludes.some((glob) => matchesPattern(resolve(glob), stripExtension(path)));
        return {
          path,
          modifiedMs: stat.mtimeMs,
          isInSameSeriesAs: (confirmedRotation: CompressedFile) =>
            !isExcluded &&
            this.#isSameSeries(stripExtension(path), stripExtension(confirmedRotation.path)),
        };
      })
      .sort((a, b) => a.modifiedMs - b.modifiedMs);
  }

  close(): void {
    for (const file of this.#adopted.values()) file.close();
  }

  /** Adopts the renamed file for a position. Returns false if it is not found. */
  adoptRenamed(position: FilePosition): boolean {
    if (this.#isTailed(position.identity) || this.#adopted.has(position.identity)) return true;
    const isMatch = ({ file, stat }: Candidate) => matchesFileId(position, stat, file.path);
    const candidate =
      this.#siblings.find(isMatch) ?? this.#listCandidates(() => true).find(isMatch);
    if (candidate === undefined || compareContent(candidate.file, position) !== "same")
      return false;
    this.#adopt(candidate, position.offset);
    return true;
  }

  /** Adopts files that were created and rotated again before the agent saw them. */
  adoptIntermediate(position: FilePosition): void {
    const { createdMs } = position;
    // Without creation times, such files cannot be told from older rotations.
    if (createdMs === 0) return;
    const confirmedRotation = this.#siblings.find(({ file, stat }) =>
      matchesFileId(position, stat, file.path),
    );
    // File timestamps are coarse, so both bounds are inclusive.
    for (const candidate of this.#siblings)
      if (
        candidate.file.createdMs >= createdMs &&
        candidate.file.createdMs <= (this.#log?.createdMs ?? Infinity) &&
        this.#mayAdopt(candidate, confirmedRotation)
      )
        this.#adopt(candidate, 0);
  }

  /** Whether a log that still fits an ambiguous position may have been copied and truncated. */
  mayHaveCopy(log: TailedFile, position: FilePosition): boolean {
    return this.#mayBeCompressed(position) || this.#findFirstCopy(log, position) !== undefined;
  }

  #mayBeCompressed({ seenMs }: FilePosition): boolean {
    return this.listCompressed().some(({ modifiedMs }) => modifiedMs > seenMs);
  }

  #findFirstCopy(log: TailedFile, position: FilePosition): Candidate | undefined {
    return this.#siblings.find(
      (candidate) =>
        this.#mayBeNewCopy(candidate, log, position) &&
        // Every file fits offset 0, so there the name has to decide.
        (position.offset > 0 || this.#mayAdopt(candidate, candidate)) &&
        compareContent(candidate.file, position) === "same" &&
        !isCopyOf(candidate.file, log) &&
        !this.#isKnown(candidate),
    );
  }

  /** Whether a file's name and times fit a copy that was made after the position was reached. */
  #mayBeNewCopy(candidate: Candidate, log: TailedFile, position: FilePosition): boolean {
    const { path, createdMs, mtimeMs } = candidate.file;
    const { seenMs, lastCopyCreatedMs, offset } = position;
    if (lastCopyCreatedMs > 0 && createdMs > lastCopyCreatedMs && this.#mayAdopt(candidate))
      return true;
    if (isOverwritten(candidate, position)) return true;
    if (!hasNumberBeforeExtension(this.#name, basename(path))) return createdMs > seenMs;
    // This may be another log. A copy is complete before its log is truncated, and a file that a
    // target matches is read under its own name.
    const isOtherLog =
      mtimeMs > log.mtimeMs ||
      (offset === 0 && /-\d+\.\w+$/.test(path)) ||
      this.#targets.some((target) => matchesPattern(resolve(target.path), path));
    return createdMs > seenMs && !isOtherLog;
  }

  #isKnown({ file, stat }: Candidate): boolean {
    if (this.#isTailed(file.identity)) return true;
    return Boolean(tryRead(file, () => this.#savedOffsets.resume(file, stat))?.offset);
  }

  /**
   * Adopts the copy that matches a position and any later copies, and records the newest in
   * `log.lastCopyCreatedMs`. Returns false if no copy matches.
   */
  adoptCopies(log: TailedFile, position: FilePosition): boolean {
    // Consider the files created after the last known copy, and those of unknown age.
    const newer = this.#siblings.filter(
      (candidate) =>
        candidate.file.createdMs > position.lastCopyCreatedMs ||
        !candidate.file.createdMs ||
        isOverwritten(candidate, position),
    );
    const findCopy = (match: string) =>
      newer.findLast(({ file }) => compareContent(file, position) === match);
    // Lines written between the copy and the truncation may have been read, but are not in the
    // copy.
    let matchingCopy =
      position.offset === 0 ? undefined : (findCopy("same") ?? findCopy("shorter"));
    // Several copies may fit an ambiguous position. It belongs to the first that was made after it.
    if (isAmbiguous(position))
      matchingCopy = this.#mayBeCompressed(position)
        ? undefined
        : (this.#findFirstCopy(log, position) ?? matchingCopy);
    // Files created after this time count as later copies. If no time is known, none does.
    const copiedMs =
      matchingCopy && Math.max(matchingCopy.file.createdMs, matchingCopy.file.mtimeMs);
    const sinceMs = position.lastCopyCreatedMs || copiedMs || position.seenMs || Infinity;
    log.lastCopyCreatedMs = position.lastCopyCreatedMs;
    for (const candidate of newer) {
      const { file } = candidate;
      const isMatchingCopy = candidate === matchingCopy;
      const isLaterCopy =
        !isMatchingCopy &&
        file.createdMs > sinceMs &&
        !isCopyOf(file, log) &&
        this.#mayAdopt(candidate, matchingCopy);
      if (!isMatchingCopy && !isLaterCopy) continue;
      this.#adopt(candidate, isMatchingCopy ? Math.min(position.offset, file.size) : 0);
      log.lastCopyCreatedMs = Math.max(log.lastCopyCreatedMs, file.createdMs);
    }
    return matchingCopy !== undefined;
  }

  /** Whether to adopt a file when its name is the only evidence that it belongs to this log. */
  #mayAdopt({ file }: Candidate, confirmedRotation?: Candidate): boolean {
    // If the confirmed rotation is not among the plain files, it has been compressed.
    const example =
      confirmedRotation?.file.path ?? stripExtension(this.listCompressed().at(-1)?.path ?? "");
    return this.#isSameSeries(file.path, example) && !this.#isExcluded(file.identity);
  }

  /**
   * Whether `path` is named like a rotation of this log. A name like `app.1.log` could be an
   * unrelated log, so it is accepted only if a confirmed rotation follows the same naming scheme.
   */
  #isSameSeries(path: string, confirmedRotation: string): boolean {
    if (path === confirmedRotation && REUSED_SUFFIX.test(path)) return true;
    if (!hasNumberBeforeExtension(this.#name, basename(path)))
      return addsOnlyCounterOrDate(this.#name, basename(path));
    const stripNumber = (filePath: string) => basename(filePath).replace(/\d{1,3}(?=\.\w+$)/, "");
    return stripNumber(path) === stripNumber(confirmedRotation);
  }

  /** Compares files by identity and not by path, because links give a file several paths. */
  #isExcluded(identity: string): boolean {
    this.#excluded ??= new Set(
      this.#excludes
        .flatMap((glob) => new GlobScan().expand(resolve(glob)))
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
    if (this.#savedOffsets.resume(file, stat) === undefined) file.seek(offset);
  }

  #listSiblings({ isCompressed = false } = {}): Candidate[] {
    const stem = stripExtension(this.#name);
    // The first test is far cheaper, and rejects most names of a large directory.
    const isSibling = (name: string) =>
      name.startsWith(stem) &&
      mayBeRotationOf(this.#name, isCompressed ? stripExtension(name) : name);
    return this.#listCandidates(isSibling, { isCompressed });
  }

  /**
   * Lists the wanted files other than the log, oldest first. `isCompressed` selects compressed
   * names instead of plain ones.
   */
  #listCandidates(isWanted: (name: string) => boolean, { isCompressed = false } = {}): Candidate[] {
    const names = tryOrDefault(() => listFolder(this.#folder), []);
    const candidates = names.filter(isWanted).flatMap((name) => {
      if (isCompressedName(name) !== isCompressed) return [];
      const path = join(this.#folder, name);
      const stat = tryStat(path);
      const isOther = stat?.isFile() && formatFileId(stat) !== this.#log?.identity;
      return isOther ? [{ file: new TailedFile(path, stat!), stat: stat! }] : [];
    });
    return candidates.sort((a, b) => a.file.createdMs - b.file.createdMs);
  }
}

let lastListing: { folder: string; changedMs: number; names: readonly string[] } | undefined;

/** Every write to a short log causes a scan, and its directory may have thousands of such logs. */
function listFolder(folder: string): readonly string[] {
  const changedMs = tryStat(folder)?.ctimeMs ?? Infinity;
  if (lastListing?.folder === folder && lastListing.changedMs === changedMs)
    return lastListing.names;
  // A further change within the same tick would leave the directory's time as it is.
  const isSettled = Date.now() - changedMs > FILE_TIME_LAG_MS;
  const names = readdirSync(folder);
  if (isSettled) lastListing = { folder, changedMs, names };
  return names;
}

function stripExtension(path: string): string {
  return path.slice(0, path.length - extname(path).length);
}

/** Matches the endings of copies that a script overwrites at each rotation. */
const REUSED_SUFFIX = /(?:\.[01]|[._-](?:old|bak|prev|backup|save)|~)$/;

/** Whether a copy with a reused name was written after the position. Its creation time is older. */
function isOverwritten({ file }: Candidate, { seenMs }: FilePosition): boolean {
  return seenMs > 0 && file.mtimeMs > seenMs && REUSED_SUFFIX.test(file.path);
}

/** Matches endings such as `.1`, `-20261224`, `.old` and `~`. */
const ANY_ROTATION_SUFFIX = /(?:[.-]\d[\d_.-]*|[._-](?:old|bak|prev|backup|save)|~)$/;
/** Matches a number or date before the extension, as in `app-20261224.log`. */
const ROTATION_INFIX = /[.-]\d[\dT_.-]*(?=\.[a-z]\w*$)/i;

/** The logs that a file may be a rotation of: `app.log` for `app.log.1`, `app.log.old` and `app-20261224.log`. */
export function guessOriginalNames(path: string): string[] {
  const match = ANY_ROTATION_SUFFIX.exec(path) ?? ROTATION_INFIX.exec(path);
  if (match === null) return [];
  const extension = path.slice(match.index + match[0].length);
  // The log's own name may end in digits, so cut at each separator: `app-1.2` gives `app` and
  // `app-1`.
  return Array.from(
    match[0].matchAll(/^.|[.-]/g),
    ({ index }) => path.slice(0, match.index + index) + extension,
  );
}

/** Whether `name` is `log` with a number before the extension, like `app.1.log` or `app-1.log`. */
export function hasNumberBeforeExtension(log: string, name: string): boolean {
  return name !== log && name.replace(/[.-]\d{1,3}(?=\.\w+$)/, "") === log;
}

/** Whether a name is similar enough to justify checking the file's inode or content. */
export function mayBeRotationOf(log: string, name: string): boolean {
  const stem = stripExtension(log);
  if (!name.startsWith(stem)) return false;
  if (hasNumberBeforeExtension(log, name)) return true;
  if (name.startsWith(log)) return ANY_ROTATION_SUFFIX.exec(name.slice(log.length))?.index === 0;
  // The remaining form has a date before the extension, like `app-2026-12-24.log`.
  return name.endsWith(extname(log)) && /^[.-]20\d\d-?\d\d-?\d\d/.test(name.slice(stem.length));
}

/** A counter, a Unix time, or a date with an optional time and counter. */
const COUNTER_OR_DATE_SUFFIX = /^(?:[.-]\d+|[.-]20\d\d[-_.]?\d\d[-_.]?\d\d(?:[T_.-]?\d)*)$/;

/**
 * Whether `name` adds only a counter or date to `log`. Unlike `mayBeRotationOf`, this rejects
 * `app.log-10.0.0.7` and `app-2024-05-14-audit.log`.
 */
function addsOnlyCounterOrDate(log: string, name: string): boolean {
  // The length of the extension that follows the added part. It is 0 if the part was appended to
  // the whole name.
  const extension = name.startsWith(log) ? 0 : extname(log).length;
  return COUNTER_OR_DATE_SUFFIX.test(name.slice(log.length - extension, name.length - extension));
}

/**
 * Whether a file starts with the same bytes as the current log, as a copy does until the log is
 * truncated.
 */
export function isCopyOf(file: TailedFile, log: TailedFile): boolean {
  const head = tryRead(file, () => file.readBytesAt(0, COMPARED_BYTES));
  return startsWith(log, head);
}

export const COMPARED_BYTES = 2 * SHORT_LOG_BYTES;

export function startsWith(log: TailedFile, head: Uint8Array | undefined): boolean {
  const logHead = tryRead(log, () => log.readBytesAt(0, COMPARED_BYTES));
  return head?.every((byte, index) => byte === logHead?.[index]) ?? false;
}

/**
 * Compares a file with the checksums of a saved position. "shorter" means that the start matches,
 * but the file ends before the offset.
 */
export function compareContent(
  file: TailedFile,
  position: FilePosition,
): "same" | "shorter" | "different" {
  const checksums = tryRead(file, () => file.checksumsAt(position.offset));
  if (checksums?.headChecksum !== position.headChecksum) return "different";
  if (file.size < position.offset) return "shorter";
  return checksums.tailChecksum === position.tailChecksum ? "same" : "different";
}

/**
 * Runs `read`, then closes the file if it was closed before. Returns undefined if the file is
 * unreadable.
 */
function tryRead<T>(file: TailedFile, read: () => T): T | undefined {
  const { isClosed } = file;
  try {
    return tryOrDefault(read, undefined);
  } finally {
    if (isClosed) file.close();
  }
}

function tryOrDefault<T>(read: () => T, fallback: T): T {
  try {
    return read();
  } catch (error) {
    if (error instanceof FileMoved) throw error;
    return fallback;
  }
}
