/** What Loki's `ingester` block sets, in milliseconds and bytes. Defaults are Loki 2.9.1's. */
import type { EncodingName } from "../../ports/codecs.ts";

export interface IngesterSettings {
  readonly chunkIdlePeriodMs: number;
  readonly maxChunkAgeMs: number;
  /** Ours: accept lines that are more than half of `maxChunkAgeMs` behind the newest of their stream. */
  readonly acceptLateLines: boolean;
  readonly chunkTargetSize: number;
  readonly chunkBlockSize: number;
  readonly chunkRetainPeriodMs: number;
  readonly chunkEncoding: EncodingName;
  readonly flushCheckPeriodMs: number;
  readonly concurrentFlushes: number;
  /** Ours: streams after which the index of what is stored is uploaded, and memory lets go of them. */
  readonly flushPortion: number;
  /** Entries that the answer to a refused stream lists by themselves. */
  readonly maxReturnedStreamErrors: number;
  readonly maxDroppedStreams: number;
  readonly wal: WalSettings;
  /** Ours: how long flushed chunks may wait for their index file to be uploaded, and how many bytes of them. */
  readonly indexUploadPeriodMs: number;
  readonly indexUploadBytes: number;
  /** Ours: how long other processes may take to see an index file; until then memory keeps what it names. */
  readonly indexSeenMs: number;
  /** Ours: packed bytes of full chunks after which they are stored, be it before the next check (full-chunks.ts). */
  readonly fullChunksBytes: number;
}

export interface WalSettings {
  readonly enabled: boolean;
  readonly checkpointDurationMs: number;
  readonly flushOnShutdown: boolean;
  readonly replayMemoryCeiling: number;
  /** Share of the disk in use at which the log is emptied by storing what is in memory; 0 for never. */
  readonly diskFullThreshold: number;
  /** Ours: when a push is answered — after its own fsync, or with one in a while, or without. */
  readonly sync: "commit" | "interval" | "never";
}

export const DEFAULT_INGESTER: IngesterSettings = {
  chunkIdlePeriodMs: 30 * 60_000,
  maxChunkAgeMs: 2 * 3_600_000,
  acceptLateLines: false,
  chunkTargetSize: 1_572_864,
  chunkBlockSize: 262_144,
  chunkRetainPeriodMs: 0,
  // What every runtime writes; the configuration says zstd.
  chunkEncoding: "gzip",
  flushCheckPeriodMs: 30_000,
  concurrentFlushes: 32,
  // Making the index of so many takes some hundredths of a second.
  flushPortion: 2000,
  maxReturnedStreamErrors: 10,
  maxDroppedStreams: 10,
  wal: {
    enabled: true,
    checkpointDurationMs: 5 * 60_000,
    flushOnShutdown: false,
    replayMemoryCeiling: 4 * 2 ** 30,
    diskFullThreshold: 0.9,
    sync: "commit",
  },
  indexUploadPeriodMs: 15 * 60_000,
  indexSeenMs: 0,
  indexUploadBytes: 16 << 20,
  fullChunksBytes: 32 << 20,
};
