/**
 * File fingerprints, which let the agent recognise a log file after it was renamed or copied. A
 * fingerprint is saved with the read offset, in the format
 * `device:inode:tailChecksum:createdMs:headChecksum@seenMs:lastCopyCreatedMs[:finished]`. A saved
 * fingerprint may lack `@seenMs`.
 */
import { type Stats, statSync } from "node:fs";
import { dirname } from "node:path";

export interface FileFingerprint {
  /** The file's device and inode numbers, formatted as `device:inode`. */
  readonly identity: string;
  /** The CRC-32C of the bytes just before the read offset. */
  readonly tailChecksum: number;
  /** The CRC-32C of the first bytes of the file. */
  readonly headChecksum: number;
  /**
   * The file's creation time in fractional Unix milliseconds, or 0 if the file system does not
   * record it.
   */
  readonly createdMs: number;
  /** For copy-and-truncate log rotation, the creation time of the latest copy, or 0 if unknown. */
  readonly lastCopyCreatedMs: number;
  /** When the file last had the content that the checksums describe, or 0 if unknown. */
  readonly seenMs: number;
  /** True if the file is no longer at its path and the agent need not look for it elsewhere. */
  readonly isFinished?: boolean;
}

export function formatFileFingerprint({
  identity,
  tailChecksum,
  createdMs,
  headChecksum,
  lastCopyCreatedMs,
  seenMs,
  isFinished,
}: FileFingerprint): string {
  const prefix = `${identity}:${tailChecksum.toString(16)}:${createdMs}:${headChecksum.toString(16)}`;
  return `${prefix}@${seenMs}:${lastCopyCreatedMs}${isFinished ? ":finished" : ""}`;
}

/**
 * Parses a saved fingerprint. Returns undefined if the text is not one, as in a position saved by
 * promtail or by a source other than a file.
 */
export function parseFileFingerprint(text: string): FileFingerprint | undefined {
  const [device, inode, tailChecksum = "", created, head = "", lastCopyCreated, finished] =
    text.split(":");
  if (lastCopyCreated === undefined) return undefined;
  return {
    identity: `${device}:${inode}`,
    tailChecksum: Number.parseInt(tailChecksum, 16),
    headChecksum: Number.parseInt(head, 16),
    createdMs: Number(created),
    lastCopyCreatedMs: Number(lastCopyCreated),
    seenMs: Number(head.split("@")[1] ?? 0),
    isFinished: finished !== undefined,
  };
}

export function formatFileId({ dev, ino }: Pick<Stats, "dev" | "ino">): string {
  return `${dev}:${ino}`;
}

/**
 * Whether `stat` describes the fingerprinted file. Creation times are compared where available,
 * because inodes are reused and device numbers can change after a reboot.
 */
export function matchesFileId(
  { identity, createdMs }: Pick<FileFingerprint, "identity" | "createdMs">,
  stat: Stats,
  path: string,
): boolean {
  if (createdMs > 0 && stat.birthtimeMs === createdMs) return identity.endsWith(`:${stat.ino}`);
  // Some systems without birth times report ctime instead. Elsewhere, the two are equal for a new
  // file too, but not for the directory in which it was created.
  const lacksBirthTime = (other = stat) => [0, other.ctimeMs].includes(other.birthtimeMs);
  return (
    identity === formatFileId(stat) &&
    (createdMs === 0 || (lacksBirthTime() && lacksBirthTime(tryStat(dirname(path)))))
  );
}

/** Returns undefined if the path is missing or inaccessible. */
export function tryStat(path: string): Stats | undefined {
  try {
    return statSync(path, { throwIfNoEntry: false });
  } catch {
    return undefined;
  }
}
