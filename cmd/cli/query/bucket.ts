/** Implements `lokits query --store`, which queries a bucket directly, without a server. */
import { literalTenant, SINGLE_TENANT, type Tenant } from "../../../core/model/tenant.ts";
import { msToNs } from "../../../core/model/time.ts";
import { NOOP_LOGGER } from "../../../core/ports/logger.ts";
import type { Buckets } from "../../../core/storage/store/objects/buckets.ts";
import { withoutDeletedLines } from "../../server/compactor/bucket-deletes.ts";
import { openBuckets } from "../../stores/open-buckets.ts";
import { createRemoteSchemaConfigReader } from "../../stores/remote-schema.ts";
import { type Flags, UsageError } from "../../terminal/flags.ts";
import { queryInProcess } from "./in-process.ts";
import type { QueryResponse, UserQuery } from "./user-query.ts";

export async function queryBucket(userQuery: UserQuery, flags: Flags): Promise<QueryResponse> {
  const runQuery = await openBucketForQueries(flags);
  return await runQuery(userQuery);
}

/** Opens the bucket given by the flags, and returns a function that runs queries on it. */
export async function openBucketForQueries(
  flags: Flags,
): Promise<(userQuery: UserQuery) => Promise<QueryResponse>> {
  const location = { store: flags.text("store"), config: flags.text("config.file") };
  const readConfig = await createRemoteSchemaConfigReader(flags, location);
  const buckets = await openBuckets({
    ...location,
    readConfig,
    logger: NOOP_LOGGER,
    mustExist: true,
  });
  const tenant = await resolveBucketTenant(buckets, flags.text("org-id"));
  const sources = [withoutDeletedLines(buckets)];
  const bounds = async () => {
    const { fromMs, throughMs } = await buckets.bounds(tenant);
    return { start: msToNs(fromMs), end: msToNs(throughMs + 1) };
  };
  return (userQuery) => queryInProcess({ ...userQuery, tenant, sources, bounds });
}

/**
 * Returns the named tenant, or the bucket's only one. Throws UsageError if the choice is ambiguous.
 */
export async function resolveBucketTenant(
  buckets: Buckets,
  name: string | undefined,
): Promise<Tenant> {
  if (name !== undefined) return literalTenant(name);
  const tenants = await buckets.tenants();
  if (tenants.length > 1) {
    throw new UsageError(
      `the bucket has ${tenants.length} tenants (${tenants.slice(0, 5).join(", ")}…): choose one with --org-id`,
    );
  }
  return tenants[0] === undefined ? SINGLE_TENANT : literalTenant(tenants[0]);
}
