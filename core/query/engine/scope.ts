/** The tenants of a query, with their sources and limits. */
import { BadRequest } from "../../model/errors.ts";
import type { Limits, LimitsProvider } from "../../model/limits.ts";
import type { Schema } from "../../model/schema.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { LogSource } from "../../ports/log-source.ts";
import { inShards } from "../../storage/store/index/shard.ts";
import { joinSources } from "../../storage/store/joined-source.ts";
import type { Scanner } from "./runtime/context.ts";
import type { QueryMemory } from "./runtime/query-memory.ts";
import { type ScannerOptions, SourceScanner } from "./scan/scanner.ts";
import { strictest, TenantSource } from "./tenants.ts";

export interface Scope {
  /** For selects; where there are several tenants, their sources put in their own. */
  readonly tenant: Tenant;
  readonly source: LogSource;
  readonly scanner: Scanner;
  readonly limits: Limits;
}

export interface ScopeParts extends Pick<ScannerOptions, "fetch" | "workers" | "taskBytes"> {
  /** In the order in which data moves: an ingester before its store. */
  readonly sources: readonly LogSource[];
  readonly limits: LimitsProvider;
  /** Decides what a shard means; tsdb is assumed without it. */
  readonly schema?: Schema;
  /** What all queries may hold together; without it each has only its own limit. */
  readonly memory?: QueryMemory;
  /** Reads the lines in place of the sources, which then serve labels and sizes only. */
  readonly scanner?: Scanner;
}

export function scopeOf(
  tenants: readonly Tenant[],
  { sources: all, limits, fetch, workers, taskBytes, memory, scanner }: ScopeParts,
  shards: readonly string[] = [],
): Scope {
  const [tenant] = tenants;
  if (tenant === undefined) throw new BadRequest("no org id", { status: 401 });
  const sources = all.map((source) => inShards(source, shards));
  const own =
    tenants.length === 1
      ? sources
      : tenants.flatMap((each) => sources.map((source) => new TenantSource(source, each)));
  const joint = strictest(tenants.map((each) => limits.of(each)));
  const memoryBytesMax = joint.maxQueryMemoryBytes;
  const options = { fetch, workers, taskBytes, permits: memory?.permits, memoryBytesMax };
  return {
    tenant,
    source: joinSources(own),
    scanner: scanner ?? new SourceScanner(tenant, own, options),
    limits: joint,
  };
}
