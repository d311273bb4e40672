/**
 * The cron jobs of the serverless worker. A worker cannot keep lines in memory between requests, so
 * it saves ("stages") each push as an object in the bucket. These jobs turn the staged pushes into
 * chunks, and optionally compact the index. They hold the compactor's lease, a lock in the bucket,
 * so that only one worker runs them at a time.
 */

import { systemRandom as random } from "../../adapters/runtime/bun/random.ts";
import { workerClock as clock } from "../../adapters/runtime/web/clock.ts";
import type { Config } from "../../core/config/config.ts";
import { inboxBarrier } from "../../core/ingest/inbox/inbox.ts";
import { storePushes } from "../../core/ingest/inbox/store-pushes.ts";
import type { LimitsProvider } from "../../core/model/limits.ts";
import type { DeleteRequests } from "../../core/ports/delete-requests.ts";
import type { Logger } from "../../core/ports/logger.ts";
import type { Meter } from "../../core/ports/meter.ts";
import { compactorSettings } from "../../core/server/settings/compactor-settings.ts";
import type { IndexLocation } from "../../core/storage/compactor/compact-table.ts";
import type { PassOptions } from "../../core/storage/compactor/pass.ts";
import { runPass } from "../../core/storage/compactor/pass.ts";
import { endLeaseReservations, withLease } from "../../core/storage/compactor/service.ts";
import type { Bucket } from "../../core/storage/store/bucket.ts";
import { CHUNK_ENCODING, codecs } from "./codecs.ts";
import { CRON_RUN_BUDGET } from "./limits.ts";

export interface ScheduledJobsDeps {
  readonly config: Config;
  readonly bucket: Bucket;
  readonly requests: DeleteRequests;
  readonly limits: LimitsProvider;
  readonly logger: Logger;
  readonly meter: Meter;
}

export async function runScheduledJobs(
  deps: ScheduledJobsDeps,
  { compacts }: { readonly compacts: boolean },
): Promise<void> {
  const { bucket, logger, meter } = deps;
  const holder = `worker-${clock.now()}`;
  const options = { ...buildPassOptions(deps), holder };
  // If another worker holds the lease, `withLease` skips the callback and returns that lease.
  const otherLease = await withLease(options, async (leasedOptions) => {
    const [location] = leasedOptions.locations as [IndexLocation];
    const stored = await storePushes({
      objects: location.objects,
      sink: bucket,
      schema: bucket.schema!,
      codecs,
      clock,
      logger,
      meter,
      encoding: CHUNK_ENCODING,
      budget: CRON_RUN_BUDGET,
    });
    if (stored.lines > 0) logger.log("info", "flushed staged pushes", { ...stored });
    if (compacts) await runPass(leasedOptions);
  }).finally(() => endLeaseReservations(options));
  if (otherLease !== undefined)
    logger.log("info", "another worker holds the lease", { holder: otherLease.holder });
}

function buildPassOptions(deps: ScheduledJobsDeps): PassOptions {
  const { config, bucket, requests, limits: tenantLimits, logger, meter } = deps;
  const { deletes: settings, ...passSettings } = compactorSettings(config);
  const { objects, indexObjects: store, indexPrefix: prefix, chunks, segments } = bucket;
  return {
    ...passSettings,
    codecs,
    clock,
    random,
    logger,
    meter,
    tenantLimits,
    locations: [{ store, prefix, objects, chunks, segments }],
    schema: bucket.schema!,
    ...(passSettings.retention.enabled && {
      deletes: { requests, settings, barrier: inboxBarrier(objects, logger) },
    }),
  };
}
