/**
 * Remembers the offset at which to resume each log file. Files are looked up by identity (inode) as
 * well as by name, and verified by checksums, so that an offset follows its file through a
 * rotation.
 */
import type { Stats } from "node:fs";
import {
  type FileFingerprint,
  formatFileFingerprint,
  matchesFileId,
  parseFileFingerprint,
} from "../../../adapters/disk/file-identity.ts";
import type { TailedFile } from "../../../adapters/disk/tailed-file.ts";
import { type Position, parseRotatedSource } from "../../../core/agent/positions.ts";

/** A byte offset, with the fingerprint that identifies its file. */
export interface FilePosition extends FileFingerprint {
  readonly offset: number;
}

/** Other files of a log may begin with this many equal bytes, such as a header. */
export const SHORT_LOG_BYTES = 2048;

/** A file's times come from a coarse clock, which may be this far behind the agent's. */
export const FILE_TIME_LAG_MS = 20;

/** Whether too little was read to tell the file by its checksums, so that `seenMs` has to help. */
export function isAmbiguous({ offset, seenMs }: FilePosition): boolean {
  return offset < SHORT_LOG_BYTES && seenMs > 0;
}

/** Converts to the form that is saved on disk, in which `mark` holds the fingerprint. */
export function toPosition(position: FilePosition): Position {
  return { offset: `${position.offset}`, mark: formatFileFingerprint(position) };
}

/** Ends the mark of a position within the lines that a file had when the collector first found it. */
export const IMPORT_SUFFIX = " import";

/** How many files are tracked in addition to those loaded at startup. */
const MAX_EXTRA_FILES = 20_000;

export class SavedOffsets {
  /** The position of the last file that had each name. */
  readonly #byName = new Map<string, FilePosition>();
  readonly #byIdentity = new Map<string, FilePosition>();
  /** Rotated files that were still being read at the last shutdown, by their original name. */
  readonly #rotated = new Map<string, FilePosition[]>();
  /** Offsets written by promtail, which do not identify the file. */
  readonly #promtailOffsets = new Map<string, string>();
  readonly #maxEntries: number;
  /** Names that were being read at the last shutdown and have not been resumed. */
  readonly namesToResume = new Set<string>();
  /** Names whose file the last run had read to its end at least once. */
  readonly followedNames = new Set<string>();

  constructor(saved: ReadonlyMap<string, Position>) {
    this.#maxEntries = saved.size + MAX_EXTRA_FILES;
    for (const [source, { offset, mark }] of saved) {
      const fingerprint = parseFileFingerprint(mark.replace(IMPORT_SUFFIX, ""));
      if (fingerprint === undefined) {
        this.#promtailOffsets.set(source, offset);
        continue;
      }
      const position = { ...fingerprint, offset: Number(offset) };
      const name = parseRotatedSource(source);
      if (name === undefined) this.#byName.set(source, position);
      else this.#rotated.set(name, [...this.getRotated(name), position]);
      if (name === undefined && !mark.endsWith(IMPORT_SUFFIX)) this.followedNames.add(source);
      if (!position.isFinished) this.namesToResume.add(name ?? source);
      const other = this.#byIdentity.get(position.identity);
      if (other === undefined || isLater(position, other))
        this.#byIdentity.set(position.identity, position);
    }
  }

  /**
   * Remembers a position under the file's identity. Pass `name` as well if this is the most recent
   * file to have had that name.
   */
  record(
    {
      identity,
      offset,
      headChecksum,
      tailChecksum,
      createdMs,
      lastCopyCreatedMs,
      seenMs,
      isFinished = false,
    }: FilePosition,
    name?: string,
  ): void {
    // Copy the fields, because the argument may be a TailedFile that keeps changing.
    const position = {
      identity,
      offset,
      headChecksum,
      tailChecksum,
      createdMs,
      lastCopyCreatedMs,
      seenMs,
      isFinished,
    };
    this.#setBounded(this.#byIdentity, identity, position);
    if (name !== undefined) this.#setBounded(this.#byName, name, position);
  }

  getLast(name: string): FilePosition | undefined {
    return this.#byName.get(name);
  }

  getRotated(name: string): readonly FilePosition[] {
    return this.#rotated.get(name) ?? [];
  }

  /** Seeks a file to its saved position, if one matches, and returns that position. */
  resume(
    file: TailedFile,
    stat: Stats,
    ...candidates: (FilePosition | undefined)[]
  ): FilePosition | undefined {
    for (const position of new Set([...candidates, this.#byIdentity.get(file.identity)])) {
      if (
        position === undefined ||
        !matchesFileId(position, stat, file.path) ||
        position.offset > stat.size
      )
        continue;
      const { headChecksum, tailChecksum } = file.checksumsAt(position.offset);
      if (headChecksum !== position.headChecksum || tailChecksum !== position.tailChecksum)
        continue;
      file.seek(position.offset, position);
      file.lastCopyCreatedMs = position.lastCopyCreatedMs;
      return position;
    }
    return undefined;
  }

  /** Seeks a file to promtail's offset for its name. Throws if the offset is not a number. */
  resumeFromPromtail(name: string, file: TailedFile): void {
    const offset = this.#promtailOffsets.get(name);
    if (offset === undefined) return;
    if (!/^\d+$/.test(offset)) throw new Error(`its position is "${offset}", want a number`);
    if (Number(offset) <= file.size) file.seek(Number(offset));
  }

  /** Records that no file has this name and that its rotated files have been handled. */
  markFinished(name: string): void {
    const last = this.getLast(name);
    if (last !== undefined) this.#byName.set(name, { ...last, isFinished: true });
    this.#rotated.delete(name);
    this.namesToResume.delete(name);
  }

  /** Drops the saved state of a file that is now being tailed. */
  markStarted(name: string, { identity }: TailedFile): void {
    for (const positions of [
      this.#byName,
      this.#rotated,
      this.#promtailOffsets,
      this.namesToResume,
    ])
      positions.delete(name);
    this.#byIdentity.delete(identity);
  }

  /** Sets an entry, and evicts the oldest one if the map is over its size limit. */
  #setBounded(positions: Map<string, FilePosition>, key: string, position: FilePosition): void {
    // Deleting first moves the key to the end of the map's order.
    positions.delete(key);
    positions.set(key, position);
    if (positions.size > this.#maxEntries) positions.delete(positions.keys().next().value!);
  }
}

/** Inodes are reused, so the newer file wins. Within one file, the larger offset does. */
function isLater(position: FilePosition, other: FilePosition): boolean {
  if (position.createdMs !== other.createdMs) return position.createdMs > other.createdMs;
  return position.offset > other.offset;
}
