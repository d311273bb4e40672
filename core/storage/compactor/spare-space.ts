/**
 * Limits optional work to the disk space that pushes do not need. Merged and recompressed chunks
 * lie beside their originals until the sweep, so rewriting a long history at once would double it.
 */
import { Unavailable } from "../../model/errors.ts";
import type { MeasureDisk, ObjectStore } from "../../ports/object-store.ts";
import { overrideStore } from "../store/objects/override.ts";

/**
 * The space that each kind of work leaves free: a share of the disk, up to a maximum. Segments may
 * go further, because rewritten chunks need new ones.
 */
const HEADROOM = {
  chunks: { share: 0.2, maxBytes: 8 * 2 ** 30 },
  segments: { share: 0.1, maxBytes: 2 * 2 ** 30 },
};
/** A file takes whole blocks, and a new chunk also needs a mark and an index entry. */
const OBJECT_OVERHEAD_BYTES = 4096;

/** Detects the out-of-space errors of disks and object stores. */
export function isStoreFull(error: unknown): boolean {
  return (
    error instanceof Unavailable && /\b(ENOSPC|EDQUOT|XMinioStorageFull)\b/.test(error.message)
  );
}

/** The bytes that a job may write. They are unlimited in a store of unknown size. */
export class SpareSpace {
  #bytes: number;

  private constructor(bytes: number) {
    this.#bytes = bytes;
  }

  static async measure(
    measureDisk: MeasureDisk | undefined,
    work: keyof typeof HEADROOM,
  ): Promise<SpareSpace> {
    const disk = await measureDisk?.();
    const { share, maxBytes } = HEADROOM[work];
    return new SpareSpace(disk ? disk.free - Math.min(share * disk.total, maxBytes) : Infinity);
  }

  get isExhausted(): boolean {
    return this.#bytes < 0;
  }

  /** Returns whether the objects fit. After one refusal, nothing else does. */
  take(objects: readonly { readonly length: number }[]): boolean {
    for (const { length } of objects) this.#bytes -= length + OBJECT_OVERHEAD_BYTES;
    return !this.isExhausted;
  }

  /** Returns a view of the store that is full once this space is used. */
  limit(store: ObjectStore): ObjectStore {
    return overrideStore(store, {
      put: async (key, bytes, options) => {
        if (!this.take([bytes])) throw new Unavailable(`ENOSPC: no spare space for ${key}`);
        return await store.put(key, bytes, options);
      },
    });
  }
}
