/**
 * Decides which chunks a new index segment takes from the segments that it replaces, instead of
 * reading them. A source segment stays in memory for the whole build, and each of its row groups
 * stays decoded from the first to the last chunk that is taken from it.
 */
import { crc32c } from "../../../lib/bytes/crc32c.ts";
import { isObjectRefused } from "../../objstore/failure.ts";
import type { CopyInput } from "../../segment/builder.ts";
import type { CopyableGroup } from "../../segment/reader.ts";
import type { ChunkLocation } from "../sink.ts";
import type { SegmentStorage } from "./files.ts";
import type { SegmentFile } from "./keys.ts";

/** Where a chunk can be copied from. */
export interface CopySource {
  readonly file: SegmentFile;
  readonly group: CopyableGroup;
  /** The chunk's rows. */
  readonly rows: number;
}

interface PlannedChunk extends ChunkLocation {
  readonly copySource?: CopySource | undefined;
}

/** Reading a group's remaining chunks is cheaper than decoding it for less of its rows than this. */
const MIN_USED_FRACTION = 1 / 8;
/** A source's ID keys take about half as much memory as its bytes. */
const MEMORY_PER_SOURCE_BYTE = 1.5;

export class CopyPlan {
  /** The most memory that the sources take at one time. */
  readonly peakBytes: number = 0;
  /** The last chunk of each group that is copied. */
  readonly #lastChunks = new Map<CopyableGroup, PlannedChunk>();
  readonly #sources = new Map<SegmentFile, Source>();

  /** `chunks` are in the order of the build. */
  constructor(chunks: readonly PlannedChunk[], maxBytes: number) {
    const uses = new Map<CopyableGroup, { rows: number; last: PlannedChunk; isSeen: boolean }>();
    for (const chunk of chunks) {
      if (chunk.copySource === undefined) continue;
      const { group, rows } = chunk.copySource;
      const use = uses.getOrInsertComputed(group, () => ({ rows: 0, last: chunk, isSeen: false }));
      use.rows += rows;
      use.last = chunk;
    }
    const files = new Set<SegmentFile>();
    let bytes = 0;
    for (const chunk of chunks) {
      if (chunk.copySource === undefined) continue;
      const { file, group } = chunk.copySource;
      const use = uses.get(group)!;
      const added = group.decodedBytes + (files.has(file) ? 0 : MEMORY_PER_SOURCE_BYTE * file.size);
      if (!use.isSeen && use.rows >= MIN_USED_FRACTION * group.rows && bytes + added <= maxBytes) {
        files.add(file);
        this.#lastChunks.set(group, use.last);
        bytes += added;
        this.peakBytes = Math.max(this.peakBytes, bytes);
      }
      use.isSeen = true;
      if (this.#lastChunks.get(group) === chunk) bytes -= group.decodedBytes;
    }
  }

  /**
   * Returns the input for a chunk, or undefined if the chunk must be read. Call it in the order of
   * the build; the calls may overlap.
   */
  async takeInput(chunk: PlannedChunk, storage: SegmentStorage): Promise<CopyInput | undefined> {
    const last = chunk.copySource && this.#lastChunks.get(chunk.copySource.group);
    if (last === undefined) return undefined;
    const { file } = chunk.copySource!;
    const isFirst = !this.#sources.has(file);
    const download = isFirst ? readWhole(file, storage) : undefined;
    const source = this.#sources.getOrInsertComputed(file, () => ({
      number: this.#sources.size,
      isIntact: download!.then((bytes) => bytes !== undefined),
    }));
    if (!(await source.isIntact)) return undefined;
    const { fingerprint, ref } = chunk;
    const isLastOfGroup = last === chunk;
    return { fingerprint, ref, source: source.number, sourceBytes: await download, isLastOfGroup };
  }
}

interface Source {
  readonly number: number;
  readonly isIntact: Promise<boolean>;
}

/** Returns undefined if the segment is gone, damaged or refused. */
async function readWhole(file: SegmentFile, { objects, signal }: SegmentStorage) {
  try {
    const bytes = await objects.get(file.key, signal && { signal });
    return bytes && crc32c(bytes) === file.checksum ? bytes : undefined;
  } catch (error) {
    if (isObjectRefused(error)) return undefined;
    throw error;
  }
}
