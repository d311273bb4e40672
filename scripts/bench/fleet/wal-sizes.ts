/** Measures the WAL directory of a running ingester, to find the moment of its longest replay. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { parseCheckpoint, parseSegmentNames } from "../../../core/storage/wal/layout.ts";
import { sum } from "../../harness/statistics.ts";

export interface WalSizes {
  /** The last complete checkpoint, and the one that is being written, if any. */
  readonly checkpointBytes: number;
  readonly partialBytes: number | undefined;
  /** The last complete checkpoint and the segments after it. */
  readonly replayBytes: number;
}

/** A checkpoint can be somewhat smaller than the one before it, and must not end unseen. */
const NEARLY_WRITTEN_FRACTION = 3 / 4;

export function measureWal(folder: string): WalSizes {
  const names = readdirSync(folder);
  let last = { index: -1, bytes: 0 };
  let partialBytes: number | undefined;
  for (const name of names) {
    const checkpoint = parseCheckpoint(name);
    if (checkpoint === undefined) continue;
    const bytes = measurePath(join(folder, name));
    if (checkpoint.partial) partialBytes = bytes;
    else if (checkpoint.index > last.index) last = { index: checkpoint.index, bytes };
  }
  const segments = parseSegmentNames(names).filter(({ index }) => index > last.index);
  const segmentBytes = sum(segments.map(({ name }) => measurePath(join(folder, name))));
  return { checkpointBytes: last.bytes, partialBytes, replayBytes: last.bytes + segmentBytes };
}

/** The replay grows until the next checkpoint is complete. */
export function isNearlyFullest({ checkpointBytes, partialBytes }: WalSizes): boolean {
  return partialBytes !== undefined && partialBytes >= NEARLY_WRITTEN_FRACTION * checkpointBytes;
}

/** The ingester may rename or remove a path at any time, which then counts as empty. */
function measurePath(path: string): number {
  try {
    const stats = statSync(path);
    if (!stats.isDirectory()) return stats.size;
    return sum(readdirSync(path).map((name) => measurePath(join(path, name))));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return 0;
    throw error;
  }
}
