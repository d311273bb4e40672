/** Reads the settings of the `ingester` block. */

import type { Config } from "../../config/config.ts";
import type { IngesterSettings } from "../../ingest/ingester/settings.ts";
import { DEFAULT_INGESTER } from "../../ingest/ingester/settings.ts";
import type { EncodingName } from "../../ports/codecs.ts";
import { ENCODINGS } from "../../ports/codecs.ts";
import { LISTING_MS } from "../../storage/store/index/listings.ts";
import { sharesRings } from "./ring-settings.ts";

/**
 * The time allowed for other processes to read a new index file after they have seen it in a bucket
 * listing. Listings are cached, so seeing the file can take another `2 * LISTING_MS`.
 */
const INDEX_READ_MS = 10_000;

export function readIngesterSettings(config: Config): IngesterSettings {
  const ms = (key: string) => config.ms(`ingester.${key}`);
  const number = (key: string) => config.number(`ingester.${key}`);
  return {
    ...DEFAULT_INGESTER,
    chunkIdlePeriodMs: ms("chunk_idle_period"),
    maxChunkAgeMs: ms("max_chunk_age"),
    acceptLateLines: config.bool("ingester.accept_late_lines"),
    isReplicated: sharesRings(config) && number("lifecycler.ring.replication_factor") > 1,
    syncPeriodMs: ms("sync_period"),
    syncMinUtilization: number("sync_min_utilization"),
    chunkTargetSize: number("chunk_target_size"),
    chunkBlockSize: number("chunk_block_size"),
    chunkRetainPeriodMs: ms("chunk_retain_period"),
    deleteDelayMs: config.ms("compactor.retention_delete_delay"),
    chunkEncoding: parseEncoding(config.text("ingester.chunk_encoding")),
    flushCheckPeriodMs: ms("flush_check_period"),
    concurrentFlushes: number("concurrent_flushes"),
    maxReturnedStreamErrors: number("max_returned_stream_errors"),
    indexVisibilityDelayMs: sharesRings(config) ? 2 * LISTING_MS + INDEX_READ_MS : 0,
    wal: {
      enabled: config.bool("ingester.wal.enabled"),
      checkpointDurationMs: ms("wal.checkpoint_duration"),
      flushOnShutdown: config.bool("ingester.wal.flush_on_shutdown"),
      replayMemoryCeiling: config.bytes("ingester.wal.replay_memory_ceiling"),
      diskFullThreshold: number("wal.disk_full_threshold"),
      sync: config.text("ingester.wal.sync") as IngesterSettings["wal"]["sync"],
    },
  };
}

/** Names are case-insensitive, as in Loki. */
function parseEncoding(name: string): EncodingName {
  const names = Object.keys(ENCODINGS) as EncodingName[];
  return names.find((candidate) => candidate.toLowerCase() === name.toLowerCase()) ?? "gzip";
}
