/**
 * Previews what retention would remove from a tenant, and measures storage usage. It only reads, so
 * it does not need the compactor's lease.
 */
import { Semaphore } from "../../lib/concurrency/semaphore.ts";
import { Unavailable } from "../../model/errors.ts";
import type { Tenant } from "../../model/tenant.ts";
import { msToNs } from "../../model/time.ts";
import type { LogSource, StreamVolume } from "../../ports/log-source.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import type { PassOptions } from "./pass.ts";
import { runRetention } from "./pass.ts";
import { type RemovalReport, RemovalStats } from "./removal-stats.ts";
import type { RetentionSettings } from "./retention.ts";
import { planRetention } from "./retention-policy.ts";

export interface RetentionForecast {
  readonly settings: Pick<RetentionSettings, "enabled" | "sizeBytes">;
  /** Describes each retention reduction that awaits `retention_confirm`. */
  listUnconfirmedReductions(tenant: Tenant): Promise<readonly string[]>;
  /**
   * Returns what a pass would remove `aheadMs` from now, and what confirming the policy would add.
   */
  preview(tenant: Tenant, aheadMs: number, signal: AbortSignal): Promise<Preview>;
  /** Returns the bytes stored by the tenant and in total. The values may be several minutes old. */
  measureUsage(
    tenant: Tenant,
    signal: AbortSignal,
  ): Promise<{ tenantBytes: number; totalBytes: number }>;
}

export interface Preview {
  /** The data that the pass would remove. */
  readonly removals: RemovalReport;
  /** The additional data that it would remove if a shortened retention were confirmed. */
  readonly unconfirmed: RemovalReport;
  /** An estimate of the expiring lines that are not stored yet. Absent without a local ingester. */
  readonly unflushedLines?: number | undefined;
}

const MAX_PREVIEW_STREAMS = 20;
/**
 * Measured usage is cached for this multiple of the time that listing took, so repeated requests
 * cannot overload the store. For example, a 2-second listing is reused for 200 seconds.
 */
const LISTING_TTL_FACTOR = 100;
const MAX_LISTING_TTL_MS = 900_000;

export function createRetentionForecast(
  passOptions: Omit<PassOptions, "logger" | "meter" | "deletes">,
  unflushed?: Pick<LogSource, "volume">,
): RetentionForecast {
  // A forecast must not appear as a real run in logs or metrics.
  const options = { ...passOptions, logger: NOOP_LOGGER, meter: NOOP_METER, dryRun: true };
  const { clock, retention } = options;
  const stores = new Set(options.locations.map(({ objects }) => objects));
  const mutex = new Semaphore(1);
  let cached = { untilMs: -Infinity, folders: new Map<string, number>() };

  async function measureFolders(signal: AbortSignal): Promise<ReadonlyMap<string, number>> {
    const startMs = clock.ticksMs();
    if (startMs < cached.untilMs) return cached.folders;
    const folders = new Map<string, number>();
    for (const store of stores) {
      for await (const { key, size } of store.list("", { signal })) {
        const folder = key.slice(0, Math.max(0, key.indexOf("/")));
        folders.set(folder, (folders.get(folder) ?? 0) + size);
      }
    }
    const endMs = clock.ticksMs();
    cached = {
      untilMs: endMs + Math.min(MAX_LISTING_TTL_MS, LISTING_TTL_FACTOR * (endMs - startMs)),
      folders,
    };
    return folders;
  }

  async function countUnflushedLines(tenant: Tenant, aheadMs: number, signal: AbortSignal) {
    if (unflushed === undefined) return undefined;
    const deps = { ...options, store: options.locations.at(-1)!.objects, preview: { aheadMs } };
    const cutoffs = (await planRetention(new Set([tenant]), retention, deps)).enforced(tenant);
    const listBefore = async (ms: number) =>
      ms > 0
        ? await unflushed.volume({ tenant, matchers: [], from: 0n, through: msToNs(ms), signal })
        : [];
    const getCutoffMs = ({ stream }: StreamVolume) => cutoffs.forStream(stream.labels);
    let lines = 0;
    for (const cutoffMs of new Set((await listBefore(cutoffs.latestMs)).map(getCutoffMs)))
      for (const volume of await listBefore(cutoffMs))
        if (getCutoffMs(volume) === cutoffMs) lines += volume.entries;
    return Math.round(lines);
  }

  return {
    settings: retention,
    async listUnconfirmedReductions(tenant) {
      const changes = new Set<string>();
      for (const store of stores) {
        const plan = await planRetention(new Set([tenant]), retention, { ...options, store });
        for (const change of plan.unconfirmedReductions) changes.add(change);
      }
      return [...changes].filter((change) =>
        [`tenant ${tenant}: `, "retention_size: ", "clock: "].some((start) =>
          change.startsWith(start),
        ),
      );
    },
    async preview(tenant, aheadMs, signal) {
      const run = () => runRetention({ ...options, signal, preview: { tenant, aheadMs } });
      const report = await mutex.run(run, signal);
      const [failure] = report?.failures ?? [];
      if (failure !== undefined) {
        throw new Unavailable(`table ${failure.table} is temporarily unreadable`, {
          cause: failure.error,
        });
      }
      const toReport = (removals = new RemovalStats()) =>
        removals.report({ streams: MAX_PREVIEW_STREAMS });
      return {
        removals: toReport(report?.removals),
        unconfirmed: toReport(report?.withheldRemovals),
        unflushedLines: await countUnflushedLines(tenant, aheadMs, signal),
      };
    },
    async measureUsage(tenant, signal) {
      const folders = await mutex.run(() => measureFolders(signal), signal);
      return {
        tenantBytes: folders.get(tenant) ?? 0,
        totalBytes: [...folders.values()].reduce((a, b) => a + b, 0),
      };
    },
  };
}
