/**
 * The simulated surroundings in which the storage simulation (run.ts) runs real servers: a clock, a
 * bucket whose listings lag behind writes, and processes whose I/O can fail, stall or end in a
 * kill. One seed determines every fault.
 */

import { StoreUnreachable, Unavailable } from "../../../core/model/errors.ts";
import { msToNs } from "../../../core/model/time.ts";
import { type Logger, NOOP_LOGGER } from "../../../core/ports/logger.ts";
import {
  type CallOptions,
  type Folders,
  type ObjectInfo,
  type ObjectStore,
  readWhole,
} from "../../../core/ports/object-store.ts";
import type { WalDisk, WalFile } from "../../../core/ports/wal-disk.ts";
import { SimClock } from "../../../core/sim/clock.ts";
import { MemberClock } from "../../../core/sim/member-clock.ts";
import { Random } from "../../../core/sim/random.ts";
import { SimScratchDisk } from "../../../core/sim/scratch-disk.ts";

export const MINUTE_MS = 60_000;
export const HOUR_MS = 60 * MINUTE_MS;
export const INDEX_PREFIX = "index/";
/** Shortly before midnight, so that a new daily index table begins during the run. */
const START_MS = Date.UTC(2024, 0, 10, 23, 45);
const SLOW_REQUEST_MS = 4000;
const MAX_FULL_DISK_MS = 30_000;
const MAX_SYNC_MS = 100;
const SPILLS_PER_BUCKET_WRITE = 4;

export interface FaultRates {
  /** The probability of a kill before and after each write. */
  readonly killChance: number;
  /** The probability that a request fails. */
  readonly failureChance: number;
  /** The probability that a request is delayed, and likewise its response. */
  readonly delayChance: number;
  /** The probability that a write finds the WAL's disk full, which it then stays for a while. */
  readonly fullDiskChance: number;
  /** The maximum delay before listings reflect a put or delete of a key under `lagPrefix`. */
  readonly lagMs: number;
  readonly lagPrefix: string;
}

export const NO_FAULTS: FaultRates = {
  killChance: 0,
  failureChance: 0,
  delayChance: 0,
  fullDiskChance: 0,
  lagMs: 0,
  lagPrefix: "",
};

export class SimEnvironment {
  readonly clock = new SimClock(msToNs(START_MS), () => new Promise((done) => setImmediate(done)));
  readonly random: Random;
  /** Keeps the number of spills from changing the other faults of a seed. */
  readonly spillRandom: Random;
  readonly bucket = new LaggingBucket(this);
  /** What processes find at the address of the bucket. Undefined does not respond. */
  mounted: LaggingBucket | undefined = this.bucket;
  readonly counts = {
    requests: 0,
    failedRequests: 0,
    kills: 0,
    staleListings: 0,
    fullDisks: 0,
    spills: 0,
    failedSpills: 0,
    killsInSpills: 0,
  };
  /** Until when each disk is full. That outlasts a process. */
  readonly fullUntilMs = new WeakMap<WalDisk, number>();
  /** Called before a part or a checkpoint is synced, which takes time. */
  onCheckpointStep: () => void = () => {};
  readonly trace: ((text: string) => void) | undefined;
  faults = NO_FAULTS;
  /** A request that always fails, as `METHOD key`. */
  refusedRequest: string | undefined;

  constructor(seed: number, print?: (line: string) => void) {
    this.random = new Random(seed);
    this.spillRandom = new Random(seed + 1);
    this.trace = print && ((text) => print(`${this.time} ${text}`));
  }

  // The simulated time of day, as HH:MM:SS.mmm.
  get time(): string {
    return new Date(this.clock.nowMs()).toISOString().slice(11, 23);
  }
}

/** Listings show the object from `fromMs` (inclusive) until `untilMs` (exclusive). */
interface ListingEntry {
  readonly info: ObjectInfo;
  readonly fromMs: number;
  untilMs: number;
}

/** A bucket with consistent reads and writes, but eventually consistent listings. */
export class LaggingBucket {
  readonly objects = new Map<string, Uint8Array>();
  onPut: (key: string) => void = () => {};
  /** Limits the total size of the objects under a prefix. */
  disk: { readonly prefix: string; readonly totalBytes: number } | undefined;
  readonly #env: SimEnvironment;
  readonly #entries = new Map<string, ListingEntry>();

  constructor(env: SimEnvironment) {
    this.#env = env;
  }

  usedBytes(prefix: string): number {
    let used = 0;
    for (const [key, { length }] of this.objects) if (key.startsWith(prefix)) used += length;
    return used;
  }

  readonly measureDisk = async () =>
    this.disk && { total: this.disk.totalBytes, free: this.freeBytes() };

  freeBytes(): number {
    return this.disk ? this.disk.totalBytes - this.usedBytes(this.disk.prefix) : Infinity;
  }

