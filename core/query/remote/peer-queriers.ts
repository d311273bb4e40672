/** Both sides of the call that spreads a query over the queriers (see exchange/spread.ts). */

import { callBidiStream, handleBidiStream } from "../../cluster/rpc/call.ts";
import { asTenant, getCallTenant } from "../../cluster/rpc/call-metadata.ts";
import { SHARE } from "../../cluster/rpc/methods.ts";
import type { Network } from "../../cluster/rpc/quorum.ts";
import type { SHARE_REQUEST } from "../../cluster/rpc/share.ts";
import {
  decodeWindows,
  encodeWindows,
  MESSAGE_BYTES,
  type SizedStreamWindow,
} from "../../cluster/rpc/snapshot.ts";
import type { MessageInit } from "../../lib/bytes/proto-message.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { backoffMs } from "../../lib/concurrency/backoff.ts";
import type { MemoryReservation } from "../../lib/concurrency/memory-budget.ts";
import { printLabels } from "../../lib/labels/labels.ts";
import type { StreamId } from "../../model/block.ts";
import { BadRequest, Corrupt } from "../../model/errors.ts";
import { FLUSHED_BYTES, type FlushedChunk, FlushedChunks } from "../../model/flushed-chunks.ts";
import type { LimitsProvider } from "../../model/limits.ts";
import { newScanStats } from "../../model/stats.ts";
import type { Ring, RingIdentity } from "../../ports/ring.ts";
import type { RpcHandlers } from "../../ports/rpc.ts";
import type { Buckets } from "../../storage/store/objects/buckets.ts";
import type { PeerQueriers, Share, ShareItem } from "../engine/exchange/spread.ts";
import { decodeFragment, MAX_PARTIAL_RESULT_BYTES, PLAN_VERSION } from "../engine/plan/message.ts";
import { planMetricScan } from "../engine/plan/physical.ts";
import type { QueryMemory } from "../engine/runtime/query-memory.ts";
import type { PartialResultRegion } from "../engine/scan/partial-results.ts";
import { aggregateWindows, type PushdownOptions } from "../engine/scan/pushdown-server.ts";
import { StreamCache } from "./stream-cache.ts";

/** How long a querier that has failed or been late is left out. */
const PAUSE = { minMs: 10_000, maxMs: 600_000 };
/** The estimated heap size of a received chunk with its span. */
const CHUNK_BYTES = 300;

export class RingQueriers implements PeerQueriers {
  readonly #deps: Network & { readonly ring: Ring; readonly self: RingIdentity };
  readonly #paused = new Map<string, { readonly failures: number; readonly untilMs: number }>();

  constructor(deps: Network & { readonly ring: Ring; readonly self: RingIdentity }) {
    this.#deps = deps;
  }

