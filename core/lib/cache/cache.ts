/**
 * The in-process cache: named LRU regions under one byte budget. Each region also has a limit of its
 * own, so that a scan over chunks cannot evict the index. In a server, the cache also gives way
 * when other work needs the memory.
 */

import { LRUCache } from "lru-cache";
import type { Meter } from "../../ports/meter.ts";
import {
  type HolderName,
  type MemoryBudget,
  type MemoryReservation,
  unlimitedMemory,
} from "../concurrency/memory-budget.ts";
import { unlessAborted } from "../concurrency/unless-aborted.ts";

export interface RegionOptions {
  readonly maxBytes: number;
  /** Keeps the newest entry even if it exceeds the limit, for values that every query needs. */
  readonly keepsOversized?: boolean;
  /** Exempts the region from `evictIdle`, for entries that have a configured lifetime. */
  readonly keepsIdle?: boolean;
}

/** An entry is evicted when it has been unused for this many periods between calls of `evictIdle`. */
const MAX_IDLE_PERIODS = 4;

/**
 * The metrics of all regions that share a name. Hits, misses and evictions are reset by each
 * report.
 */
interface Usage {
  bytes: number;
  hits: number;
  misses: number;
  evictions: number;
}

interface Budget {
  readonly maxBytes: number;
  bytes: number;
  /** The cache's part of the process's memory budget, if there is one. */
  memory?: MemoryReservation;
  /**
   * The regions that have entries. Empty ones are left out, so that they can be garbage collected.
   */
  readonly regions: Set<CacheRegion<unknown>>;
}

/** Evicts down to `targetBytes`, always from the largest region, so that no region starves. */
function shrink(budget: Budget, targetBytes: number): void {
  while (budget.bytes > Math.max(0, targetBytes)) {
    const largest = [...budget.regions].reduce((a, b) => (b.bytes > a.bytes ? b : a));
    largest.evictOldest();
  }
}

export class MemoryCache {
  readonly #budget: Budget;
  readonly #usage = new Map<string, Usage>();
  #processBudget: MemoryBudget | undefined;

  /** Without a budget only the limits of the regions apply. */
  constructor(maxBytes = Number.POSITIVE_INFINITY) {
    this.#budget = { maxBytes, bytes: 0, regions: new Set() };
  }

  /** Makes the cache count against the process's memory budget, and evict when that is full. */
  reserveFrom(processBudget: MemoryBudget, name: HolderName = "cache"): void {
    this.#processBudget = processBudget;
    const holder = processBudget.holder(name);
    const budget = this.#budget;
    budget.memory = holder.createReservation();
    holder.onReclaim((bytes) => shrink(budget, budget.bytes - bytes));
    budget.memory.resize(budget.bytes);
  }

