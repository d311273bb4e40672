/**
 * Declares the dependencies of the ingester's gRPC query handlers, and narrows a log source to what
 * one request may see. A request can select shards (subsets of the streams, chosen by hash), and
 * can carry pending delete requests whose lines must be hidden.
 */

import { getCallTenant } from "../../../cluster/rpc/call-metadata.ts";
import type { QUERY_REQUEST } from "../../../cluster/rpc/logproto.ts";
import type { ReplicaStatus } from "../../../cluster/rpc/replica.ts";
import type { MessageOf } from "../../../lib/bytes/proto-message.ts";
import type { LimitsProvider } from "../../../model/limits.ts";
import type { Schema } from "../../../model/schema.ts";
import { nsToMs } from "../../../model/time.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { LogSource } from "../../../ports/log-source.ts";
import type { ServerCallContext } from "../../../ports/rpc.ts";
import { DeleteFilter } from "../../../storage/deletes/filter.ts";
import { hideDeletedLines } from "../../../storage/deletes/filtered-source.ts";
import { inShards, resolveShards } from "../../../storage/store/index/shard.ts";
import type { UploadedChunks } from "../../../storage/store/index/uploaded-chunks.ts";

export interface IngesterQueryDeps {
  /** The deduplicated in-memory lines. */
  readonly source: LogSource;
  readonly limits: LimitsProvider;
  readonly clock: Clock;
  /** Flushed chunks that other processes may not see in the index yet. */
  readonly uploaded?: Pick<UploadedChunks, "list" | "names" | "volumes">;
  /** Without a status, queriers treat the ingester like one of Loki's. */
  readonly getStatus?: () => ReplicaStatus;
  /**
   * Determines how shards are computed, which differs between index types. Defaults to TSDB
   * sharding.
   */
  readonly schema?: Schema;
  /**
   * The chunk store. It is set if Loki's queriers expect ingesters to also return recently stored
   * lines.
   */
  readonly store?: LogSource | undefined;
  /**
   * Decides whether sample hashes include the labels. By default they do if the request carries a
   * query plan, as requests from Loki 3 do.
   */
  readonly includesLabelsInHash?: (hasPlan: boolean) => boolean;
}

export type ScopedRequest = Pick<MessageOf<typeof QUERY_REQUEST>, "start" | "shards" | "deletes">;

/**
 * Returns a function that restricts a source to the request's shards and hides the lines matched by
 * the request's pending deletes.
 */
export function createSourceRestrictor(
  request: ScopedRequest,
  call: ServerCallContext,
  deps: IngesterQueryDeps,
) {
  const tenant = getCallTenant(call);
  const shards = resolveShards(request.shards, deps.schema, request.start ?? 0n);
  if (request.deletes.length === 0) return (source: LogSource) => inShards(source, shards);
  // The request carries only a selector and a time range. The other fields are placeholders.
  const deletes = request.deletes.map(({ selector: query, start, end }) => {
    const range = { startMs: nsToMs(start), endMs: nsToMs(end), createdMs: 0 };
    return { ...range, tenant, query, id: query, part: 0, status: "received" } as const;
  });
  const filter = new DeleteFilter(deletes);
  const filters = { getFilter: async () => filter, listProblems: async () => [] };
  return (source: LogSource) => hideDeletedLines(inShards(source, shards), filters);
}
