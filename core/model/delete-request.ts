/**
 * A tenant's request to delete lines. It may be split by time into parts, which share an id and are
 * processed separately.
 */
import type { Tenant } from "./tenant.ts";

export interface DeleteRequest {
  readonly tenant: Tenant;
  /** Eight hex digits, shared by all parts of a request. */
  readonly id: string;
  /** The zero-based index of this part. */
  readonly part: number;
  /** The LogQL log query as submitted. The lines that it matches are deleted. */
  readonly query: string;
  /** Unix milliseconds, both inclusive. */
  readonly startMs: number;
  readonly endMs: number;
  /** Unix milliseconds. */
  readonly createdMs: number;
  /** The name of the user or token that made the request, if it was authenticated. */
  readonly author?: string;
  /** `received` until the compactor has deleted every chunk that held the lines. */
  readonly status: "received" | "processed";
  /** The result of a processed part. */
  readonly receipt?: DeleteReceipt;
}

/** The record of what a deletion matched and removed. */
export interface DeleteReceipt {
  /** When processing finished, in Unix milliseconds. */
  readonly processedMs: number;
  readonly linesMatched: number;
  readonly linesRemoved: number;
  /** Chunks that were removed entirely. */
  readonly chunksRemoved: number;
  /** Chunks whose remaining lines were rewritten under a new key. */
  readonly chunksRewritten: number;
}

/** A stored request that cannot be read, so the lines that it covers are unknown. */
export interface UnreadableDeleteRequest {
  readonly tenant: Tenant;
  readonly id: string;
  /** Where the request is stored and why it cannot be read. */
  readonly why: string;
}
