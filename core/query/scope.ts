/** The tenants of a query, with their sources and limits. */
import { BadRequest } from "../model/errors.ts";
import type { Limits, LimitsOf } from "../model/limits.ts";
import type { Tenant } from "../model/tenant.ts";
import type { ByteSearch } from "../ports/byte-search.ts";
import type { Clock } from "../ports/clock.ts";
import type { LogSource } from "../ports/log-source.ts";
import { inShards } from "../store/index/shard.ts";
import { JoinedSource } from "../store/joined-source.ts";
import type { PartWorkers } from "./exchange/tasks.ts";
import { SourceScanner } from "./scan/ordered-scan.ts";
import type { FetchBounds } from "./scan/prefetch.ts";
import { strictest, TenantSource } from "./tenants.ts";

export interface Scope {
  /** For selects; where there are several tenants, their sources put in their own. */
  readonly tenant: Tenant;
  readonly source: LogSource;
  /** What it joins, in the order in which data moves. */
  readonly sources: readonly LogSource[];
  readonly scanner: SourceScanner;
  readonly limits: Limits;
}

export interface ScopeParts {
  /** In the order in which data moves: an ingester before its store. */
  readonly sources: readonly LogSource[];
  readonly limits: LimitsOf;
  /** What one scan may fetch ahead; FETCH_BOUNDS when left out. */
  readonly fetch?: FetchBounds;
  /** Who reads lines ahead and in parts; without them they are read here, in order. */
  readonly workers?: PartWorkers;
  /** Bytes of lines that a part has; PART_BYTES when left out. */
  readonly partBytes?: number;
  readonly search?: ByteSearch;
  readonly clock?: Clock;
}

export function scopeOf(
  tenants: readonly Tenant[],
  { sources: all, limits, fetch, workers, partBytes, search, clock }: ScopeParts,
  shards: readonly string[] = [],
): Scope {
  const [tenant] = tenants;
  if (tenant === undefined) throw new BadRequest("no org id", { status: 401 });
  const sources = all.map((source) => inShards(source, shards));
  const own =
    tenants.length === 1
      ? sources
      : tenants.flatMap((each) => sources.map((source) => new TenantSource(source, each)));
  return {
    tenant,
    source: new JoinedSource(own),
    sources: own,
    scanner: new SourceScanner(tenant, own, { fetch, workers, partBytes, search, clock }),
    limits: strictest(tenants.map((each) => limits.of(each))),
  };
}
