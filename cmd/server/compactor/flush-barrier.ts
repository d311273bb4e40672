/**
 * Holds back each delete request until the ingesters have flushed the lines that it matches,
 * because the compactor can delete only from stored chunks. This file builds that check, the "flush
 * barrier", for the server and for `lokits compact`.
 */
import { LocalWalDisk } from "../../../adapters/disk/log-disk.ts";
import { WalLines } from "../../../core/ingest/ingester/wal-lines.ts";
import type { DeleteRequest } from "../../../core/model/delete-request.ts";
import type { Tenant } from "../../../core/model/tenant.ts";
import type { Codecs } from "../../../core/ports/codecs.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import type { WalDisk } from "../../../core/ports/wal-disk.ts";
import {
  createFlushBarrier,
  createRemoteFlusher,
  type FlushForDeletes,
} from "../../../core/server/grpc/compactor/flush-barrier.ts";
import type { FlushBarrier } from "../../../core/storage/compactor/delete-run.ts";
import { filtersByTenant } from "../../../core/storage/deletes/filter.ts";
import { replay } from "../../../core/storage/wal/replay.ts";
import { runtime } from "../../platform/runtime.ts";
import type { Cluster } from "../cluster/cluster.ts";
import { sharesRings } from "../cluster/rings.ts";
import type { CheckedSettings } from "../config.ts";
import type { LocalIngester } from "../ingest/ingester.ts";

/**
 * Returns a function that flushes the local ingester's chunks that match the given delete requests.
 */
export function createLocalFlusher({
  lifecycle,
  patterns,
  logger,
}: Pick<LocalIngester, "lifecycle" | "patterns" | "logger">): FlushForDeletes {
  return async (requests) => {
    const filters = filtersByTenant(requests);
    for (const [tenant, filter] of filters) patterns?.forget(tenant, filter);
    try {
      // `forStream` returns undefined unless a request covers the chunk's stream and time range.
      await lifecycle.flushSelected(
        ({ tenant, stream, minTime, maxTime }) =>
          filters.get(tenant)?.forStream(stream.labels, minTime, maxTime) !== undefined,
      );
      return true;
    } catch (err) {
      logger.log("error", "failed to flush for delete requests", { err });
      return false;
    }
  };
}

/** Returns a barrier that asks every ingester in the ring to flush. */
export function createServerFlushBarrier(
  settings: CheckedSettings,
  { rings, peers }: Cluster,
  localIngester: LocalIngester | undefined,
  logger: Logger,
): FlushBarrier {
  const ingesters = () => {
    const flushers = new Map<string, FlushForDeletes>();
    if (localIngester !== undefined)
      flushers.set(localIngester.ringMembership().id, createLocalFlusher(localIngester));
    for (const { id, address } of rings.ring("ingester").instances()) {
      if (!flushers.has(id)) flushers.set(id, createRemoteFlusher(peers.getPeer(address)));
    }
    // Pattern ingesters must drop the lines too. They are asked only along with ingesters, because
    // their acknowledgements alone would be mistaken for a confirmed flush.
    if (flushers.size > 0 && settings.loaded.config.bool("pattern_ingester.enabled")) {
      for (const { id, address } of rings.ring("pattern-ingester").instances())
        flushers.set(`pattern ingester ${id}`, createRemoteFlusher(peers.getPeer(address)));
    }
    return flushers;
  };
  return createFlushBarrier({
    ingesters,
    flushDelayMs: flushDelayMs(settings),
    clock: runtime.clock,
    logger,
  });
}

/**
 * Returns the barrier for `lokits compact`, which cannot call ingesters. For a standalone server on
 * this machine, it holds back the requests that match lines in the WAL. Otherwise it holds back
 * requests until the flush delay has passed.
 */
export function createCliFlushBarrier(settings: CheckedSettings, logger: Logger): FlushBarrier {
  const { loaded, ingester, schema, walDir } = settings;
  const delayBarrier = createFlushBarrier({
    // With no ingesters to ask, the barrier only waits for the flush delay.
    ingesters: () => new Map(),
    flushDelayMs: flushDelayMs(settings),
    clock: runtime.clock,
    logger,
  });
  if (sharesRings(loaded.config) || !ingester.wal.enabled) return delayBarrier;
  return async (requests) => {
    const disk = new LocalWalDisk(walDir);
    // A filesystem store or an existing WAL indicates that the server runs on this machine.
    const isLocal = schema.at(-1)?.objectStore === "filesystem" || (await disk.list("")).length > 0;
    if (!isLocal) return await delayBarrier(requests);
    const waiting = await findRequestsMatchingWal(requests, disk, runtime.codecs);
    if (waiting.size > 0) {
      logger.log("warn", "delete requests wait for unflushed lines in the WAL", {
        requests: [...new Set(Array.from(waiting, ({ id }) => id))].join(","),
        hint: "the server flushes them when it runs",
      });
    }
    return requests.filter((request) => !waiting.has(request));
  };
}

/**
 * Returns the requests whose stream selector and time range cover a line in the write-ahead log.
 */
export async function findRequestsMatchingWal(
  requests: readonly DeleteRequest[],
  disk: WalDisk,
  codecs: Codecs,
): Promise<Set<DeleteRequest>> {
  const filters = filtersByTenant(requests);
  const lines = new WalLines(codecs);
  const matching = new Set<DeleteRequest>();
  await replay(disk, async (record) => {
    const filter = filters.get(record.tenant as Tenant);
    if (filter === undefined) return;
    for await (const { stream, time } of lines.read(record)) {
      for (const request of filter.forStream(stream, time, time)?.requests ?? [])
        matching.add(request);
    }
  });
  return matching;
}

/** Returns the time within which an ingester flushes and indexes a line without being asked. */
export function flushDelayMs({ ingester }: Pick<CheckedSettings, "ingester">): number {
  const { maxChunkAgeMs, chunkIdlePeriodMs, flushCheckPeriodMs, indexUploadPeriodMs } = ingester;
  return maxChunkAgeMs + chunkIdlePeriodMs + flushCheckPeriodMs + 2 * indexUploadPeriodMs;
}