  /** Creates a cache that does not compete with this one, as another holder of the same process. */
  createSeparate(name: HolderName): MemoryCache {
    const cache = new MemoryCache();
    if (this.#processBudget !== undefined) cache.reserveFrom(this.#processBudget, name);
    return cache;
  }

  /** Creates a reservation in the same process, for a value that is being loaded. */
  createReservation(name: HolderName): MemoryReservation {
    return this.#processBudget?.holder(name).createReservation() ?? unlimitedMemory();
  }

  /** Creates an empty region with its own keys. Regions with the same name share their metrics. */
  region<T>(name: string, options: RegionOptions): CacheRegion<T> {
    const usage = this.#usage.get(name) ?? { bytes: 0, hits: 0, misses: 0, evictions: 0 };
    this.#usage.set(name, usage);
    return new CacheRegion(this.#budget, usage, options);
  }

  /**
   * Call periodically. Compaction and retention keep replacing objects, whose entries are never
   * used again and would otherwise fill the whole budget over hours.
   */
  evictIdle(): void {
    for (const region of this.#budget.regions) region.evictIdle();
  }

  /**
   * Copies the usage counters to the meter. Call it before each scrape, since lookups are too
   * frequent to report one by one.
   */
  report(meter: Meter): void {
    const { maxBytes } = this.#budget;
    if (Number.isFinite(maxBytes)) meter.gauge("lokits_cache_budget_bytes", maxBytes);
    for (const [region, usage] of this.#usage) {
      meter.gauge("lokits_cache_bytes", usage.bytes, { region });
      meter.count("lokits_cache_hits_total", usage.hits, { region });
      meter.count("lokits_cache_misses_total", usage.misses, { region });
      meter.count("lokits_cache_evictions_total", usage.evictions, { region });
      usage.hits = usage.misses = usage.evictions = 0;
    }
  }
}

export interface Sized<T> {
  readonly value: T;
  readonly bytes: number;
}

interface Entry extends Sized<unknown> {
  /** The number of calls of `evictIdle` since the entry was last used. */
  idlePeriods: number;
}

interface Load<T> {
  readonly result: Promise<Sized<T> | undefined>;
  readonly signal: AbortSignal | undefined;
}

export class CacheRegion<T> {
  readonly maxBytes: number;
  readonly #budget: Budget;
  readonly #usage: Usage;
  readonly #keepsOversized: boolean;
  readonly #keepsIdle: boolean;
  readonly #loads = new Map<string, Load<T>>();
  /** The LRU has no size limit of its own, because eviction also depends on the other regions. */
  readonly #entries = new LRUCache<string, Entry>({ maxSize: Number.MAX_SAFE_INTEGER });
  #bytes = 0;

  constructor(budget: Budget, usage: Usage, options: RegionOptions) {
    this.#budget = budget;
    this.#usage = usage;
    this.maxBytes = Math.min(options.maxBytes, budget.maxBytes);
    this.#keepsOversized = options.keepsOversized ?? false;
    this.#keepsIdle = options.keepsIdle ?? false;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get(key: string): T | undefined {
    const entry = this.#entries.get(key);
    if (entry === undefined) {
      this.#usage.misses++;
      return undefined;
    }
    this.#usage.hits++;
    entry.idlePeriods = 0;
    return entry.value as T;
  }

  /** Like `get`, but does not affect the eviction order or the metrics. */
  peek(key: string): T | undefined {
    return this.#entries.peek(key)?.value as T | undefined;
  }

  /** Returns the keys that are cached or being loaded. */
  keys(): string[] {
    return [...new Set([...this.#entries.keys(), ...this.#loads.keys()])];
  }

  /**
   * Stores a value, evicting others as needed. Call it again to update the size of a value that has
   * grown.
   */
  set(key: string, value: T, bytes: number): void {
    this.delete(key);
    const budget = this.#budget;
    const availableBytes = budget.memory?.holder.availableBytes ?? Number.POSITIVE_INFINITY;
    const maxCacheBytes = Math.min(budget.maxBytes, budget.bytes + availableBytes);
    if (bytes > Math.min(this.maxBytes, maxCacheBytes) && !this.#keepsOversized) return;
    while (this.#bytes > 0 && this.#bytes + bytes > this.maxBytes) this.evictOldest();
    shrink(budget, maxCacheBytes - bytes);
    const size = Math.max(1, Math.ceil(bytes));
    this.#entries.set(key, { value, bytes: size, idlePeriods: 0 }, { size });
    this.#account(size);
  }

  /**
   * Loads and caches a value that `get` has missed. Failures and undefined results are not cached.
   *
   * Concurrent callers share the first caller's load. `loader` must reject when `signal` aborts,
   * and the next waiting caller then runs its own loader. This avoids an AbortController per load.
   */
  async load(
    key: string,
    loader: () => Promise<Sized<T> | undefined>,
    signal?: AbortSignal,
  ): Promise<T | undefined> {
    signal?.throwIfAborted();
    for (
      let inFlight = this.#loads.get(key);
      inFlight !== undefined;
      inFlight = this.#loads.get(key)
    ) {
      try {
        const entry = await (signal ? unlessAborted(signal, inFlight.result) : inFlight.result);
        signal?.throwIfAborted();
        return entry?.value;
      } catch (error) {
        signal?.throwIfAborted();
        // If the load failed because its own caller cancelled, join or start another one.
        if (!inFlight.signal?.aborted) throw error;
      }
    }
    const load = { result: loader(), signal };
    this.#loads.set(key, load);
    try {
      const entry = await load.result;
      // The load is no longer registered if its key was deleted or set meanwhile.
      if (entry && this.#loads.get(key) === load) this.set(key, entry.value, entry.bytes);
      return entry?.value;
    } finally {
      if (this.#loads.get(key) === load) this.#loads.delete(key);
    }
  }

  /** Removes a key, and prevents a load in flight from caching its result. */
  delete(key: string): void {
    this.#loads.delete(key);
    const entry = this.#entries.peek(key);
    if (entry === undefined) return;
    this.#entries.delete(key);
    this.#account(-entry.bytes);
  }

  clear(): void {
    this.#loads.clear();
    this.#entries.clear();
    this.#account(-this.#bytes);
  }

  /** These removals do not count as evictions, since they are no sign of a limit that is too low. */
  evictIdle(): void {
    if (this.#keepsIdle) return;
    for (const [key, entry] of [...this.#entries.entries()]) {
      if (++entry.idlePeriods > MAX_IDLE_PERIODS) this.delete(key);
    }
  }

  /** The region must not be empty. */
  evictOldest(): void {
    this.#usage.evictions++;
    this.#account(-this.#entries.pop()!.bytes);
  }

  #account(bytes: number): void {
    this.#bytes += bytes;
    this.#usage.bytes += bytes;
    this.#budget.bytes += bytes;
    if (this.#bytes > 0) this.#budget.regions.add(this);
    else this.#budget.regions.delete(this);
    this.#budget.memory?.resize(this.#budget.bytes);
  }
}

/**
 * Memoizes the most recent results of a pure function. It is bounded by count, for values of
 * unknown size.
 */
export class Memo<T extends object> {
  readonly #results: LRUCache<string, T>;

  constructor(maxEntries: number) {
    this.#results = new LRUCache({ max: maxEntries });
  }

  get(key: string, compute: () => T): T {
    let result = this.#results.get(key);
    if (result === undefined) this.#results.set(key, (result = compute()));
    return result;
  }
}
