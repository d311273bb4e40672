/** What a query of another role may look at in this ingester's memory. */
import { DeleteFilter } from "../../deletes/filter.ts";
import { FilteredSource } from "../../deletes/filtered-source.ts";
import type { Limits, LimitsOf } from "../../model/limits.ts";
import type { Schema } from "../../model/schema.ts";
import type { Tenant } from "../../model/tenant.ts";
import { msOf } from "../../model/time.ts";
import type { ByteSearch } from "../../ports/byte-search.ts";
import type { Clock } from "../../ports/clock.ts";
import type { LogSource } from "../../ports/log-source.ts";
import type { ServedCall } from "../../ports/rpc.ts";
import { SourceScanner } from "../../query/scan/scanner.ts";
import { inShards, resolveShards } from "../../store/index/shard.ts";
import type { UploadedChunks } from "../../store/index/uploaded-chunks.ts";
import { isOurQuerier, tenantOfCall } from "../caller.ts";

export interface MemoryParts {
  /** What is in memory, each line once. */
  readonly source: LogSource;
  readonly limits: LimitsOf;
  readonly search: ByteSearch;
  readonly clock: Clock;
  /** Chunks that are in the store, where others may not see them yet. */
  readonly uploaded?: Pick<UploadedChunks, "names" | "volumes">;
  /** Decides what a shard means; tsdb is assumed without it. */
  readonly schema?: Schema;
  /** Set where Loki's queriers leave the recent part of the store to the ingesters. */
  readonly store?: LogSource | undefined;
  /** Whether a sample's hash covers its labels. By default it does when the request has a plan. */
  readonly hashesLabels?: (hasPlan: boolean) => boolean;
}

interface Asked {
  readonly start?: bigint | undefined;
  readonly shards: readonly string[];
  /** Requests that are pending, with their bounds in nanoseconds. */
  readonly deletes: readonly {
    readonly selector: string;
    readonly start: bigint;
    readonly end: bigint;
  }[];
}

interface MemoryScope {
  readonly source: LogSource;
  readonly scanner: SourceScanner;
  readonly limits: Limits;
}

export function scopeOfRequest(
  { shards, deletes, start = 0n }: Asked,
  call: ServedCall,
  { source, store, schema, limits, search }: MemoryParts,
): MemoryScope {
  const tenant = tenantOfCall(call);
  const filter = filterOf(tenant, deletes, search);
  const restrict = (whole: LogSource) => {
    const sharded = inShards(whole, resolveShards(shards, schema, start));
    return filter === undefined
      ? sharded
      : new FilteredSource(sharded, { of: async () => filter, problemsOf: async () => [] });
  };
  const memory = restrict(source);
  const sources = store && !isOurQuerier(call) ? [memory, restrict(store)] : [memory];
  return { source: memory, scanner: new SourceScanner(tenant, sources), limits: limits.of(tenant) };
}

function filterOf(
  tenant: Tenant,
  deletes: Asked["deletes"],
  search: ByteSearch,
): DeleteFilter | undefined {
  if (deletes.length === 0) return undefined;
  const requests = deletes.map(({ selector: query, start, end }) => {
    const wish = { id: query, part: 0, createdMs: 0, status: "received" } as const;
    return { ...wish, tenant, query, startMs: msOf(start), endMs: msOf(end) };
  });
  return new DeleteFilter(requests, { search });
}
