/**
 * Records the metrics of a push: received and discarded lines, bytes by retention period, and a
 * histogram of line sizes.
 */

import type { Limits, RetentionRule } from "../../model/limits.ts";
import type { PushStream } from "../../model/push.ts";
import { countLineBytes, countRows, rangeOf, type StreamRows } from "../../model/row-range.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Meter } from "../../ports/meter.ts";
import { metadataBytes } from "../../storage/chunk/metadata-bytes.ts";
import {
  type Cutoffs,
  computeCutoffs,
  getRetentionRules,
} from "../../storage/deletes/retention-cutoffs.ts";

export function countReceived(
  meter: Meter,
  tenant: Tenant,
  streams: readonly PushStream[],
  limits: Limits,
): void {
  let received = 0;
  for (const [hours, group] of groupByRetention(streams, limits)) {
    const { lines, bytes } = countLinesAndBytes(group);
    if (lines === 0) continue;
    received += lines;
    const labels = { tenant, retention_hours: String(hours) };
    meter.count("loki_distributor_bytes_received_total", bytes, labels);
    const name = "loki_distributor_structured_metadata_bytes_received_total";
    const sentMetadataBytes = group.reduce((sum, stream) => sum + countMetadataBytes(stream), 0);
    meter.count(name, sentMetadataBytes, labels);
  }
  if (received === 0) return;
  meter.count("loki_distributor_lines_received_total", received, { tenant });
  observeLineSizes(meter, streams);
}

interface PushSize {
  readonly lines: number;
  readonly bytes: number;
}

export function countAccepted(meter: Meter, tenant: Tenant, { lines, bytes }: PushSize): void {
  if (lines <= 0) return;
  meter.count("lokits_accepted_lines_total", lines, { tenant });
  meter.count("lokits_accepted_bytes_total", bytes, { tenant });
}

export function countDiscarded(meter: Meter, tenant: Tenant, reason: string, size: PushSize): void {
  meter.count("loki_discarded_samples_total", size.lines, { reason, tenant });
  meter.count("loki_discarded_bytes_total", size.bytes, { reason, tenant });
}

export function countLinesAndBytes(streams: readonly PushStream[]): PushSize {
  let lines = 0;
  let bytes = 0;
  for (const stream of streams) {
    lines += countRows(stream);
    bytes += countLineBytes(stream);
  }
  return { lines, bytes };
}

/** Groups streams by whole hours of retention; 0 means forever. */
function groupByRetention(
  streams: readonly PushStream[],
  limits: Limits,
): ReadonlyMap<number, readonly PushStream[]> {
  // Fast path: all streams have the same retention.
  if (limits.retentionStream.length === 0) {
    return new Map([[Math.floor(limits.retentionPeriodMs / HOUR_MS), streams]]);
  }
  const cutoffs = getCutoffs(limits);
  const groups = new Map<number, PushStream[]>();
  for (const stream of streams) {
    if (countRows(stream) === 0) continue;
    const cutoff = cutoffs.forStream(stream.labels);
    const hours = cutoff === -Infinity ? 0 : Math.floor(-cutoff / HOUR_MS);
    const group = groups.get(hours);
    if (group === undefined) groups.set(hours, [stream]);
    else group.push(stream);
  }
  return groups;
}

const HOUR_MS = 3_600_000;

/**
 * Caches the compiled retention rules until the limits are reloaded. The cutoffs are computed as if
 * the current time were 0, so negating a cutoff gives its retention period.
 */
const CUTOFF_CACHE = new WeakMap<readonly RetentionRule[], Cutoffs>();

function getCutoffs(limits: Limits): Cutoffs {
  let cutoffs = CUTOFF_CACHE.get(limits.retentionStream);
  if (cutoffs === undefined) {
    cutoffs = computeCutoffs(getRetentionRules(limits), 0);
    CUTOFF_CACHE.set(limits.retentionStream, cutoffs);
  }
  return cutoffs;
}

// The histogram of line sizes. Lines are first tallied by bucket, so that the meter is called once
// per bucket instead of once per line.

/** Bucket b counts sizes up to 8^b bytes, and the last bucket counts all larger ones. */
const BUCKETS = 9;

export function observeLineSizes(meter: Meter, streams: readonly PushStream[]): void {
  const counts = new Float64Array(BUCKETS);
  const sums = new Float64Array(BUCKETS);
  for (const stream of streams) {
    const { batch, first, end } = rangeOf(stream);
    const { starts, ends } = batch;
    for (let row = first; row < end; row++) {
      const size = ends[row]! - starts[row]!;
      // Computes ceil(log8(size)) from the bit length of size - 1.
      const bucket =
        size <= 1 ? 0 : Math.min(BUCKETS - 1, Math.ceil((32 - Math.clz32(size - 1)) / 3));
      counts[bucket]!++;
      sums[bucket]! += size;
    }
  }
  for (let bucket = 0; bucket < BUCKETS; bucket++) {
    const count = counts[bucket]!;
    // Observing the mean `count` times gives the same bucket count and sum as observing each size.
    if (count > 0) meter.observe("loki_bytes_per_line", sums[bucket]! / count, undefined, count);
  }
}

/** Bytes of the names and values of structured metadata. */
export function countMetadataBytes(stream: StreamRows): number {
  const { batch, first, end } = rangeOf(stream);
  const sent = batch.encodedRows?.sentMetadataBytes;
  if (sent !== undefined) return sent[end]! - sent[first]!;
  if (batch.metadata === undefined) return 0;
  let bytes = 0;
  for (let row = first; row < end; row++) bytes += metadataBytes(batch.metadata, row);
  return bytes;
}
