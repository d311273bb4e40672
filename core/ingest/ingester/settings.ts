/**
 * The settings of the `ingester` configuration block, in milliseconds and bytes. The defaults match
 * Loki 2.9.1. "lokits only" marks settings that Loki does not have.
 */
import type { EncodingName } from "../../ports/codecs.ts";

export interface IngesterSettings {
  readonly chunkIdlePeriodMs: number;
  readonly maxChunkAgeMs: number;
  /**
   * lokits only: whether to accept lines that are more than half of `maxChunkAgeMs` older than the
   * newest line of their stream.
   */
  readonly acceptLateLines: boolean;
  /** Whether other ingesters get copies of the streams. */
  readonly isReplicated: boolean;
  /** The period at whose boundaries chunks are cut if they are full enough; 0 for none. */
  readonly syncPeriodMs: number;
  readonly syncMinUtilization: number;
  readonly chunkTargetSize: number;
  readonly chunkBlockSize: number;
  readonly chunkRetainPeriodMs: number;
  /** `compactor.retention_delete_delay`: no younger chunk can have been replaced and deleted. */
  readonly deleteDelayMs: number;
  readonly chunkEncoding: EncodingName;
  readonly flushCheckPeriodMs: number;
  readonly concurrentFlushes: number;
  /**
   * lokits only: the streams per flush batch, after which the index is uploaded and memory freed.
   */
  readonly flushBatchStreams: number;
  /** The number of rejected entries that a stream's error lists. */
  readonly maxReturnedStreamErrors: number;
  readonly wal: WalSettings;
  /** lokits only: the time and the flushed bytes after which the index is uploaded. */
  readonly indexUploadPeriodMs: number;
  readonly indexUploadBytes: number;
  /**
   * lokits only: how long other processes may take to see an index file. Its chunks stay in memory
   * until then.
   */
  readonly indexVisibilityDelayMs: number;
  /** lokits only: the compressed bytes of full chunks that trigger an early flush. */
  readonly fullChunksBytes: number;
}

export interface WalSettings {
  readonly enabled: boolean;
  /** The interval between checkpoints. The name follows Loki's `checkpoint_duration`. */
  readonly checkpointDurationMs: number;
  readonly flushOnShutdown: boolean;
  /** The bytes of parts in memory above which a replay flushes; 0 means no ceiling. */
  readonly replayMemoryCeiling: number;
  /** The disk usage ratio at which everything is flushed to empty the WAL; 0 disables this. */
  readonly diskFullThreshold: number;
  /** lokits only: whether to fsync before each acknowledgement, periodically, or never. */
  readonly sync: "commit" | "interval" | "never";
}

export const DEFAULT_INGESTER: IngesterSettings = {
  chunkIdlePeriodMs: 30 * 60_000,
  maxChunkAgeMs: 2 * 3_600_000,
  acceptLateLines: false,
  isReplicated: false,
  syncPeriodMs: 0,
  syncMinUtilization: 0,
  chunkTargetSize: 1_572_864,
  chunkBlockSize: 262_144,
  chunkRetainPeriodMs: 0,
  deleteDelayMs: 2 * 3_600_000,
  // Every runtime can write gzip. The server's configuration defaults to zstd.
  chunkEncoding: "gzip",
  flushCheckPeriodMs: 30_000,
  concurrentFlushes: 32,
  // Indexing this many streams takes tens of milliseconds.
  flushBatchStreams: 2000,
  maxReturnedStreamErrors: 10,
  wal: {
    enabled: true,
    checkpointDurationMs: 5 * 60_000,
    flushOnShutdown: true,
    replayMemoryCeiling: 4 * 2 ** 30,
    diskFullThreshold: 0.9,
    sync: "commit",
  },
  indexUploadPeriodMs: 15 * 60_000,
  indexVisibilityDelayMs: 0,
  indexUploadBytes: 16 << 20,
  fullChunksBytes: 32 << 20,
};
