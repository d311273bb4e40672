/**
 * Lists the in-memory chunks that are not yet in an uploaded index file. The compactor cannot
 * delete lines from such chunks.
 */
import type { Tenant } from "../../model/tenant.ts";
import type { Ingester } from "./ingester.ts";
import type { MemChunk, Stream } from "./stream.ts";

export interface UnindexedChunk {
  readonly tenant: Tenant;
  readonly stream: Stream;
  readonly chunk: MemChunk;
  readonly minTime: bigint;
  readonly maxTime: bigint;
}

export function* unindexedChunks(ingester: Ingester): Generator<UnindexedChunk> {
  for (const instance of ingester.instances()) {
    for (const stream of instance.streams()) {
      for (const chunk of stream.chunks) {
        if (chunk.indexed || chunk.builder.rows === 0) continue;
        yield { tenant: instance.tenant, stream, chunk, ...chunk.builder.bounds() };
      }
    }
  }
}