  put(key: string, bytes: Uint8Array): void {
    if (key.startsWith(this.disk?.prefix ?? "") && bytes.length > this.freeBytes())
      throw new Unavailable(`ENOSPC for ${key}`);
    const modifiedMs = this.#env.clock.nowMs();
    const existing = this.objects.has(key) ? this.#entries.get(key) : undefined;
    const info = { key, size: bytes.length, modifiedMs };
    this.#entries.set(key, {
      info,
      fromMs: existing?.fromMs ?? this.#visibleMs(key),
      untilMs: Infinity,
    });
    this.objects.set(key, bytes.slice());
    this.onPut(key);
  }

  delete(key: string): void {
    if (this.objects.delete(key)) this.#entries.get(key)!.untilMs = this.#visibleMs(key);
  }

  list(prefix: string): ObjectInfo[] {
    const nowMs = this.#env.clock.nowMs();
    const listed: ObjectInfo[] = [];
    let isStale = false;
    for (const { info, fromMs, untilMs } of this.#entries.values()) {
      if (untilMs <= nowMs) this.#entries.delete(info.key);
      else if (info.key.startsWith(prefix)) {
        if (fromMs <= nowMs) listed.push(info);
        // A listing is stale if it omits a new object or still shows a deleted one.
        isStale ||= fromMs > nowMs || untilMs < Infinity;
      }
    }
    if (isStale) this.#env.counts.staleListings++;
    return listed.sort((a, b) => (a.key < b.key ? -1 : 1));
  }

  folders(prefix: string): Folders {
    const folders = new Set<string>();
    const objects: ObjectInfo[] = [];
    for (const info of this.list(prefix)) {
      const slash = info.key.indexOf("/", prefix.length);
      if (slash < 0) objects.push(info);
      else folders.add(info.key.slice(prefix.length, slash));
    }
    return { folders: [...folders], objects };
  }

  #visibleMs(key: string): number {
    const { clock, random, faults } = this.#env;
    const lags = key.startsWith(faults.lagPrefix) && random.chance(0.5);
    return clock.nowMs() + (lags ? random.int(0, faults.lagMs + 1) : 0);
  }
}

type Method = "GET" | "LIST" | "PUT" | "DELETE";

/**
 * One run of a process. After it exits, its pending operations never resolve, so no cleanup code
 * runs.
 */
export class SimProcess {
  readonly name: string;
  readonly clock: MemberClock;
  readonly logger: Logger;
  /** Replaces the environment's rates for this process's requests. */
  faults: FaultRates | undefined;
  readonly #env: SimEnvironment;
  readonly #onKill: () => void;
  #isAlive = true;

  constructor(env: SimEnvironment, name: string, onKill: () => void = () => {}) {
    const { trace } = env;
    this.#env = env;
    this.#onKill = onKill;
    this.name = name;
    this.clock = new MemberClock(env.clock);
    const log: Logger["log"] = (level, message, fields = {}) => {
      const pairs = Object.entries(fields).map(([key, value]) => `${key}=${value}`);
      trace?.(`${name} ${level}: ${message} ${pairs.join(" ")}`);
    };
    this.logger = trace ? { log } : NOOP_LOGGER;
  }

  get random(): Random {
    return this.#env.random;
  }

  get isAlive(): boolean {
    return this.#isAlive;
  }

  exit(): void {
    this.#isAlive = false;
    this.clock.terminate();
  }

