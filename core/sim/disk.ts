/**
 * An in-memory disk with realistic crashes. A process crash keeps everything written. A power loss
 * keeps the synced bytes and a random, possibly corrupt, part of the rest; a file that was never
 * synced may vanish, and a removed one may reappear.
 */
import { Unavailable } from "../model/errors.ts";
import type { WalDisk, WalFile } from "../ports/wal-disk.ts";
import { Faults, faultError } from "./faults.ts";
import { Random } from "./random.ts";

interface SimFile {
  /** A buffer with spare capacity. The content is its first `size` bytes. */
  bytes: Uint8Array<ArrayBuffer>;
  size: number;
  /**
   * The number of bytes that are sure to survive a power loss. It is undefined if the file was
   * never synced, and so may vanish entirely.
   */
  synced: number | undefined;
}

export class SimDisk implements WalDisk {
  #files = new Map<string, SimFile>();
  /** Files removed since the last crash, which a power loss may restore. */
  #removed = new Map<string, SimFile>();
  readonly #random: Random;
  readonly faults: Faults;
  readonly #capacity: number | undefined;
  /** Counts restarts, which invalidate open files. */
  #bootCount = 0;
  #stopped = false;

  /** A write beyond `capacity` bytes stores what fits and then fails. */
  constructor(options: { seed?: number; faults?: Faults; capacity?: number } = {}) {
    this.#capacity = options.capacity;
    this.#random = new Random(options.seed ?? 1);
    this.faults = options.faults ?? new Faults();
  }

