/** The ingester's chunk, memory and replay metrics, under Loki's names. */

import type { Tenant } from "../../model/tenant.ts";
import { nsToMs } from "../../model/time.ts";
import type { Meter } from "../../ports/meter.ts";
import type { ChunkBuilder } from "../../storage/chunk/builder.ts";
import type { FlushReason } from "../recent/planned-chunk.ts";
import type { Instance } from "./instance.ts";

const HOUR_MS = 3_600_000;

export interface FlushedChunk {
  readonly tenant: Tenant;
  readonly reason: FlushReason;
  readonly builder: ChunkBuilder;
  /** Bytes of the object that was stored. */
  readonly bytes: number;
  readonly encodeMs: number;
  readonly nowMs: number;
}

export function recordFlushMetrics(meter: Meter, chunk: FlushedChunk): void {
  const { tenant, reason, builder, bytes, encodeMs, nowMs } = chunk;
  const { rows } = builder;
  const { minTime, maxTime } = builder.bounds();
  meter.count("loki_ingester_chunks_flushed_total", 1, { reason });
  meter.count("loki_ingester_chunks_stored_total", 1, { tenant });
  meter.count("loki_ingester_chunk_stored_bytes_total", bytes, { tenant });
  meter.observe("loki_ingester_chunk_size_bytes", bytes);
  meter.observe("loki_ingester_chunk_age_seconds", Math.max(0, nowMs - nsToMs(minTime)) / 1000);
  meter.observe("loki_ingester_chunk_utilization", builder.getUtilization(bytes));
  meter.observe("loki_ingester_chunk_entries", rows);
  meter.observe("loki_ingester_samples_per_chunk", rows);
  meter.observe("loki_ingester_chunk_compression_ratio", builder.uncompressedSize / bytes);
  meter.observe("loki_ingester_chunk_bounds_hours", (nsToMs(maxTime) - nsToMs(minTime)) / HOUR_MS);
  meter.observe("loki_ingester_chunk_encode_time_seconds", encodeMs / 1000);
  meter.observe("loki_ingester_blocks_per_chunk", builder.blockCount);
}

/** Updates the memory gauges. It visits all streams, so call it only on a scrape. */
export function updateMemoryGauges(meter: Meter, instances: Iterable<Instance>): void {
  let chunks = 0;
  let labelBytes = 0;
  for (const instance of instances) {
    const { tenant, streamCount } = instance;
    meter.gauge("loki_ingester_memory_streams", streamCount, { tenant });
    for (const stream of instance.streams()) {
      chunks += stream.chunks.length;
      labelBytes += stream.labelText.length;
    }
  }
  meter.gauge("loki_ingester_memory_chunks", chunks);
  meter.gauge("loki_ingester_memory_streams_labels_bytes", labelBytes);
}

export function updateFlushQueueGauges(meter: Meter, chunks: number): void {
  // Loki 3 renamed this metric, so both names are reported.
  meter.gauge("cortex_ingester_flush_queue_length", chunks);
  meter.gauge("loki_ingester_flush_queue_length", chunks);
}

export interface ReplayedWal {
  readonly bytes: number;
  readonly entries: number;
  /** The number of entry groups that were skipped because the checkpoint already contained them. */
  readonly duplicateGroups: number;
  readonly corrupt: number;
  readonly tookMs: number;
}

/** Call this after the replay and before any push. */
export function recordReplayMetrics(
  meter: Meter,
  instances: Iterable<Instance>,
  replayed: ReplayedWal,
): void {
  const { bytes, entries, duplicateGroups, corrupt, tookMs } = replayed;
  let streams = 0;
  let chunks = 0;
  for (const instance of instances) {
    streams += instance.streamCount;
    for (const stream of instance.streams()) chunks += stream.chunks.length;
  }
  meter.gauge("loki_ingester_wal_replay_active", 0);
  meter.gauge("loki_ingester_wal_bytes_in_use", 0);
  meter.gauge("loki_ingester_wal_replay_duration_seconds", tookMs / 1000);
  meter.count("loki_ingester_wal_recovered_bytes_total", bytes);
  meter.count("loki_ingester_wal_recovered_chunks_total", chunks);
  meter.count("loki_ingester_wal_recovered_entries_total", entries);
  meter.count("loki_ingester_wal_recovered_streams_total", streams);
  meter.count("loki_ingester_wal_duplicate_entries_total", duplicateGroups);
  meter.count("loki_ingester_wal_corruptions_total", corrupt);
}
