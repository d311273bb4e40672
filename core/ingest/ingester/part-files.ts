/**
 * Packs the parts of many chunks into spill files, and reclaims the space of those that were joined
 * or flushed. Calls must not overlap.
 */

import { release } from "../../lib/bytes/release.ts";
import { concatBytes } from "../../lib/compress/concat.ts";
import type { Pacer } from "../../lib/concurrency/pacer.ts";
import type { SpillFile } from "../../ports/spill-file.ts";
import type { ChunkPart } from "../../storage/chunk/chunk-part.ts";
import type { InstanceMap } from "./instance.ts";
import type { LocalFile, SpillFiles } from "./spill-files.ts";
import type { MemChunk } from "./stream.ts";

/** A file is written in one piece once its parts have reached this size. */
const FILE_BYTES = 2 << 20;
/** A file outlives its last part by this long, because a running query may still read it. */
const GRACE_PERIOD_MS = 5 * 60_000;
/** Parts move out of a file when less than this share of it is in use. */
const MIN_USED_SHARE = 1 / 3;
/** Spills wait while parts are moved, so one call moves only this much. */
const MAX_MOVED_BYTES = 32 << 20;
const CHUNKS_PER_STEP = 256;

interface FileUsage {
  readonly file: LocalFile;
  usedBytes: number;
  /** The share of the chunks that are not indexed yet. The others will leave by themselves. */
  unstoredBytes: number;
  /** Whether it may hold lines that are to be deleted. */
  mustRewrite: boolean;
}

interface Batch {
  readonly parts: ChunkPart[];
  readonly contents: Uint8Array[];
  bytes: number;
}

/** Parts that leave at about the same time share files. */
type Lifetime = "stored" | "closed" | "open";

export class PartFiles {
  readonly #spillFiles: SpillFiles;
  readonly #usage = new Map<SpillFile, FileUsage>();
  readonly #batches = new Map<Lifetime, Batch>();

  constructor(spillFiles: SpillFiles) {
    this.#spillFiles = spillFiles;
  }

  get isWritable(): boolean {
    return this.#spillFiles.isWritable;
  }

  /** Queues the parts that a chunk has in memory. If a write fails, they stay there. */
  async add(chunk: MemChunk): Promise<void> {
    for (const part of chunk.builder.encodedParts)
      if (part.file === undefined) await this.#addPart(part, chunk);
  }

  /** Writes the queued parts. */
  async finish(): Promise<void> {
    for (const lifetime of this.#batches.keys()) await this.#write(lifetime);
  }

  /**
   * Makes `reclaim` move the unstored chunks out of all present files. The lines of stored chunks
   * then leave the disk when those are released.
   */
  rewriteAll(): void {
    this.#batches.clear();
    for (const usage of this.#usage.values()) usage.mustRewrite = true;
  }

  /**
   * Retires the unused files, and moves parts out of those that are mostly unused. Returns whether it
   * has moved any, and should be called again.
   */
  async reclaim(instances: InstanceMap, pacer: Pacer): Promise<boolean> {
    if (this.#usage.size === 0) return false;
    this.#retireUnused(instances);
    const sources = this.#chooseSources();
    if (sources.size === 0 || !this.isWritable) return false;
    let visited = 0;
    const failures: unknown[] = [];
    for (const chunk of instances.chunks()) {
      if (++visited % CHUNKS_PER_STEP === 0) await pacer.step();
      if (chunk.indexed) continue;
      for (const part of chunk.builder.encodedParts) {
        if (!sources.has(part.file) || !this.isWritable) continue;
        // A file that cannot be read must not keep the others from being emptied.
        await this.#addPart(part, chunk).catch((error) => failures.push(error));
        await pacer.step();
      }
    }
    await this.finish();
    if (failures.length > 0) throw failures[0];
    return true;
  }

  #chooseSources(): Set<SpillFile | undefined> {
    const sources = new Set<SpillFile | undefined>();
    let bytes = 0;
    for (const { file, usedBytes, unstoredBytes, mustRewrite } of this.#usage.values()) {
      const isSparse = usedBytes < MIN_USED_SHARE * file.size;
      if (unstoredBytes === 0 || !(mustRewrite || isSparse) || bytes >= MAX_MOVED_BYTES) continue;
      sources.add(file);
      bytes += unstoredBytes;
    }
    return sources;
  }

  /** It does not yield, so that no chunk is overlooked while a flush changes its stream's list. */
  #retireUnused(instances: InstanceMap): void {
    for (const usage of this.#usage.values()) usage.usedBytes = usage.unstoredBytes = 0;
    for (const { builder, indexed } of instances.chunks()) {
      for (const { file, size } of builder.encodedParts) {
        if (file === undefined) continue;
        const usage = this.#usage.get(file)!;
        usage.usedBytes += size;
        if (!indexed) usage.unstoredBytes += size;
      }
    }
    for (const { file, usedBytes } of this.#usage.values()) {
      if (usedBytes > 0) continue;
      this.#usage.delete(file);
      this.#spillFiles.retire(file, GRACE_PERIOD_MS);
    }
  }

  async #addPart(part: ChunkPart, { indexed, closed }: MemChunk): Promise<void> {
    const unstored = closed ? "closed" : "open";
    const lifetime = indexed ? "stored" : unstored;
    const content = await part.readUnverified();
    const batch = this.#batches.get(lifetime) ?? { parts: [], contents: [], bytes: 0 };
    this.#batches.set(lifetime, batch);
    batch.parts.push(part);
    batch.contents.push(content);
    batch.bytes += part.size;
    if (batch.bytes >= FILE_BYTES) await this.#write(lifetime);
  }

  async #write(lifetime: Lifetime): Promise<void> {
    const { parts, contents, bytes } = this.#batches.get(lifetime)!;
    this.#batches.delete(lifetime);
    const content = concatBytes(contents, bytes);
    const file = await this.#spillFiles.write(content);
    // A single part may not have been copied, and queries may still hold its bytes.
    if (parts.length > 1) release(content);
    this.#usage.set(file, { file, usedBytes: bytes, unstoredBytes: bytes, mustRewrite: false });
    let offset = 0;
    for (const part of parts) {
      part.moveTo(file, offset);
      offset += part.size;
    }
  }
}
