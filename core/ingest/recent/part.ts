/** A part, which is in memory until it has been written to the disk, or for good without one. */

import { Corrupt } from "../../model/errors.ts";
import type { IndexedGroup } from "../../ports/log-source.ts";
import type { WalDisk } from "../../ports/wal-disk.ts";
import {
  type ChunkShare,
  type Directory,
  partPath,
  readShares,
} from "../../storage/part/directory.ts";
import { decodeSection, type Extent } from "../../storage/part/section.ts";
import { MAX_SPAN_MS } from "../../storage/segment/timestamps.ts";
import type { ListedPart, PartId } from "../../storage/wal/manifest.ts";
import type { PlannedChunk } from "./planned-chunk.ts";

const FRAME_MEMORY_BYTES = 48;
const TENANT_MEMORY_BYTES = 250;
const PART_MEMORY_BYTES = 1000;

export interface PartIndex {
  readonly groups: ReadonlyMap<string, readonly IndexedGroup[]>;
  readonly memoryBytes: number;
  /** 0 if the index is in memory. */
  readonly fileBytes: number;
  /** Set unless it leaves out streams of other replicas. It then lacks only these chunks. */
  readonly lackedKeys: ReadonlySet<number> | undefined;
}

export class Part implements ListedPart {
  readonly number: number;
  readonly generation: number;
  readonly path: string;
  readonly directory: Directory;
  readonly size: number;
  content: Uint8Array | WalDisk;
  index: PartIndex | undefined;
  /** How often the file of its index has been replaced. */
  indexWrites = 0;
  /** Whether it is indexed for the streams of other replicas too. */
  isExtended = false;
  /** The chunks whose streams it names, until a checkpoint has listed it. */
  declared: PlannedChunk[] = [];
  /** Whether the last checkpoint lists it, so that its file must stay. */
  isListed = false;
  hasDeletedText = false;
  /** The frames that have turned out to be damaged, and are skipped. */
  readonly lostFrames = new Set<number>();

  constructor(id: PartId, directory: Directory, size: number, content: Uint8Array | WalDisk) {
    this.number = id.number;
    this.generation = id.generation;
    this.path = partPath(id);
    this.directory = directory;
    this.size = size;
    this.content = content;
  }

  get isInMemory(): boolean {
    return this.content instanceof Uint8Array;
  }

  get memoryBytes(): number {
    const { frames, tenants } = this.directory;
    const bytes = FRAME_MEMORY_BYTES * frames.offsets.length + TENANT_MEMORY_BYTES * tenants.size;
    return PART_MEMORY_BYTES + bytes + (this.isInMemory ? this.size : 0);
  }

  /** An index covers a limited time, so it leaves out the chunks that begin before this. */
  findOldestIndexableMs(): number {
    return this.directory.frames.lastMs.reduce((a, b) => Math.max(a, b)) - MAX_SPAN_MS / 2;
  }

  /** The bytes must not be changed. */
  async read({ start, end }: Extent): Promise<Uint8Array> {
    const { content } = this;
    if (content instanceof Uint8Array) return content.subarray(start, end);
    return await readFileRange(content, this.path, { start, end });
  }

  /** Returns what it has of each chunk. Throws Corrupt. */
  async readShares(): Promise<ChunkShare[]> {
    const all: ChunkShare[] = [];
    for (const { shares } of this.directory.tenants.values())
      for (const share of readShares(decodeSection(await this.read(shares)))) all.push(share);
    return all;
  }
}

/** Throws Corrupt if the file is gone or too short. Other errors of the disk may be temporary. */
export async function readFileRange(
  disk: WalDisk,
  path: string,
  { start, end }: Extent,
): Promise<Uint8Array> {
  const bytes = await disk.read(path, start, end - start).catch(async (error) => {
    if ((await disk.size(path)) >= end) throw error;
  });
  if (bytes?.length !== end - start) throw new Corrupt("it is missing or cut off");
  return bytes;
}
