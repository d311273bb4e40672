/** Reads the settings of a compaction pass from the `compactor` block. */

import type { Config } from "../../config/config.ts";
import { DEFAULT_INGESTER } from "../../ingest/ingester/settings.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type { ChunkMergeSettings } from "../../storage/compactor/merge-chunks.ts";
import type { PassOptions } from "../../storage/compactor/pass.ts";
import type { RecompressSettings } from "../../storage/compactor/recompress.ts";

export type CompactorSettings = Pick<
  PassOptions,
  "tableSelection" | "retention" | "sweepSettings" | "ignoresOrphans"
> & {
  readonly deletes: { readonly cancelPeriodMs: number; readonly batchSize: number };
};

export function compactorSettings(config: Config): CompactorSettings {
  const number = (key: string) => config.number(`compactor.${key}`);
  const ms = (key: string) => config.ms(`compactor.${key}`);
  return {
    ignoresOrphans: !config.bool("compactor.recover_orphans"),
    tableSelection: {
      skipLatestTables: number("skip_latest_n_tables"),
      maxTables: number("tables_to_compact"),
      parallelism: number("max_compaction_parallelism"),
    },
    retention: {
      enabled: config.bool("compactor.retention_enabled"),
      sizeBytes: config.bytes("compactor.retention_size"),
      confirmed: false,
      confirmsOnce: config.bool("compactor.retention_confirm"),
      recordsKeepAll: config.isDefaultServer,
      tableTimeoutMs: ms("retention_table_timeout"),
    },
    sweepSettings: {
      delayMs: ms("retention_delete_delay"),
      workers: Math.max(1, number("retention_delete_worker_count")),
    },
    deletes: {
      cancelPeriodMs: ms("delete_request_cancel_period"),
      batchSize: Math.max(1, number("delete_batch_size")),
    },
  };
}

export interface RewriteSettings {
  readonly chunkMerge: ChunkMergeSettings;
  readonly recompression: RecompressSettings;
}

/** Reads the settings for merging small chunks and for recompressing old ones. */
export function readRewriteSettings(config: Config, recompressionCodecs: Codecs): RewriteSettings {
  return {
    chunkMerge: {
      afterMs: config.ms("compactor.join_after"),
      mergesOverlaps: config.bool("compactor.merge_overlaps"),
      blockSize: config.number("ingester.chunk_block_size"),
      targetSize: config.number("ingester.chunk_target_size") || DEFAULT_INGESTER.chunkTargetSize,
    },
    recompression: { afterMs: config.ms("compactor.pack_after"), codecs: recompressionCodecs },
  };
}
