/**
 * Records the chunks that a writer has uploaded but not indexed yet. If the writer dies, its claim
 * proves that they belong to this index and not to another program that shares the bucket.
 *
 * No upload waits for a claim. One that is missing costs no line, because the writer still has its
 * chunks in the WAL.
 */
import { decodeVersionedJson, encodeVersionedJson } from "../../lib/bytes/versioned-json.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import type { ChunkName } from "../chunk/keys.ts";
import { listKeys } from "./objects/list-keys.ts";

const CLAIMS_PREFIX = "lokits/uploads/";
/** The chunks of this time share a claim. An index that follows sooner makes it unnecessary. */
const CLAIM_DELAY_MS = 1000;

/** The store and the key prefix of an index. */
interface IndexPlace {
  readonly store: ObjectStore;
  readonly prefix: string;
}

interface Claim {
  readonly key: string;
  readonly chunks: string[];
  readonly release: AbortController;
}

export class UploadClaims {
  readonly #index: IndexPlace;
  readonly #clock: Clock;
  readonly #writer: string;
  /** The promise of a claim resolves once it is released and its object is gone. */
  readonly #held = new Map<Claim, Promise<void>>();
  #open: Claim | undefined;
  #count = 0;

  constructor(index: IndexPlace, clock: Clock, writer: string) {
    this.#index = index;
    this.#clock = clock;
    this.#writer = encodeURIComponent(writer);
  }

  add(chunk: ChunkName): void {
    if (this.#open === undefined) {
      const key = `${CLAIMS_PREFIX}${this.#writer}-${this.#count++}-${chunk.checksum.toString(16)}`;
      this.#open = { key, chunks: [], release: new AbortController() };
      this.#held.set(this.#open, this.#hold(this.#open));
    }
    this.#open.chunks.push(formatClaimedName(chunk));
  }

  /** Runs the upload of the index of all chunks added so far, and then gives up their claims. */
  async releaseAfter(uploadIndex: () => Promise<void>): Promise<void> {
    const claims = [...this.#held];
    this.#open = undefined;
    await uploadIndex();
    for (const [claim] of claims) {
      this.#held.delete(claim);
      claim.release.abort();
    }
    await Promise.all(claims.map(([, released]) => released));
  }

  async #hold(claim: Claim): Promise<void> {
    const { store, prefix } = this.#index;
    const { signal } = claim.release;
    await this.#clock.sleep(CLAIM_DELAY_MS, signal);
    if (this.#open === claim) this.#open = undefined;
    if (signal.aborted) return;
    const bytes = encodeVersionedJson({ index: prefix, chunks: claim.chunks.splice(0) });
    // Outages are reported by the uploads, and the compactor removes a claim that is left behind.
    await store.put(claim.key, bytes).catch(() => {});
    if (!signal.aborted)
      await new Promise((resolve) => signal.addEventListener("abort", resolve, { once: true }));
    await store.delete(claim.key).catch(() => {});
  }
}

/** Returns whether a writer of one of the indexes has claimed a chunk. */
export async function readClaims(
  indexes: readonly IndexPlace[],
): Promise<(chunk: ChunkName) => boolean> {
  const claimed = new Set<unknown>();
  for (const { store, prefix } of indexes) {
    for (const key of await listKeys(store, CLAIMS_PREFIX)) {
      try {
        const bytes = await store.get(key);
        if (bytes === undefined) continue;
        const { index, chunks } = decodeVersionedJson(bytes);
        if (index === prefix && Array.isArray(chunks)) for (const name of chunks) claimed.add(name);
      } catch (error) {
        if (!(error instanceof Corrupt)) throw error;
      }
    }
  }
  return (chunk) => claimed.has(formatClaimedName(chunk));
}

export async function removeClaims(store: ObjectStore, beforeMs: number): Promise<void> {
  for await (const { key, modifiedMs = Infinity } of store.list(CLAIMS_PREFIX))
    if (modifiedMs < beforeMs) await store.delete(key);
}

function formatClaimedName({ tenant, fingerprint, fromMs, checksum }: ChunkName): string {
  return `${tenant}/${fingerprint.toString(16)}/${fromMs.toString(16)}:${checksum.toString(16)}`;
}
