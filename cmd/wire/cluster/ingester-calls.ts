/** The ingester of this process as other processes call it, and those of others as this one reads them. */
import type { LimitsOf } from "../../../core/model/limits.ts";
import type { LogSource } from "../../../core/ports/log-source.ts";
import type { RpcHandlers } from "../../../core/ports/rpc.ts";
import { PLAN_VERSION } from "../../../core/query/plan/message.ts";
import type { QueryMemory } from "../../../core/query/runtime/query-memory.ts";
import type { Follow } from "../../../core/query/tail.ts";
import { followIngesters } from "../../../core/roles/ingester-client/follow-ingesters.ts";
import { IngestersSource } from "../../../core/roles/ingester-client/ingesters-source.ts";
import { IngestersWithin } from "../../../core/roles/ingester-client/ingesters-within.ts";
import { serveIngester } from "../../../core/roles/ingester-server/ingester-service.ts";
import type { ReadFrom } from "../../../core/settings/querier-sources.ts";
import { NamedChunks } from "../../../core/store/chunks/named-chunks.ts";
import type { Buckets } from "../../../core/store/objects/buckets.ts";
import type { IngesterParts } from "../ingest/ingester.ts";
import { runtime } from "../runtime.ts";
import type { Cluster } from "./cluster.ts";

export function ingesterCalls(
  { ingester, source, uploaded }: IngesterParts,
  { limits, memory }: { readonly limits: LimitsOf; readonly memory: QueryMemory },
): RpcHandlers {
  const { search, clock, codecs, workers } = runtime;
  const snapshots = { release: PLAN_VERSION, codecs, workers, memory };
  return serveIngester(ingester, { source, limits, search, clock, uploaded }, snapshots);
}

interface StoredLines {
  readonly buckets: Buckets;
  readonly index: LogSource;
  /** `querier.query_ingesters_within`. */
  readonly withinMs: number;
}

/**
 * A standalone process reads its own memory without a call. `index` is what the store's index
 * says, here or at index gateways.
 */
export function sourcesOf(
  memory: IngesterParts | undefined,
  { rings, peers }: Cluster,
  { buckets, index, withinMs }: StoredLines,
): ReadFrom {
  const store = index;
  const ring = rings.ring("ingester");
  const asked = new IngestersSource({ ring, peers, clock: runtime.clock, release: PLAN_VERSION });
  const all = new IngestersWithin(asked, { withinMs, clock: runtime.clock });
  const named = new NamedChunks({ buckets, index, names: (select) => all.chunkNames(select) });
  if (memory === undefined) return { ingester: all, store, named };
  const own = memory.source;
  if (!rings.isShared) return { ingester: own, store, named: store };
  const isAlone = () => rings.history?.isStandalone;
  return {
    ingester: either(() => (isAlone() ? own : all)),
    store,
    named: either(() => (isAlone() ? store : named)),
  };
}

/** The source that is right at the moment of a question. */
function either(now: () => LogSource): LogSource {
  return {
    streams: (select) => now().streams(select),
    labelNames: (select) => now().labelNames(select),
    labelValues: (select, name) => now().labelValues(select, name),
    series: (select) => now().series(select),
    volume: (select) => now().volume(select),
  };
}

/** Lines as they come in, here or at every ingester of the ring. */
export function follow(memory: IngesterParts | undefined, { rings, peers }: Cluster): Follow {
  if (memory !== undefined && !rings.isShared) {
    const { tailers } = memory.ingester;
    return (tenant, matchers) => tailers.follow(tenant, matchers);
  }
  return followIngesters({ ring: rings.ring("ingester"), peers, clock: runtime.clock });
}
