/**
 * Tells one object store from another, and from an empty mount point. A store has one or more IDs,
 * each the name of an object that is written once. Servers that start together may each add one, so
 * no conditional write is needed. A copy of a store has the IDs of its source.
 */

import { encodeVersionedJson } from "../../lib/bytes/versioned-json.ts";
import type { Random } from "../../ports/clock.ts";
import type { CallOptions, ObjectStore } from "../../ports/object-store.ts";

export const IDENTITY_PREFIX = "lokits/identity/";
const ID_PATTERN = /^[0-9a-f]{32}$/;

export class StoreIdentity {
  readonly #objects: ObjectStore;
  readonly #random: Random;
  /** Reused, so that failed attempts leave at most one object. */
  #newId: string | undefined;

  constructor(objects: ObjectStore, random: Random) {
    this.#objects = objects;
    this.#random = random;
  }

  async has(id: string, options?: CallOptions): Promise<boolean> {
    if (!ID_PATTERN.test(id)) return false;
    const object = await this.#objects.get(IDENTITY_PREFIX + id, { ...options, named: true });
    return object !== undefined;
  }

  /** Returns an ID of the store, and gives it one if it has none. */
  async findOrCreate(options?: CallOptions): Promise<string> {
    for await (const { key } of this.#objects.list(IDENTITY_PREFIX, options)) {
      const id = key.slice(IDENTITY_PREFIX.length);
      if (await this.has(id, options)) return id;
    }
    this.#newId ??= this.#random.bytes(16).toHex();
    const id = this.#newId;
    await this.#objects.put(IDENTITY_PREFIX + id, encodeVersionedJson({ id }), options);
    this.#newId = undefined;
    return id;
  }
}
