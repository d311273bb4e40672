/**
 * Stores pending remote write request bodies on disk, one file each, ordered by name:
 *
 * <tenant>/<client in hex>/<milliseconds, 15 digits>-<samples>-<CRC-32C>.rw1
 *
 * A file is written atomically and deleted once its receiver has responded. After a crash in
 * between it is resent, and Prometheus accepts duplicate samples.
 */

import { crc32c } from "../../lib/bytes/crc32c.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { Corrupt } from "../../model/errors.ts";
import type { ObjectStore } from "../../ports/object-store.ts";

export interface SpooledRequest {
  readonly key: string;
  readonly atMs: number;
  readonly samples: number;
  readonly size: number;
  /** Set only if the disk write failed. */
  readonly body?: Uint8Array;
}

const NAME = /\/(\d{15})-(\d+)-[\da-f]+\.rw1$/;
/** A byte held in memory counts this many times towards the spool's size limit. */
const MEMORY_WEIGHT = 16;

export class Spool {
  /** The unsent requests, oldest first. */
  readonly pending = new Set<SpooledRequest>();
  size = 0;
  samples = 0;
  readonly #disk: ObjectStore;
  readonly #folder: string;
  #lastMs = 0;

  constructor(disk: ObjectStore, { user, client }: { user: string; client: string }) {
    this.#disk = disk;
    this.#folder = `${user}/${(utf8(client)).toHex()}/`;
  }

  get newestMs(): number {
    return this.#lastMs;
  }

  /** Loads the files left by an earlier process. */
  async open(): Promise<void> {
    for await (const { key, size } of this.#disk.list(this.#folder)) {
      const [, atMs, samples] = NAME.exec(key) ?? [];
      if (atMs !== undefined)
        this.#add({ key, size, atMs: Number(atMs), samples: Number(samples) });
    }
  }

  /** Calls must not overlap. If this rejects, the request is kept in memory. */
  async put(
    body: Uint8Array,
    { samples, nowMs }: { samples: number; nowMs: number },
  ): Promise<void> {
    // Timestamps strictly increase, so that file names are unique and sort in write order.
    const atMs = Math.max(Math.floor(nowMs), this.#lastMs + 1);
    const key = `${this.#folder}${`${atMs}`.padStart(15, "0")}-${samples}${checksumSuffix(body)}`;
    try {
      await this.#disk.put(key, body);
      this.#add({ key, atMs, samples, size: body.length });
    } catch (error) {
      this.#add({ key, atMs, samples, size: body.length * MEMORY_WEIGHT, body });
      throw error;
    }
  }

  async read({ key, body: inMemory }: SpooledRequest): Promise<Uint8Array> {
    const body = inMemory ?? (await this.#disk.get(key));
    if (body === undefined || !key.endsWith(checksumSuffix(body)))
      throw new Corrupt(`${key} is damaged or gone`);
    return body;
  }

  async remove(spooled: SpooledRequest): Promise<void> {
    if (this.pending.delete(spooled)) {
      this.size -= spooled.size;
      this.samples -= spooled.samples;
    }
    if (spooled.body === undefined) await this.#disk.delete(spooled.key);
  }

  #add(spooled: SpooledRequest): void {
    this.pending.add(spooled);
    this.size += spooled.size;
    this.samples += spooled.samples;
    this.#lastMs = spooled.atMs;
  }
}

function checksumSuffix(body: Uint8Array): string {
  return `-${crc32c(body).toString(16)}.rw1`;
}