  /** Returns a disk with the files as they are now, as a snapshot of a volume has them. */
  snapshot(): SimDisk {
    const copy = new SimDisk({ seed: this.#random.int(0, 2 ** 31) });
    copy.#files = structuredClone(this.#files);
    return copy;
  }

  /** Simulates a crash and a restart. It also revives a disk that a fault has stopped. */
  crash(kind: "process" | "power"): void {
    this.#bootCount++;
    this.#stopped = false;
    if (kind === "power") this.#losePower();
    this.#removed.clear();
    for (const file of this.#files.values()) file.synced = file.size;
  }

  async list(folder: string): Promise<string[]> {
    this.#throwIfFault("list", folder);
    const prefix = folder === "" ? "" : `${folder}/`;
    const names = new Set<string>();
    for (const path of this.#files.keys()) {
      if (path.startsWith(prefix)) names.add(path.slice(prefix.length).split("/")[0]!);
    }
    return [...names];
  }

  async size(path: string): Promise<number> {
    this.#throwIfFault("size", path);
    return this.#files.get(path)?.size ?? 0;
  }

  async read(path: string, offset: number, size: number): Promise<Uint8Array> {
    this.#throwIfFault("read", path);
    const file = this.#files.get(path);
    if (file === undefined) throw new Unavailable(`ENOENT: read ${path}`);
    return file.bytes.slice(offset, Math.min(file.size, offset + size));
  }

  async space(): Promise<{ total: number; free: number } | undefined> {
    this.#throwIfFault("space", "");
    return this.#capacity === undefined ? undefined : { total: this.#capacity, free: this.#free };
  }

  get #free(): number {
    let free = this.#capacity ?? Number.POSITIVE_INFINITY;
    for (const { size } of this.#files.values()) free -= size;
    return free;
  }

  async append(path: string): Promise<WalFile> {
    this.#throwIfFault("append", path);
    const file = this.#files.get(path) ?? { bytes: new Uint8Array(64), size: 0, synced: undefined };
    this.#files.set(path, file);
    return this.#open(path, file);
  }

  async rename(source: string, target: string): Promise<void> {
    this.#throwIfFault("rename", source);
    const moved = [...this.#files].filter(([path]) => isWithin(path, source));
    if (moved.length === 0) throw new Unavailable(`ENOENT: rename ${source}`);
    for (const [path, file] of moved) {
      this.#files.delete(path);
      this.#files.set(target + path.slice(source.length), file);
    }
  }

  async remove(path: string): Promise<void> {
    this.#throwIfFault("remove", path);
    for (const [name, file] of this.#files) {
      if (!isWithin(name, path)) continue;
      this.#files.delete(name);
      this.#removed.set(name, file);
    }
  }

  /** Returns an atomic snapshot. */
  copy(): SimDisk {
    const copy = new SimDisk();
    for (const [path, { bytes, size }] of this.#files)
      copy.#files.set(path, { bytes: bytes.slice(0, size), size, synced: size });
    return copy;
  }

  /** Corrupts a file directly, bypassing the port. */
  corrupt(path: string, change: (bytes: Uint8Array) => Uint8Array): void {
    const file = this.#files.get(path);
    if (file === undefined) throw new Unavailable(`ENOENT: damage ${path}`);
    const bytes = change(file.bytes.slice(0, file.size)).slice();
    this.#files.set(path, { bytes, size: bytes.length, synced: bytes.length });
  }

  #open(path: string, file: SimFile): WalFile {
    const boot = this.#bootCount;
    const check = (op: string) => {
      if (boot !== this.#bootCount) throw new Unavailable(`EBADF: ${op} ${path}`);
    };
    return {
      write: async (bytes) => {
        check("write");
        if (this.#stopped) throw stoppedError("write", path);
        const fault = this.faults.match("write", path);
        const free = this.#free;
        if (fault === undefined && bytes.length > free) {
          appendTo(file, bytes.subarray(0, free));
          throw faultError({ op: "write", error: "ENOSPC" }, "write", path);
        }
        if (fault === undefined) return appendTo(file, bytes);
        appendTo(file, bytes.subarray(0, Math.floor(bytes.length * (fault.writtenFraction ?? 0))));
        this.#stopped ||= fault.stop === true;
        throw faultError(fault, "write", path);
      },
      sync: async () => {
        check("sync");
        const size = file.size;
        this.#throwIfFault("sync", path);
        // Other tasks run during a sync, and their writes are not covered by it.
        await undefined;
        check("sync");
        file.synced = Math.max(file.synced ?? 0, size);
      },
      close: async () => {},
    };
  }

  #throwIfFault(op: string, path: string): void {
    if (this.#stopped) throw stoppedError(op, path);
    const fault = this.faults.match(op, path);
    if (fault === undefined) return;
    this.#stopped ||= fault.stop === true;
    throw faultError(fault, op, path);
  }

  #losePower(): void {
    for (const [path, file] of this.#removed) {
      const staysRemoved = this.#files.has(path) || file.synced === undefined;
      if (!staysRemoved && this.#random.chance(0.5)) this.#files.set(path, file);
    }
    for (const [path, file] of this.#files) {
      if (file.synced === undefined && this.#random.chance(0.5)) this.#files.delete(path);
      else this.#loseTail(file);
    }
  }

  /** Truncates the unsynced bytes at random, and half of the time damages a range of those left. */
  #loseTail(file: SimFile): void {
    const synced = file.synced ?? 0;
    file.size = this.#random.int(synced, file.size + 1);
    if (file.size === synced || this.#random.chance(0.5)) return;
    // Sectors are written in any order, so an unwritten one reads as zeros or as stale data.
    const start = this.#random.int(synced, file.size);
    const end = Math.min(file.size, start + this.#random.int(1, 4096));
    const stale = this.#random.chance(0.5) ? this.#random.bytes(end - start) : undefined;
    if (stale === undefined) file.bytes.fill(0, start, end);
    else file.bytes.set(stale, start);
  }
}

function appendTo(file: SimFile, bytes: Uint8Array): void {
  const size = file.size + bytes.length;
  if (size > file.bytes.length) {
    const larger = new Uint8Array(Math.max(size, 2 * file.bytes.length));
    larger.set(file.bytes.subarray(0, file.size));
    file.bytes = larger;
  }
  file.bytes.set(bytes, file.size);
  file.size = size;
}

function isWithin(path: string, folder: string): boolean {
  return path === folder || path.startsWith(`${folder}/`);
}

function stoppedError(op: string, path: string): Unavailable {
  return new Unavailable(`stopped: ${op} ${path}`);
}
