/** What an ingester's batches say of the work behind them: each tells what came since the last. */
import { newScanStats, type ScanStats } from "../../model/stats.ts";
import type { DraftOf } from "../../rpc/message.ts";
import type { INGESTER_STATS } from "../../rpc/stats.ts";

export class DeltaStats {
  readonly #stats: ScanStats;
  #told = newScanStats();

  constructor(stats: ScanStats) {
    this.#stats = stats;
  }

  next(linesSent: number): DraftOf<typeof INGESTER_STATS> {
    const since = (name: Exclude<keyof ScanStats, "warnings" | "textReasons">) =>
      this.#stats[name] - this.#told[name];
    const found = {
      totalChunksMatched: since("ingesterChunks"),
      totalBatches: 1,
      totalLinesSent: linesSent,
      store: {
        chunk: {
          headChunkBytes: since("headBytes"),
          headChunkLines: since("headLines"),
          decompressedBytes: since("decompressedBytes"),
          decompressedLines: since("decompressedLines"),
          compressedBytes: since("compressedBytes"),
          totalDuplicates: since("duplicates"),
          postFilterLines: since("postFilterLines"),
        },
      },
    };
    this.#told = { ...this.#stats };
    return found;
  }
}
