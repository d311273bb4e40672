/**
 * A list of immutable values ("sections") that can move from memory to a spill file. From there they
 * are read one by one, so that a query pays only for the parts of an index that it uses.
 */

import { crc32c } from "../../lib/bytes/crc32c.ts";
import { decodePlain, encodePlain } from "../../lib/bytes/plain-data.ts";
import { release } from "../../lib/bytes/release.ts";
import type { CacheRegion } from "../../lib/cache/cache.ts";
import { concatBytes } from "../../lib/compress/concat.ts";
import type { SpillFile } from "../../ports/spill-file.ts";

export interface SpillTarget<File extends SpillFile = SpillFile> {
  write(bytes: Uint8Array): Promise<File>;
  readonly cache: CacheRegion<unknown>;
}

interface Directory {
  readonly id: number;
  readonly file: SpillFile;
  readonly cache: CacheRegion<unknown>;
  /** Section i has the bytes from `offsets[i]` up to `offsets[i + 1]`. */
  readonly offsets: Uint32Array;
  readonly checksums: Uint32Array;
}

/** Allows for the objects of a decoded section, and for what searches derive from it. */
const CACHED_OVERHEAD_BYTES = 1024;
const CACHED_SIZE_FACTOR = 1.25;

let nextId = 0;

export class SpillableSections {
  #values: readonly unknown[] | undefined;
  #directory: Directory | undefined;

  /** The values must be plain data (see plain-data.ts). */
  constructor(values: readonly unknown[]) {
    this.#values = values;
  }

  /** The memory that remains after a spill. */
  get directoryBytes(): number {
    return 2 * (this.#directory?.offsets.byteLength ?? 0);
  }

  /** Returns the file, which the caller must keep as long as the sections are read. */
  async spill<File extends SpillFile>({ write, cache }: SpillTarget<File>): Promise<File> {
    const sections = this.#values!.map(encodePlain);
    const offsets = new Uint32Array(sections.length + 1);
    for (const [index, { length }] of sections.entries())
      offsets[index + 1] = offsets[index]! + length;
    const bytes = concatBytes(sections, offsets.at(-1)!);
    const checksums = offsets.slice(1).map((end, index) => crc32c(bytes, offsets[index], end));
    if (sections.length > 1) sections.forEach(release);
    const file = await write(bytes);
    release(bytes);
    this.#directory = { id: nextId++, file, cache, offsets, checksums };
    this.#values = undefined;
    return file;
  }

  get<T>(index: number): T | Promise<T> {
    if (this.#values !== undefined) return this.#values[index] as T;
    const { id, file, cache, offsets, checksums } = this.#directory!;
    const key = `${id} ${index}`;
    const read = async () => {
      const size = offsets[index + 1]! - offsets[index]!;
      const bytes = await file.read(offsets[index]!, size, checksums[index]);
      const value = decodePlain(bytes);
      release(bytes);
      return { value, bytes: CACHED_OVERHEAD_BYTES + CACHED_SIZE_FACTOR * size };
    };
    return (cache.get(key) ?? cache.load(key, read)) as T | Promise<T>;
  }

  /** Reads all sections at once, bypassing the cache. */
  async getAll(): Promise<readonly unknown[]> {
    if (this.#values !== undefined) return this.#values;
    const { file, offsets, checksums } = this.#directory!;
    const bytes = await file.read(0, offsets.at(-1)!);
    const values = Array.from(checksums, (checksum, index) => {
      const section = bytes.subarray(offsets[index], offsets[index + 1]);
      if (crc32c(section) !== checksum) throw file.createDamageError();
      return decodePlain(section);
    });
    release(bytes);
    return values;
  }
}
