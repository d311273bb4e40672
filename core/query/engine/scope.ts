/**
 * Builds the scope of a query: the data sources, scanner and limits that apply to its tenants and
 * shards.
 */

import { BadRequest } from "../../model/errors.ts";
import type { Limits, LimitsProvider } from "../../model/limits.ts";
import type { Schema } from "../../model/schema.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { LogSource } from "../../ports/log-source.ts";
import { inShards } from "../../storage/store/index/shard.ts";
import { joinSources } from "../../storage/store/merged-source.ts";
import type { PeerQueriers } from "./exchange/spread.ts";
import { mergeTenantLimits, TenantSource } from "./multi-tenant.ts";
import type { PassPlans } from "./runtime/pass-plans.ts";
import type { QueryMemory } from "./runtime/query-memory.ts";
import type { PartialResultRegion } from "./scan/partial-results.ts";
import type { Scanner } from "./scan/query-context.ts";
import { type ScannerOptions, SourceScanner } from "./scan/scanner.ts";

export interface Scope {
  /**
   * The tenant to pass to `source`. It is ignored in a multi-tenant query, where each source is
   * bound to one tenant.
   */
  readonly tenant: Tenant;
  readonly source: LogSource;
  readonly scanner: Scanner;
  readonly limits: Limits;
  readonly passPlans?: PassPlans | undefined;
}

export interface ScopeDeps extends Pick<ScannerOptions, "fetch" | "workers" | "taskBytes"> {
  /**
   * An ingester must come before its store, so that a chunk flushed during a query is not missed.
   */
  readonly sources: readonly LogSource[];
  readonly limits: LimitsProvider;
  /** The index type in the schema determines how streams map to shards. The default is TSDB. */
  readonly schema?: Schema;
  /** The memory pool of all queries. Without it, only the per-query limit applies. */
  readonly memory?: QueryMemory;
  /** Lets repeated metric queries scan only what has changed. */
  readonly partialResults?: PartialResultRegion;
  /** The other queriers of a cluster. */
  readonly peers?: PeerQueriers | undefined;
  /** Names the label policy that `sources` apply, so that each policy has its own partial results. */
  readonly policyKey?: string;
  /** If set, lines are read through this scanner, and the sources provide only labels and sizes. */
  readonly scanner?: Scanner;
}

export function createQueryScope(
  tenants: readonly Tenant[],
  deps: ScopeDeps,
  shards: readonly string[] = [],
): Scope {
  const { limits, fetch, workers, taskBytes, memory, partialResults, policyKey, scanner } = deps;
  const [tenant] = tenants;
  if (tenant === undefined) throw new BadRequest("no org id", { status: 401 });
  const sources = deps.sources.map((source) => inShards(source, shards));
  const tenantSources =
    tenants.length === 1
      ? sources
      : tenants.flatMap((id) => sources.map((source) => new TenantSource(source, id)));
  const mergedLimits = mergeTenantLimits(tenants.map((id) => limits.forTenant(id)));
  const maxMemoryBytes = mergedLimits.maxQueryMemoryBytes;
  const scope = JSON.stringify([tenants, shards, policyKey]);
  const cache = partialResults && { region: partialResults, scope };
  const spread = deps.peers && tenants.length === 1 ? { peers: deps.peers, tenant } : undefined;
  const options = {
    cache,
    spread,
    fetch,
    workers,
    taskBytes,
    permits: memory?.permits,
    maxMemoryBytes,
  };
  return {
    tenant,
    source: joinSources(tenantSources),
    scanner: scanner ?? new SourceScanner(tenant, tenantSources, options),
    limits: mergedLimits,
    passPlans: memory?.passPlans.forScope(scope),
  };
}