  kill(): void {
    if (!this.#isAlive) return;
    this.#env.trace?.(`${this.name} KILLED`);
    this.#env.counts.kills++;
    this.exit();
    this.#onKill();
  }

  /** Opens the given bucket, or whichever is mounted at the time of each request. */
  store(fixed?: LaggingBucket): ObjectStore {
    const request = <T>(
      method: Method,
      key: string,
      options: CallOptions | undefined,
      apply: (bucket: LaggingBucket) => T,
    ) =>
      this.#request(method, key, options, () => {
        const bucket = fixed ?? this.#env.mounted;
        if (bucket === undefined) throw new StoreUnreachable("the simulated store is absent");
        return apply(bucket);
      });
    return {
      get: (key, options) =>
        request("GET", key, options, (bucket) => {
          const { offset = 0, size = Infinity } = options?.range ?? {};
          return bucket.objects.get(key)?.slice(offset, offset + size);
        }),
      put: (key, bytes, options) =>
        request("PUT", key, options, (bucket) => {
          if (options?.ifAbsent && bucket.objects.has(key)) return false;
          bucket.put(key, readWhole(bytes));
          return true;
        }),
      delete: (key, options) => request("DELETE", key, options, (bucket) => bucket.delete(key)),
      folders: (prefix, options) =>
        request("LIST", prefix, options, (bucket) => bucket.folders(prefix)),
      async *list(prefix, options) {
        const listed = await request("LIST", prefix, options, (bucket) => bucket.list(prefix));
        yield* listed.filter(({ key }) => key > (options?.startAfter ?? ""));
      },
    };
  }

  /** Returns a disk to which every batch spills. It can be full, and a write can end in a kill. */
  scratchDisk(): SimScratchDisk {
    const { spillRandom, counts, bucket } = this.#env;
    const disk = new SimScratchDisk(spillRandom.pick([16, 64, 256]));
    disk.beforeWrite = (bytes) => {
      if (!this.#isAlive) return;
      const { killChance, failureChance } = this.faults ?? this.#env.faults;
      counts.spills++;
      if (spillRandom.chance(killChance / SPILLS_PER_BUCKET_WRITE)) {
        counts.killsInSpills++;
        this.kill();
      }
      if (bytes <= bucket.freeBytes() && !spillRandom.chance(failureChance)) return;
      counts.failedSpills++;
      throw new Error("ENOSPC");
    };
    return disk;
  }

  /** Wraps a disk so that the process may be killed before each modification, and in a write. */
  disk(disk: WalDisk, onWrite: () => void): WalDisk {
    const { random, clock, counts, fullUntilMs, trace } = this.#env;
    const isCheckpointFile = (path: string) => /^(parts|checkpoint)/.test(path);
    const change = async <T>(path: string, apply: () => Promise<T>, beforeKill?: () => void) => {
      // Use a lower kill rate, because disk writes far outnumber bucket writes.
      const killRate = this.#env.faults.killChance / (isCheckpointFile(path) ? 2 : 8);
      if (this.#isAlive && random.chance(killRate)) {
        beforeKill?.();
        this.kill();
      }
      return this.#isAlive ? await apply() : await never();
    };
    const write = (path: string, file: WalFile, bytes: Uint8Array) => {
      const tear = () => void file.write(bytes.subarray(0, random.int(0, bytes.length + 1)));
      const apply = async () => {
        if (random.chance(this.#env.faults.fullDiskChance)) {
          trace?.(`${this.name} finds its disk full at ${path}`);
          counts.fullDisks++;
          fullUntilMs.set(disk, clock.ticksMs() + random.pick([1, MAX_FULL_DISK_MS]));
          tear();
        }
        if (bytes.length > 0 && clock.ticksMs() < (fullUntilMs.get(disk) ?? 0))
          throw new Unavailable(`ENOSPC: write ${path}`);
        await file.write(bytes).then(onWrite);
      };
      return change(path, apply, tear);
    };
    const sync = async (path: string, file: WalFile) => {
      if (this.#isAlive && isCheckpointFile(path) && random.chance(0.3)) {
        this.#env.onCheckpointStep();
        await this.clock.sleep(random.int(1, MAX_SYNC_MS));
      }
      await change(path, () => file.sync());
    };
    return {
      list: (folder) => disk.list(folder),
      size: (path) => disk.size(path),
      read: (path, offset, size) => disk.read(path, offset, size),
      space: async () => undefined,
      rename: (source, target) => change(source, () => disk.rename(source, target)),
      remove: (path) => change(path, () => disk.remove(path)),
      append: async (path) => {
        const file = await change(path, () => disk.append(path));
        return {
          write: (bytes) => write(path, file, bytes),
          sync: () => sync(path, file),
          close: () => file.close(),
        };
      },
    };
  }

  /**
   * Simulates one object store request. It can take effect even if the process is killed meanwhile
   * or the request reports a failure.
   */
  async #request<T>(
    method: Method,
    key: string,
    options: CallOptions | undefined,
    apply: () => T,
  ): Promise<T> {
    const { random, clock, counts, trace } = this.#env;
    const faults = this.faults ?? this.#env.faults;
    const isWrite = method === "PUT" || method === "DELETE";
    // Kill more often during index writes, where a crash is most dangerous.
    const killRate = faults.killChance * (key.startsWith(INDEX_PREFIX) ? 3 : 1);
    const simulateTransit = () => {
      if (isWrite && random.chance(killRate)) this.kill();
      if (random.chance(faults.delayChance)) return clock.sleep(random.int(1, SLOW_REQUEST_MS));
      return undefined;
    };
    options?.signal?.throwIfAborted();
    if (!this.#isAlive) return await never();
    counts.requests++;
    const isRefused = this.#env.refusedRequest === `${method} ${key}`;
    const fails = isRefused || random.chance(faults.failureChance);
    const arrives = !fails || (!isRefused && random.chance(0.5));
    // Puts always take time. Other requests rarely do, which keeps a run cheap.
    await (simulateTransit() ?? (method === "PUT" ? clock.sleep(random.int(1, 20)) : undefined));
    const lostMessage = arrives ? "response" : "request";
    trace?.(`${this.name} ${method} ${key}${fails ? ` (${lostMessage} lost)` : ""}`);
    let result: T | undefined;
    try {
      if (arrives) result = apply();
    } catch (error) {
      if (this.#isAlive) throw error;
    }
    await simulateTransit();
    if (!this.#isAlive) return await never();
    options?.signal?.throwIfAborted();
    if (!fails) return result as T;
    counts.failedRequests++;
    throw new Unavailable(`simulated failure: ${method} ${key}`);
  }
}

function never(): Promise<never> {
  return new Promise(() => {});
}
