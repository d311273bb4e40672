/** Queries a bucket directly, without a server. */
import { addWarning } from "../../../core/model/stats.ts";
import { literalTenant, SINGLE_TENANT, type Tenant } from "../../../core/model/tenant.ts";
import { msToNs } from "../../../core/model/time.ts";
import type { LogSource, Select } from "../../../core/ports/log-source.ts";
import { NOOP_LOGGER } from "../../../core/ports/logger.ts";
import { Querier } from "../../../core/query/engine/querier.ts";
import type { Buckets } from "../../../core/storage/store/objects/buckets.ts";
import type { Damage } from "../../../core/storage/wal/segment-reader.ts";
import { runtime } from "../../platform/runtime.ts";
import { withoutDeletedLines } from "../../server/compactor/bucket-deletes.ts";
import { COMMAND_LIMITS } from "../../stores/command-limits.ts";
import { type BucketLocation, createRemoteSchemaConfigReader } from "../../stores/remote-schema.ts";
import { openServerLogs } from "../../stores/server-logs.ts";
import { UsageError } from "../../terminal/flags.ts";
import type { RemoteSource } from "../user-query.ts";
import { type LocalSource, queryInProcess } from "./in-process.ts";

/** Opens a bucket and its server's unflushed lines, with a querier that hides deleted lines. */
export async function openBucketSource(
  location: BucketLocation,
): Promise<RemoteSource & LocalSource> {
  const { buckets, config, damage, isOutdated } = await openServerLogs({
    store: location.store,
    config: location.config,
    readConfig: await createRemoteSchemaConfigReader(location),
    logger: NOOP_LOGGER,
  });
  const tenant = await resolveBucketTenant(buckets, location.tenant);
  const tenantLimits = { ...COMMAND_LIMITS.forTenant(tenant), volumeEnabled: true };
  const limits = { forTenant: () => tenantLimits };
  const sources = [
    await withoutDeletedLines(buckets, config),
    ...damage.slice(0, 1).map(createDamageSource),
  ];
  const local: LocalSource = {
    tenant,
    createQuerier: () => new Querier({ sources, limits, ...runtime }),
    async resolveWindow({ start, end }) {
      if (start !== undefined && end !== undefined) return { start, end };
      const { fromMs, throughMs } = await buckets.bounds(tenant);
      // The bucket's upper bound is inclusive, but `end` is exclusive.
      return { start: start ?? msToNs(fromMs), end: end ?? msToNs(throughMs + 1) };
    },
  };
  let get: RemoteSource["get"] | undefined;
  return {
    ...local,
    kind: "bucket",
    isOutdated,
    runQuery: (userQuery) => queryInProcess({ ...userQuery, ...local }),
    async get(path, params, signal) {
      get ??= (await import("./bucket-api.ts")).createBucketApi(local, limits);
      return await get(path, params, signal);
    },
  };
}

/** The lost lines may have had any labels and time, so every query gets the warning. */
function createDamageSource({ segment, what }: Damage): LogSource {
  const warn = async ({ stats }: Select) => {
    addWarning(stats, `unflushed lines may be missing: the WAL is damaged in ${segment}: ${what}`);
    return [];
  };
  return { streams: warn, labelNames: warn, labelValues: warn, series: warn, volume: warn };
}

/**
 * Returns the named tenant, or the bucket's only one. Throws UsageError if the choice is ambiguous.
 */
async function resolveBucketTenant(buckets: Buckets, name: string | undefined): Promise<Tenant> {
  if (name !== undefined) return literalTenant(name);
  const tenants = await buckets.tenants();
  if (tenants.length > 1) {
    throw new UsageError(
      `the bucket has ${tenants.length} tenants (${tenants.slice(0, 5).join(", ")}…): choose one with --org-id`,
    );
  }
  return tenants[0] === undefined ? SINGLE_TENANT : literalTenant(tenants[0]);
}
