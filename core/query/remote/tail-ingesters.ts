/** Tails all ingesters of a ring and removes the replicas' duplicates. */

import { singleMessage } from "../../cluster/rpc/call.ts";
import { asTenant } from "../../cluster/rpc/call-metadata.ts";
import { QUERIER } from "../../cluster/rpc/methods.ts";
import type { Network } from "../../cluster/rpc/quorum.ts";
import { crc32c } from "../../lib/bytes/crc32c.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import type { MemoryHolder } from "../../lib/concurrency/memory-budget.ts";
import { printMatchers } from "../../lib/labels/matcher.ts";
import type { StreamBlock } from "../../model/block.ts";
import { SubscriberQueue } from "../../model/subscriber-queue.ts";
import type { Ring } from "../../ports/ring.ts";
import { getRowPairs, pairsToStrings } from "../../storage/chunk/deduplicate.ts";
import { identityOrder, pickRows } from "../../storage/chunk/sort.ts";
import type { SubscribeToTail } from "../engine/tail.ts";
import { decodeResponseStreams } from "./response-streams.ts";
import { StreamCache } from "./stream-cache.ts";

/** How often to connect to new ingesters and to reconnect to disconnected ones. */
const RECONNECT_MS = 5000;
/** How long a line is remembered, so that its copies from other replicas are dropped. */
const DEDUPLICATION_WINDOW_MS = 30_000;
const MAX_SEEN_LINES = 100_000;
const SEEN_LINE_BYTES = 128;

/**
 * Returns a function that subscribes to live lines. Each subscription keeps one gRPC stream open to
 * every healthy ingester until it is closed.
 */
export function tailIngesters({
  ring,
  peers,
  clock,
  memory: holder,
}: Network & { readonly ring: Ring; readonly memory: MemoryHolder }): SubscribeToTail {
  return (tenant, { matchers, filter }) => {
    const memory = holder.createReservation();
    const lines = new SubscriberQueue(memory.child());
    const seenMemory = memory.child();
    const streamCache = new StreamCache();
    const connected = new Set<string>();
    // Maps each recent line to the time when it first arrived, oldest first.
    const seen = new Map<string, number>();
    const closing = new AbortController();
    const { signal } = closing;
    // Request only new lines. The caller queries the history separately.
    const query = {
      query: printMatchers(matchers),
      start: clock.now(),
      filter: filter?.query ?? "",
    };

    /** Passes on the lines that an ingester has dropped, although a replica may still send them. */
    function reportDrops(message: Uint8Array): void {
      for (const { labels, from = 0n } of QUERIER.tail.response.decode(message).droppedStreams) {
        const key = `dropped ${from} ${labels}`;
        if (seen.has(key)) continue;
        seen.set(key, clock.ticksMs());
        lines.drop(streamCache.fromText(labels), [from]);
      }
    }

    async function tailIngesterAt(address: string, id: string): Promise<void> {
      const key = `${id} ${address}`;
      connected.add(key);
      const request = singleMessage(QUERIER.tail.request.encode(query));
      const options = asTenant(tenant, { signal });
      try {
        const messages = peers.getPeer(address, id).stream(QUERIER.tail.path, request, options);
        for await (const message of messages) {
          const streams = decodeResponseStreams(message, streamCache);
          if (streams.length === 0) reportDrops(message);
          for (const received of streams) {
            const block = takeUnseenRows(received, seen, clock.ticksMs());
            if (block.rows > 0) lines.add({ ...received, block }, message.length);
          }
          if (seen.size > MAX_SEEN_LINES) forgetSeen(-Infinity);
          seenMemory.resize(SEEN_LINE_BYTES * seen.size);
        }
      } catch {
        // Ignore the failure: other replicas have the same lines, and `maintainConnections`
        // reconnects.
      }
      connected.delete(key);
    }

    /** Forgets the lines that arrived up to a time, and the oldest ones if there are many. */
    function forgetSeen(untilMs: number): void {
      for (const [key, seenMs] of seen) {
        if (seenMs > untilMs && seen.size <= MAX_SEEN_LINES / 2) break;
        seen.delete(key);
      }
      seenMemory.resize(SEEN_LINE_BYTES * seen.size);
    }

    async function maintainConnections(): Promise<void> {
      while (!signal.aborted) {
        for (const { id, address } of ring.healthy("read"))
          if (!connected.has(`${id} ${address}`)) void tailIngesterAt(address, id);
        await clock.sleep(RECONNECT_MS, signal);
        forgetSeen(clock.ticksMs() - DEDUPLICATION_WINDOW_MS);
      }
    }

    void maintainConnections();
    return Object.assign(lines, {
      close: () => {
        closing.abort();
        memory.close();
      },
    });
  };
}

/** Returns the rows that are not in `seen`, and adds them to it. */
function takeUnseenRows({ stream, block }: StreamBlock, seen: Map<string, number>, nowMs: number) {
  const rows = identityOrder(block.rows).filter((row) => {
    const line = block.text.subarray(block.starts[row]!, block.ends[row]!);
    const metadata = pairsToStrings(getRowPairs(block.metadata, row)).toSorted();
    // Hashes keep the key small. They only have to tell apart the lines of one stream and nanosecond.
    const key = `${block.times[row]} ${stream.fingerprint} ${line.length} ${crc32c(line)} ${crc32c(utf8(`${metadata}`))}`;
    if (seen.has(key)) return false;
    seen.set(key, nowMs);
    return true;
  });
  return rows.length === block.rows ? block : pickRows(block, rows);
}
