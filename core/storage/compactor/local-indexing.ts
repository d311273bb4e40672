/** The background work of a read-only server: building local index segments, newest days first. */
import { printByteSize } from "../../lib/go/byte-size.ts";
import { DAY_MS } from "../../model/schema.ts";
import { partitionDay } from "../store/segments/keys.ts";
import type { LocalSegments } from "../store/segments/local-segments.ts";
import { type MaintenanceOptions, SegmentMaintenance } from "./segments.ts";
import { withSharedListings } from "./shared-listing.ts";

const ROUND_INTERVAL_MS = 300_000;
/** How long a segment keeps the words of chunks that have left the index. */
const GRACE_MS = 3 * ROUND_INTERVAL_MS;
const PROGRESS_INTERVAL_MS = 10_000;

interface LocalIndexingOptions extends MaintenanceOptions {
  readonly signal: AbortSignal;
  readonly localSegments: LocalSegments;
  /** The number of newest days with data that get segments. */
  readonly days: number;
}

/** Runs until the signal aborts, and never rejects. */
export async function runLocalIndexing(options: LocalIndexingOptions): Promise<void> {
  const { clock, logger, signal } = options;
  const maintenance = new SegmentMaintenance();
  while (!signal.aborted) {
    await runRound(maintenance, withSharedListings(options)).catch((err) => {
      if (!signal.aborted) logger.log("warn", "failed to build local index segments", { err });
    });
    await clock.sleep(ROUND_INTERVAL_MS, signal);
  }
}

async function runRound(
  maintenance: SegmentMaintenance,
  options: LocalIndexingOptions,
): Promise<void> {
  const { clock, logger, meter, localSegments } = options;
  await localSegments.trim();
  const firstBuiltDay = localSegments.firstFittingDay;
  const policy = { graceMs: GRACE_MS, merges: true, catchUpDays: options.days, firstBuiltDay };
  const planned = { chunks: 0, kb: 0 };
  await maintenance.run(options, {
    ...policy,
    dryRun: true,
    onUncovered: ({ ref }) => {
      if (partitionDay(ref) < firstBuiltDay) return;
      planned.chunks++;
      planned.kb += ref.kb;
    },
  });
  if (planned.chunks > 0) {
    logger.log("info", "will read chunks to build local index segments, newest days first", {
      chunks: planned.chunks,
      // A BoltDB index records no sizes.
      ...(planned.kb > 0 && { uncompressed: printByteSize(1024 * planned.kb) }),
      hint: "-store.local-segments-days and -store.local-segments-size limit this",
    });
  }
  let done = 0;
  let loggedMs = clock.ticksMs();
  const { chunks, missing, made } = await maintenance.run(options, {
    ...policy,
    onCovered: () => done++,
    onChunk: ({ ref }) => {
      if (planned.chunks === 0 || clock.ticksMs() - loggedMs < PROGRESS_INTERVAL_MS) return;
      loggedMs = clock.ticksMs();
      logger.log("info", "building local index segments", {
        day: formatDay(partitionDay(ref)),
        chunks: done,
        of: planned.chunks,
      });
    },
  });
  meter.gauge("lokits_segment_coverage_ratio", 1 - (missing - made) / Math.max(1, chunks));
  if (localSegments.firstFittingDay > firstBuiltDay) {
    logger.log("warn", "-store.local-segments-size is reached: queries read older days as text", {
      indexed_from: formatDay(localSegments.firstFittingDay),
    });
  }
  if (planned.chunks > 0)
    logger.log("info", "built local index segments", { chunks: made, of: planned.chunks });
}

function formatDay(day: number): string {
  return new Date(day * DAY_MS).toISOString().slice(0, 10);
}
