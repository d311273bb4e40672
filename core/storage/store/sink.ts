/**
 * The interface through which an ingester stores chunks. The chunk is uploaded before its index, so
 * an index never references a missing chunk.
 */

import type { ChunkRef } from "../../model/chunk-ref.ts";
import type { Labels } from "../../model/labels.ts";
import type { Tenant } from "../../model/tenant.ts";

/** The components of a chunk's key. */
export interface ChunkLocation {
  readonly tenant: string;
  readonly fingerprint: bigint;
  readonly ref: ChunkRef;
}

/** What an index records of a chunk. */
export interface IndexEntry extends ChunkLocation {
  readonly tenant: Tenant;
  readonly labels: Labels;
}

export interface StoredChunk extends IndexEntry {
  /** The whole object in Loki's chunk format. */
  readonly object: Uint8Array;
  /** The sink keeps it up to date. */
  readonly segment?: SegmentState | undefined;
}

export interface SegmentState {
  /** Whether the chunk's index segment is being built, or waits for its turn. */
  isQueued: boolean;
}

export interface ChunkSink {
  /** Changes if the chunks that are put but not indexed may have gone to the wrong store. */
  readonly generation?: number | undefined;
  /**
   * Uploads the chunk and queues it for the next index file. Queries in this process see it
   * immediately. The caller may reuse the bytes once this resolves.
   */
  put(chunk: StoredChunk): Promise<void>;
  /** Whether a chunk that was put has since been deleted. A sink without a compactor may omit it. */
  isMissing?(chunk: ChunkLocation): Promise<boolean>;
  /**
   * Uploads the index of all chunks put so far. Once it resolves, other processes can find them
   * too.
   */
  uploadIndex(): Promise<void>;
}
