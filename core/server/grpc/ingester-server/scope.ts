/**
 * The dependencies of the ingester's query handlers, and the scoping of a request by shards and
 * deletes.
 */

import { getCallTenant } from "../../../cluster/rpc/call-metadata.ts";
import type { QUERY_REQUEST } from "../../../cluster/rpc/logproto.ts";
import type { MessageOf } from "../../../cluster/rpc/message.ts";
import type { LimitsProvider } from "../../../model/limits.ts";
import type { Schema } from "../../../model/schema.ts";
import { nsToMs } from "../../../model/time.ts";
import type { ByteSearch } from "../../../ports/byte-search.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { LogSource } from "../../../ports/log-source.ts";
import type { ServerCallContext } from "../../../ports/rpc.ts";
import { DeleteFilter } from "../../../storage/deletes/filter.ts";
import { FilteredSource } from "../../../storage/deletes/filtered-source.ts";
import { inShards, resolveShards } from "../../../storage/store/index/shard.ts";
import type { UploadedChunks } from "../../../storage/store/index/uploaded-chunks.ts";

export interface IngesterQueryDeps {
  /** The deduplicated in-memory lines. */
  readonly source: LogSource;
  readonly limits: LimitsProvider;
  readonly search: ByteSearch;
  readonly clock: Clock;
  /** Flushed chunks that other processes may not see in the index yet. */
  readonly uploaded?: Pick<UploadedChunks, "names" | "volumes">;
  /** Decides what a shard means; tsdb is assumed without it. */
  readonly schema?: Schema;
  /** Set where Loki's queriers leave the recent part of the store to the ingesters. */
  readonly store?: LogSource | undefined;
  /** Whether a sample's hash covers its labels. By default it does when the request has a plan. */
  readonly hashesLabels?: (hasPlan: boolean) => boolean;
}

export type ScopedRequest = Pick<MessageOf<typeof QUERY_REQUEST>, "start" | "shards" | "deletes">;

/** Restricts a source to the shards of a request, and hides the lines of its pending deletes. */
export function requestScope(
  request: ScopedRequest,
  call: ServerCallContext,
  deps: IngesterQueryDeps,
) {
  const tenant = getCallTenant(call);
  const shards = resolveShards(request.shards, deps.schema, request.start ?? 0n);
  if (request.deletes.length === 0) return (source: LogSource) => inShards(source, shards);
  const deletes = request.deletes.map(({ selector: query, start, end }) => {
    const range = { startMs: nsToMs(start), endMs: nsToMs(end), createdMs: 0 };
    return { ...range, tenant, query, id: query, part: 0, status: "received" } as const;
  });
  const filter = new DeleteFilter(deletes, { search: deps.search });
  const filters = { of: async () => filter, problemsOf: async () => [] };
  return (source: LogSource) => new FilteredSource(inShards(source, shards), filters);
}
