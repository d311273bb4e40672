/**
 * Reads the sections (checksummed byte ranges) of an index segment. Concurrent reads of nearby
 * sections are combined into one request, and the results are verified, decoded and cached.
 */

import type { CacheRegion, Sized } from "../../lib/cache/cache.ts";
import { Corrupt } from "../../model/errors.ts";
import type { IndexAccess } from "../../ports/chunk-index.ts";
import type { Codecs } from "../../ports/codecs.ts";
import { checkSection } from "./footer.ts";
import { decodeParts } from "./section-codec.ts";

const DEFAULT_MAX_GAP = 32 << 10;
const MAX_READ_BYTES = 8 << 20;
/**
 * A batch collects reads for this many microtasks, because concurrent callers arrive after
 * different numbers of awaits.
 */
const BATCH_MICROTASKS = 8;
const CACHE_ENTRY_OVERHEAD_BYTES = 256;

export interface SegmentSource {
  /** Prefix of the segment's cache keys. */
  readonly id: string;
  readonly size: number;
  /** The size of the footer, if known. It lets the segment be opened with exactly one read. */
  readonly footerSize?: number | undefined;
  /**
   * Reads a byte range of the file. Several queries may share one read, so it must continue even if
   * `access.signal` is aborted.
   */
  read(offset: number, length: number, access: IndexAccess): Promise<Uint8Array>;
  readonly codecs: Codecs;
  /** The cache for decoded sections. */
  readonly cache?: CacheRegion<unknown>;
  /** Two ranges are fetched in one request if at most this many bytes lie between them. */
  readonly maxGap?: number | undefined;
  /** Called when a section of an open segment turns out to be damaged or gone. */
  onDamage?(error: Corrupt): void;
}

interface PendingRead {
  readonly start: number;
  readonly end: number;
  readonly access: IndexAccess;
  resolve(bytes: Uint8Array): void;
  reject(error: unknown): void;
}

export class SectionReader {
  readonly source: SegmentSource;
  readonly offsets: Uint32Array;
  #batch: PendingRead[] = [];

  constructor(source: SegmentSource, offsets: Uint32Array) {
    this.source = source;
    this.offsets = offsets;
  }

  /**
   * Returns the value cached under `name`, loading it on a miss. Concurrent callers share one load,
   * and failures are not cached.
   */
  loadCached<T>(
    name: string | number,
    access: IndexAccess,
    load: () => Promise<Sized<T>>,
  ): Promise<T> {
    if (access.signal?.aborted) return Promise.reject(access.signal.reason);
    const { cache, id } = this.source;
    const key = `${id}#${name}`;
    const hit = cache?.get(key) as T | undefined;
    if (hit !== undefined) {
      access.stats.segmentCacheHits++;
      return Promise.resolve(hit);
    }
    const entry = () =>
      load().then(({ value, bytes }) => ({ value, bytes: bytes + CACHE_ENTRY_OVERHEAD_BYTES }));
    return cache ? (cache.load(key, entry) as Promise<T>) : load().then(({ value }) => value);
  }

  /** Reads a section that is stored uncompressed. */
  readRaw(section: number, access: IndexAccess): Promise<Uint8Array> {
    return this.loadCached(section, access, async () => {
      // A view would keep the whole coalesced range in memory.
      const value = new Uint8Array(await this.#read(section, access));
      return { value, bytes: value.length };
    });
  }

  /** Reads a compressed section, and caches the result of calling `decode` on its parts. */
  readDecoded<T>(
    section: number,
    access: IndexAccess,
    decode: (parts: Uint8Array[]) => Sized<T>,
  ): Promise<T> {
    return this.loadCached(section, access, async () => {
      const stored = await this.#read(section, access);
      try {
        return decode(await decodeParts(stored, this.source.codecs));
      } catch (error) {
        throw this.#reportDamage(this.offsets[section]!, error);
      }
    });
  }

  /** Checks every checksum, bypassing the cache. */
  async verify(access: IndexAccess): Promise<void> {
    const count = this.offsets.length - 1;
    for (let section = 0; section < count;) {
      access.signal?.throwIfAborted();
      const limit = this.offsets[section]! + MAX_READ_BYTES;
      const reads = [this.#read(section++, access)];
      while (section < count && this.offsets[section + 1]! <= limit)
        reads.push(this.#read(section++, access));
      await Promise.all(reads);
    }
  }

  /** Reads the uncompressed sections [first, end) with one request, bypassing the cache. */
  async readAll(first: number, end: number, access: IndexAccess): Promise<Uint8Array[]> {
    const offsets = this.offsets;
    const start = offsets[first]!;
    const bytes = await readExactly(this.source, start, offsets[end]! - start, access);
    return Array.from(offsets.subarray(first, end), (offset, index) => {
      try {
        return checkSection(bytes.subarray(offset - start, offsets[first + index + 1]! - start));
      } catch (error) {
        throw this.#reportDamage(offset, error);
      }
    });
  }

  #read(section: number, access: IndexAccess): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      const start = this.offsets[section]!;
      const end = this.offsets[section + 1]!;
      if (!(start < end && end <= this.source.size))
        throw this.#reportDamage(start, "no such section");
      // The first read of a batch schedules it.
      if (this.#batch.push({ start, end, access, resolve, reject }) === 1) void this.#sendBatch();
    });
  }

  async #sendBatch(): Promise<void> {
    for (let tick = 0; tick < BATCH_MICROTASKS; tick++) await undefined;
    const batch = this.#batch.sort((a, b) => a.start - b.start);
    this.#batch = [];
    const maxGap = this.source.maxGap ?? DEFAULT_MAX_GAP;
    for (let first = 0, nextIndex = 1; nextIndex <= batch.length; nextIndex++) {
      const next = batch[nextIndex];
      const canCoalesce =
        next !== undefined &&
        next.start - batch[nextIndex - 1]!.end <= maxGap &&
        next.end - batch[first]!.start <= MAX_READ_BYTES;
      if (canCoalesce) continue;
      void this.#fetch(batch.slice(first, nextIndex));
      first = nextIndex;
    }
  }

  async #fetch(requests: readonly PendingRead[]): Promise<void> {
    const { start, access } = requests[0]!;
    let bytes: Uint8Array;
    try {
      bytes = await readExactly(this.source, start, requests.at(-1)!.end - start, access);
    } catch (error) {
      for (const request of requests) request.reject(error);
      if (error instanceof Corrupt) this.source.onDamage?.(error);
      return;
    }
    for (const request of requests) {
      try {
        request.resolve(checkSection(bytes.subarray(request.start - start, request.end - start)));
      } catch (error) {
        request.reject(this.#reportDamage(request.start, error));
      }
    }
  }

  #reportDamage(offset: number, cause: unknown): Corrupt {
    const error = createDamageError(this.source, `section at ${offset}`, cause);
    this.source.onDamage?.(error);
    return error;
  }
}

export function createDamageError(
  { id }: SegmentSource,
  location: string,
  cause: unknown,
): Corrupt {
  const reason = cause instanceof Error ? cause.message : cause;
  return new Corrupt(`index segment ${id}: ${location}: ${reason}`, { cause });
}

export async function readExactly(
  source: SegmentSource,
  offset: number,
  length: number,
  access: IndexAccess,
): Promise<Uint8Array> {
  const bytes = await source.read(offset, length, access);
  if (bytes.length === length) return bytes;
  throw createDamageError(source, `range at ${offset}`, `got ${bytes.length} of ${length} bytes`);
}
