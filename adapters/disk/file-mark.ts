/** By what a file is known again under another name, and a copy of it: `device:inode:trail:birth:head:copied[:finished]`. */
import { type Stats, statSync } from "node:fs";

export interface FileMark {
  /** `device:inode` */
  readonly identity: string;
  /** CRC-32C of the last bytes before the offset, and of the first. */
  readonly trail: number;
  readonly head: number;
  /** Unix milliseconds with a fraction; 0 where the file system does not keep them. */
  readonly bornMs: number;
  /** When the last copy was born that was made before the file was emptied; 0 when none is known. */
  readonly copiedMs: number;
  /** The file has lost its name, and this position need not be searched for. */
  readonly isFinished?: boolean;
}

export function printMark({
  identity,
  trail,
  bornMs,
  head,
  copiedMs,
  isFinished,
}: FileMark): string {
  return `${identity}:${trail.toString(16)}:${bornMs}:${head.toString(16)}:${copiedMs}${isFinished ? ":finished" : ""}`;
}

/** Undefined for that of another source, and for promtail's positions, which have none. */
export function parseMark(text: string): FileMark | undefined {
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

export function identityOf({ dev, ino }: Pick<Stats, "dev" | "ino">): string {
  return `${dev}:${ino}`;
}

/** Inodes are used again, and devices may have other numbers after a boot. */
export function isFileOf(
  { identity, bornMs }: Pick<FileMark, "identity" | "bornMs">,
  stat: Stats,
): boolean {
  if (bornMs > 0 && stat.birthtimeMs === bornMs) return identity.endsWith(`:${stat.ino}`);
  // Where births are not kept, some systems give the last change in their place.
  const isUnknown = bornMs === 0 || stat.birthtimeMs === 0 || stat.birthtimeMs === stat.ctimeMs;
  return isUnknown && identity === identityOf(stat);
}

/** Undefined for what is not there or may not be looked at. */
export function statOf(path: string): Stats | undefined {
  try {
    return statSync(path, { throwIfNoEntry: false });
  } catch {
    return undefined;
  }
}
