/**
 * Handles delete requests that the compactor processed while this ingester was down. Matching lines
 * in the ingester's WAL were not deleted, so the requests are submitted again after the WAL replay.
 */
import type { Ingester } from "../../ingest/ingester/ingester.ts";
import type { IngesterLifecycle } from "../../ingest/ingester/lifecycle.ts";
import { unindexedChunks } from "../../ingest/ingester/unindexed-chunks.ts";
import { waitAtMost } from "../../lib/concurrency/timeout.ts";
import type { DeleteRequest } from "../../model/delete-request.ts";
import { BadRequest } from "../../model/errors.ts";
import type { DeleteRequests } from "../../ports/delete-requests.ts";
import { type ReplayedRange, repeatedRequests } from "../../storage/deletes/missed-requests.ts";

const RETRY_MS = 10_000;
/** How long startup waits for the check. After that, the check continues in the background. */
const START_WAIT_MS = 3000;

export interface MissedDeletesOptions {
  readonly lifecycle: IngesterLifecycle;
  readonly ingester: Ingester;
  readonly openRequests: () => Promise<DeleteRequests>;
  /** When the previous process last wrote to the WAL. */
  readonly writtenMs: number;
  /** How long a new delete request can be cancelled. The compactor processes it only afterwards. */
  readonly cancelPeriodMs: number;
  readonly isClustered: boolean;
  readonly signal: AbortSignal;
}

/**
 * Starts the ingester, then resubmits the missed delete requests that match the replayed chunks,
 * retrying on failure.
 */
export async function startAndResubmitDeletes(options: MissedDeletesOptions): Promise<void> {
  const { lifecycle, ingester, signal } = options;
  const { clock, logger } = ingester.deps;
  await lifecycle.start();
  const replayed = Array.from(unindexedChunks(ingester), ({ tenant, stream, minTime, maxTime }) => {
    return { tenant, labels: stream.labels, minTime, maxTime };
  });
  if (replayed.length === 0) return;
  const resubmitWithRetry = async () => {
    while (!signal.aborted) {
      try {
        return await resubmitMissedRequests(options, replayed);
      } catch (err) {
        logger.log("warn", "replayed lines are not yet checked against delete requests", { err });
        await clock.sleep(RETRY_MS, signal);
      }
    }
  };
  await waitAtMost({ clock, ms: START_WAIT_MS, signal }, resubmitWithRetry());
}

/**
 * Resubmits the missed requests that match replayed chunks. A request was missed if it was
 * processed after the last WAL write, or may be in progress elsewhere.
 */
async function resubmitMissedRequests(
  { ingester, openRequests, writtenMs, cancelPeriodMs, isClustered }: MissedDeletesOptions,
  replayed: readonly ReplayedRange[],
): Promise<void> {
  const { clock, logger, limits } = ingester.deps;
  const processableBeforeMs = clock.nowMs() - cancelPeriodMs;
  const isMissed = ({ tenant, status, receipt, createdMs }: DeleteRequest) => {
    if (status === "processed" || receipt) return (receipt?.processedMs ?? 0) > writtenMs;
    // A compactor in another process may be processing this request right now.
    const deletesPhysically = limits.forTenant(tenant).deletionMode === "filter-and-delete";
    return isClustered && deletesPhysically && createdMs < processableBeforeMs;
  };
  const requests = await openRequests();
  const missed = [...(await requests.rewritten()), ...(await requests.list())].filter(isMissed);
  for (const request of repeatedRequests(missed, replayed, writtenMs)) {
    await requests.add([request]).catch((error) => {
      // A BadRequest means that an earlier attempt already added the request.
      if (!(error instanceof BadRequest)) throw error;
    });
    logger.log("info", "delete request repeated for lines replayed from the WAL", {
      user: request.tenant,
      id: request.id,
    });
  }
}
