/** Turns the lines of a server's write-ahead log (WAL) into chunks and index files. */

import { LocalWalDisk } from "../../adapters/disk/log-disk.ts";
import { withWalSnapshot } from "../../adapters/disk/wal-snapshot.ts";
import { Ingester } from "../../core/ingest/ingester/ingester.ts";
import { Recovery } from "../../core/ingest/ingester/recovery.ts";
import { DEFAULT_INGESTER } from "../../core/ingest/ingester/settings.ts";
import type { DeleteRequest } from "../../core/model/delete-request.ts";
import type { Schema } from "../../core/model/schema.ts";
import { ACCEPT_LOSS_COMMAND } from "../../core/model/wal-loss.ts";
import { type Logger, NOOP_LOGGER } from "../../core/ports/logger.ts";
import { NOOP_METER } from "../../core/ports/meter.ts";
import type { WalDisk } from "../../core/ports/wal-disk.ts";
import { CheckedDeletes } from "../../core/server/roles/checked-deletes.ts";
import {
  appliedRequests,
  BucketDeleteRequests,
} from "../../core/storage/deletes/bucket-request-store.ts";
import { filtersByTenant } from "../../core/storage/deletes/filter.ts";
import { prepareStrayChunk } from "../../core/storage/repair/stray-chunk.ts";
import type { ChunkSink } from "../../core/storage/store/sink.ts";
import { type DiskIdentity, IDENTITY_FILE } from "../../core/storage/wal/identity-file.ts";
import type { Damage } from "../../core/storage/wal/segment-reader.ts";
import { runtime } from "../platform/runtime.ts";
import { COMMAND_LIMITS } from "./command-limits.ts";
import { createServerBuckets } from "./open-buckets.ts";
import type { PeriodStore } from "./store-config.ts";

const REPLAY_MEMORY_BYTES = 256 << 20;

interface ReplayStores {
  readonly schema: Schema;
  /** The server's stores, which have its delete requests. */
  readonly sources: readonly PeriodStore[];
  readonly targets: readonly PeriodStore[];
}

/** Returns the places where lines are lost. */
export async function replayUnflushedLines(
  { walDir, identity }: { readonly walDir: string; readonly identity: DiskIdentity },
  { schema, sources, targets }: ReplayStores,
): Promise<Damage[]> {
  const { clock, codecs } = runtime;
  const deps = { limits: COMMAND_LIMITS, logger: NOOP_LOGGER, clock, codecs };
  const buckets = createServerBuckets(
    { stores: targets, schema, unsupportedPeriods: [] },
    { ...deps, uploader: `lokits-${clock.now()}` },
  );
  return await withWalSnapshot(walDir, async (disk, writtenMs) => {
    if (writtenMs === 0 && identity.lastSegment === undefined) return [];
    // A request that was applied while the server was down has not reached these lines.
    const checked = new CheckedDeletes(new LocalWalDisk(walDir), NOOP_LOGGER);
    await checked.load();
    const missed: DeleteRequest[] = [];
    for (const objects of new Set(sources.map((store) => store.objects)))
      for (const request of await appliedRequests(new BucketDeleteRequests({ ...deps, objects })))
        if (checked.mayHaveMissed(request, writtenMs)) missed.push(request);

    const damage: Damage[] = [];
    const onDamage = (found: Damage) => damage.push(found);
    const options = { schema, logger: NOOP_LOGGER, expected: identity, onDamage };
    await flushWal(disk, withoutDeletedLines(buckets, missed), options);
    // A torn record was still being written, so its lines were not acknowledged.
    const lost = damage.filter(({ kind }) => kind !== "torn");
    if (identity.loss === undefined) return lost;
    const what = `the server has recorded a loss of lines, which ${ACCEPT_LOSS_COMMAND} accepts`;
    return [...lost, { kind: "hole", segment: IDENTITY_FILE, offset: 0, what }];
  });
}

type FlushOptions = Parameters<Recovery["run"]>[1] & {
  readonly schema: Schema;
  readonly logger: Logger;
};

/** Replays a WAL into a temporary ingester and flushes that. Returns the number of lines. */
export async function flushWal(
  disk: WalDisk,
  sink: ChunkSink,
  { schema, logger, ...options }: FlushOptions,
): Promise<number> {
  const { clock, codecs } = runtime;
  const wal = { ...DEFAULT_INGESTER.wal, replayMemoryCeiling: REPLAY_MEMORY_BYTES };
  const deps = { limits: COMMAND_LIMITS, logger, clock, codecs, meter: NOOP_METER };
  const ingester = new Ingester({ ...deps, settings: { ...DEFAULT_INGESTER, wal }, schema });
  const flusher = ingester.createFlusher(sink);
  const recovery = new Recovery(ingester, flusher);
  await recovery.run(disk, options);
  await flusher.sweep({ force: true });
  return recovery.counts.entries;
}

function withoutDeletedLines(sink: ChunkSink, requests: readonly DeleteRequest[]): ChunkSink {
  const filters = filtersByTenant(requests);
  return {
    uploadIndex: () => sink.uploadIndex(),
    async put(chunk) {
      const deletes = filters.get(chunk.tenant)?.forChunk(chunk.labels, chunk.ref);
      if (deletes === undefined) return await sink.put(chunk);
      const { entry, copy } = await prepareStrayChunk({ ...chunk, ...chunk.ref }, chunk.object, {
        codecs: runtime.codecs,
        findDeletes: () => deletes,
      });
      if (entry !== undefined) await sink.put(copy ?? chunk);
    },
  };
}
