/**
 * Records the chunks that a writer is about to upload, until they are indexed. If the writer dies, its
 * claim proves that they belong to this index and not to another program that shares the bucket.
 * Uploads that start while a claim is being written share the next one.
 */
import { decodeVersionedJson, encodeVersionedJson } from "../../lib/bytes/versioned-json.ts";
import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import { Corrupt } from "../../model/errors.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import type { ChunkName } from "../chunk/keys.ts";
import { isObjectRefused } from "../objstore/failure.ts";

export const CLAIMS_PREFIX = "lokits/uploads/";
const CONCURRENT_DELETES = 16;

/** The store and the key prefix of an index. */
interface IndexPlace {
  readonly store: ObjectStore;
  readonly prefix: string;
}

interface Claim {
  readonly key: string;
  /** Its chunks that are not uploaded yet. */
  readonly pending: Set<string>;
  readonly written: Promise<void>;
  /** Whether an index upload has found it with pending chunks. */
  isStale?: boolean;
}

export class UploadClaims {
  readonly #index: IndexPlace;
  readonly #writer: string;
  readonly #held = new Set<Claim>();
  readonly #byPendingChunk = new Map<string, Claim>();
  #open: Claim | undefined;
  #lastWrite: Promise<void> = Promise.resolve();
  #count = 0;

  constructor(index: IndexPlace, writer: string) {
    this.#index = index;
    this.#writer = encodeURIComponent(writer);
  }

  /** Resolves when the chunk may be uploaded. */
  add(chunk: ChunkName): Promise<void> {
    const name = formatClaimedName(chunk);
    const claim = this.#byPendingChunk.get(name) ?? (this.#open ??= this.#begin(chunk));
    claim.pending.add(name);
    this.#byPendingChunk.set(name, claim);
    return claim.written;
  }

  noteUploaded(chunk: ChunkName): void {
    const name = formatClaimedName(chunk);
    this.#byPendingChunk.get(name)?.pending.delete(name);
    this.#byPendingChunk.delete(name);
  }

  /**
   * Runs the upload of the index of all chunks uploaded so far, and then gives up their claims. A claim
   * whose uploads have failed stays only in the store, so that memory holds those of two rounds at most.
   */
  async releaseAfter(uploadIndex: () => Promise<void>): Promise<void> {
    const claims = [...this.#held].filter(({ pending }) => pending.size === 0);
    for (const claim of this.#held) {
      if (claim.pending.size === 0) continue;
      if (claim.isStale) {
        this.#held.delete(claim);
        for (const name of claim.pending) this.#byPendingChunk.delete(name);
      }
      claim.isStale = true;
    }
    await uploadIndex();
    await mapConcurrent(claims, CONCURRENT_DELETES, async (claim) => {
      this.#held.delete(claim);
      // The compactor removes a claim that is left behind.
      await this.#index.store.delete(claim.key).catch(() => {});
    });
  }

  #begin({ checksum }: ChunkName): Claim {
    const key = `${CLAIMS_PREFIX}${this.#writer}-${this.#count++}-${checksum.toString(16)}`;
    const written = this.#lastWrite.then(() => this.#write(claim));
    const claim: Claim = { key, pending: new Set(), written };
    this.#lastWrite = written.catch(() => {});
    return claim;
  }

  async #write(claim: Claim): Promise<void> {
    const { store, prefix } = this.#index;
    this.#open = undefined;
    const chunks = [...claim.pending];
    try {
      await store.put(claim.key, encodeVersionedJson({ index: prefix, chunks }));
      this.#held.add(claim);
    } catch (error) {
      for (const name of chunks) this.#byPendingChunk.delete(name);
      // Credentials that allow only Loki's prefixes must not keep lines from being stored.
      if (!isObjectRefused(error)) throw error;
    }
  }
}

interface ClaimReaderOptions {
  /** Only the claims of these chunks take memory. */
  readonly wanted?: readonly ChunkName[];
  /** Claims that were written up to this time are ignored. */
  readonly afterMs?: number;
  readonly read?:
    | ((store: ObjectStore, key: string) => Promise<Uint8Array | undefined>)
    | undefined;
}

/** Finds the chunks that the writers of some indexes have claimed. */
export class ClaimReader {
  readonly #indexes: readonly IndexPlace[];
  readonly #options: ClaimReaderOptions;
  readonly #wantedNames: ReadonlySet<string> | undefined;
  readonly #readKeys = new Set<string>();
  readonly #claimed = new Set<unknown>();

  constructor(indexes: readonly IndexPlace[], options: ClaimReaderOptions = {}) {
    this.#indexes = indexes;
    this.#options = options;
    this.#wantedNames = options.wanted && new Set(options.wanted.map(formatClaimedName));
  }

  /** Whether any call of `update` has found a claim of the chunk. */
  readonly isClaimed = (chunk: ChunkName): boolean => this.#claimed.has(formatClaimedName(chunk));

  /** Reads the claims that are new since the last call. */
  async update(): Promise<this> {
    const { afterMs = -Infinity, read = (store, key) => store.get(key) } = this.#options;
    for (const [number, { store, prefix }] of this.#indexes.entries()) {
      for (const { key, modifiedMs = 0 } of await Array.fromAsync(store.list(CLAIMS_PREFIX))) {
        if (modifiedMs <= afterMs || this.#readKeys.has(`${number} ${key}`)) continue;
        try {
          const bytes = await read(store, key);
          this.#readKeys.add(`${number} ${key}`);
          if (bytes === undefined) continue;
          const { index, chunks } = decodeVersionedJson(bytes);
          if (index !== prefix || !Array.isArray(chunks)) continue;
          for (const name of chunks)
            if (this.#wantedNames?.has(name) ?? true) this.#claimed.add(name);
        } catch (error) {
          if (!(error instanceof Corrupt)) throw error;
        }
      }
    }
    return this;
  }
}

export async function removeClaims(store: ObjectStore, beforeMs: number): Promise<void> {
  for await (const { key, modifiedMs = Infinity } of store.list(CLAIMS_PREFIX))
    if (modifiedMs < beforeMs) await store.delete(key);
}

function formatClaimedName({ tenant, fingerprint, fromMs, checksum }: ChunkName): string {
  return `${tenant}/${fingerprint.toString(16)}/${fromMs.toString(16)}:${checksum.toString(16)}`;
}
