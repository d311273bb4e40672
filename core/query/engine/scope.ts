/** The tenants of a query, with their sources and limits. */
import { BadRequest } from "../../model/errors.ts";
import type { Limits, LimitsProvider } from "../../model/limits.ts";
import type { Schema } from "../../model/schema.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { LogSource } from "../../ports/log-source.ts";
import { inShards } from "../../storage/store/index/shard.ts";
import { joinSources } from "../../storage/store/merged-source.ts";
import { mergeTenantLimits, TenantSource } from "./multi-tenant.ts";
import type { Scanner } from "./runtime/context.ts";
import type { QueryMemory } from "./runtime/query-memory.ts";
import { type ScannerOptions, SourceScanner } from "./scan/scanner.ts";

export interface Scope {
  /** The tenant for selects. In a multi-tenant query, each source substitutes its own. */
  readonly tenant: Tenant;
  readonly source: LogSource;
  readonly scanner: Scanner;
  readonly limits: Limits;
}

export interface ScopeDeps extends Pick<ScannerOptions, "fetch" | "workers" | "taskBytes"> {
  /** In the order in which data moves: an ingester before its store. */
  readonly sources: readonly LogSource[];
  readonly limits: LimitsProvider;
  /** Decides what a shard means; tsdb is assumed without it. */
  readonly schema?: Schema;
  /** The memory pool of all queries. Without it, only the per-query limit applies. */
  readonly memory?: QueryMemory;
  /** Reads the lines in place of the sources, which then serve labels and sizes only. */
  readonly scanner?: Scanner;
}

export function createQueryScope(
  tenants: readonly Tenant[],
  { sources: all, limits, fetch, workers, taskBytes, memory, scanner }: ScopeDeps,
  shards: readonly string[] = [],
): Scope {
  const [tenant] = tenants;
  if (tenant === undefined) throw new BadRequest("no org id", { status: 401 });
  const sources = all.map((source) => inShards(source, shards));
  const tenantSources =
    tenants.length === 1
      ? sources
      : tenants.flatMap((id) => sources.map((source) => new TenantSource(source, id)));
  const mergedLimits = mergeTenantLimits(tenants.map((id) => limits.of(id)));
  const memoryBytesMax = mergedLimits.maxQueryMemoryBytes;
  const options = { fetch, workers, taskBytes, permits: memory?.permits, memoryBytesMax };
  return {
    tenant,
    source: joinSources(tenantSources),
    scanner: scanner ?? new SourceScanner(tenant, tenantSources, options),
    limits: mergedLimits,
  };
}
