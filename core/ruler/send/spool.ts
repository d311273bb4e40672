/**
 * Requests of remote write that wait on the disk, a file each, in the order of their names:
 *
 *   <tenant>/<client in hex>/<milliseconds, 15 digits>-<samples>-<CRC-32C>.rw1      the body, as it is sent
 *
 * A file is there whole or not at all, and goes when its receiver has answered. After a crash in between it is sent
 * again, and Prometheus takes a sample that it has already.
 */
import { crc32c } from "../../bytes/crc32c.ts";
import { toHex, utf8 } from "../../bytes/text.ts";
import { Corrupt } from "../../model/errors.ts";
import type { ObjectStore } from "../../ports/object-store.ts";

export interface Spooled {
  readonly key: string;
  readonly atMs: number;
  readonly samples: number;
  readonly size: number;
  /** Where the disk did not take it. */
  readonly body?: Uint8Array;
}

const NAME = /\/(\d{15})-(\d+)-[\da-f]+\.rw1$/;
/** What a byte in memory counts, for the bound on all that waits. */
const HELD_WEIGHT = 16;

export class Spool {
  /** The oldest first. */
  readonly waiting = new Set<Spooled>();
  size = 0;
  samples = 0;
  readonly #disk: ObjectStore;
  readonly #folder: string;
  #lastMs = 0;

  constructor(disk: ObjectStore, { user, client }: { user: string; client: string }) {
    this.#disk = disk;
    this.#folder = `${user}/${toHex(utf8(client))}/`;
  }

  get newestMs(): number {
    return this.#lastMs;
  }

  /** Finds what an earlier process has left. */
  async open(): Promise<void> {
    for await (const { key, size } of this.#disk.list(this.#folder)) {
      const [, atMs, samples] = NAME.exec(key) ?? [];
      if (atMs !== undefined)
        this.#add({ key, size, atMs: Number(atMs), samples: Number(samples) });
    }
  }

  /** One at a time. Where this rejects, the request waits in memory. */
  async put(
    body: Uint8Array,
    { samples, nowMs }: { samples: number; nowMs: number },
  ): Promise<void> {
    const atMs = Math.max(Math.floor(nowMs), this.#lastMs + 1);
    const key = `${this.#folder}${`${atMs}`.padStart(15, "0")}-${samples}${endOf(body)}`;
    try {
      await this.#disk.put(key, body);
      this.#add({ key, atMs, samples, size: body.length });
    } catch (error) {
      this.#add({ key, atMs, samples, size: body.length * HELD_WEIGHT, body });
      throw error;
    }
  }

  async read({ key, body: held }: Spooled): Promise<Uint8Array> {
    const body = held ?? (await this.#disk.get(key));
    if (body === undefined || !key.endsWith(endOf(body)))
      throw new Corrupt(`${key} is damaged or gone`);
    return body;
  }

  async remove(spooled: Spooled): Promise<void> {
    if (this.waiting.delete(spooled)) {
      this.size -= spooled.size;
      this.samples -= spooled.samples;
    }
    if (spooled.body === undefined) await this.#disk.delete(spooled.key);
  }

  #add(spooled: Spooled): void {
    this.waiting.add(spooled);
    this.size += spooled.size;
    this.samples += spooled.samples;
    this.#lastMs = spooled.atMs;
  }
}

function endOf(body: Uint8Array): string {
  return `-${crc32c(body).toString(16)}.rw1`;
}
