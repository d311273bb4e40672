/**
 * Buffers that stay in memory while they are small, and move to the local disk when they grow. If
 * the disk fails or is full, they grow in memory instead, as far as the memory budget allows. That
 * lets retention free a full disk.
 */
import { Unavailable } from "../../model/errors.ts";
import type { ScratchDisk, ScratchFile } from "../../ports/scratch-disk.ts";
import { crc32c } from "../bytes/crc32c.ts";
import { ByteWriter } from "../bytes/writer.ts";
import { type MemoryReservation, unlimitedMemory } from "../concurrency/memory-budget.ts";

export interface ScratchOptions {
  readonly disk?: ScratchDisk | undefined;
  readonly memory?: MemoryReservation;
  /** The size at which a buffer spills, and a sort ends a run. */
  readonly bufferBytes: number;
  /** The most that the holder of `memory` may use for lack of a disk. By default, its maximum. */
  readonly maxBytes?: number;
}

/** The unit in which a file is read and checksummed. */
const PAGE_BYTES = 4096;
/** The size of the writes of a buffer that has begun to spill. */
const WRITE_BYTES = 256 << 10;
/** Padding to a divisor of this has the same effect in a buffer's tail as in the whole buffer. */
const PAGE_ALIGN = 16;

/** The buffers of one task. Closing it closes them all. */
export class Scratch {
  readonly disk: ScratchDisk | undefined;
  readonly memory: MemoryReservation;
  readonly bufferBytes: number;
  readonly maxBytes: number;
  readonly #buffers = new Set<ScratchBuffer>();

  constructor({ disk, memory = unlimitedMemory(), bufferBytes, maxBytes }: ScratchOptions) {
    this.disk = disk;
    this.memory = memory;
    this.bufferBytes = Math.min(bufferBytes, disk?.maxBufferBytes ?? Infinity);
    this.maxBytes = maxBytes ?? memory.holder.maxBytes;
  }

  createBuffer(residentBytes = this.bufferBytes): ScratchBuffer {
    const buffer = new ScratchBuffer(this, residentBytes, () => this.#buffers.delete(buffer));
    this.#buffers.add(buffer);
    return buffer;
  }

  close(): void {
    for (const buffer of this.#buffers) buffer.close();
    this.memory.close();
  }
}

/** Bytes that are written in order and read in any order: whole pages in a file, then a tail. */
export class ScratchBuffer {
  /** Reads must start at a multiple of this. */
  readonly pageBytes: number;
  readonly #scratch: Scratch;
  readonly #memory: MemoryReservation;
  readonly #onClose: () => void;
  readonly #checksums: number[] = [];
  #residentBytes: number;
  #tail = new ByteWriter();
  #file: ScratchFile | undefined;
  /** Why the disk takes no more. */
  #failure: string | undefined;

  constructor(scratch: Scratch, residentBytes: number, onClose: () => void) {
    this.#scratch = scratch;
    this.#memory = scratch.memory.child();
    this.#residentBytes = residentBytes;
    this.#onClose = onClose;
    this.pageBytes = Math.min(PAGE_BYTES, PAGE_ALIGN * Math.ceil(scratch.bufferBytes / PAGE_ALIGN));
  }

  get length(): number {
    return this.#fileBytes + this.#tail.size;
  }

  get heldBytes(): number {
    return this.#tail.capacity + 8 * this.#checksums.length;
  }

  /** Append to this writer, and then call `commit`, which may replace it. */
  get tail(): ByteWriter {
    return this.#tail;
  }

  /** The bytes themselves if they are all in memory, which is faster to read. */
  get contents(): Uint8Array | ScratchBuffer {
    return this.#fileBytes === 0 ? this.#tail.view() : this;
  }

  get #fileBytes(): number {
    return this.#checksums.length * this.pageBytes;
  }

  append(bytes: Uint8Array): void {
    this.#tail.raw(bytes);
    this.commit();
  }

  /** Throws Unavailable if the bytes fit neither on the disk nor in memory. */
  commit(): void {
    const isFull = this.#tail.size >= Math.max(this.#residentBytes, this.pageBytes);
    if (isFull && this.#failure === undefined) this.#spill();
    if (this.#memory.usedBytes !== this.heldBytes) this.#memory.resize(this.heldBytes);
    if (this.#failure !== undefined && this.#memory.holder.usedBytes >= this.#scratch.maxBytes)
      throw new Unavailable(this.#failure);
  }

  /** Returns a copy of a range, which is truncated at the end of the buffer. */
  subarray(start: number, end: number): Uint8Array {
    const { pageBytes } = this;
    const base = start - (start % pageBytes);
    const pages = new Uint8Array(
      Math.min(this.length, Math.ceil(end / pageBytes) * pageBytes) - base,
    );
    this.read(pages, base);
    return pages.subarray(start - base, end - base);
  }

  /** Fills `target`. It must end at the end of a page or of the buffer. */
  read(target: Uint8Array, offset: number): void {
    const { pageBytes } = this;
    const storedBytes = Math.max(0, Math.min(target.length, this.#fileBytes - offset));
    if (storedBytes > 0) this.#readFile(target.subarray(0, storedBytes), offset);
    for (let start = 0; start < storedBytes; start += pageBytes) {
      if (
        crc32c(target, start, start + pageBytes) !== this.#checksums[(offset + start) / pageBytes]
      )
        throw new Unavailable(`a temporary file in ${this.#scratch.disk!.name} is damaged`);
    }
    if (storedBytes === target.length) return;
    const tail = this.#tail.view(offset + storedBytes - this.#fileBytes);
    target.set(tail.subarray(0, target.length - storedBytes), storedBytes);
  }

  close(): void {
    this.#file?.close();
    this.#memory.close();
    this.#onClose();
  }

  #readFile(target: Uint8Array, offset: number): void {
    try {
      this.#file!.read(target, offset);
    } catch (cause) {
      const place = this.#scratch.disk!.name;
      throw new Unavailable(`cannot read a temporary file in ${place}: ${cause}`, { cause });
    }
  }

  #spill(): void {
    const { pageBytes } = this;
    const { disk } = this.#scratch;
    const bytes = this.#tail.view();
    const size = bytes.length - (bytes.length % pageBytes);
    if (disk === undefined) {
      this.#failure = "temporary data does not fit in memory; raise the memory limit";
      return;
    }
    try {
      this.#file ??= disk.createFile();
      this.#file.append(bytes.subarray(0, size));
    } catch (error) {
      this.#failure = `temporary data needs room in ${disk.name}: ${(error as Error).message}`;
      return;
    }
    for (let start = 0; start < size; start += pageBytes)
      this.#checksums.push(crc32c(bytes, start, start + pageBytes));
    this.#residentBytes = Math.min(WRITE_BYTES, this.#scratch.bufferBytes);
    if (this.#tail.capacity > 4 * this.#residentBytes) this.#tail = new ByteWriter();
    this.#tail.reset();
    this.#tail.raw(bytes.subarray(size));
  }
}
