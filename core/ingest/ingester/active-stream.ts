/** A stream that has unflushed lines: its planned chunks, oldest first, and what its limits need. */

import { joinHalves } from "../../lib/bytes/timestamp-lanes.ts";
import type { TokenBucket } from "../../lib/concurrency/token-bucket.ts";
import { hashLabels32 } from "../../lib/labels/stream-pass.ts";
import type { Labels } from "../../model/labels.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { ChunkStream, PlannedChunk } from "../recent/planned-chunk.ts";
import type { Placement } from "./ownership.ts";

export type Chunk = PlannedChunk<Stream>;

export class Stream implements ChunkStream {
  readonly tenant: Tenant;
  readonly labels: Labels;
  readonly labelText: string;
  readonly fingerprint: bigint;
  readonly hash32: number;
  /** A slot in which `StreamInterner` caches this stream's number; 0 if unassigned. */
  cachedNumber = 0;
  readonly chunks: Chunk[] = [];
  /** The highest timestamp of any entry, as halves. The high one is -Infinity before the first. */
  highestLow = 0;
  highestHigh = Number.NEGATIVE_INFINITY;
  /** By how much its last large chunk was compressed, or 0. */
  compressionRatio = 0;
  /** The stream's rate limiter, created by the first push to which a limit applies. */
  rateLimitBucket: TokenBucket | undefined;
  /** The stream's position in the ring and its replicas, which ownership.ts caches here. */
  token: number | undefined;
  placement: Placement | undefined;
  /** When this replica last answered a query in place of the owner, by the monotonic clock. */
  answeredMs: number | undefined;
  /** No line before this Unix millisecond starts a new period (see chunk-planner.ts). */
  nextCutMs: number | undefined;

  constructor(tenant: Tenant, id: { labels: Labels; labelText: string; fingerprint: bigint }) {
    this.tenant = tenant;
    this.labels = id.labels;
    this.labelText = id.labelText;
    this.fingerprint = id.fingerprint;
    this.hash32 = hashLabels32(id);
  }

  get ownsLabels(): boolean {
    return true;
  }

  /** Unix nanoseconds. The stream must have had an entry. */
  get highestTime(): bigint {
    return joinHalves(this.highestLow, this.highestHigh);
  }

  /** Notes a timestamp, and returns whether it is later than all before. */
  advance(low: number, high: number): boolean {
    if (high < this.highestHigh || (high === this.highestHigh && low <= this.highestLow))
      return false;
    this.highestLow = low;
    this.highestHigh = high;
    return true;
  }

  /** Returns the chunk that takes the stream's current lines, or its late lines of a day. */
  findOpenChunk(lateDay?: number): Chunk | undefined {
    const { chunks } = this;
    let index = chunks.length - 1;
    while (index >= 0 && chunks[index]!.lateDay !== lateDay) index--;
    return index < 0 || chunks[index]!.closed ? undefined : chunks[index];
  }
}
