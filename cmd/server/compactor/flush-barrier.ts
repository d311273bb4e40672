/**
 * Holds back each delete request until the ingesters have flushed the lines that it matches,
 * because the compactor can delete only from stored chunks. This file builds that check, the "flush
 * barrier", for `lokits compact`.
 */

import { LocalWalDisk } from "../../../adapters/disk/log-disk.ts";
import { withWalSnapshot } from "../../../adapters/disk/wal-snapshot.ts";
import { readWalLines, type WalLine } from "../../../core/ingest/ingester/wal-lines.ts";
import type { DeleteRequest } from "../../../core/model/delete-request.ts";
import type { Tenant } from "../../../core/model/tenant.ts";
import type { Codecs } from "../../../core/ports/codecs.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import type { WalDisk } from "../../../core/ports/wal-disk.ts";
import { createFlushBarrier } from "../../../core/server/grpc/compactor/flush-barrier.ts";
import { flushDelayMs } from "../../../core/server/roles/compactor.ts";
import { sharesRings } from "../../../core/server/settings/ring-settings.ts";
import type { FlushBarrier } from "../../../core/storage/compactor/delete-run.ts";
import { filtersByTenant } from "../../../core/storage/deletes/filter.ts";
import { runtime } from "../../platform/runtime.ts";
import type { CheckedSettings } from "../config.ts";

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
    flushDelayMs: flushDelayMs(ingester),
    clock: runtime.clock,
    logger,
  });
  if (sharesRings(loaded.config) || !ingester.wal.enabled) return delayBarrier;
  return async (requests) => {
    const disk = new LocalWalDisk(walDir);
    // A filesystem store or an existing WAL indicates that the server runs on this machine.
    const isLocal = schema.at(-1)?.objectStore === "filesystem" || (await disk.list("")).length > 0;
    if (!isLocal) return await delayBarrier(requests);
    const waiting = await withWalSnapshot(walDir, (snapshot) =>
      findRequestsMatchingWal(requests, snapshot, runtime.codecs),
    );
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
  const matching = new Set<DeleteRequest>();
  const visit = (lines: Iterable<WalLine>) => {
    for (const { tenant, stream, time } of lines) {
      const deletes = filters.get(tenant as Tenant)?.forStream(stream, time, time);
      for (const request of deletes?.requests ?? []) matching.add(request);
    }
  };
  await readWalLines(disk, visit, { codecs });
  return matching;
}
