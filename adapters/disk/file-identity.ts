/**
 * Identifies a file across renames and copies: `device:inode:trail:birth:head:copied[:finished]`.
 */
import { type Stats, statSync } from "node:fs";

export interface FileFingerprint {
  /** `device:inode` */
  readonly identity: string;
  /** CRC-32C of the last bytes before the offset, and of the first. */
  readonly trail: number;
  readonly head: number;
  /** Unix milliseconds with a fraction; 0 where the file system does not keep them. */
  readonly bornMs: number;
  /** Creation time of the last copy made before truncation; 0 if unknown. */
  readonly copiedMs: number;
  /** The file has lost its name, and this position need not be searched for. */
  readonly isFinished?: boolean;
}

export function formatFileFingerprint({
  identity,
  trail,
  bornMs,
  head,
  copiedMs,
  isFinished,
}: FileFingerprint): string {
  return `${identity}:${trail.toString(16)}:${bornMs}:${head.toString(16)}:${copiedMs}${isFinished ? ":finished" : ""}`;
}

/** Returns undefined for other sources' positions and for promtail's, which have no fingerprint. */
export function parseFileFingerprint(text: string): FileFingerprint | undefined {
  const [device, inode, trail = "", born, head = "", copied, finished] = text.split(":");
  if (copied === undefined) return undefined;
  return {
    identity: `${device}:${inode}`,
    trail: Number.parseInt(trail, 16),
    head: Number.parseInt(head, 16),
    bornMs: Number(born),
    copiedMs: Number(copied),
    isFinished: finished !== undefined,
  };
}

export function formatFileId({ dev, ino }: Pick<Stats, "dev" | "ino">): string {
  return `${dev}:${ino}`;
}

/** Inodes are used again, and devices may have other numbers after a boot. */
export function matchesFileId(
  { identity, bornMs }: Pick<FileFingerprint, "identity" | "bornMs">,
  stat: Stats,
): boolean {
  if (bornMs > 0 && stat.birthtimeMs === bornMs) return identity.endsWith(`:${stat.ino}`);
  // Some systems without birth times report ctime instead.
  const isUnknown = bornMs === 0 || stat.birthtimeMs === 0 || stat.birthtimeMs === stat.ctimeMs;
  return isUnknown && identity === formatFileId(stat);
}

/** Returns undefined if the path is missing or inaccessible. */
export function tryStat(path: string): Stats | undefined {
  try {
    return statSync(path, { throwIfNoEntry: false });
  } catch {
    return undefined;
  }
}
