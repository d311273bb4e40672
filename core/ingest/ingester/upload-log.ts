/**
 * Remembers the chunks that this ingester has uploaded and indexed, so that their other replicas can
 * ask for them. Forgetting one only makes them upload their own copy.
 */

import type { MemoryHolder, MemoryReservation } from "../../lib/concurrency/memory-budget.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import type { Digest } from "../../model/digests.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Stream } from "./active-stream.ts";
import type { IngesterSettings } from "./settings.ts";

/** A stored chunk, with its exact bounds and the digest of all its entries. */
export interface StoredRows extends Digest {
  readonly ref: ChunkRef;
  readonly minTime: bigint;
  readonly maxTime: bigint;
}

export interface UploadRecord extends StoredRows {
  readonly fingerprint: bigint;
  /** When its index file was uploaded, by the monotonic clock. */
  readonly indexedMs: number;
}

interface UploadLogDeps {
  readonly settings: IngesterSettings;
  readonly clock: Clock;
  readonly holder: MemoryHolder;
}

interface Lookup {
  readonly tenant: string;
  readonly labels: string;
  readonly minTime: bigint;
  readonly maxTime: bigint;
}

const RECORD_BYTES = 300;
/** The log may take this fraction of the memory for chunks. */
const MEMORY_FRACTION = 1 / 16;
/** A delete request makes all replicas flush at about the same time, and they still ask each other. */
const KEPT_AT_DELETE_MS = 30_000;

export class UploadLog {
  readonly #deps: UploadLogDeps;
  readonly #memory: MemoryReservation;
  /** The records of each stream, oldest first. The stream with the latest upload is last. */
  readonly #streams = new Map<string, UploadRecord[]>();
  #bytes = 0;

  constructor(deps: UploadLogDeps) {
    this.#deps = deps;
    this.#memory = deps.holder.createReservation();
  }

  add({ tenant, labelText, fingerprint }: Stream, stored: StoredRows, indexedMs: number): void {
    const key = `${tenant} ${labelText}`;
    const records = this.#remove(key).filter((record) => !this.#isExpired(record));
    records.push({ ...stored, fingerprint, indexedMs });
    this.#insert(key, records);
  }

  /** Returns the stream's chunks that overlap the time range. */
  find({ tenant, labels, minTime, maxTime }: Lookup): UploadRecord[] {
    const records = this.#streams.get(`${tenant} ${labels}`) ?? [];
    return records.filter((record) => record.maxTime >= minTime && record.minTime <= maxTime);
  }

  /** Call it regularly. */
  evict(): void {
    const maxBytes = MEMORY_FRACTION * this.#deps.holder.maxBytes;
    for (const [key, records] of this.#streams) {
      if (this.#bytes <= maxBytes && !this.#isExpired(records.at(-1)!)) break;
      this.#remove(key);
    }
    this.#memory.resize(this.#bytes);
  }

  /**
   * Call it before a tenant's lines are deleted. They may be pushed again afterwards, and must not
   * count as stored then.
   */
  forget(tenant: Tenant): void {
    const sinceMs = this.#deps.clock.ticksMs() - KEPT_AT_DELETE_MS;
    for (const key of [...this.#streams.keys()].filter((key) => key.startsWith(`${tenant} `))) {
      const kept = this.#remove(key).filter(({ indexedMs }) => indexedMs >= sinceMs);
      if (kept.length > 0) this.#insert(key, kept);
    }
    this.evict();
  }

  /** Another replica may have the same lines in a chunk that stays open for this long. */
  #isExpired({ indexedMs }: UploadRecord): boolean {
    const { clock, settings } = this.#deps;
    return clock.ticksMs() - indexedMs > settings.maxChunkAgeMs + settings.chunkIdlePeriodMs;
  }

  #insert(key: string, records: UploadRecord[]): void {
    this.#streams.set(key, records);
    this.#bytes += key.length + RECORD_BYTES * records.length;
  }

  #remove(key: string): UploadRecord[] {
    const records = this.#streams.get(key);
    if (records === undefined) return [];
    this.#streams.delete(key);
    this.#bytes -= key.length + RECORD_BYTES * records.length;
    return records;
  }
}
