/**
 * The interface through which an ingester stores chunks: the object first, the index after it, so that an index never
 * names what is not there.
 */
import type { ChunkRef } from "../../model/chunk-ref.ts";
import type { Labels } from "../../model/labels.ts";
import type { Tenant } from "../../model/tenant.ts";

/** What the key of a chunk is made of. */
export interface ChunkPlace {
  readonly tenant: string;
  readonly fingerprint: bigint;
  readonly ref: ChunkRef;
}

/** What an index records of a chunk. */
export interface IndexEntry extends ChunkPlace {
  readonly tenant: Tenant;
  readonly labels: Labels;
}

export interface StoredChunk extends IndexEntry {
  /** The whole object in Loki's chunk format. */
  readonly object: Uint8Array;
}

export interface ChunkSink {
  /**
   * Stores the object and remembers it for the next index file. Queries of this process find it at once. When it
   * resolves the object's bytes are the caller's again.
   */
  put(chunk: StoredChunk): Promise<void>;
  /** Writes the index of everything put so far. When it resolves, other processes find it too. */
  uploadIndex(): Promise<void>;
}