  list(): string[] {
    const { ring, self } = this.#deps;
    const ids = new Set([self.id]);
    // Members without a known interface all have the loopback address.
    for (const { id, address } of ring.healthy("read")) if (address !== self.address) ids.add(id);
    for (const id of this.#paused.keys()) if (!ids.has(id)) this.#paused.delete(id);
    return [...ids];
  }

  mayCall(id: string): boolean {
    const { self, clock } = this.#deps;
    return id !== self.id && clock.ticksMs() >= (this.#paused.get(id)?.untilMs ?? -Infinity);
  }

  noteOutcome(id: string, isServed: boolean): void {
    if (isServed) return void this.#paused.delete(id);
    if (!this.mayCall(id)) return;
    const failures = (this.#paused.get(id)?.failures ?? 0) + 1;
    const untilMs = this.#deps.clock.ticksMs() + backoffMs(PAUSE, failures);
    this.#paused.set(id, { failures, untilMs });
  }

  async aggregate(id: string, share: Share, signal: AbortSignal, memory: MemoryReservation) {
    const { ring, peers } = this.#deps;
    const { address } = ring.instances().find((instance) => instance.id === id)!;
    const options = asTenant(share.tenant, { signal });
    const out = new ByteWriter();
    const responses = callBidiStream(
      peers.getPeer(address, id),
      SHARE,
      encodeShare(share),
      options,
    );
    for await (const { result } of responses) {
      if (out.size + result.length > MAX_PARTIAL_RESULT_BYTES)
        throw new Corrupt(`a partial result has more than ${MAX_PARTIAL_RESULT_BYTES} bytes`);
      memory.reserve(result.length);
      out.raw(result);
    }
    return out.view();
  }
}

async function* encodeShare({
  work,
  items,
}: Share): AsyncGenerator<MessageInit<typeof SHARE_REQUEST>> {
  for (let next = 0; next < items.length;) {
    const head = next === 0 ? { release: PLAN_VERSION, work } : {};
    const labels: string[] = [];
    const windows: SizedStreamWindow[] = [];
    const chunks: FlushedChunk[] = [];
    let previous: StreamId | undefined;
    for (let bytes = 0; bytes < MESSAGE_BYTES && next < items.length; next++) {
      const { stream, refs, low: minTime, high: maxTime } = items[next]!;
      if (stream !== previous) bytes += labels[labels.push(printLabels(stream.labels)) - 1]!.length;
      previous = stream;
      windows.push({ stream: labels.length - 1, lineBytes: refs.length, minTime, maxTime });
      for (const ref of refs) chunks.push({ fingerprint: stream.fingerprint, ref });
      bytes += FLUSHED_BYTES * (refs.length + 1);
    }
    yield {
      ...head,
      labels: labels.join("\n"),
      windows: encodeWindows(windows),
      chunks: FlushedChunks.from(chunks).bytes,
    };
  }
}

export interface ShareServerDeps extends Pick<PushdownOptions, "workers" | "clock"> {
  readonly buckets: Buckets;
  readonly limits: LimitsProvider;
  readonly queryMemory: QueryMemory;
  readonly partialResults: PartialResultRegion;
}

export function serveShares(deps: ShareServerDeps): RpcHandlers {
  const { buckets, limits, queryMemory, partialResults: region } = deps;
  const streamCache = new StreamCache();
  return handleBidiStream(SHARE, async function* (requests, call) {
    const tenant = getCallTenant(call);
    const { signal } = call;
    const memory = queryMemory.createReservation();
    try {
      let work: Uint8Array | undefined;
      const items: ShareItem[] = [];
      for await (const request of requests) {
        if (work === undefined && request.release !== PLAN_VERSION)
          throw new BadRequest(`this querier runs release ${PLAN_VERSION}, not ${request.release}`);
        work ??= request.work;
        memory.reserve(
          request.labels.length + (CHUNK_BYTES * request.chunks.length) / FLUSHED_BYTES,
        );
        const labels = request.labels.split("\n").map((text) => streamCache.fromText(text).labels);
        const packed = FlushedChunks.decode([request.chunks]);
        const chunks = Array.from({ length: packed.length }, (_, position) => packed.at(position));
        let first = 0;
        for (const { stream, lineBytes: count, minTime, maxTime } of decodeWindows(
          request.windows,
        )) {
          const own = chunks.slice(first, (first += count));
          if (count === 0 || own.length < count || stream >= labels.length)
            throw new BadRequest("a share's window has no stream or no chunks");
          items.push({
            stream: { labels: labels[stream]!, fingerprint: own[0]!.fingerprint },
            refs: own.map(({ ref }) => ref),
            low: minTime,
            high: maxTime,
          });
        }
      }
      if (work === undefined) throw new BadRequest("a share has no plan");
      const windows = items.map(({ low, high }, stream) => ({
        stream,
        minTime: low,
        maxTime: high,
      }));
      const stats = newScanStats();
      const select = { tenant, matchers: [], from: 0n, through: 0n, stats, signal };
      const streams = await buckets.locatedSpans(select, items);
      const result = await aggregateWindows(planMetricScan(decodeFragment(work)), windows, {
        ...deps,
        getStream: ({ stream }) => streams[stream]!,
        stats,
        memory: queryMemory,
        cache: { region, scope: JSON.stringify(["share", tenant]) },
        maxMemoryBytes: limits.forTenant(tenant).maxQueryMemoryBytes,
        signal,
      });
      for (let offset = 0; offset < result.length; offset += MESSAGE_BYTES)
        yield { result: result.subarray(offset, offset + MESSAGE_BYTES) };
    } finally {
      memory.close();
    }
  });
}
